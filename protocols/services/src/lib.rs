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

/// The time allowed for a client's final read of one host. It allows for 30% message loss.
pub const FINAL_READ_TIME: Duration = Duration::from_millis(750);
