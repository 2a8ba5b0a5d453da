//! Sockets and polling.

mod addresses;
mod basics;
mod buffers;
mod messages;
mod options;
pub mod raw;
mod readiness;
mod traffic;
mod unix;
mod unreachable;
