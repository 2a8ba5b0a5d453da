//! Turns a new process of the current executable into a helper, before its `main` function runs.
//!
//! Any executable that links this crate can therefore supervise programs, even a test harness.

use std::env;
use std::hint::black_box;

use super::kernel;
use crate::linux::serve;

// SAFETY: The C library calls each pointer in this section once, before `main`, as a C function.
// `run_helper` needs nothing that Rust's runtime sets up for `main`.
#[unsafe(link_section = ".init_array")]
#[used]
static BEFORE_MAIN: extern "C" fn() = run_helper;

/// The environment variable that gives a helper its role.
pub(in crate::linux) fn role_variable() -> &'static str {
    // This reference keeps the linker from dropping the object file with the static.
    black_box(&BEFORE_MAIN);
    "SEEDBED_HELPER_ROLE"
}

extern "C" fn run_helper() {
    if let Ok(role) = env::var(role_variable()) {
        kernel::exit(serve::main(&role));
    }
}
