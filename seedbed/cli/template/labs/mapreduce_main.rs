//! Runs your solution with the commands of seedbed. You need not change this file.

mod mapreduce;

use seedbed::Registry;
use seedbed_labs::mapreduce::MapReduceLab;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    use mapreduce::{Coordinator, Worker};
    seedbed_grader::main(Registry::new().with::<MapReduceLab<Coordinator, Worker>>())
}
