//! Calls that wait until this server has applied an index. Each is woken only once it has, since
//! thousands may wait.

use std::collections::BTreeMap;
use std::sync::Mutex;

use quorate_types::LogIndex;
use tokio::sync::oneshot;

use crate::lock;

/// The calls, by the index that they wait for.
#[derive(Default)]
pub(super) struct Waiting(Mutex<BTreeMap<LogIndex, Vec<oneshot::Sender<()>>>>);

impl Waiting {
    /// A receiver that ends when `index` is applied; `None` if it is already.
    pub(super) fn until(
        &self,
        index: LogIndex,
        applied: impl Fn() -> LogIndex,
    ) -> Option<oneshot::Receiver<()>> {
        if applied() >= index {
            return None;
        }
        let mut waiting = lock(&self.0);
        // It may have been applied before the lock was taken.
        if applied() >= index {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        waiting.entry(index).or_default().push(sender);
        Some(receiver)
    }

    /// Everything through `applied` is applied.
    pub(super) fn wake(&self, applied: LogIndex) {
        let reached = {
            let mut waiting = lock(&self.0);
            let later = waiting.split_off(&applied.next());
            std::mem::replace(&mut *waiting, later)
        };
        for sender in reached.into_values().flatten() {
            let _ = sender.send(()); // the caller may have given up
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_call_is_woken_once_its_index_is_applied() {
        let waiting = Waiting::default();
        let until = |index| waiting.until(LogIndex(index), || LogIndex(3));
        assert!(until(3).is_none());
        let (mut four, mut six) = (until(4).unwrap(), until(6).unwrap());
        waiting.wake(LogIndex(5));
        assert_eq!(four.try_recv(), Ok(()));
        assert!(six.try_recv().is_err());
        waiting.wake(LogIndex(6));
        assert_eq!(six.try_recv(), Ok(()));
    }
}
