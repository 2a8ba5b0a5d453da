//! The ways in which a process or a run ends early.

use std::backtrace::Backtrace;

use seedbed_linux::exits::{ExitReason, NOT_SIMULATED};
use seedbed_sim::Obstacle;

use super::native::Mode;
use super::thread::Thread;

/// The property of a run in which two processes use the same static.
const SHARED_STATIC: &str = "shared-static";
/// The property of a run in which a thread never waits.
const ENDLESS_LOOP: &str = "endless-loop";

/// The exit code of a Rust program that panics.
const PANIC_CODE: i32 = 101;
/// The most frames that a message shows.
const FRAMES_MAX: usize = 16;

/// Why the threads of a process stop running.
#[derive(Debug)]
pub(super) enum Ending {
    /// The process has ended. The text continues a sentence about the program.
    Exit(ExitReason, String),
    /// The program has panicked, aborted or crashed. The text says how and where.
    Failure(ExitReason, String),
    /// The run cannot go on. Its verdict is unknown.
    Obstacle(Obstacle),
}

impl Ending {
    pub(super) fn exit(reason: ExitReason) -> Ending {
        let text = reason.to_string();
        Ending::Exit(reason, text)
    }

    /// A failure for which a real process would die of `signal`.
    pub(super) fn fault(signal: i32, problem: &str) -> Ending {
        Ending::Failure(ExitReason::of_signal(signal), format!("{problem}{}", backtrace()))
    }

    /// `what` names a call or a feature, such as ``the system call `fork` ``.
    pub(super) fn not_simulated(what: &str) -> Ending {
        Ending::obstacle(NOT_SIMULATED, format!("uses {what}, which seedbed does not simulate"))
    }

    /// `how` continues a sentence about the host.
    pub(super) fn shared_static(how: &str) -> Ending {
        let help = "All hosts of a run share their statics, and those survive a crash. Move the \
                    value into `main`";
        Ending::obstacle(SHARED_STATIC, format!("{how}. {help}"))
    }

    pub(super) fn endless_loop(seconds: u32, variable: &str) -> Ending {
        let message = format!(
            "has computed for {seconds} s of CPU time without waiting. If that is normal, raise \
             {variable}"
        );
        Ending::obstacle(ENDLESS_LOOP, message)
    }

    pub(super) fn out_of_threads() -> Ending {
        let message = "needs another thread, but this machine cannot start one. The threads of \
                       crashed hosts count until the run ends";
        Ending::Obstacle(Obstacle { property: "limits", message: message.to_owned() })
    }

    fn obstacle(property: &'static str, message: String) -> Ending {
        Ending::Obstacle(Obstacle { property, message: message + &backtrace() })
    }
}

/// Whether a failure is a panic that quotes no error of the disk. An `unwrap` of such an error is a
/// deliberate exit, but a failed assertion in the code that handles it is a bug.
pub(super) fn is_unrelated_panic(reason: &ExitReason, text: &str) -> bool {
    const DISK_ERRORS: [&str; 2] = ["Input/output error", "No space left on device"];
    *reason == ExitReason::Code(PANIC_CODE) && !DISK_ERRORS.iter().any(|error| text.contains(error))
}

/// The functions of the running thread, innermost first and one on each line. It omits the frames
/// of this crate, and names a recursive function once.
fn backtrace() -> String {
    let text = Backtrace::force_capture().to_string();
    let functions = text.lines().filter_map(|line| {
        let (number, function) = line.trim_start().split_once(": ")?;
        number.parse::<u32>().is_ok().then_some(function)
    });
    let is_inside = |function: &str, module| function.contains(&format!("seedbed_tokio::{module}"));
    let mut shown = Vec::new();
    for function in functions.take_while(|function| !function.contains("corosensei")) {
        if ["linux::calls", "linux::ending", "linux::native::traps"]
            .iter()
            .any(|module| is_inside(function, module))
        {
            // All frames so far belong to the handling of the call or the fault.
            shown.clear();
        } else if !is_inside(function, &"linux") && function != "<unknown>" {
            shown.push(function);
        }
    }
    shown.dedup();
    shown.iter().take(FRAMES_MAX).map(|function| format!("\n  in {function}")).collect()
}

/// tokio catches the panic of a task, and `std` that of a thread. The hook makes both fail the run.
pub(super) fn install_panic_hook() {
    let earlier = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let Some(thread) = Thread::current() else { return earlier(info) };
        let is_hosted = Mode::current() == Mode::Hosted;
        Mode::Simulator.enter();
        let payload = seedbed_sim::panic_message(info.payload());
        let location = info.location().map(|place| format!("\nat {place}")).unwrap_or_default();
        let text = format!("{payload}{location}");
        if is_hosted {
            thread.end_process(Ending::Failure(ExitReason::Code(PANIC_CODE), text));
        }
        let message = format!("has triggered a bug in seedbed-tokio: {text}");
        thread.end_process(Ending::obstacle(NOT_SIMULATED, message))
    }));
}
