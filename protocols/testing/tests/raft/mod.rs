//! Tests of Raft: the paper's rules, storage, sweeps with faults, and planted bugs.

mod bugs;
mod cluster;
mod driver;
mod embedded;
mod paper;
mod regressions;
mod scripts;
mod single_node;
mod storage;
mod sweep;
mod thesis;
mod transcript;
