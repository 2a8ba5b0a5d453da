//! Sockets and polling.

mod basics;
mod traffic;
