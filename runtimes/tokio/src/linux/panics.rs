//! Panics of hosted code. tokio catches the panic of a task, and `std` that of a thread. Both fail
//! the run here, unless the test has allowed them.

use std::any::Any;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};

use seedbed_linux::exits::ExitReason;
use seedbed_sim::LogLevel;
use seedbed_sim::control::{LogLine, panic_message};

use super::ending::{Ending, backtrace, located_backtrace};
use super::logs;
use super::native::Mode;
use super::thread::Thread;

/// The end of a Rust program that panics.
const PANICKED: ExitReason = ExitReason::Code(101);

/// Whether a failure is a panic that quotes no error of the disk. An `unwrap` of such an error is a
/// deliberate exit, but a failed assertion in the code that handles it is a bug.
pub(super) fn is_unrelated_panic(reason: &ExitReason, text: &str) -> bool {
    const DISK_ERRORS: [&str; 2] = ["Input/output error", "No space left on device"];
    *reason == PANICKED && !DISK_ERRORS.iter().any(|error| text.contains(error))
}

/// Runs the body of a main thread under seedbed's hook.
pub(super) fn guard_main(thread: &Thread, main: impl FnOnce() -> usize) -> usize {
    std::panic::set_hook(Box::new(hook));
    catch_unwind(AssertUnwindSafe(main)).unwrap_or_else(|payload| {
        let text = format!("exited, because `main` panicked: {}", panic_message(&*payload));
        thread.end_process(Ending::Exit(PANICKED, text))
    })
}

fn hook(info: &PanicHookInfo<'_>) {
    let Some(thread) = Thread::current() else { return };
    if Mode::current() == Mode::Simulator {
        thread.end_process(Ending::own_bug(&info.to_string()));
    }
    Mode::Simulator
        .during(|| judge(thread, info.payload(), info.location().map(ToString::to_string)));
}

/// Returns only if the panic may unwind. Its location is missing if the program has its own hook.
pub(super) fn judge(thread: &Thread, payload: &(dyn Any + Send), location: Option<String>) {
    let (run, mut text) = (thread.process.run, panic_message(payload).to_string());
    if run.allowed_panics.borrow().iter().any(|allowed| text.contains(allowed)) {
        thread.process.log(LogLine { level: LogLevel::Warn, text: format!("panicked: {text}") });
        thread.may_unwind.set(true);
        return;
    }
    if text.contains("SetLoggerError") && logs::has_only_default_logger() {
        let feature = "a logger of its own in a build with LTO (set `lto = false`)";
        thread.end_process(Ending::not_simulated(feature));
    }
    if let Some(location) = &location {
        text += &format!("\nat {location}");
    }
    if let Some(style) = run.backtrace_style.get() {
        text += &located_backtrace(style);
    } else if location.is_none() {
        text += &backtrace();
    }
    thread.end_process(Ending::Failure(PANICKED, text))
}
