//! Turns the lines of the crates `tracing` and `log` into log lines of the trace.
//!
//! Every run formats the enabled lines, and only a traced run keeps them. Formatting is hosted
//! code: it may allocate, read the time zone or draw random bytes, and a trace must not change the
//! run. The kernel's own bridges format only in traced runs, and listen only on the simulator's
//! thread.

use seedbed_sim::LogLine;
use tracing_core::{Dispatch, Event, Interest, LevelFilter, Metadata, Subscriber, span};

use super::native::Mode;
use super::thread::Thread;

/// The variable with the most detailed level that a trace records. The default is `info`.
const LEVEL_VARIABLE: &str = "SEEDBED_LOG";

/// Takes the places of the global subscriber and logger.
pub(super) fn install() -> Result<(), String> {
    let name = std::env::var(LEVEL_VARIABLE).unwrap_or_else(|_| "info".to_owned());
    let (Ok(log_level), Ok(level)) = (name.parse(), name.parse()) else {
        return Err(format!("{LEVEL_VARIABLE} must be off, error, warn, info, debug or trace"));
    };
    let subscriber = Dispatch::new(HostSubscriber { level });
    tracing_core::dispatcher::set_global_default(subscriber).map_err(|error| error.to_string())?;
    log::set_logger(&HostLogger).map_err(|error| error.to_string())?;
    log::set_max_level(log_level);
    Ok(())
}

fn record(line: impl Into<LogLine>) {
    let Some(thread) = Thread::current() else { return };
    let LogLine { level, text } = line.into();
    if thread.process.is_traced() {
        // The copy lies on the simulator's heap.
        Mode::Simulator.during(|| thread.process.log(LogLine { level, text: text.clone() }));
    }
}

struct HostLogger;

impl log::Log for HostLogger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, line: &log::Record<'_>) {
        record(line);
    }

    fn flush(&self) {}
}

/// Records events, and disables spans.
struct HostSubscriber {
    level: LevelFilter,
}

impl Subscriber for HostSubscriber {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.level && !metadata.is_span()
    }

    fn event(&self, event: &Event<'_>) {
        record(event);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
