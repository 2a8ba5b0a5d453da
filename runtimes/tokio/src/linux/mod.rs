//! The runtime on Linux.
//!
//! | module | role |
//! |---|---|
//! | `node` | the handlers of the simulated host: one event in, all effects out |
//! | `process`, `thread` | one boot of a program, and the scheduler of its threads |
//! | `testing` | the steps of the hosts of a `#[seedbed::test]` |
//! | `external` | the steps of such a host that runs a real program |
//! | `switching` | the points at which a thread loses its CPU |
//! | `calls` | the simulated system calls |
//! | `ending` | the ways in which a process or a run ends early |
//! | `panics` | the verdict on a panic |
//! | `hangs` | the places at which the threads and tasks of a stuck test wait |
//! | `logs`, `spans` | the lines of `tracing` and `log` |
//! | `native` | all `unsafe` code |

mod calls;
mod ending;
mod external;
pub(crate) mod hangs;
mod logs;
mod native;
pub(crate) mod node;
mod panics;
mod process;
mod spans;
mod switching;
pub(crate) mod testing;
mod thread;

use seedbed_sim::runtime::Isolation;

pub use self::native::traps::HARMLESS_CALLS;
pub(crate) use self::switching::counters;

pub(crate) const ISOLATION: Isolation = native::zygote::isolate;
