//! Items of the audit log, as read from a file or received from a server.

use quorate_record::{Change, Item, Moves};

/// Decodes an item, checks that it round-trips, and unpacks and renders its changes.
pub fn run(data: &[u8]) {
    let Ok(item) = Item::decode(data) else { return };
    let again = Item::decode(&item.encode()).expect("what we encode decodes");
    assert_eq!(again, item, "an item does not round-trip");
    let mut is_intact = true;
    for change in &item.changes {
        match change {
            Change::Ordered { what, .. } | Change::Step { what, .. } => {
                std::hint::black_box(what.render());
            }
            Change::Tenures(packed) => match packed.unpack(item.revision) {
                Some(mut moves) => {
                    let again = Moves::pack(moves.clone(), item.revision).unpack(item.revision);
                    moves.sort_by(|a, b| a.group.cmp(&b.group));
                    assert_eq!(again, Some(moves), "tenures do not round-trip");
                }
                None => is_intact = false,
            },
            _ => {}
        }
    }
    assert_eq!(
        item.subjects().is_ok(),
        is_intact,
        "exactly the intact items can be indexed"
    );
}
