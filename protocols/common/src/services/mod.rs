//! The standard services.

pub mod atomic_commit;
pub mod broadcast;
pub mod consensus;
pub mod counter;
pub mod files;
mod final_reads;
pub mod jobs;
pub mod kv;
pub mod log;
pub mod membership;
pub mod set;
pub mod transactions;

use std::time::Duration;

/// The time allowed for a client's final read of one host. It allows for 30% message loss.
pub const FINAL_READ_TIME: Duration = Duration::from_millis(750);
