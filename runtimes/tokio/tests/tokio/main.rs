//! Tests of the runtime, through the scenario runner.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "hosted code may use all")]
#![allow(unsafe_code, clippy::undocumented_unsafe_blocks, reason = "some cases call C functions")]

#[cfg(has_runtime)]
mod api;
#[cfg(has_runtime)]
mod endings;
#[cfg(has_runtime)]
mod faults;
#[cfg(has_runtime)]
mod leaks;
#[cfg(has_runtime)]
mod loggers;
#[cfg(has_runtime)]
mod probe;
#[cfg(has_runtime)]
mod roles;
#[cfg(has_runtime)]
mod sharing;
#[cfg(has_runtime)]
mod statics;

#[cfg(not(has_runtime))]
#[test]
#[ignore = "needs Linux with glibc: use a container such as rust:bookworm"]
fn the_runtime_exists() {
    panic!("seedbed-tokio needs Linux with glibc");
}
