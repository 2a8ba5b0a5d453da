//! Turns the lines of the crates `tracing` and `log` into log lines of the trace.
//!
//! Every run formats the enabled lines, and only a traced run keeps them. Formatting is hosted
//! code: it may allocate, read the time zone or draw random bytes, and a trace must not change the
//! run. It has a heap of its own, so that no filter changes the addresses of the program's data.
//!
//! The kernel's own bridges format only in traced runs, and listen only on the simulator's
//! thread.
//!
//! A program may install its own logger or subscriber at any time, and seedbed's then steps aside.
//! Each boot has its own copy of the statics in this file.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use env_filter::Filter;
use seedbed_sim::control::LogLine;
use tracing_core::dispatcher::{self, DefaultGuard};
use tracing_core::{Dispatch, Event, Interest, LevelFilter, Metadata, Subscriber, span};

use super::native::{Mode, heap};
use super::spans::Spans;
use super::thread::Thread;

/// The variable that chooses the lines. The default is `info`.
pub(super) const FILTER_VARIABLE: &str = "RUST_LOG";

#[derive(Clone, Copy)]
struct Settings {
    filter: &'static Filter,
    /// It is false if a constructor has installed a subscriber before `main`.
    may_subscribe: bool,
}

static SETTINGS: OnceLock<Settings> = OnceLock::new();
static DEFAULT_SUBSCRIBER: OnceLock<Dispatch> = OnceLock::new();
static HAS_OWN_SUBSCRIBER: AtomicBool = AtomicBool::new(false);
static HAS_DEFAULT_LOGGER: AtomicBool = AtomicBool::new(false);
static OWN_LOGGER: OnceLock<&dyn log::Log> = OnceLock::new();

thread_local! {
    static SUBSCRIPTION: Cell<Option<DefaultGuard>> = const { Cell::new(None) };
}

/// Sets the state with which each boot starts. No static may own memory afterwards.
pub(super) fn install() -> Result<(), String> {
    let text = std::env::var(FILTER_VARIABLE).ok().filter(|text| !text.is_empty());
    let text = without_span_conditions(text.as_deref().unwrap_or("info"));
    let mut builder = env_filter::Builder::new();
    builder.try_parse(&text).map_err(|error| {
        format!("{FILTER_VARIABLE}: {error}; use a filter such as `info,my_crate=debug`")
    })?;
    let filter: &Filter = Box::leak(Box::new(builder.build()));
    SETTINGS.get_or_init(|| Settings { filter, may_subscribe: !dispatcher::has_been_set() });
    if log::set_logger(&HostLogger).is_ok() {
        HAS_DEFAULT_LOGGER.store(true, Ordering::Relaxed);
        log::set_max_level(filter.filter());
    }
    Ok(())
}

/// Whether the filter ends with a pattern for the text of a line.
pub(super) fn has_pattern() -> bool {
    std::env::var(FILTER_VARIABLE).is_ok_and(|text| text.contains('/'))
}

/// `app[request{id=7}]=debug` becomes `app=debug`, which enables those lines and more.
fn without_span_conditions(filter: &str) -> String {
    filter.split(['[', ']']).step_by(2).collect()
}

fn filter() -> &'static Filter {
    SETTINGS.get().expect("the zygote has installed them").filter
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
    // The first `println!` would otherwise allocate a buffer among the data of the program.
    let _ = heap::for_logs(std::io::stdout);
    if SETTINGS.get().is_some_and(|settings| settings.may_subscribe)
        && !HAS_OWN_SUBSCRIBER.load(Ordering::Relaxed)
    {
        let subscriber =
            DEFAULT_SUBSCRIBER.get_or_init(|| Dispatch::new(HostSubscriber::default()));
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

fn record(format: impl FnOnce() -> LogLine) {
    let Some(thread) = Thread::current() else { return };
    let LogLine { level, text } = heap::for_logs(format);
    if thread.process.is_traced() {
        // The copy lies on the simulator's heap.
        Mode::Simulator.during(|| thread.process.log(LogLine { level, text: text.clone() }));
    }
}

struct HostLogger;

impl log::Log for HostLogger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        OWN_LOGGER.get().map_or_else(|| filter().enabled(metadata), |own| own.enabled(metadata))
    }

    fn log(&self, line: &log::Record<'_>) {
        match OWN_LOGGER.get() {
            Some(own) => heap::for_logs(|| own.log(line)),
            None if heap::for_logs(|| filter().matches(line)) => record(|| line.into()),
            None => {}
        }
    }

    fn flush(&self) {
        if let Some(own) = OWN_LOGGER.get() {
            own.flush();
        }
    }
}

/// Records each event with the spans around it.
#[derive(Default)]
struct HostSubscriber {
    spans: Spans,
}

impl Subscriber for HostSubscriber {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        if DEFAULT_SUBSCRIBER.get().is_none() {
            return filter().filter().as_str().parse().ok();
        }
        // `tracing` asks all subscribers again when the program creates another one.
        HAS_OWN_SUBSCRIBER.store(true, Ordering::Relaxed);
        unsubscribe_if_replaced();
        Some(LevelFilter::OFF)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let level = metadata.level().as_str().parse().expect("both crates have the same levels");
        filter().enabled(&log::Metadata::builder().level(level).target(metadata.target()).build())
    }

    fn event(&self, event: &Event<'_>) {
        record(|| {
            let LogLine { level, text } = event.into();
            LogLine { level, text: self.spans.describe_around(event) + &text }
        });
    }

    fn new_span(&self, attributes: &span::Attributes<'_>) -> span::Id {
        heap::for_logs(|| self.spans.open(attributes))
    }

    fn record(&self, id: &span::Id, values: &span::Record<'_>) {
        heap::for_logs(|| self.spans.add_fields(id, values));
    }

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, id: &span::Id) {
        heap::for_logs(|| self.spans.enter(id));
    }

    fn exit(&self, id: &span::Id) {
        self.spans.exit(id);
    }

    fn clone_span(&self, id: &span::Id) -> span::Id {
        self.spans.add_handle(id);
        id.clone()
    }

    fn try_close(&self, id: span::Id) -> bool {
        self.spans.drop_handle(&id)
    }

    fn current_span(&self) -> span::Current {
        self.spans.current()
    }
}
