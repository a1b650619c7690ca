//! Proofs of tenures.

use quorate_keys::PublicKey;
use quorate_types::{FencingToken, ReplicaId};

use super::{Decoded, freshness, freshness_to, group_name};
use crate::ProofKeys;
use crate::api::{ApiError, KeyHistory, ListKeys, ProveTenure, SignedProof};
use crate::proto;

impl TryFrom<proto::ProveTenureRequest> for ProveTenure {
    type Error = ApiError;
    fn try_from(request: proto::ProveTenureRequest) -> Decoded<Self> {
        let token = FencingToken(request.token);
        Ok(Self {
            group: group_name(&request.group)?,
            token: (token != FencingToken::ZERO).then_some(token),
        })
    }
}

impl From<ProveTenure> for proto::ProveTenureRequest {
    fn from(request: ProveTenure) -> Self {
        Self {
            group: request.group.into(),
            token: request.token.unwrap_or(FencingToken::ZERO).0,
        }
    }
}

impl TryFrom<proto::ProveTenureReply> for SignedProof {
    type Error = ApiError;
    fn try_from(reply: proto::ProveTenureReply) -> Decoded<Self> {
        Ok(Self(reply.proof))
    }
}

impl From<SignedProof> for proto::ProveTenureReply {
    fn from(proof: SignedProof) -> Self {
        Self { proof: proof.0 }
    }
}

impl TryFrom<proto::ListKeysRequest> for ListKeys {
    type Error = ApiError;
    fn try_from(request: proto::ListKeysRequest) -> Decoded<Self> {
        Ok(Self(freshness(request.freshness)))
    }
}

impl From<ListKeys> for proto::ListKeysRequest {
    fn from(request: ListKeys) -> Self {
        Self {
            freshness: freshness_to(request.0),
        }
    }
}

impl TryFrom<proto::ListKeysReply> for ProofKeys {
    type Error = ApiError;
    fn try_from(reply: proto::ListKeysReply) -> Decoded<Self> {
        let key = |found: proto::MemberKey| {
            let key = found.key.try_into();
            let key = key.map_err(|_| ApiError::invalid("a public key has not 32 bytes"))?;
            Ok((ReplicaId(found.member), PublicKey(key)))
        };
        Ok(Self {
            issuer: reply.issuer,
            keys: reply.keys.into_iter().map(key).collect::<Decoded<_>>()?,
        })
    }
}

impl From<ProofKeys> for proto::ListKeysReply {
    fn from(keys: ProofKeys) -> Self {
        let key = |(member, key): (ReplicaId, PublicKey)| proto::MemberKey {
            member: member.0,
            key: key.0.to_vec(),
        };
        Self {
            issuer: keys.issuer,
            keys: keys.keys.into_iter().map(key).collect(),
        }
    }
}

impl TryFrom<proto::ListKeyHistoryReply> for KeyHistory {
    type Error = ApiError;
    fn try_from(reply: proto::ListKeyHistoryReply) -> Decoded<Self> {
        Self::decode(&reply.history)
            .ok_or_else(|| ApiError::invalid("the history of keys is damaged"))
    }
}

impl From<KeyHistory> for proto::ListKeyHistoryReply {
    fn from(history: KeyHistory) -> Self {
        Self {
            history: history.encode(),
        }
    }
}
