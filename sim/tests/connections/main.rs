//! Connections and sockets. Each test shows one rule of `docs/reference/semantics.md`, section
//! "Connections".

mod basics;
mod crashes;
mod declarations;
mod faults;
#[cfg(target_os = "linux")]
mod loopback;
mod machines;
mod programs;
mod random;
mod sockets;
mod stale_read;
mod syncs;
mod world;
