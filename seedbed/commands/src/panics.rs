//! Prints the panics of the program itself. A panic in a run becomes the verdict of that run.

use seedbed_scenarios::harness::text::escape;

use std::backtrace::Backtrace;
use std::panic;

/// Installs a panic hook that escapes control characters in the message.
pub fn install_hook() {
    panic::set_hook(Box::new(|info| {
        eprintln!("{}", escape(&format!("seedbed {info}\n{}", Backtrace::capture())));
    }));
}
