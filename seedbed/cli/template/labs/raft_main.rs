//! Runs your solution with all commands of seedbed. You need not change this file.

mod raft;

use seedbed::Registry;
use seedbed_labs::raft::RaftLab;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<RaftLab<raft::Server>>())
}
