//! A panic during a run is the verdict of that run, so it is printed only on request.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::{env, panic};

use crate::console::escape;

thread_local! {
    static IN_RUN: Cell<bool> = const { Cell::new(false) };
}

/// Installs the hook. With `RUST_BACKTRACE`, panics during runs are printed like all others.
pub fn install_hook() {
    let wanted = env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
    panic::set_hook(Box::new(move |info| {
        if wanted || !IN_RUN.get() {
            eprintln!("{}", escape(&format!("seedbed {info}\n{}", Backtrace::capture())));
        }
    }));
}

/// Calls `run` with panic output suppressed. `run` must catch its own panics.
pub fn without_panic_output<T>(run: impl FnOnce() -> T) -> T {
    let before = IN_RUN.replace(true);
    let output = run();
    IN_RUN.set(before);
    output
}
