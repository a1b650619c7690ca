//! Long runs of seeds with what must have happened in them, and the slower model checks. `cargo
//! test` leaves them out, and runs a few seeds of each world in `tests/it`.

mod coverage;
mod models;
mod scenarios;
mod shrinking;
mod small_worlds;
