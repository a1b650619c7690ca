//! Checks the generator itself, without libFuzzer.

#[path = "../../../crates/codec/tests/formats/variants.rs"]
mod variants;

use super::World;
use crate::input::Input;

fn random_bytes(seed: u64, count: usize) -> Vec<u8> {
    let mut bytes = vec![0; count];
    blake3::Hasher::new()
        .update(&seed.to_le_bytes())
        .finalize_xof()
        .fill(&mut bytes);
    bytes
}

#[test]
fn generator_makes_every_command_and_nested_variant() {
    let world = World::new();
    let generate = |seed| world.command(&mut Input::new(&random_bytes(seed, 256)));
    let commands: Vec<_> = (0..20_000).map(generate).collect();
    let missing = variants::missing_variants(&commands);
    assert!(
        missing.is_empty(),
        "{missing:?} are never generated: add them in fuzz/src/coord_apply/"
    );
}

#[test]
fn random_inputs_keep_the_invariants() {
    for seed in 0..300 {
        println!("seed {seed}");
        super::run(&random_bytes(seed, 1_024));
    }
}
