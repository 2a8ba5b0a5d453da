//! Runs your solution with the commands of seedbed. You need not change this file.

mod raft;
mod store;

use seedbed::Registry;
use seedbed_labs::kv::KvLab;
use seedbed_labs::raft::RaftLab;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    let registry = Registry::new().with::<RaftLab<raft::Server>>();
    seedbed_grader::main(registry.with::<KvLab<raft::Server, store::KvStore>>())
}
