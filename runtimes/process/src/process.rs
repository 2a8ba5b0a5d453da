//! [`Process`], a node's handle for its program.

use std::collections::VecDeque;
use std::env;
use std::time::Duration;

use seedbed_common::options;
use seedbed_common::units::Nanos;
use seedbed_sim::{Context, LogLevel, Node, Obstacle};

use crate::platform::{SupervisorLink, describe_machine};
use crate::wire::{Ending, ExitReason, Launch, StepInput, StepOutput};

/// The variables that a program inherits, so that it finds the same interpreter as in a shell.
const INHERITED: [&str; 2] = ["PATH", "HOME"];
/// The number of lines that [`Process::describe_log`] shows.
const LOG_LINES_KEPT: usize = 12;
/// A message shows at most this many characters of one line.
const QUOTE_CHARS_MAX: usize = 300;
/// A longer line is split, so that a program cannot fill the memory with one line.
const LINE_BYTES_MAX: usize = 64 << 20;
/// This file on the host's disk records that an earlier process has created files.
const CREATED_FILES: &str = "created-files";

// The properties of runs that end as unknown.
const CANNOT_START: &str = "cannot-start";
const BUSY_LOOP: &str = "busy-loop";
const NOT_SIMULATED: &str = "not-simulated";

options! {
    /// The simulated machine of a program.
    pub struct ProcessOptions {
        /// The number of cores that the program sees. Its threads still take turns.
        #[range("1..64", usual = "1..4")]
        pub cpus: u32 = 2,
        /// A sleep or a timeout ends up to this much later than requested. A larger value makes
        /// programs with short sleeps faster to simulate.
        #[range("1ns..1s", usual = "50us..900us")]
        pub timer_slack: Nanos = Nanos(500_000),
        /// If a thread computes for this long without a system call, the run is unknown. This is
        /// real CPU time.
        #[range("100ms..24h", usual = "1s..10min")]
        pub cpu_limit: Nanos = Nanos::from_secs(5),
    }
}

/// A program that runs on a simulated host. Dropping the handle kills the program.
#[derive(Debug)]
pub struct Process {
    link: SupervisorLink,
    /// The input that the next step delivers.
    stdin: Vec<u8>,
    stdout: LineBuffer,
    stderr: LineBuffer,
    last_log_lines: VecDeque<String>,
    has_exited: bool,
}

/// The results of one step that the node must handle.
#[derive(Debug, Default)]
pub struct Progress {
    /// The lines that the program has completed on its standard output.
    pub lines: Vec<String>,
    /// Set if the program has ended in this step.
    pub exit: Option<ExitReason>,
}

impl Process {
    /// Starts `command`, whose first word is a path or a name in `PATH`. The program executes
    /// nothing before the first [step](Process::step), for which this call sets `timer`.
    ///
    /// If the program cannot start, the run ends as unknown. The protocol must list the program in
    /// `Protocol::programs`, so that only the user can allow it.
    pub fn start<N: Node>(
        ctx: &mut Context<'_, N>,
        command: &[String],
        options: &ProcessOptions,
        timer: N::Timer,
    ) -> Process {
        if ctx.disk().exists(CREATED_FILES) {
            let message = "restarts, but the files that its program wrote are not simulated";
            give_up(ctx, NOT_SIMULATED, message);
        }
        let inherit = |name: &&str| Some(((*name).to_owned(), env::var(name).ok()?));
        let launch = Launch {
            command: command.to_vec(),
            environment: INHERITED.iter().filter_map(inherit).collect(),
            host_name: ctx.me().to_string(),
            seed: ctx.rng().next(),
            cpus: options.cpus,
            timer_slack_ns: options.timer_slack.0,
            cpu_limit: options.cpu_limit.duration(),
            traces_calls: ctx.traces_calls(),
        };
        let link = match SupervisorLink::start(&launch) {
            Ok(link) => link,
            Err(problem) => {
                give_up(ctx, CANNOT_START, &format!("cannot start its program: {problem}"))
            }
        };
        ctx.footprint().settings.extend(launch.environment);
        describe_machine(ctx.footprint());
        ctx.set_timer(timer, Duration::ZERO);
        Process {
            link,
            stdin: Vec::new(),
            stdout: LineBuffer::default(),
            stderr: LineBuffer::default(),
            last_log_lines: VecDeque::new(),
            has_exited: false,
        }
    }

    /// Adds a line to the program's standard input. It arrives in the next step.
    pub fn write_line(&mut self, line: &str) {
        self.stdin.extend_from_slice(line.as_bytes());
        self.stdin.push(b'\n');
    }

