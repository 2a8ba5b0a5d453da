//! Log lines as events of a trace.
//!
//! Code that logs through the crates `log` or `tracing` has no [`Context`](crate::Context). While a
//! handler of a traced run executes, a buffer of its thread collects those lines. They then become
//! effects of the step. Nothing here affects the run or its digest.

mod bridges;

use std::cell::RefCell;
use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) use self::bridges::LogBridges;

/// The severity of a log line. `Error` is the lowest value and `Trace` the highest.
///
/// See [`Context::log`](crate::Context::log) for an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    /// An operation failed.
    Error,
    /// Something unexpected happened.
    Warn,
    /// Normal progress.
    Info,
    /// Details for developers.
    Debug,
    /// Very fine details.
    Trace,
}

impl LogLevel {
    /// The name in lower case, such as `warn`.
    pub fn name(self) -> &'static str {
        match self {
            LogLevel::Error => "error",
            LogLevel::Warn => "warn",
            LogLevel::Info => "info",
            LogLevel::Debug => "debug",
            LogLevel::Trace => "trace",
        }
    }
}

impl fmt::Display for LogLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One line for [`Context::log`](crate::Context::log). The records of `log` and the events of
/// `tracing` convert into it.
#[derive(Debug)]
pub struct LogLine {
    /// The severity.
    pub level: LogLevel,
    /// The text, without a line break.
    pub text: String,
}

thread_local! {
    /// The lines of the running handler. `None` unless this thread runs a handler of a traced run.
    static LINES: RefCell<Option<Vec<LogLine>>> = const { RefCell::new(None) };
}

/// Collects the log lines of this thread until it is dropped.
#[derive(Debug)]
pub(crate) struct LogCapture {
    _subscriber: tracing_core::dispatcher::DefaultGuard,
}

impl LogCapture {
    pub(crate) fn start(bridges: &LogBridges) -> LogCapture {
        LINES.set(Some(Vec::new()));
        LogCapture { _subscriber: bridges.subscribe_on_this_thread() }
    }
}

impl Drop for LogCapture {
    fn drop(&mut self) {
        LINES.set(None);
    }
}

/// Returns the lines that this thread has collected since the last call.
pub(crate) fn take_lines() -> Vec<LogLine> {
    LINES.with_borrow_mut(|lines| lines.as_mut().map(std::mem::take).unwrap_or_default())
}

/// Whether [`take_lines`] would return any.
#[inline]
pub(crate) fn has_lines() -> bool {
    LINES.with_borrow(|lines| lines.as_ref().is_some_and(|lines| !lines.is_empty()))
}

fn is_capturing() -> bool {
    // A destructor may log while its thread ends, after the buffer is gone.
    LINES.try_with(|lines| lines.borrow().is_some()).unwrap_or(false)
}

fn record(line: LogLine) {
    LINES.with_borrow_mut(|lines| {
        if let Some(lines) = lines {
            lines.push(line);
        }
    });
}
