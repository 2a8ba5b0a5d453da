//! The services of Raft, the key/value store, gossip and MapReduce.
//!
//! A *service* defines what clients may ask, and how seedbed judges the answers. The module
//! `seedbed::services` lists all standard services, and states their common rules.

pub mod broadcast;
pub mod files;
#[doc(hidden)]
pub mod final_reads;
pub mod jobs;
pub mod kv;
pub mod log;
pub mod ordered;

use std::time::Duration;

use seedbed_common::HOSTS_PER_READER;

/// The time that a client needs for its final reads in a cluster of this size. It allows for 30 %
/// message loss.
#[must_use]
pub fn final_read_time(hosts: usize) -> Duration {
    Duration::from_millis(750) * hosts.min(HOSTS_PER_READER) as u32
}
