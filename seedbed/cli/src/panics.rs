//! Hides panic messages during runs by default, because the verdict already reports the panic.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::sync::Once;
use std::{env, panic};

use crate::console::escape;

thread_local! {
    static IN_RUN: Cell<bool> = const { Cell::new(false) };
}

/// Installs a panic hook that escapes control characters in the message.
pub fn install_hook() {
    panic::set_hook(Box::new(|info| {
        eprintln!("{}", escape(&format!("seedbed {info}\n{}", Backtrace::capture())));
    }));
    silence_runs();
}

/// Wraps the current panic hook so that it skips panics during runs, unless `RUST_BACKTRACE` is
/// set.
pub fn silence_runs() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let wanted = env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
        let hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if wanted || !IN_RUN.get() {
                hook(info);
            }
        }));
    });
}

/// Calls `run` with panic output suppressed. `run` must catch its own panics.
pub fn without_panic_output<T>(run: impl FnOnce() -> T) -> T {
    let before = IN_RUN.replace(true);
    let output = run();
    IN_RUN.set(before);
    output
}
