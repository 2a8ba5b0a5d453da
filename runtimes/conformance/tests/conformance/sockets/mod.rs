//! Sockets and polling.

mod addresses;
mod basics;
mod messages;
mod options;
mod raw;
mod readiness;
mod traffic;
mod unix;
