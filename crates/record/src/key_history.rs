//! All keys that a cluster's servers have had. Each server signs the list, so an auditor who trusts
//! one key can verify the later and the earlier ones (docs/reference/audit.md#signers).

use std::collections::BTreeMap;

use quorate_keys::{MemberKey, PublicKey, Signature};
use quorate_types::ReplicaId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    member: ReplicaId,
    key: PublicKey,
    /// The newest one by this key.
    endorsement: Option<Endorsement>,
}

/// A server's signature over the first keys of the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endorsement {
    /// How many keys it covers.
    pub count: u32,
    /// The signature.
    pub signature: Signature,
}

/// The keys in the order in which they appeared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyHistory(Vec<Entry>);

/// A key that an auditor accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustedKey {
    /// Its server.
    pub member: ReplicaId,
    /// It was out of use when the auditor got the keys, so it vouches for no others.
    pub is_retired: bool,
}

impl KeyHistory {
    /// Appends a key, unless the history has it.
    pub fn add(&mut self, member: ReplicaId, key: PublicKey) {
        if self.keys().all(|it| it != key) {
            self.0.push(Entry {
                member,
                key,
                endorsement: None,
            });
        }
    }

    /// All keys, the oldest first.
    pub fn keys(&self) -> impl Iterator<Item = PublicKey> {
        self.0.iter().map(|it| it.key)
    }

    /// Whether all its keys are trusted, each as that of the server that it names.
    #[must_use]
    pub fn is_within(&self, trusted: &BTreeMap<PublicKey, TrustedKey>) -> bool {
        let member_of = |key| trusted.get(key).map(|it| it.member);
        (self.0.iter()).all(|it| member_of(&it.key) == Some(it.member))
    }

    /// The signed text. No other signed text begins like it.
    fn text(&self, count: u32) -> Option<String> {
        let entries = self.0.get(..count as usize)?.iter();
        let lines = entries.map(|it| format!("{} {:?}\n", it.member, it.key));
        Some(
            std::iter::once("quorate keys\n".to_owned())
                .chain(lines)
                .collect(),
        )
    }

    fn is_genuine(&self, key: &PublicKey, endorsement: &Endorsement) -> bool {
        let text = self.text(endorsement.count);
        text.is_some_and(|text| key.verifies(text.as_bytes(), &endorsement.signature))
    }

    /// The endorsement that a server still owes, if the history has its key.
    #[must_use]
    pub fn due_from(&self, key: &MemberKey) -> Option<Endorsement> {
        let entry = self.0.iter().find(|it| it.key == key.public())?;
        let count = u32::try_from(self.0.len()).ok()?;
        if entry.endorsement.is_some_and(|it| it.count == count) {
            return None;
        }
        Some(Endorsement {
            count,
            signature: key.sign(self.text(count)?.as_bytes()),
        })
    }

    /// Whether the newest key still lacks a signature by an earlier key.
    #[must_use]
    pub fn awaits_endorsement(&self) -> bool {
        let mut earlier = self.0.iter().rev().skip(1).filter_map(|it| it.endorsement);
        self.0.len() > 1 && earlier.all(|it| (it.count as usize) < self.0.len())
    }

    /// Stores an endorsement if it is genuine, and covers more than the key's last one.
    pub fn endorse(&mut self, key: &PublicKey, endorsement: Endorsement) {
        if self.is_genuine(key, &endorsement)
            && let Some(entry) = self.0.iter_mut().find(|it| it.key == *key)
            && entry
                .endorsement
                .is_none_or(|it| it.count < endorsement.count)
        {
            entry.endorsement = Some(endorsement);
        }
    }

    /// Adds the keys for which trusted ones vouch, directly or through later keys.
    pub fn extend_trust(&self, trusted: &mut BTreeMap<PublicKey, TrustedKey>) {
        let newest = self.0.iter().rposition(|it| trusted.contains_key(&it.key));
        // The history begins at level 3, so all its keys of these servers are newer than the
        // auditor's.
        let replaced = trusted
            .iter()
            .filter(|(key, _)| self.keys().all(|it| it != **key));
        let replaced: Vec<_> = replaced.map(|(_, it)| it.member).collect();
        for entry in &self.0 {
            let vouches = trusted.get(&entry.key).is_some_and(|it| !it.is_retired);
            let count = entry
                .endorsement
                .filter(|_| vouches)
                .map_or(0, |it| it.count);
            for (at, Entry { member, key, .. }) in self.0.iter().enumerate().take(count as usize) {
                let is_retired = Some(at) < newest && !replaced.contains(member);
                trusted.entry(*key).or_insert(TrustedKey {
                    member: *member,
                    is_retired,
                });
            }
        }
    }

    /// Its bytes in messages and files.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, Vec::new()).expect("plain data has an encoding")
    }

    /// `None` unless the bytes are a history whose endorsements are all genuine.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let history: Self = postcard::from_bytes(bytes).ok()?;
        let is_genuine = |it: &Entry| {
            it.endorsement
                .is_none_or(|made| history.is_genuine(&it.key, &made))
        };
        (history.encode() == bytes && history.0.iter().all(is_genuine)).then_some(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> MemberKey {
        MemberKey::from_seed(&[number; 32])
    }

    fn join(history: &mut KeyHistory, new: u8, endorsers: &[u8]) {
        history.add(ReplicaId(new.into()), key(new).public());
        for key in endorsers.iter().copied().map(key) {
            history.endorse(&key.public(), history.due_from(&key).unwrap());
            assert_eq!(history.due_from(&key), None);
        }
    }

    /// Whether each of the keys 1 to 4 is retired, for an auditor who has saved one.
    fn retired(history: &KeyHistory, saved: u8) -> [Option<bool>; 4] {
        let saved_key = TrustedKey {
            member: ReplicaId(saved.into()),
            is_retired: false,
        };
        let mut trusted = BTreeMap::from([(key(saved).public(), saved_key)]);
        history.extend_trust(&mut trusted);
        [1, 2, 3, 4].map(|it| Some(trusted.get(&key(it).public())?.is_retired))
    }

    #[test]
    fn trust_passes_to_successors_but_not_through_a_retired_key() {
        let mut history = KeyHistory::default();
        join(&mut history, 1, &[1]);
        join(&mut history, 2, &[1, 2]);
        join(&mut history, 3, &[2, 3]);
        assert_eq!(
            retired(&history, 1),
            [Some(false), Some(false), Some(false), None]
        );
        join(&mut history, 4, &[1, 4]);
        assert_eq!(
            retired(&history, 3),
            [Some(true), Some(true), Some(false), None]
        );
    }

    #[test]
    fn no_changed_byte_is_accepted() {
        let mut history = KeyHistory::default();
        join(&mut history, 1, &[1]);
        let bytes = history.encode();
        assert_eq!(KeyHistory::decode(&bytes), Some(history));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(KeyHistory::decode(&changed), None, "{at}");
        }
    }
}
