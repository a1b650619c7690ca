//! The simulator's tests, in one program: cargo runs test programs one after the other, and most of
//! these tests keep only one processor busy. Long runs of seeds are in `tests/seeds`.

mod determinism;
mod model;
mod model_consensus;
mod planted;
mod planted_checkers;
mod scenarios;
mod stores;
mod vectors;
mod worlds;
