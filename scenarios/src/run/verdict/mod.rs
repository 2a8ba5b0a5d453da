//! Decides the verdict of a run.

pub(crate) mod checks;
pub(crate) mod conditions;
pub(crate) mod limits;
pub(crate) mod liveness;
pub(crate) mod qualities;
