//! Threads, processes, signals and timers.

mod waiting;
