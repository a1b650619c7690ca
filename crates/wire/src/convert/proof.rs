//! Proofs of tenures.

use quorate_keys::PublicKey;
use quorate_types::ReplicaId;

use super::{Convert, Decoded, decode, same_fields};
use crate::api::{ApiError, KeyHistory, ListKeys, ProveTenure, SignedProof};
use crate::{ProofKeys, proto};

same_fields! {
    ProveTenure <=> ProveTenureRequest { group, token }
}

impl Convert<proto::ProveTenureReply> for SignedProof {
    fn decode(reply: proto::ProveTenureReply) -> Decoded<Self> {
        Ok(Self(reply.proof))
    }

    fn encode(self) -> proto::ProveTenureReply {
        proto::ProveTenureReply { proof: self.0 }
    }
}

impl Convert<proto::ListKeysRequest> for ListKeys {
    fn decode(request: proto::ListKeysRequest) -> Decoded<Self> {
        decode(request.freshness).map(Self)
    }

    fn encode(self) -> proto::ListKeysRequest {
        let freshness = self.0.encode();
        proto::ListKeysRequest { freshness }
    }
}

impl Convert<proto::ListKeysReply> for ProofKeys {
    fn decode(reply: proto::ListKeysReply) -> Decoded<Self> {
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

    fn encode(self) -> proto::ListKeysReply {
        let key = |(member, key): (ReplicaId, PublicKey)| proto::MemberKey {
            member: member.0,
            key: key.0.to_vec(),
        };
        proto::ListKeysReply {
            issuer: self.issuer,
            keys: self.keys.into_iter().map(key).collect(),
        }
    }
}

impl Convert<proto::ListKeyHistoryReply> for KeyHistory {
    fn decode(reply: proto::ListKeyHistoryReply) -> Decoded<Self> {
        KeyHistory::decode(&reply.history)
            .ok_or_else(|| ApiError::invalid("the history of keys is damaged"))
    }

    fn encode(self) -> proto::ListKeyHistoryReply {
        let history = KeyHistory::encode(&self);
        proto::ListKeyHistoryReply { history }
    }
}
