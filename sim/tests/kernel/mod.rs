//! Tests of the kernel's semantics, one rule per test.

mod allocations;
mod asker;
mod blocking;
mod clients;
mod clocks;
mod crash;
mod desk;
mod digests;
mod embedded_files;
mod faults;
mod first_boot;
mod gate;
mod invariants;
mod kinds;
mod milestones;
mod nesting;
mod pause;
mod process_crash;
pub(crate) mod puppet;
mod readers;
mod runs;
pub(crate) mod spy;
mod steps;
mod storm;
mod streams;
mod timers;
