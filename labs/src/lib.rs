//! The labs of seedbed's course: the interfaces that a student implements, and their checks.
//!
//! `seedbed new --lab NAME` writes a package with a skeleton and a handout. `seedbed grade` tests
//! it.
//!
//! | lab | the student implements | the protocol that runs it |
//! |---|---|---|
//! | `mapreduce` | [`mapreduce::Participant`], twice | [`mapreduce::MapReduceLab`] |
//! | `raft` | [`raft::Raft`] | [`raft::RaftLab`] |
//! | `kv` | [`kv::Store`], on that Raft | [`kv::KvLab`] |
//!
//! The modules `service` are only for hosts that run a solution in another language.

mod findings;
pub mod kv;
pub mod mapreduce;
pub mod raft;

pub use seedbed_sim::{NodeId, OpId};
