//! Merges diverged writes by a service's rules (docs/guides/divergence.md). Start with [`Merger`].
//!
//! Deliberately absent: I/O and clocks, so that the simulator runs this code.

mod glob;
mod keys;
mod merger;
mod rules;
mod step;
mod write;

pub use glob::matches_glob;
pub use keys::KeyFilter;
pub use merger::Merger;
pub use rules::{Rules, RulesError, Strategy};
pub use step::{Edit, Found, Outcome, Plan, Proposal, Step, Verdict};
pub use write::{Blob, Change, Doubt, Effect, Write};
