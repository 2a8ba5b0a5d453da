//! Reads results line by line and aggregates them in bounded memory.

mod group;
mod read;

pub use group::{Group, Quantity};
pub use read::{ReadError, Results, Source, SweepProblem, read};
