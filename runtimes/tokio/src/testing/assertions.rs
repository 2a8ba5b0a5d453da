//! [`always!`](crate::always) and [`sometimes!`](crate::sometimes).

use std::fmt;
use std::panic::Location;

use super::calls;
use super::protocol::ALWAYS;
use crate::platform::testing::with_state;

/// Like `assert!`, on any host. In a `#[seedbed::test]`, a failure cannot be caught or allowed.
#[macro_export]
macro_rules! always {
    ($condition:expr $(,)?) => {
        $crate::always!($condition, "{}", ::core::stringify!($condition))
    };
    ($condition:expr, $($message:tt)+) => {
        match $condition {
            true => {}
            false => $crate::plumbing::fail_always(::core::format_args!($($message)+)),
        }
    };
}

/// Requires a condition to hold at least once, on any host and with any seed of the test. Use it to
/// show that the test reaches the case for which it was written.
///
/// ```
/// # let attempts = 1;
/// seedbed::tokio::sometimes!(attempts > 1, "a request is retried");
/// ```
///
/// Calls with the same name count together. A call in the test's own function counts even if no
/// seed executes it. To require that of a call elsewhere, add `sometimes!(false, "its name")` to
/// the test. Outside a simulation, the macro only evaluates its arguments.
#[macro_export]
macro_rules! sometimes {
    ($condition:expr, $name:expr $(,)?) => {
        $crate::plumbing::note_sometimes($condition, &$name)
    };
}

#[doc(hidden)]
#[track_caller]
pub fn fail_always(message: fmt::Arguments<'_>) -> ! {
    assert!(calls::is_in_test(), "`always!` failed: {message}");
    let text = format!("failed an `always!`: {message}\nat {}", Location::caller());
    calls::violate(ALWAYS, calls::me(), &text)
}

#[doc(hidden)]
pub fn note_sometimes(holds: bool, name: &str) {
    with_state(|state| state.note_goal(format!("`sometimes!` holds for \"{name}\""), holds));
}
