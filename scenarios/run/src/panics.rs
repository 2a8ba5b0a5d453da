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

/// Adds the location of this thread's latest panic to a message, as a line of its own. A runtime
/// that passes on the panic of another thread has added that line itself, and perhaps a backtrace.
pub(super) fn with_location(message: &str) -> String {
    match (LOCATION.with_borrow(Clone::clone), message.rsplit_once("\nat ")) {
        (Some(location), _) => format!("{message}\nat {location}"),
        (None, Some((text, rest))) => {
            let (location, backtrace) = rest.split_at(rest.find('\n').unwrap_or(rest.len()));
            format!("{text}\nat {}{backtrace}", without_cargo_home(location))
        }
        (None, None) => message.to_owned(),
    }
}

fn wrap_hook() {
    let wants_backtrace = env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
    let hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if IN_RUN.get() {
            LOCATION.set(info.location().map(|place| without_cargo_home(&place.to_string())));
        }
        // Without unwinding, as in WebAssembly, no verdict will report the panic.
        if wants_backtrace || cfg!(panic = "abort") || !IN_RUN.get() {
            hook(info);
        }
    }));
}

/// Shortens a path in a downloaded crate to `raft-0.7.0/src/raft.rs`, which is the same everywhere.
fn without_cargo_home(path: &str) -> String {
    let in_registry = path.split_once("/registry/src/").and_then(|(_, rest)| rest.split_once('/'));
    in_registry.map_or(path, |(_, in_crate)| in_crate).to_owned()
}

/// The file, the line and the column in the message of a panic or an assertion.
#[must_use]
pub fn exact_location(message: &str) -> Option<&str> {
    message.rsplit_once("\nat ")?.1.lines().next()
}

/// The part of a panic's location that tells it from other panics with the same message.
///
/// This is the file's name, so that it survives edits. A released crate does not change, so there
/// it includes the line.
pub fn stable_location(message: &str) -> Option<&str> {
    let location = exact_location(message)?;
    let (folder, _) = location.split_once('/').unwrap_or_default();
    let version = folder.rsplit('-').next().unwrap_or_default();
    let is_released = version.split('.').filter(|part| part.parse::<u32>().is_ok()).count() == 3;
    if is_released { Some(location) } else { location.rsplit('/').next()?.split(':').next() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_location_in_a_released_crate_keeps_its_line() {
        let path = "/home/me/.cargo/registry/src/index.crates.io-1949/raft-0.7.0/src/raft.rs:12:5";
        let message = format!("n1 panicked\nat {}", without_cargo_home(path));
        assert_eq!(stable_location(&message), Some("raft-0.7.0/src/raft.rs:12:5"));
        assert_eq!(stable_location("n1 panicked\nat src/node.rs:12:5"), Some("node.rs"));
    }
}
