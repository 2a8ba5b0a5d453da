//! Computes the measures and time series of a run.

pub(crate) mod latency;
pub(crate) mod meter;
pub(crate) mod received;
pub(crate) mod series;
