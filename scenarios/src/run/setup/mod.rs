//! The first stage of a run: builds a simulation from a scenario and a seed.

pub(crate) mod build;
pub(crate) mod network;
pub(crate) mod topology;
