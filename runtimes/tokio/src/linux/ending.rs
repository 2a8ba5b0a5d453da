//! The ways in which a process or a run ends early.

use std::backtrace::Backtrace;

use seedbed_linux::exits::{ExitReason, NOT_SIMULATED};
use seedbed_sim::runtime::Obstacle;

/// The property of a run in which two processes use a value that only one of them can use.
pub(super) const SHARED_VALUE: &str = "shared-value";
/// The property of a run in which a thread never waits.
const ENDLESS_LOOP: &str = "endless-loop";

/// The most frames that a message shows.
const FRAMES_MAX: usize = 16;
/// The frames of these crates say little about a hang or a panic.
const LIBRARIES: [&str; 11] = [
    "alloc",
    "core",
    "futures_core",
    "futures_util",
    "lock_api",
    "mio",
    "parking_lot",
    "parking_lot_core",
    "seedbed_tokio",
    "std",
    "tokio",
];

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

    /// `problem` continues a sentence about the host, and names the remedy.
    pub(super) fn shared_value(problem: &str) -> Ending {
        Ending::obstacle(SHARED_VALUE, problem.to_owned())
    }

    pub(super) fn own_bug(panic: &str) -> Ending {
        Ending::obstacle(NOT_SIMULATED, format!("has triggered a bug in seedbed-tokio: {panic}"))
    }

    pub(super) fn endless_loop(seconds: u32, variable: &str) -> Ending {
        let message = format!(
            "has computed for {seconds} s of CPU time without waiting. If that is normal, raise \
             {variable}"
        );
        Ending::obstacle(ENDLESS_LOOP, message)
    }

    pub(super) fn out_of(resource: &str) -> Ending {
        let message = format!(
            "needs more {resource} than this machine provides. Those of crashed hosts count until \
             the run ends"
        );
        Ending::Obstacle(Obstacle { property: "limits", message })
    }

    fn obstacle(property: &'static str, message: String) -> Ending {
        Ending::Obstacle(Obstacle { property, message: message + &backtrace() })
    }
}

#[derive(PartialEq)]
pub(super) struct Frame {
    pub(super) function: String,
    /// Only an executable with debug information has it.
    pub(super) location: Option<String>,
}

/// The innermost functions of the running thread, one on each line.
pub(super) fn backtrace() -> String {
    let mut frames = frames_of(&Backtrace::force_capture());
    frames.dedup_by(|one, other| one.function == other.function);
    frames.iter().take(FRAMES_MAX).map(|frame| format!("\n  in {}", frame.function)).collect()
}

/// How much of its backtrace a panic shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BacktraceStyle {
    /// Only the program's own functions. tokio's would bury them under fifty more.
    Short,
    Full,
}

impl BacktraceStyle {
    /// Reads `RUST_BACKTRACE` as `std` does.
    pub(super) fn of_environment() -> Option<BacktraceStyle> {
        match std::env::var_os("RUST_BACKTRACE")?.to_str() {
            Some("0") => None,
            Some("full") => Some(BacktraceStyle::Full),
            _ => Some(BacktraceStyle::Short),
        }
    }
}

/// The functions of the running thread, with their source lines.
pub(super) fn located_backtrace(style: BacktraceStyle) -> String {
    let mut frames = frames_of(&Backtrace::force_capture());
    // A task may consist only of a library's code.
    if style == BacktraceStyle::Short && frames.iter().any(is_of_program) {
        frames.retain(is_of_program);
    }
    let mut text = "\nstack backtrace:".to_owned();
    for (number, Frame { function, location }) in frames.iter().enumerate() {
        text += &format!("\n{number:4}: {function}");
        if let Some(location) = location {
            text += &format!("\n             {location}");
        }
    }
    text
}

pub(super) fn is_of_program(Frame { function, location }: &Frame) -> bool {
    // The name of an inlined function may lack its crate.
    let Some((start, _)) = function.split_once("::") else {
        return location
            .as_ref()
            .is_some_and(|place| place.starts_with("at ./") && place.contains(".rs:"));
    };
    let name = start.rsplit(['<', '&', ' ']).next().unwrap_or(start);
    !LIBRARIES.contains(&name)
}

/// The frames of a hosted thread, innermost first. It omits the frames of this crate.
pub(super) fn frames_of(backtrace: &Backtrace) -> Vec<Frame> {
    /// Up to these functions, the frames belong to the handling of the call, fault or panic.
    const HANDLERS: [&str; 6] = [
        "seedbed_tokio::linux::hangs",
        "seedbed_tokio::linux::calls",
        "seedbed_tokio::linux::ending",
        "seedbed_tokio::linux::native::traps",
        "__rust_end_short_backtrace",
        "rust_begin_unwind",
    ];
    let text = backtrace.to_string();
    let mut lines = text.lines().map(str::trim_start).peekable();
    let mut frames = Vec::new();
    while let Some(line) = lines.next_if(|line| !line.contains("corosensei")) {
        let function = line.split_once(": ").map_or(line, |(_number, function)| function);
        let location = lines.next_if(|next| next.starts_with("at ")).map(str::to_owned);
        if HANDLERS.iter().any(|handler| function.contains(handler)) {
            frames.clear();
        } else if !function.contains("seedbed_tokio::linux") && function != "<unknown>" {
            frames.push(Frame { function: function.to_owned(), location });
        }
    }
    frames.dedup();
    frames
}
