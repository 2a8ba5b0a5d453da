//! MapReduce: fault-tolerant batch processing (Dean & Ghemawat, "MapReduce: Simplified Data
//! Processing on Large Clusters", OSDI 2004).
//!
//! # Overview
//!
//! A [`Job`] consists of two functions. *Map* takes an input line and emits key/value pairs.
//! *Reduce* takes a key with all of its values and emits output lines. To count words, map emits
//! `(word, 1)` for each word, and reduce sums the values. See [`jobs`] for examples.
//! The functions can also be commands in any language: see [`MapReduceParams::map`].
//!
//! Both functions are deterministic, so the system recovers lost results by computing them again.
//! Each execution of a task is an *attempt*.
//!
//! # How a job runs
//!
//! 1. A client submits the job to the *coordinator*, which creates a map task for each input file
//!    or split.
//! 2. *Workers* send heartbeats and receive tasks. Map tasks come first, and preferably go to
//!    workers that have the input on their disk.
//! 3. A map task partitions its output by a hash of the key and stores it on the local disk.
//!    [`Job::combine`] can merge a key's values first to save traffic.
//! 4. A reduce task fetches its partition from the workers, sorts it, and calls the reduce function
//!    for each key. It writes the output to a temporary file in the shared file system.
//! 5. The coordinator commits the task by renaming that file. When all reduce tasks have committed,
//!    it replies to the client.
//!
//! # Failures (section 3.3)
//!
//! - When a worker times out, its tasks are reassigned. This includes its *completed* map tasks,
//!   because their output was on its disk. Reduce output is safe in the file system.
//! - A worker that is wrongly presumed dead may complete a reassigned task. For a map task, the
//!   first report wins. For a reduce task, the coordinator logs which attempt it chose and commits
//!   only that one.
//! - A worker that loses an assignment or a map output gets fewer tasks, until it completes one.
//! - A restarted coordinator recovers jobs and chosen attempts from its journal, and all other
//!   state from the workers.
//! - When no task is waiting, idle workers run backup attempts of slow tasks (section 3.6). This
//!   keeps one straggler from delaying the job.
//! - A job's counters include one attempt of every task (section 4.9). A restarted coordinator
//!   therefore needs a report of each map task, even if all reduce tasks have committed.
//! - A job can choose to skip lines that have crashed a worker twice (section 4.6).
//!
//! # Tasks that never succeed
//!
//! The paper runs a task until it completes. Hadoop gives up, and two options add its rules. With
//! `task_timeout`, a worker ends an attempt that makes no progress. With `max_attempts`, the job
//! fails once too many attempts of one task have *failed*, by a timeout or a crash of the user's
//! function. An attempt that is cancelled or lost with its worker is only *killed*, which says
//! nothing about the task and does not count.
//!
//! Unlike Hadoop, we have one limit for both kinds of task, and a map output that cannot be fetched
//! does not count as a failure. A failed job keeps the parts of its output that are committed. A
//! restarted coordinator remembers failed jobs, but counts the attempts of the others anew.
//!
//! # How this differs from the paper
//!
//! - The coordinator renames the output, so only one attempt can commit. In the paper, workers
//!   rename it and the last rename wins.
//! - Workers poll for tasks, as in the MIT 6.5840 lab. In the paper, the master pushes them.
//! - A job survives a crash of the coordinator. The paper aborts it.
//! - A restarted worker does not reuse the map output on its disk.
//!
//! # Not implemented
//!
//! Concurrent jobs, non-deterministic functions, formats other than lines, and status pages.
//!
//! # Where to read on
//!
//! `message/mod.rs` lists the messages. `coordinator/mod.rs` and `worker/mod.rs` each begin with a
//! table that maps their files to the paper's sections.
//!
//! # Timing
//!
//! A host at full speed processes data at `map_rate` and `reduce_rate`, and handles other events
//! meanwhile. The scenario sets the speed of disks and the network. *Blank* files
//! ([`seedbed_common::Content`]) have a size but no data. They take the same simulated time
//! without the computation, so a terabyte sort can be simulated in a minute.

mod bugs;
mod compute;
mod context;
mod coordinator;
mod defaults;
pub mod directory;
mod generated;
mod invariants;
pub mod jobs;
mod measures;
mod memo;
mod message;
mod node;
mod pairs;
mod params;
mod paths;
mod program;
mod protocol;
mod streaming;
mod worker;

pub use bugs::{BUGS, Bug};
pub use jobs::{Job, JobNames, JobSet, MapEmitter, Record, ReduceEmitter, Standard, Yields};
pub use message::JobMessage;
pub use node::{JobTimer, MapReduce};
pub use params::MapReduceParams;
use seedbed_common::{AnyProtocol, entry};

use crate::directory::Directory;

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<MapReduce<Directory>>()]
}
