//! Evidence about the audit log: signed checkpoints, inclusion proofs and consistency proofs.

use std::convert::Infallible;
use std::ops::Range;
use std::sync::LazyLock;

use quorate_keys::MemberKey;
use quorate_record::{
    Checkpoint, Frontier, Hash, Subtrees, continues, has_item, hash_of, prove_continuation,
    prove_item,
};
use quorate_types::{ClusterId, ReplicaId};

use crate::input::Input;

static KEY: LazyLock<MemberKey> = LazyLock::new(|| MemberKey::from_seed(&[1; 32]));

/// Verifies the kind of evidence that the first byte selects.
pub fn run(data: &[u8]) {
    let mut input = Input::new(data);
    match input.below(3) {
        0 => verify_checkpoint(&String::from_utf8_lossy(input.rest())),
        1 => verify_changed_proofs(&mut input),
        _ => verify_arbitrary_proof(&mut input),
    }
}

/// An input with the only checkpoint that the key has signed.
pub fn seed() -> Vec<u8> {
    [&[0], checkpoint().sign(&KEY).as_bytes()].concat()
}

fn checkpoint() -> Checkpoint {
    Checkpoint::of(ClusterId(7), &tree(0..5))
}

fn verify_checkpoint(note: &str) {
    let keys = [(ReplicaId(1), KEY.public())].into();
    if let Ok((found, _)) = Checkpoint::verify(note, &keys) {
        assert_eq!(found, checkpoint(), "a forged checkpoint is accepted");
    }
}

fn leaf(item: u64) -> Hash {
    hash_of(&item.to_le_bytes())
}

fn tree(items: Range<u64>) -> Frontier {
    let mut tree = Frontier::default();
    items.for_each(|item| tree.add(leaf(item)));
    tree
}

/// A log whose items are their own numbers.
struct Log;

impl Subtrees for Log {
    type Error = Infallible;

    fn subtree(&self, level: u32, at: u64) -> Result<Hash, Infallible> {
        Ok(tree(at << level..(at + 1) << level).root())
    }
}

/// A genuine proof is accepted exactly if it is unchanged.
fn verify_changed_proofs(input: &mut Input<'_>) {
    let size = 1 + input.below(70);
    let item = input.below(size);
    let head = |size| (size, tree(0..size).root());

    let Ok(genuine) = prove_item(&Log, item, size);
    let proof = change(genuine.clone(), input);
    assert_eq!(
        has_item(&proof, (item, leaf(item)), head(size)),
        proof == genuine
    );

    let Ok(genuine) = prove_continuation(&Log, item + 1, size);
    let proof = change(genuine.clone(), input);
    assert_eq!(
        continues(&proof, head(item + 1), head(size)),
        proof == genuine
    );
}

fn change(mut proof: Vec<Hash>, input: &mut Input<'_>) -> Vec<Hash> {
    for _ in 0..input.below(4) {
        let at = input.pick(0..=proof.len());
        match input.below(3) {
            0 if at < proof.len() => {
                proof.remove(at);
            }
            1 => proof.rotate_left(at),
            _ => proof.insert(at, leaf(input.below(70))),
        }
    }
    proof
}

/// Nothing proves that one leaf contains another, whatever sizes are claimed.
fn verify_arbitrary_proof(input: &mut Input<'_>) {
    let (part, whole) = ((input.number(3), leaf(0)), (input.number(9), leaf(1)));
    let proof: Vec<_> = (0..input.below(70)).map(|_| leaf(input.below(4))).collect();
    assert!(
        !has_item(&proof, part, whole),
        "a false inclusion is accepted"
    );
    assert!(
        !continues(&proof, part, whole),
        "a false history is accepted"
    );
}
