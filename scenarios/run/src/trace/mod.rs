//! Records the events of a run, if it is traced.

pub(crate) mod changes;
mod line;
pub(crate) mod milestones;
pub(crate) mod pictures;
pub(crate) mod recording;
pub(crate) mod spans;
pub(crate) mod tasks;
pub(crate) mod tracer;
