//! All `unsafe` code of the crate. The modules outside see only safe functions.
//!
//! | module | provides |
//! |---|---|
//! | `zygote` | a fresh process for each run |
//! | `rewind` | the return of a used process to its fresh state |
//! | `fiber` | hosted threads that take turns on the simulator's thread |
//! | `donors` | the real threads whose thread-locals they use |
//! | `traps` | the seccomp filter, and the signal handlers that catch system calls and faults |
//! | `overrides` | the functions that replace those of the C library |
//! | `signals` | the signal handlers of hosted code |
//! | `statics`, `environment`, `c_random` | a copy of the global state for each boot |
//! | `changes` | the bytes in which such a copy differs from the initial state |
//! | `startup_heap` | the memory that statics own before `main` |
//! | `redirects` | replacements for `log::set_logger`, mimalloc and jemalloc |
//! | `hooks` | a report of each call to a lock, a channel or an atomic |
//! | `libraries` | an instance of each library from `dlopen` for each boot |
//! | `cycle_counter` | `rdtsc` |
//! | `unfiltered` | the thread that starts donors and supervisors |
//! | `executable` | the symbols and the libraries of the running program |
//! | `heap`, `small_blocks` | memory whose addresses are the same in every run |
//! | `memory` | access to the arguments of a system call |
//! | `coverage` | the counters of `-C instrument-coverage` |
//! | `probe` | a waker that reveals where a future waits |
//! | `cpu` | the registers of each architecture |

#![allow(unsafe_code)]

mod c_random;
mod changes;
mod coverage;
mod cpu;
#[cfg(target_arch = "x86_64")]
mod cycle_counter;
mod donors;
mod environment;
pub(super) mod executable;
pub(super) mod fiber;
pub(super) mod heap;
pub(super) mod hooks;
mod libraries;
pub(super) mod memory;
pub(super) mod overrides;
pub(super) mod probe;
mod redirects;
mod rewind;
pub(super) mod signals;
mod small_blocks;
mod startup_heap;
pub(super) mod statics;
pub(super) mod traps;
pub(super) mod unfiltered;
pub(super) mod zygote;

use std::cell::Cell;
use std::sync::atomic::{Ordering, compiler_fence};

/// The owner of the code that a thread is executing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The simulator, this crate, or any code outside a run. Its system calls are real.
    Simulator,
    /// The hosted program.
    Hosted,
}

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode::Simulator) };
}

impl Mode {
    #[inline]
    pub(super) fn current() -> Mode {
        MODE.get()
    }

    #[inline]
    pub(super) fn enter(self) {
        // Signal handlers read the mode, so no inlined code may move across its change.
        compiler_fence(Ordering::SeqCst);
        // Unlike `set`, this is inlined.
        MODE.with(|mode| mode.set(self));
        compiler_fence(Ordering::SeqCst);
    }

    /// Runs `work` in this mode, and then returns to the earlier one.
    #[inline]
    pub(super) fn during<T>(self, work: impl FnOnce() -> T) -> T {
        let earlier = Mode::current();
        self.enter();
        let result = work();
        earlier.enter();
        result
    }
}
