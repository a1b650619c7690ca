//! Repairs a log whose files are damaged, from the entries in memory (protocol, section 7).

use crate::{Consensus, Output, Payload};

/// The whole log must fit into one write, whose size storage limits.
const BYTES_MAX: usize = 1 << 30;

impl<C: Payload> Consensus<C> {
    /// Orders the log to be rewritten. Until that is durable, the old files stay as they are, so
    /// nothing acknowledged depends on it. Returns false if the log is too long for one write,
    /// which a snapshot remedies, or while a witness has part of it on disk alone.
    pub fn rewrite_log(&mut self, out: &mut Vec<Output<C>>) -> bool {
        if self.stopped {
            return true;
        }
        if self.log.unloaded().start().is_some() {
            return false;
        }
        let (base, last) = (self.log.base(), self.log.last());
        let entries = self.log.slice(base.index.next(), last.index);
        let bytes = entries
            .iter()
            .map(crate::Entry::size_bytes)
            .fold(0, usize::saturating_add);
        if bytes > BYTES_MAX {
            return false;
        }
        // The purge has an effect only if the file is still to be aligned with a snapshot.
        self.persist(None, Some(base), entries.to_vec(), out);
        let Some(Output::Persist(write)) = out.last_mut() else {
            unreachable!("a write was just ordered");
        };
        write.rewrites = true;
        true
    }
}
