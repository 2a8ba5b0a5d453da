//! Published crates behind adapters. Each offers a standard service, so it needs no scenario:
//!
//! ```console
//! $ cargo run -- sweep --protocol raft-rs
//! ```
//!
//! These sweeps fail, because they find some failures of docs/findings. The files in
//! `crates/scenarios/` list those as known, and pass.

mod automerge_set;
mod foca_member;
mod omnipaxos_log;
mod raft_rs;
mod yrs_set;

use seedbed::prelude::*;
use seedbed_services::kv::KvOnLog;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    let registry = Registry::new()
        .with::<raft_rs::RaftRs>()
        .with::<KvOnLog<raft_rs::RaftRs>>()
        .with::<omnipaxos_log::OmniPaxosLog>()
        .with::<foca_member::FocaMember>()
        .with::<yrs_set::YrsSet>()
        .with::<automerge_set::AutomergeSet>()
        .with_family(seedbed_kv::protocols())
        .with_family(seedbed_raft::protocols());
    seedbed::main(registry)
}

/// The id of a host in raft-rs and omnipaxos: 1 for `n1`. Both crates reserve 0.
fn id_of(host: NodeId) -> u64 {
    host.index() as u64 + 1
}

/// The inverse of [`id_of`].
fn host_of(id: u64) -> NodeId {
    NodeId::host(id as u32 - 1)
}
