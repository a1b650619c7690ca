//! A second, very simple implementation of the key space and its users: what each operation
//! answers, and the state after it. Also a second way to count quorums.
//!
//! It shares request types with the shipping code, but no logic. It keeps the whole key space of
//! every revision, and scans all keys for each request. `key_space_answers` compares the two.

mod keys;
mod quorums;
mod users;

pub use keys::{Keys, Reference};
pub(crate) use quorums::Quorum;
pub use users::Users;
