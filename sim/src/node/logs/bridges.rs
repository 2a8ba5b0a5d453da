//! Receives the lines of the crates `log` and `tracing`.
//!
//! Both crates compare each line's level with a global maximum before they evaluate its arguments.
//! The bridges raise that maximum only while a traced run exists, so other runs pay one comparison.

use std::fmt::{self, Write};
use std::sync::{LazyLock, Mutex, PoisonError};

use tracing_core::dispatcher::{self, DefaultGuard, Dispatch};
use tracing_core::field::{Field, Visit};
use tracing_core::{Event, Interest, Level, LevelFilter, Metadata, Subscriber, span};

use crate::node::logs::{LogLevel, LogLine, is_capturing, record};

/// Keeps both crates enabled until it is dropped.
#[derive(Debug)]
pub(crate) struct LogBridges {
    dispatch: Dispatch,
}

/// The number of [`LogBridges`] in this process.
static BRIDGES: Mutex<usize> = Mutex::new(0);

/// `log` allows one logger for each process. A logger that the program has installed stays.
static OWNS_LOGGER: LazyLock<bool> = LazyLock::new(|| log::set_logger(&LogBridge).is_ok());

/// If `tracing` knows only one subscriber, it asks the current thread's subscriber about each new
/// call site, and keeps the answer. An untraced run could then disable a call site for a traced
/// run on another thread. A second subscriber makes `tracing` ask all of them.
static IDLE_SUBSCRIBER: LazyLock<Dispatch> =
    LazyLock::new(|| Dispatch::new(TracingBridge { max_level: LevelFilter::OFF }));

impl LogBridges {
    pub(crate) fn new() -> LogBridges {
        change_count(|count| count + 1);
        LazyLock::force(&IDLE_SUBSCRIBER);
        LogBridges { dispatch: Dispatch::new(TracingBridge { max_level: LevelFilter::TRACE }) }
    }

    pub(super) fn subscribe_on_this_thread(&self) -> DefaultGuard {
        dispatcher::set_default(&self.dispatch)
    }
}

impl Drop for LogBridges {
    fn drop(&mut self) {
        change_count(|count| count - 1);
        // `tracing` lowers its maximum only when it is told that a subscriber is gone.
        self.dispatch = Dispatch::none();
        tracing_core::callsite::rebuild_interest_cache();
    }
}

fn change_count(change: fn(usize) -> usize) {
    let mut count = BRIDGES.lock().unwrap_or_else(PoisonError::into_inner);
    *count = change(*count);
    if *OWNS_LOGGER {
        let is_needed = *count > 0;
        log::set_max_level(if is_needed { log::LevelFilter::Trace } else { log::LevelFilter::Off });
    }
}

struct LogBridge;

impl log::Log for LogBridge {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        is_capturing()
    }

    fn log(&self, line: &log::Record<'_>) {
        if is_capturing() {
            record(line.into());
        }
    }

    fn flush(&self) {}
}

/// Records events, and disables spans.
struct TracingBridge {
    max_level: LevelFilter,
}

impl Subscriber for TracingBridge {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        // The answer depends on the thread, so `tracing` must not keep it.
        Interest::sometimes()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.max_level)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        !metadata.is_span()
    }

    fn event(&self, event: &Event<'_>) {
        record(event.into());
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

impl From<&log::Record<'_>> for LogLine {
    fn from(line: &log::Record<'_>) -> LogLine {
        let level = match line.level() {
            log::Level::Error => LogLevel::Error,
            log::Level::Warn => LogLevel::Warn,
            log::Level::Info => LogLevel::Info,
            log::Level::Debug => LogLevel::Debug,
            log::Level::Trace => LogLevel::Trace,
        };
        LogLine { level, text: format!("{}: {}", line.target(), line.args()) }
    }
}

impl From<&Event<'_>> for LogLine {
    fn from(event: &Event<'_>) -> LogLine {
        let level = match *event.metadata().level() {
            Level::ERROR => LogLevel::Error,
            Level::WARN => LogLevel::Warn,
            Level::INFO => LogLevel::Info,
            Level::DEBUG => LogLevel::Debug,
            _ => LogLevel::Trace,
        };
        let mut fields = FieldWriter(format!("{}:", event.metadata().target()));
        event.record(&mut fields);
        LogLine { level, text: fields.0 }
    }
}

/// Appends the fields of an event, as in `elected term=3`.
struct FieldWriter(String);

impl Visit for FieldWriter {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Only the value can report an error. The line then keeps the text so far.
        let _ = match field.name() {
            "message" => write!(self.0, " {value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}
