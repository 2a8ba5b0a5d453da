//! Reads results line by line and aggregates them in bounded memory.

mod examples;
mod group;
mod read;

pub use examples::{ExampleRun, Examples};
pub use group::{Group, Quantity};
pub use read::{ReadError, Results, Source, read};
