//! TCP and UDP sockets. Each test shows one rule of `docs/reference/semantics.md`, section
//! "Connections".

mod datagrams;
#[cfg(target_os = "linux")]
mod loopback;
mod machines;
mod programs;
mod random;
mod socket_timers;
mod sockets;
mod way_back;
mod world;