    /// Runs the program's threads until all of them wait, or for a bounded number of system calls.
    /// Call it after new input, and whenever `timer` fires.
    ///
    /// The host is busy for one microsecond per system call. The program's standard error becomes
    /// the host's log.
    pub fn step<N: Node>(&mut self, ctx: &mut Context<'_, N>, timer: N::Timer) -> Progress {
        if self.has_exited {
            return Progress::default();
        }
        let input = StepInput {
            monotonic_ns: ctx.monotonic_clock().as_nanos() as u64,
            wall_ns: ctx.wall_clock().nanos(),
            stdin: std::mem::take(&mut self.stdin),
        };
        let mut output = match self.link.step(&input) {
            Ok(output) => output,
            Err(problem) => give_up(ctx, NOT_SIMULATED, &problem),
        };
        record(ctx, &mut output);
        let has_ended = output.ending.is_some();
        for line in self.stderr.push(&output.stderr, has_ended) {
            ctx.log(LogLevel::Info, || line.clone());
            if self.last_log_lines.len() == LOG_LINES_KEPT {
                self.last_log_lines.pop_front();
            }
            self.last_log_lines.push_back(line);
        }
        match output.idle_ns {
            Some(idle_ns) => ctx.set_timer(timer, Duration::from_nanos(idle_ns)),
            None => ctx.cancel_timer(timer),
        }

        self.has_exited = has_ended;
        let exit = match output.ending {
            None => None,
            Some(Ending::Exit(reason)) => Some(reason),
            Some(Ending::Stuck(problem)) => {
                give_up(ctx, BUSY_LOOP, &(problem + &self.describe_log()))
            }
            Some(Ending::NotSimulated(problem)) => {
                give_up(ctx, NOT_SIMULATED, &(problem + &self.describe_log()))
            }
        };
        Progress { lines: self.stdout.push(&output.stdout, has_ended), exit }
    }

    /// The latest lines of the program's log, as further lines of a message. Empty without a log.
    pub fn describe_log(&self) -> String {
        if self.last_log_lines.is_empty() {
            return String::new();
        }
        let lines = Vec::from_iter(self.last_log_lines.iter().map(|line| quote_line(line)));
        format!("\nits log ends with:\n  {}", lines.join("\n  "))
    }

    /// The standard output after the last complete line.
    pub fn unfinished_line(&self) -> String {
        String::from_utf8_lossy(&self.stdout.partial).into_owned()
    }
}

/// Shortens a line of a program for a message.
pub fn quote_line(line: &str) -> String {
    match line.char_indices().nth(QUOTE_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line.to_owned(),
    }
}

/// Passes the time, the digest and the footprint of a step to the kernel.
fn record<N: Node>(ctx: &mut Context<'_, N>, output: &mut StepOutput) {
    ctx.busy(Duration::from_nanos(output.busy_ns));
    ctx.add_to_digest(output.digest);
    for call in output.calls.drain(..) {
        ctx.log(LogLevel::Debug, || call);
    }
    ctx.footprint().files.extend(output.files_read.drain(..));
    ctx.footprint().refused_calls.extend(output.refused_calls.drain(..));
    if output.has_created_file && !ctx.disk().exists(CREATED_FILES) {
        // A failed write only loses the warning at the next boot.
        let _ = ctx.disk().append(CREATED_FILES, b"yes");
        ctx.sync();
    }
}

/// Ends the run as unknown. `problem` continues a sentence that begins with the host.
fn give_up<N: Node>(ctx: &mut Context<'_, N>, property: &'static str, problem: &str) -> ! {
    let message = format!("{} {problem}", ctx.me());
    ctx.give_up(Obstacle { property, message })
}

/// Splits a stream of bytes into lines.
#[derive(Debug, Default)]
struct LineBuffer {
    partial: Vec<u8>,
}

impl LineBuffer {
    /// Returns the lines that `bytes` complete. At the end of the stream, the rest is a line too.
    fn push(&mut self, bytes: &[u8], is_end: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend_from_slice(piece);
            if piece.ends_with(b"\n") || self.partial.len() > LINE_BYTES_MAX {
                lines.push(self.take_line());
            }
        }
        if is_end && !self.partial.is_empty() {
            lines.push(self.take_line());
        }
        lines
    }

    fn take_line(&mut self) -> String {
        let line = String::from_utf8_lossy(self.partial.trim_ascii_end()).into_owned();
        self.partial.clear();
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_may_arrive_in_pieces() {
        let mut buffer = LineBuffer::default();
        assert_eq!(buffer.push(b"on", false), [""; 0]);
        assert_eq!(buffer.push(b"e\r\ntwo\nthr", false), ["one", "two"]);
        assert_eq!(buffer.push(b"ee", true), ["three"]);
    }
}
