//! Translates a scenario and a seed into the configuration of the kernel.

pub(crate) mod build;
pub(crate) mod network;
pub(crate) mod readers;
pub(crate) mod topology;
