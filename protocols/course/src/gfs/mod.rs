//! The Google File System: large files on many unreliable machines (Ghemawat, Gobioff & Leung, "The
//! Google File System", SOSP 2003).
//!
//! # Overview
//!
//! A file is a sequence of *chunks*, each replicated on several *chunkservers*. One *master* tracks
//! each file's chunks and their locations. File data never passes through the master, so it can
//! serve thousands of machines.
//!
//! # Reading
//!
//! A client converts the offset to a chunk index, asks the master for the chunk's replicas, and
//! reads from the nearest one. It caches the locations.
//!
//! # Writing (section 3)
//!
//! 1. The client asks the master for the chunk's *primary*. If there is none, the master appoints
//!    one by granting a *lease* to a replica.
//! 2. The client pushes the data to all replicas along a chain.
//! 3. The client sends the write request to the primary. The primary orders the mutation, applies
//!    it and forwards it to the secondaries. It replies once all have applied it.
//!
//! If a replica fails, the replicas may be left inconsistent, and the client retries.
//!
//! # Appending (section 3.3)
//!
//! Many clients can append records to one file concurrently. The primary chooses and returns each
//! record's offset. An acknowledged record is stored intact at least once. Readers must tolerate
//! duplicates from retries, and padding at the end of chunks.
//!
//! # Versions (section 4.5)
//!
//! Each lease gives the chunk a new version, which the master and all reachable replicas persist.
//! An unreachable replica keeps the old version. The master hides such stale replicas from clients
//! and deletes them.
//!
//! # Background work (section 4)
//!
//! The master detects failed chunkservers and re-replicates their chunks, starting with those that
//! have the fewest replicas. It also balances replicas across chunkservers and racks. Orphaned
//! chunks are deleted when a heartbeat reports them.
//!
//! An empty chunkserver would attract every new replica. The master therefore limits the clones
//! that each chunkserver takes part in, and the new chunks that it gets in a short time.
//!
//! # When the master crashes
//!
//! The namespace and versions are in the operation log. A change is durable on the master and its
//! *shadows* before it is acknowledged. Chunk locations are not logged, because chunkservers report
//! them again. The master repairs nothing until they have had time to do so. A restarted master
//! waits for earlier leases to expire before it grants new ones. While the master is down, the
//! shadows serve reads.
//!
//! # How this differs from the paper
//!
//! - A chunk is stored as a log of writes, so a crash cannot damage acknowledged data (see
//!   `extents/`).
//! - Writes to a chunk wait while it is being cloned.
//! - If a lease has fewer replicas than the goal, they first verify their checksums.
//! - Where mutations overlap, the higher serial number wins, regardless of arrival order.
//! - `seal` closes a file to all writers, as lease recovery does in HDFS. Bigtable needs it.
//! - The namespace is flat: a directory is just a name prefix.
//!
//! # Not implemented
//!
//! Master failover, permissions, undeleting files, and extra replicas for popular files.
//!
//! # Where to read on
//!
//! `message/mod.rs` lists the messages. To follow a write, read `client/write.rs`, then
//! `master/leases.rs` and `chunkserver/mutations.rs`.
//!
//! [`seedbed_mapreduce::directory`] offers the same service from a single host.

mod backoff;
mod bugs;
mod chunkserver;
mod client;
mod invariants;
mod master;
mod message;
mod namespace;
mod node;
mod params;
mod protocol;
#[cfg(test)]
mod tests;

use seedbed_common::{AnyProtocol, entry};

pub use backoff::LateReplyBackoff;
pub use bugs::{BUGS, Bug};
pub use message::GfsMessage;
pub use node::{Gfs, GfsTimer};
pub use params::GfsParams;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Gfs>()]
}
