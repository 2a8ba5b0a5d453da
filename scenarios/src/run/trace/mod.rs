//! Records the events of a run, if it is traced.

pub(crate) mod changes;
pub(crate) mod recording;
pub(crate) mod tracer;
pub(crate) mod window;
