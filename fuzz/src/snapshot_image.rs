//! Snapshot contents: a decoded state is valid, round-trips, and can go on.

use quorate_codec::{decode_snapshot, encode_snapshot};

/// Decodes a snapshot, reads all of it, encodes it again, and lets its deadlines fire.
pub fn run(data: &[u8]) {
    let Ok((meta, state)) = decode_snapshot(data) else {
        return;
    };
    state.check_invariants();
    let encoded = encode_snapshot(&meta, &state);
    let (meta_again, again) = decode_snapshot(&encoded).expect("what we encode decodes");
    assert_eq!(meta_again, meta, "the meta does not round-trip");
    assert_eq!(
        again.digest(),
        state.digest(),
        "the state does not round-trip"
    );
    assert_eq!(
        encode_snapshot(&meta_again, &again),
        encoded,
        "two encodings of one state differ"
    );
    for group in state.groups().iter() {
        let _ = state.group_reader().explain(&group.key.name);
    }
    for session in state.sessions().iter() {
        let _ = state.group_reader().standing(session.key.id);
    }
    crate::coord_apply::go_on(state);
}
