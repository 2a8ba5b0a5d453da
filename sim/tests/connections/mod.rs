//! Connections. Each test shows one rule of `docs/reference/semantics.md`, section
//! "Connections".

mod basics;
mod crashes;
mod declarations;
mod faults;
mod stale_read;
mod syncs;
mod way_back;
mod world;
