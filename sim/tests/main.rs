//! Tests of the kernel, its disks and its network.

mod conformance;
mod connections;
mod disk;
mod foreign;
mod kernel;
