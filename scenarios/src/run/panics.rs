//! Learns where a run has panicked. Only a panic hook is told the file and the line.

use std::cell::{Cell, RefCell};
use std::sync::Once;
use std::{env, panic};

thread_local! {
    static IN_RUN: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `run`, which must catch its own panics. They are not printed unless `RUST_BACKTRACE` is
/// set, because the verdict reports them.
pub(super) fn observed<T>(run: impl FnOnce() -> T) -> T {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(wrap_hook);
    LOCATION.take();
    let before = IN_RUN.replace(true);
    let output = run();
    IN_RUN.set(before);
    output
}

/// Adds the location of this thread's latest panic to a message, as a line of its own. The
/// signature of a failure has only the first line, so it survives edits of the file.
pub(super) fn with_location(message: &str) -> String {
    LOCATION.with_borrow(|location| match location {
        Some(location) => format!("{message}\nat {location}"),
        None => message.to_owned(),
    })
}

fn wrap_hook() {
    let wants_backtrace = env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
    let hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if IN_RUN.get() {
            LOCATION.set(info.location().map(ToString::to_string));
        }
        if wants_backtrace || !IN_RUN.get() {
            hook(info);
        }
    }));
}
