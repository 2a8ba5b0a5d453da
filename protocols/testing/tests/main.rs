//! Tests of the four core protocols and their services, with a module for each.
//!
//! They are here because a profile applies to a whole package. Beside the protocols, they would be
//! optimised too, which takes longer than running them.

mod directory;
mod gossip;
mod kv;
mod kv_machine;
mod mapreduce;
mod raft;
mod services;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
