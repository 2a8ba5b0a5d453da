//! Runs your solution with the commands of seedbed. You need not change this file.

mod raft;

use seedbed::Registry;
use seedbed_labs::raft::RaftLab;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    seedbed_grader::main(Registry::new().with::<RaftLab<raft::Server>>())
}
