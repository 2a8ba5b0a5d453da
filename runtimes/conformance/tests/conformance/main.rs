//! Compares both runtimes with the real Linux kernel. Each *subject* is written once.
//!
//! | macro | lists functions that | requirement |
//! |---|---|---|
//! | `subjects!` | make calls, and record the results | The results equal those of a native run. |
//! | `crash_subjects!` | return a `CrashSubject` | The seeds reach exactly the allowed states. |
//! | `verdict_subjects!` | run a `Trial` in a given runtime | The run has the expected verdict. |
//!
//! Each macro defines the tests `NAME::process` and `NAME::tokio`. `examples.rs` shows all three.
//! A subject that a runtime cannot simulate needs a row in `gaps.rs`, and must end as unknown.

#![cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64"))]
#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "subjects may use all")]

#[macro_use]
mod harness;

mod differential;
mod examples;
mod files;
mod gaps;
mod machine;
mod sockets;
mod threads;
