//! Measurements of the planted bugs, and their pages in `docs/reference`.

pub mod planted;
mod scenarios;
pub mod shrinking;

use std::path::PathBuf;

/// The path of `file` in `docs/reference`.
fn reference(file: &str) -> PathBuf {
    crate::root().join("docs/reference").join(file)
}

/// The folder of the built-in scenarios.
fn library() -> PathBuf {
    crate::root().join("scenarios/library")
}
