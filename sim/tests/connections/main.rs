//! Connections and sockets. Each test shows one rule of `docs/reference/semantics.md`, section
//! "Connections".

mod basics;
mod crashes;
mod datagrams;
mod declarations;
mod faults;
#[cfg(target_os = "linux")]
mod loopback;
mod machines;
mod programs;
mod random;
mod socket_timers;
mod sockets;
mod stale_read;
mod syncs;
mod way_back;
mod world;
