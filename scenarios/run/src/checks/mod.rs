//! Decides which checks a run makes, and lists them for its record.

pub(super) mod plan;
pub(super) mod report;
pub(crate) mod terms;
