//! Ordinary tokio servers. They know nothing of seedbed, and `src/bin` runs them for real.

pub mod raft;
pub mod tickets;

/// Any error of a server.
pub type Error = Box<dyn std::error::Error + Send + Sync>;
