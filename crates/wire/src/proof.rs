//! Proofs of tenures: JSON Web Tokens (RFC 7519) signed with members' Ed25519 keys, so that every
//! language's usual library verifies them (docs/guides/proofs.md).

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorate_keys::{MemberKey, PublicKey, Signature};
use quorate_types::{ClusterId, FencingToken, ReplicaId, TenureNumber};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The signature algorithm by its name in JSON Web Tokens.
const ALGORITHM: &str = "EdDSA";

/// What a proof says: a node was granted the leadership of a group, and its lease lasts so long.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenureProof {
    /// The cluster, as in [`ProofKeys::issuer`].
    #[serde(rename = "iss")]
    pub issuer: String,
    /// The node that leads.
    #[serde(rename = "sub")]
    pub node: String,
    /// The group.
    pub group: String,
    /// The number of the tenure.
    pub tenure: TenureNumber,
    /// Its fencing token.
    pub token: FencingToken,
    /// When it was signed, in Unix seconds.
    #[serde(rename = "iat")]
    pub issued_at: u64,
    /// When the holder's lease ends unless it is renewed, in Unix seconds.
    #[serde(rename = "exp")]
    pub expires_at: u64,
}

/// The header of a JSON Web Token.
#[derive(Serialize, Deserialize)]
struct Header {
    alg: String,
    #[serde(default)]
    typ: Option<String>,
    kid: String,
}

/// Why a proof proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// It is no proof, or not a whole one.
    #[error("this is no proof of a tenure: {0}")]
    Malformed(String),
    /// No key of that name is known.
    #[error(
        "the proof is signed with key {0:?}, which these keys do not have: fetch the cluster's keys again"
    )]
    UnknownKey(String),
    /// The signature does not fit.
    #[error("the signature is wrong: the proof was changed, or is forged")]
    Forged,
    /// It is from another cluster.
    #[error("the proof is from {found:?}, not from {expected:?}")]
    Foreign {
        /// Its issuer.
        found: String,
        /// The keys' issuer.
        expected: String,
    },
    /// It has expired.
    #[error("the proof expired at Unix time {at}: ask the leader for a new one")]
    Expired {
        /// When, in Unix seconds.
        at: u64,
    },
}

/// The name of a cluster in its proofs.
#[must_use]
pub fn issuer(cluster: ClusterId) -> String {
    format!("quorate:{cluster}")
}

/// The name of a key: its member, and the key's beginning.
fn key_id(member: ReplicaId, key: &PublicKey) -> String {
    let [a, b, c, d, ..] = key.0;
    format!("{member}-{a:02x}{b:02x}{c:02x}{d:02x}")
}

fn encoded(part: &impl Serialize) -> String {
    BASE64.encode(serde_json::to_vec(part).expect("plain data has a JSON form"))
}

fn decoded<T: DeserializeOwned>(part: &str) -> Result<T, ProofError> {
    let malformed = |why: &dyn std::fmt::Display| ProofError::Malformed(why.to_string());
    let bytes = BASE64.decode(part).map_err(|why| malformed(&why))?;
    serde_json::from_slice(&bytes).map_err(|why| malformed(&why))
}

impl TenureProof {
    /// Signs it with a member's key.
    #[must_use]
    pub fn sign(&self, member: ReplicaId, key: &MemberKey) -> String {
        let header = Header {
            alg: ALGORITHM.to_owned(),
            typ: Some("JWT".to_owned()),
            kid: key_id(member, &key.public()),
        };
        let text = format!("{}.{}", encoded(&header), encoded(self));
        let signature = key.sign(text.as_bytes()).to_bytes();
        format!("{text}.{}", BASE64.encode(signature))
    }
}

/// The keys that verify the proofs of one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofKeys {
    /// The cluster, as its proofs name it.
    pub issuer: String,
    /// The public key of each server.
    pub keys: BTreeMap<ReplicaId, PublicKey>,
}

/// A JSON Web Key Set (RFC 7517, RFC 8037).
#[derive(Serialize, Deserialize)]
struct KeySet {
    #[serde(default)]
    issuer: Option<String>,
    keys: Vec<Key>,
}

#[derive(Serialize, Deserialize)]
struct Key {
    kty: String,
    crv: String,
    alg: String,
    #[serde(rename = "use")]
    purpose: String,
    kid: String,
    x: String,
}

impl ProofKeys {
    /// The keys as a JSON Web Key Set, which also names the issuer.
    #[must_use]
    pub fn to_jwks(&self) -> String {
        let key = |(member, key): (&ReplicaId, &PublicKey)| Key {
            kty: "OKP".to_owned(),
            crv: "Ed25519".to_owned(),
            alg: ALGORITHM.to_owned(),
            purpose: "sig".to_owned(),
            kid: key_id(*member, key),
            x: BASE64.encode(key.0),
        };
        let set = KeySet {
            issuer: Some(self.issuer.clone()),
            keys: self.keys.iter().map(key).collect(),
        };
        serde_json::to_string_pretty(&set).expect("plain data has a JSON form")
    }

