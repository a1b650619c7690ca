//! The keys of members: Ed25519 signatures as pure functions, so that the cores stay deterministic.
//!
//! Deliberately absent: making a key, which takes random numbers (`server`), and storing it
//! (`storage`).

use std::fmt;
use std::sync::Arc;

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use quorate_types::{ReplicaId, Term};
use serde::{Deserialize, Serialize};

/// The secret key of a member. It never leaves the member's data directory.
#[derive(Clone)]
pub struct MemberKey(Arc<Ed25519KeyPair>);

impl MemberKey {
    /// The key that belongs to 32 secret random bytes.
    #[must_use]
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(seed);
        Self(Arc::new(pair.expect("every 32 bytes make a key")))
    }

    /// The half that others verify with.
    #[must_use]
    pub fn public(&self) -> PublicKey {
        let bytes = self.0.public_key().as_ref();
        PublicKey(bytes.try_into().expect("a public key has 32 bytes"))
    }

    /// Signs a text. The same text always gets the same signature.
    #[must_use]
    pub fn sign(&self, text: &[u8]) -> Signature {
        let signature = self.0.sign(text);
        Signature::from_bytes(signature.as_ref()).expect("a signature has 64 bytes")
    }
}

impl fmt::Debug for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemberKey(public: {:?})", self.public())
    }
}

/// The public key of a member.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PublicKey(pub [u8; 32]);

impl PublicKey {
    /// Whether the owner of this key signed this text.
    #[must_use]
    pub fn verifies(&self, text: &[u8], signature: &Signature) -> bool {
        UnparsedPublicKey::new(&ED25519, self.0)
            .verify(text, &signature.to_bytes())
            .is_ok()
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// An Ed25519 signature, in two halves because serde supports no longer arrays.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Signature([u8; 32], [u8; 32]);

impl Signature {
    /// `None` unless there are 64 bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (first, second) = bytes.split_at_checked(32)?;
        Some(Self(first.try_into().ok()?, second.try_into().ok()?))
    }

    /// Its 64 bytes.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; 64] {
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&self.0);
        bytes[32..].copy_from_slice(&self.1);
        bytes
    }
}

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}..", PublicKey(self.0))
    }
}

/// What a server signs when it votes for a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    /// The term.
    pub term: Term,
    /// Who votes.
    pub voter: ReplicaId,
    /// For whom.
    pub candidate: ReplicaId,
}

impl Vote {
    /// The signed text (docs/internals/protocol.md, "Signed votes"). No other signed text begins
    /// like it.
    #[must_use]
    pub fn text(&self) -> Vec<u8> {
        let Self {
            term,
            voter,
            candidate,
        } = self;
        format!("quorate vote\nterm {term}\nvoter {voter}\ncandidate {candidate}\n").into_bytes()
    }

    /// Signs it with the voter's key.
    #[must_use]
    pub fn sign(&self, key: &MemberKey) -> Signature {
        key.sign(&self.text())
    }

    /// Whether the owner of `key` cast this vote.
    #[must_use]
    pub fn is_signed(&self, key: &PublicKey, signature: &Signature) -> bool {
        key.verifies(&self.text(), signature)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTE: Vote = Vote {
        term: Term(7),
        voter: ReplicaId(2),
        candidate: ReplicaId(1),
    };

    #[test]
    fn a_vote_is_verified_by_its_voters_key_alone_and_only_for_its_term_and_candidate() {
        let key = MemberKey::from_seed(&[1; 32]);
        let signature = VOTE.sign(&key);
        assert!(VOTE.is_signed(&key.public(), &signature));
        let other = MemberKey::from_seed(&[2; 32]).public();
        assert!(!VOTE.is_signed(&other, &signature));
        let (term, candidate) = (Term(8), ReplicaId(3));
        assert!(!Vote { term, ..VOTE }.is_signed(&key.public(), &signature));
        assert!(!Vote { candidate, ..VOTE }.is_signed(&key.public(), &signature));
    }

    /// From RFC 8032, section 7.1, test 1.
    #[test]
    fn keys_and_signatures_are_those_of_the_standard() {
        let bytes = |hex: &str| -> Vec<u8> {
            let digits = hex.as_bytes().chunks(2);
            digits
                .map(|two| u8::from_str_radix(std::str::from_utf8(two).unwrap(), 16).unwrap())
                .collect()
        };
        let seed = bytes("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60");
        let key = MemberKey::from_seed(&seed.try_into().unwrap());
        let public = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
        assert_eq!(format!("{:?}", key.public()), public);
        let signature = bytes(concat!(
            "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e065224901555",
            "fb8821590a33bacc61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b"
        ));
        assert_eq!(key.sign(b"").to_bytes().as_slice(), signature);
    }
}
