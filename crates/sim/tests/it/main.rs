//! The simulator's tests, in one program: cargo runs test programs one after the other, and most of
//! these tests keep only one processor busy.

mod databases;
mod determinism;
mod fleet;
mod floods;
mod model;
mod model_consensus;
mod planted;
mod planted_checkers;
mod scenarios;
mod stores;
mod teams;
