//! Tests of the course's protocols, with a module for each family.
//!
//! Most are *conversations*: short runs with their transcripts. `SNAPSHOTS=overwrite cargo test`
//! rewrites the transcripts.

mod baselines;
mod bigtable;
mod chubby;
mod commit;
mod crdt;
mod crdt_laws;
mod dynamo;
mod exemptions;
mod fallacies;
mod flp;
mod gfs;
mod hat;
mod kafka;
mod mapreduce_gfs;
mod membership;
mod memcache;
mod multi_paxos;
mod optimistic;
mod paxos;
mod plumtree;
mod service_docs;
mod sharding;
mod swim;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
