//! Building blocks that know nothing about nodes, networks or disks.

pub mod codec;
pub(crate) mod debug_tree;
pub mod digest;
pub mod distribution;
pub(crate) mod host_names;
pub(crate) mod id;
pub(crate) mod limit;
mod probability;
pub(crate) mod queue;
pub mod rng;
pub(crate) mod slots;
pub(crate) mod time;
pub(crate) mod value;
pub(crate) mod vec_map;
