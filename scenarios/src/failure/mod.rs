//! Stores a failing run in a file, replays it, shrinks its scenario, and explains it.

pub mod difference;
pub mod explain;
mod file;
pub mod replay;
pub mod shrink;

pub use file::{
    Build, CHECKPOINTS_MAX, FAILURE_VERSION, Failure, FailureReport, TAIL_MAX, signature,
};
