//! The places at which the threads and tasks of a stuck test wait.
//!
//! Each thread captures its own stack. Only the simulator resolves the names, because each host
//! would read the symbols again.

use std::backtrace::Backtrace;
use std::collections::BTreeMap;

use seedbed_sim::NodeId;

use super::ending::{Frame, frames_of, is_of_program};
use super::native::Mode;
pub(crate) use super::native::probe::waker as probe;
use super::process::Run;
use super::thread::{Thread, Wait};
use crate::testing::state::TestState;

const PLACES_MAX: usize = 16;
const FRAMES_MAX: usize = 6;

pub(super) struct WaitingPlace {
    host: NodeId,
    /// It continues a sentence about the host.
    what: String,
    stack: Stack,
}

enum Stack {
    Captured(Backtrace),
    Resolved(Vec<Frame>),
}

fn note(what: &str, stack: impl FnOnce() -> Stack) {
    let process = Thread::current().expect("a hosted thread").process;
    Mode::Simulator.during(|| {
        let place = WaitingPlace { host: process.host, what: what.to_owned(), stack: stack() };
        process.run.places.borrow_mut().push(place);
    });
}

pub(super) fn note_thread_place() {
    note("a thread is blocked", || Stack::Captured(Backtrace::force_capture()));
}

pub(super) fn note_task_place() {
    note("a task waits", || Stack::Captured(Backtrace::force_capture()));
}

/// The report takes no simulated time, so a stalled thread would miss it.
pub(crate) fn end_stalls() {
    for process in Thread::current().expect("a hosted thread").process.run.processes.borrow().iter()
    {
        process.stalls.borrow_mut().max_ns = 0;
        process.wake_all(Wait::Stall);
    }
}

/// Adds a line about the running host to the report.
pub(crate) fn note_fact(text: &str) {
    note(text, || Stack::Resolved(Vec::new()));
}

#[cfg(not(tokio_unstable))]
pub(crate) async fn note_spawned_tasks() {
    if let count @ 1.. = tokio::runtime::Handle::current().metrics().num_alive_tasks() {
        note_fact(&format!(
            "spawned tasks: {count}; tokio shows their places with RUSTFLAGS='--cfg tokio_unstable'"
        ));
    }
}

#[cfg(tokio_unstable)]
pub(crate) async fn note_spawned_tasks() {
    let frame_of = |symbol: &tokio::runtime::dump::BacktraceSymbol| {
        let name = rustc_demangle::demangle(str::from_utf8(symbol.name_raw()?).ok()?);
        let location = symbol.filename().zip(symbol.lineno());
        Some(Frame {
            function: format!("{name:#}"),
            location: location.map(|(file, line)| format!("at {}:{line}", file.display())),
        })
    };
    for task in tokio::runtime::Handle::current().dump().await.tasks().iter() {
        let branches = Mode::Simulator.during(|| task.trace().resolve_backtraces());
        for branch in &branches {
            let symbols = branch.frames().flat_map(|frame| frame.symbols());
            note("a spawned task waits", || {
                Stack::Resolved(symbols.filter_map(frame_of).collect())
            });
        }
        if branches.is_empty() {
            note_fact("a spawned task waits for something outside tokio");
        }
    }
}

/// Further lines for the message of the hang. Only the simulator may call this.
pub(super) fn describe(run: &Run, state: &TestState) -> String {
    let processes = run.processes.borrow();
    for process in
        processes.iter().filter(|process| state.is_running(process.host, process.incarnation))
    {
        for thread in process.threads.borrow().iter() {
            if !thread.is_helper.get() && thread.wait.get() != Wait::Nothing {
                thread.ask_for_place();
            }
        }
    }
    let mut counts = BTreeMap::<(NodeId, String), usize>::new();
    for WaitingPlace { host, what, stack } in run.places.take() {
        let frames = match stack {
            Stack::Captured(backtrace) => frames_of(&backtrace),
            Stack::Resolved(frames) => frames,
        };
        if let Some(lines) = describe_frames(&frames) {
            *counts.entry((host, what + &lines)).or_default() += 1;
        }
    }
    // A blocked thread is the most likely cause, so the limit must not cut it off.
    let mut places = Vec::from_iter(counts);
    places.sort_by_key(|((_, place), _)| !place.starts_with("a thread"));
    let mut text = String::new();
    for ((host, place), count) in places.iter().take(PLACES_MAX) {
        let times = if *count > 1 { format!(" ({count} times)") } else { String::new() };
        text += &format!("\n  on {}{times}, {place}", state.hosts[host.index()].name);
    }
    if places.len() > PLACES_MAX {
        text += &format!("\n  and {} more places", places.len() - PLACES_MAX);
    }
    text
}

/// The library function that waits, and then its callers. `None` if only tokio or seedbed waits.
fn describe_frames(frames: &[Frame]) -> Option<String> {
    let is_idle = |frame: &Frame| {
        ["::park", "blocking::pool::Inner", "testing::calls::"]
            .iter()
            .any(|name| frame.function.contains(name))
    };
    let shown: Vec<&Frame> = match frames.iter().position(is_of_program) {
        Some(first) => {
            let callee = frames[..first]
                .iter()
                .rfind(|frame| !frame.function.trim_start_matches('<').starts_with("core::"));
            callee.into_iter().chain(frames.iter().filter(|frame| is_of_program(frame))).collect()
        }
        None if frames.iter().any(is_idle) => return None,
        // An optimised build without debug information may have inlined all of the program.
        None => frames.iter().collect(),
    };
    let mut text = String::new();
    for frame in shown.into_iter().take(FRAMES_MAX) {
        text += &format!("\n    in {}", without_closures(&frame.function));
        if let Some(location) = frame.location.as_ref().filter(|_| is_of_program(frame)) {
            text += &format!(" {location}");
        }
    }
    Some(text)
}

/// The body of an `async fn` is a closure. Its spelling depends on the flags of the build.
fn without_closures(function: &str) -> String {
    let is_closure = |part: &str| part.starts_with("{{closure") || part.starts_with("{closure#");
    Vec::from_iter(function.split("::").filter(|part| !is_closure(part))).join("::")
}
