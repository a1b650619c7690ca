//! A key space for tests, published as a server's is.

use std::sync::Arc;

use quorate_coord::kv::{Blob, DeleteRange, KeyRange, KvOp, Put};
use quorate_coord::{Command, Envelope, RequestKey, State};
use quorate_replica::Published;
use quorate_types::{ClusterTime, LogIndex, Term, TraceId, WallTime};
use quorate_wire::api;

use crate::publish::{Publisher, Version};

pub(crate) struct Space {
    state: State,
    pub(crate) publisher: Arc<Publisher>,
}

impl Default for Space {
    fn default() -> Self {
        let state = State::new();
        Self {
            publisher: Arc::new(Publisher::new(state.clone(), None)),
            state,
        }
    }
}

impl Space {
    /// The newest published version.
    pub(crate) fn version(&self) -> Arc<Version> {
        self.publisher.version()
    }

    /// Applies a command without publishing the result.
    pub(crate) fn apply(&mut self, command: Command) {
        let envelope = Envelope {
            principal: crate::tls::anonymous(),
            request: RequestKey::Unkeyed,
            trace: TraceId(0),
            wall: WallTime(0),
            cluster_time: ClusterTime::ZERO,
            contract: api::CONTRACT,
            command,
        };
        let index = LogIndex(self.state.applied().0.0 + 1);
        let outcome = self.state.apply(index, Term(1), &envelope, &mut Vec::new());
        outcome.expect("the key space takes it");
    }

    /// Publishes what was applied; with `reset`, as an installed snapshot.
    pub(crate) fn publish(&self, reset: bool) {
        self.publisher.publish(Published {
            state: self.state.clone(),
            applied: Vec::new(),
            reset,
            clocks: None,
        });
    }

    pub(crate) fn put(&mut self, key: &str, value: &str) {
        self.apply(put(key, value));
        self.publish(false);
    }

    pub(crate) fn delete(&mut self, key: &str) {
        self.apply(delete(key));
        self.publish(false);
    }

    pub(crate) fn compact(&mut self, revision: i64) {
        self.apply(Command::CompactKv {
            caller: None,
            revision,
        });
        self.publish(false);
    }
}

pub(crate) fn put(key: &str, value: &str) -> Command {
    let op = KvOp::Put(Put {
        key: key.into(),
        value: value.into(),
        ..Put::default()
    });
    Command::Kv { caller: None, op }
}

pub(crate) fn delete(key: &str) -> Command {
    let range = KeyRange {
        key: key.into(),
        range_end: Blob::default(),
    };
    let op = KvOp::DeleteRange(DeleteRange {
        range,
        prev_kv: false,
    });
    Command::Kv { caller: None, op }
}