    /// Reads what [`to_jwks`](Self::to_jwks) and the servers' `/.well-known/jwks.json` give.
    ///
    /// # Errors
    /// [`ProofError::Malformed`]: this is no such key set.
    pub fn from_jwks(text: &str) -> Result<Self, ProofError> {
        let malformed = |why: String| ProofError::Malformed(format!("the key set: {why}"));
        let set: KeySet = serde_json::from_str(text).map_err(|why| malformed(why.to_string()))?;
        let issuer = set
            .issuer
            .ok_or_else(|| malformed("it names no issuer".to_owned()))?;
        let mut keys = BTreeMap::new();
        for key in set.keys {
            let bytes = BASE64.decode(&key.x).ok();
            let bytes = bytes.and_then(|bytes| Some(PublicKey(bytes.try_into().ok()?)));
            let member = key.kid.split('-').next().and_then(|id| id.parse().ok());
            let (Some(bytes), Some(member)) = (bytes, member) else {
                return Err(malformed(format!("key {:?} is damaged", key.kid)));
            };
            keys.insert(ReplicaId(member), bytes);
        }
        Ok(Self { issuer, keys })
    }

    /// Verifies a proof. This shows that the cluster granted the tenure; only the order of fencing
    /// tokens shows that no later one was granted.
    ///
    /// # Errors
    /// [`ProofError`]: do not rely on it.
    pub fn verify(&self, proof: &str, now: SystemTime) -> Result<TenureProof, ProofError> {
        let mut parts = proof.trim().split('.');
        let (Some(header), Some(claims), Some(signature), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(ProofError::Malformed("it has not three parts".to_owned()));
        };
        let Header { alg, kid, .. } = decoded(header)?;
        if alg != ALGORITHM {
            let why = format!("its algorithm is {alg:?}, not {ALGORITHM:?}");
            return Err(ProofError::Malformed(why));
        }
        let known = |(member, key): &(&ReplicaId, &PublicKey)| key_id(**member, key) == kid;
        let key = self.keys.iter().find(known).map(|(_, key)| key);
        let key = key.ok_or_else(|| ProofError::UnknownKey(kid.clone()))?;
        let signature = BASE64.decode(signature).ok();
        let signature = signature.and_then(|bytes| Signature::from_bytes(&bytes));
        let text = format!("{header}.{claims}");
        if !signature.is_some_and(|signature| key.verifies(text.as_bytes(), &signature)) {
            return Err(ProofError::Forged);
        }
        let proof: TenureProof = decoded(claims)?;
        if proof.issuer != self.issuer {
            return Err(ProofError::Foreign {
                found: proof.issuer,
                expected: self.issuer.clone(),
            });
        }
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        if now.as_secs() >= proof.expires_at {
            let at = proof.expires_at;
            return Err(ProofError::Expired { at });
        }
        Ok(proof)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn made() -> (TenureProof, String, ProofKeys) {
        let proof = TenureProof {
            issuer: issuer(ClusterId(7)),
            node: "store-1".to_owned(),
            group: "orders/1".to_owned(),
            tenure: TenureNumber(3),
            token: FencingToken(41),
            issued_at: 1_000,
            expires_at: 1_010,
        };
        let key = MemberKey::from_seed(&[1; 32]);
        let keys = ProofKeys {
            issuer: issuer(ClusterId(7)),
            keys: [(ReplicaId(2), key.public())].into(),
        };
        let text = proof.sign(ReplicaId(2), &key);
        (proof, text, keys)
    }

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    #[test]
    fn a_proof_holds_until_it_expires_and_only_with_its_clusters_keys() {
        let (proof, text, keys) = made();
        assert_eq!(keys.verify(&text, at(1_009)), Ok(proof));
        let expired = ProofError::Expired { at: 1_010 };
        assert_eq!(keys.verify(&text, at(1_010)), Err(expired));
        let mut others = keys.clone();
        others.issuer = issuer(ClusterId(8));
        let foreign = others.verify(&text, at(1_009));
        assert!(matches!(foreign, Err(ProofError::Foreign { .. })));
        others.keys = [(ReplicaId(2), MemberKey::from_seed(&[2; 32]).public())].into();
        let unknown = others.verify(&text, at(1_009));
        assert!(matches!(unknown, Err(ProofError::UnknownKey(_))));
    }

    #[test]
    fn a_changed_proof_is_refused_wherever_it_was_changed() {
        let (_, text, keys) = made();
        for place in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[place] = if changed[place] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert!(keys.verify(&changed, at(1_009)).is_err(), "{place}");
        }
        for text in ["", "a.b", "a.b.c", "a.b.c.d", "....", "é.é.é"] {
            let refused = keys.verify(text, at(1_009));
            assert!(matches!(refused, Err(ProofError::Malformed(_))), "{text}");
        }
    }

    #[test]
    fn a_key_set_is_read_as_it_was_written() {
        let (_, _, keys) = made();
        assert_eq!(ProofKeys::from_jwks(&keys.to_jwks()), Ok(keys));
        assert!(ProofKeys::from_jwks("{\"keys\": []}").is_err());
    }
}
