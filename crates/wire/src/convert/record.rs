//! The record of who led what, when and why.

use proto::prove_record_request::What;
use proto::record_subject::Subject as Named;

use super::{Convert, Decoded, decode, required, same_fields};
use crate::api::*;
use crate::proto;

same_fields! {
    ReadRecord <=> ReadRecordRequest { freshness, from, items_max, about }
    ProveRecord <=> ProveRecordRequest { freshness, what }
}

impl Convert<proto::RecordSubject> for Subject {
    fn decode(named: proto::RecordSubject) -> Decoded<Self> {
        Ok(match required(named.subject, "subject")? {
            Named::Group(name) => Self::Group(decode(name)?),
            Named::Node(name) => Self::Node(decode(name)?),
            Named::User(name) => Self::User(name),
            Named::Key(key) => Self::Key(key),
            Named::Servers(_) => Self::Servers,
        })
    }

    fn encode(self) -> proto::RecordSubject {
        let subject = match self {
            Self::Group(name) => Named::Group(name.to_string()),
            Self::Node(name) => Named::Node(name.to_string()),
            Self::User(name) => Named::User(name),
            Self::Key(key) => Named::Key(key),
            Self::Servers => Named::Servers(true),
        };
        proto::RecordSubject {
            subject: Some(subject),
        }
    }
}

impl Convert<proto::ReadRecordReply> for RecordPage {
    fn decode(reply: proto::ReadRecordReply) -> Decoded<Self> {
        Ok(Self {
            items: reply.numbers.into_iter().zip(reply.items).collect(),
            next: reply.next,
            complete_from: reply.complete_from,
            size: reply.size,
            is_on: reply.is_on,
            key_prefixes: reply.key_prefixes,
            kept_ms: decode(reply.kept_ms)?,
            checkpoint: reply.checkpoint,
        })
    }

    fn encode(self) -> proto::ReadRecordReply {
        let (numbers, items) = self.items.into_iter().unzip();
        proto::ReadRecordReply {
            numbers,
            items,
            next: self.next,
            complete_from: self.complete_from,
            size: self.size,
            is_on: self.is_on,
            key_prefixes: self.key_prefixes,
            kept_ms: self.kept_ms.unwrap_or(0),
            checkpoint: self.checkpoint,
        }
    }
}

impl Convert<Option<What>> for ProvenRecord {
    fn decode(what: Option<What>) -> Decoded<Self> {
        Ok(match required(what, "what")? {
            What::Item(number) => Self::Item(number),
            What::SizeBefore(size) => Self::Continues(size),
        })
    }

    fn encode(self) -> Option<What> {
        Some(match self {
            Self::Item(number) => What::Item(number),
            Self::Continues(size) => What::SizeBefore(size),
        })
    }
}

impl Convert<proto::ProveRecordReply> for RecordProof {
    fn decode(reply: proto::ProveRecordReply) -> Decoded<Self> {
        let hash = |bytes: Vec<u8>| {
            let hash = bytes.try_into().map(Hash);
            hash.map_err(|_| ApiError::invalid("`hashes` must have 32 bytes each"))
        };
        Ok(Self {
            checkpoint: reply.checkpoint,
            hashes: reply.hashes.into_iter().map(hash).collect::<Decoded<_>>()?,
        })
    }

    fn encode(self) -> proto::ProveRecordReply {
        let hashes = self.hashes.into_iter();
        proto::ProveRecordReply {
            checkpoint: self.checkpoint,
            hashes: hashes.map(|hash| hash.0.to_vec()).collect(),
        }
    }
}
