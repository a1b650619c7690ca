//! Checkpoints: the size and root of the tree, signed by a server. The formats are C2SP's
//! `tlog-checkpoint` and `signed-note`, so that witnesses of other logs can follow this one.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_keys::{MemberKey, PublicKey, Signature};
use quorate_types::{ClusterId, ReplicaId};

use crate::{Frontier, Hash};

/// The algorithm byte of Ed25519 in signed notes.
const ED25519: u8 = 1;

/// The size and the root of a cluster's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The record's name.
    pub origin: String,
    /// How many items it has.
    pub size: u64,
    /// The root of the tree over them.
    pub root: Hash,
}

/// Why a checkpoint proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    /// It is no checkpoint.
    #[error("this is no checkpoint of an audit log")]
    Malformed,
    /// No known server signed it.
    #[error("no server whose key is known signed this checkpoint: it was changed, or is forged")]
    Unsigned,
}

/// The number of a key in signed notes.
fn key_number(name: &str, key: &PublicKey) -> [u8; 4] {
    let text = [name.as_bytes(), b"\n", &[ED25519], &key.0].concat();
    let hash = digest(&SHA256, &text);
    hash.as_ref()[..4].try_into().expect("four of 32 bytes")
}

/// A server's key as tools for signed notes read it.
#[must_use]
pub fn verifier(origin: &str, key: &PublicKey) -> String {
    let number = u32::from_be_bytes(key_number(origin, key));
    let key = BASE64.encode([&[ED25519], &key.0[..]].concat());
    format!("{origin}+{number:08x}+{key}")
}

impl Checkpoint {
    /// The checkpoint of a cluster's tree.
    #[must_use]
    pub fn of(cluster: ClusterId, tree: &Frontier) -> Self {
        Self {
            origin: format!("quorate/{cluster}"),
            size: tree.size(),
            root: tree.root(),
        }
    }

    /// The text that is signed.
    fn text(&self) -> String {
        let root = BASE64.encode(self.root.0);
        format!("{}\n{}\n{root}\n", self.origin, self.size)
    }

    /// The checkpoint as a note with a server's signature.
    #[must_use]
    pub fn sign(&self, key: &MemberKey) -> String {
        let text = self.text();
        let mut signed = key_number(&self.origin, &key.public()).to_vec();
        signed.extend(key.sign(text.as_bytes()).to_bytes());
        format!(
            "{text}\n\u{2014} {} {}\n",
            self.origin,
            BASE64.encode(signed)
        )
    }

    /// Reads a signed checkpoint without verifying the signature.
    ///
    /// # Errors
    /// [`CheckpointError::Malformed`].
    pub fn parse(note: &str) -> Result<Self, CheckpointError> {
        let mut lines = note.lines();
        let mut parse = || {
            Some(Self {
                origin: lines.next()?.to_owned(),
                size: lines.next()?.parse().ok()?,
                root: Hash(BASE64.decode(lines.next()?).ok()?.try_into().ok()?),
            })
        };
        parse().ok_or(CheckpointError::Malformed)
    }

    /// Whether a note is this checkpoint with a key's signature, and nothing else.
    #[must_use]
    pub fn is_signed(&self, note: &str, key: &PublicKey) -> bool {
        self.signature(note).is_some_and(|(number, signature)| {
            number == key_number(&self.origin, key)
                && key.verifies(self.text().as_bytes(), &signature)
        })
    }

    /// Whether a note is this checkpoint with one signature, which claims to be of none of the keys.
    pub fn names_other_key<'a>(
        &self,
        note: &str,
        mut keys: impl Iterator<Item = &'a PublicKey>,
    ) -> bool {
        let signature = self.signature(note);
        signature.is_some_and(|(number, _)| keys.all(|it| key_number(&self.origin, it) != number))
    }

    /// The key's number and the signature, if the note has nothing else beside this checkpoint.
    fn signature(&self, note: &str) -> Option<([u8; 4], Signature)> {
        let line = note.strip_prefix(&format!("{}\n\u{2014} {} ", self.text(), self.origin))?;
        let signed = BASE64.decode(line.strip_suffix('\n')?).ok()?;
        let (number, signature) = signed.split_first_chunk()?;
        Some((*number, Signature::from_bytes(signature)?))
    }

    /// Reads a signed checkpoint, and says which server's signature on it is genuine.
    ///
    /// # Errors
    /// [`CheckpointError`]: do not rely on it.
    pub fn verify(
        note: &str,
        keys: &BTreeMap<ReplicaId, PublicKey>,
    ) -> Result<(Self, ReplicaId), CheckpointError> {
        let checkpoint = Self::parse(note)?;
        let (text, signatures) = note.split_once("\n\n").ok_or(CheckpointError::Malformed)?;
        // Witnesses of other logs add lines of their own.
        let signer = signatures.lines().find_map(|line| {
            let note = format!("{text}\n\n{line}\n");
            keys.iter()
                .find(|(_, key)| checkpoint.is_signed(&note, key))
        });
        Ok((checkpoint, *signer.ok_or(CheckpointError::Unsigned)?.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash_of;

    #[test]
    fn a_signed_checkpoint_is_verified_and_a_changed_one_refused() {
        let key = MemberKey::from_seed(&[1; 32]);
        let keys = BTreeMap::from([(ReplicaId(2), key.public())]);
        let mut tree = Frontier::default();
        tree.add(hash_of(b"one"));
        let checkpoint = Checkpoint::of(ClusterId(7), &tree);
        let note = checkpoint.sign(&key);
        assert_eq!(
            Checkpoint::verify(&note, &keys),
            Ok((checkpoint.clone(), ReplicaId(2)))
        );
        let changed = note.replacen("\n1\n", "\n2\n", 1);
        let refused = Checkpoint::verify(&changed, &keys);
        assert_eq!(refused, Err(CheckpointError::Unsigned));
        let other = BTreeMap::from([(ReplicaId(2), MemberKey::from_seed(&[2; 32]).public())]);
        let refused = Checkpoint::verify(&note, &other);
        assert_eq!(refused, Err(CheckpointError::Unsigned));
        for text in ["", "\n\n", "a\n\n", "a\nb\nc\n\n"] {
            let refused = Checkpoint::verify(text, &keys);
            assert_eq!(refused, Err(CheckpointError::Malformed), "{text:?}");
        }
    }
}
