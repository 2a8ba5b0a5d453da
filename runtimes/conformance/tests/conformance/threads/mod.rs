//! Threads, processes, signals and timers.

mod exits;
mod processes;
mod races;
mod signals;
mod timers;
mod waiting;
