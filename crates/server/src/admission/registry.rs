//! A list of the open connections or streams, which does not keep them open.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use super::lock;

pub(super) struct Registry<T>(Arc<Mutex<BTreeMap<u64, Weak<T>>>>);

/// Keep it in the registered item. Dropping it removes the item from the list.
pub(super) struct Registration<T> {
    registry: Registry<T>,
    serial: u64,
}

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Registry<T> {
    pub(super) fn add(&self, make: impl FnOnce(Registration<T>) -> T) -> Arc<T> {
        let mut items = lock(&self.0);
        let serial = items.last_key_value().map_or(0, |(last, _)| last + 1);
        let registry = Self(Arc::clone(&self.0));
        let item = Arc::new(make(Registration { registry, serial }));
        items.insert(serial, Arc::downgrade(&item));
        item
    }

    /// The items, the oldest first.
    pub(super) fn list(&self) -> Vec<Arc<T>> {
        lock(&self.0).values().filter_map(Weak::upgrade).collect()
    }
}

impl<T> Drop for Registration<T> {
    fn drop(&mut self) {
        lock(&self.registry.0).remove(&self.serial);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Item {
        number: u8,
        _registration: Registration<Self>,
    }

    #[test]
    fn a_dropped_item_leaves_no_entry_and_the_rest_keep_their_order() {
        let registry = Registry::default();
        let add = |number| {
            registry.add(|_registration| Item {
                number,
                _registration,
            })
        };
        let [first, _second, third] = [1, 2, 3].map(add);
        drop((first, third));
        let _fourth = add(4);
        assert!(registry.list().iter().map(|it| it.number).eq([2, 4]));
        assert_eq!(lock(&registry.0).len(), 2);
    }
}
