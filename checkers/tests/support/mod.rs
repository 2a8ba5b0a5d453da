//! Shared test helpers.

pub mod cases;
pub mod public;
