//! Turns the lines of the crates `tracing` and `log` into log lines of the trace.
//!
//! Every run formats the enabled lines, and only a traced run keeps them. Formatting is hosted
//! code: it may allocate, read the time zone or draw random bytes, and a trace must not change the
//! run. The kernel's own bridges format only in traced runs, and listen only on the simulator's
//! thread.
//!
//! A program may install its own logger or subscriber at any time, and seedbed's then steps aside.
//! Each boot has its own copy of the statics in this file.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use seedbed_sim::LogLine;
use tracing_core::dispatcher::{self, DefaultGuard};
use tracing_core::{Dispatch, Event, Interest, LevelFilter, Metadata, Subscriber, span};

use super::native::Mode;
use super::thread::Thread;

/// The variable with the most detailed level that a trace records. The default is `info`.
pub(super) const LEVEL_VARIABLE: &str = "SEEDBED_LOG";

/// It is unset if a constructor has installed a subscriber before `main`.
static TRACING_LEVEL: OnceLock<LevelFilter> = OnceLock::new();
static DEFAULT_SUBSCRIBER: OnceLock<Dispatch> = OnceLock::new();
static HAS_OWN_SUBSCRIBER: AtomicBool = AtomicBool::new(false);
static HAS_DEFAULT_LOGGER: AtomicBool = AtomicBool::new(false);
static OWN_LOGGER: OnceLock<&dyn log::Log> = OnceLock::new();

thread_local! {
    static SUBSCRIPTION: Cell<Option<DefaultGuard>> = const { Cell::new(None) };
}

/// Sets the state with which each boot starts. No static may own memory afterwards.
pub(super) fn install() -> Result<(), String> {
    let name = std::env::var(LEVEL_VARIABLE).unwrap_or_else(|_| "info".to_owned());
    let (Ok(log_level), Ok(level)) = (name.parse(), name.parse()) else {
        return Err(format!("{LEVEL_VARIABLE} must be off, error, warn, info, debug or trace"));
    };
    if !dispatcher::has_been_set() {
        TRACING_LEVEL.get_or_init(|| level);
    }
    if log::set_logger(&HostLogger).is_ok() {
        HAS_DEFAULT_LOGGER.store(true, Ordering::Relaxed);
        log::set_max_level(log_level);
    }
    Ok(())
}

pub(super) fn has_only_default_logger() -> bool {
    HAS_DEFAULT_LOGGER.load(Ordering::Relaxed) && OWN_LOGGER.get().is_none()
}

/// Passes all later lines of `log` to this logger. Fails if the program already has one.
pub(super) fn adopt_logger(logger: &'static dyn log::Log) -> Option<()> {
    if has_only_default_logger() { OWN_LOGGER.set(logger).ok() } else { None }
}

/// Makes seedbed's subscriber the default of a new thread. The global default stays free.
pub(super) fn subscribe() {
    if let Some(&level) = TRACING_LEVEL.get()
        && !HAS_OWN_SUBSCRIBER.load(Ordering::Relaxed)
    {
        let subscriber = DEFAULT_SUBSCRIBER.get_or_init(|| Dispatch::new(HostSubscriber { level }));
        SUBSCRIPTION.set(Some(dispatcher::set_default(subscriber)));
    }
}

/// Undoes [`subscribe`] for the running thread, once the program has a subscriber.
pub(super) fn unsubscribe_if_replaced() {
    // The second condition is false in the middle of a line, when the default must not change.
    if HAS_OWN_SUBSCRIBER.load(Ordering::Relaxed)
        && dispatcher::get_default(Dispatch::is::<HostSubscriber>)
    {
        drop(SUBSCRIPTION.try_with(Cell::take));
    }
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
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        OWN_LOGGER.get().is_none_or(|own| own.enabled(metadata))
    }

    fn log(&self, line: &log::Record<'_>) {
        match OWN_LOGGER.get() {
            Some(own) => own.log(line),
            None => record(line),
        }
    }

    fn flush(&self) {
        if let Some(own) = OWN_LOGGER.get() {
            own.flush();
        }
    }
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
        if DEFAULT_SUBSCRIBER.get().is_none() {
            return Some(self.level);
        }
        // `tracing` asks all subscribers again when the program creates another one.
        HAS_OWN_SUBSCRIBER.store(true, Ordering::Relaxed);
        unsubscribe_if_replaced();
        Some(LevelFilter::OFF)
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
