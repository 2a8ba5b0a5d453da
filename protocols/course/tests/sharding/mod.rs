//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.
//!
//! They hide the messages of Raft. Each log entry takes one round trip to the followers, which
//! appears as a pause of 2 ms. The key `k1` belongs to group 0 or shard 0, and `k2` to the next.

mod outbox;
mod sharded;
mod spanner;
