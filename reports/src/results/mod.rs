//! Reads results line by line and aggregates them in bounded memory.

mod group;
mod planned;
mod read;
mod sample;

pub use group::{Group, Quantity, ViolationCount};
pub use read::{ReadError, Results, Source, read};
pub use sample::Sample;
