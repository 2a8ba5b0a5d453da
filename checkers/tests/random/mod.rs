//! Compares the checkers with brute force on random histories of every model.

#[macro_use]
mod support;

mod linearizable;
mod log;
mod scans;
mod weak;
