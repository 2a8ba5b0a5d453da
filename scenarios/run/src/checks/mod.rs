//! Decides which checks a run makes, and lists them for its record.

pub(super) mod plan;
pub(crate) mod promises;
pub(super) mod report;
