//! Output: results to stdout, everything else to stderr.

use std::env;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use clap::ValueEnum;
use seedbed_reports::compare::verdict_name;
use seedbed_scenarios::harness::machine::entropy;
use seedbed_scenarios::harness::text::escape;
use seedbed_scenarios::run::Verdict;
use seedbed_scenarios::util::canonical;
use serde_json::Value;

use crate::Exit;

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Human,
    /// Machine-readable JSON.
    Json,
}

/// Writes escaped text to stdout and stderr.
#[derive(Debug)]
pub struct Console {
    /// The output format.
    pub format: Format,
    /// How this program was called, so that printed commands can be pasted.
    pub program: String,
    /// How to call this program on another machine, for the commands in pages.
    pub portable_program: String,
    /// Whether stdout shows colours.
    pub colour_stdout: bool,
    /// Whether stderr shows colours.
    pub colour_stderr: bool,
    /// Whether stdout is a terminal. Wall-clock timings are printed only to a terminal.
    pub terminal: bool,
    /// Whether stderr is a terminal that can show progress bars.
    pub bars: bool,
    /// Whether a sweep reports its progress.
    pub progress: bool,
    /// Whether a long sweep mentions that a release build is faster.
    pub suggests_release_build: bool,
    broken: AtomicBool,
    /// The facts for the last line of the output.
    conclusions: Mutex<Vec<String>>,
    /// A delimiter around text that must not be escaped. It is random, so input files cannot forge
    /// it.
    marker: String,
}

impl Console {
    /// Detects the terminal and reads `NO_COLOR`, `CLICOLOR_FORCE` and `TERM`.
    pub fn new(format: Format, program: String) -> Console {
        let set = |name: &str| env::var_os(name).is_some_and(|value| !value.is_empty());
        let (wanted, forced) = (!set("NO_COLOR"), set("CLICOLOR_FORCE"));
        let dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
        let (terminal, bars) = (io::stdout().is_terminal(), io::stderr().is_terminal() && !dumb);
        let portable_program = portable_program(&program);
        Console {
            format,
            program,
            portable_program,
            colour_stdout: wanted && (forced || (terminal && !dumb)),
            colour_stderr: wanted && (forced || bars),
            terminal,
            bars,
            progress: true,
            suggests_release_build: false,
            broken: AtomicBool::new(false),
            conclusions: Mutex::default(),
            marker: format!("\0{:016x}", entropy()),
        }
    }

    /// A console without progress reports, for tests.
    pub fn quiet(program: String) -> Console {
        Console { bars: false, progress: false, ..Console::new(Format::Human, program) }
    }

    /// Writes a part of the result. A closed pipe is not an error.
    pub fn print(&self, text: &str) {
        let mut stdout = io::stdout().lock();
        let written = stdout.write_all(self.escaped(text).as_bytes()).and_then(|()| stdout.flush());
        if let Err(error) = written
            && error.kind() != ErrorKind::BrokenPipe
        {
            self.broken.store(true, Ordering::Relaxed);
            self.print_stderr(&format!("error: cannot write the result: {error}\n"));
        }
    }

    /// Writes a result in the chosen format. JSON is one line with sorted keys.
    pub fn print_result(&self, json: impl FnOnce() -> Value, text: impl FnOnce() -> String) {
        match self.format {
            Format::Json => self.print(&format!("{}\n", canonical::line(&json()))),
            Format::Human => self.print(&text()),
        }
    }

    /// Writes human-readable text to stdout, or to stderr if stdout carries JSON.
    pub fn print_aside(&self, text: &str) {
        match self.format {
            Format::Human => self.print(text),
            Format::Json => self.print_stderr(text),
        }
    }

    /// Writes to stderr.
    pub fn print_stderr(&self, text: &str) {
        // There is nowhere to report a failed write to stderr.
        let _ = io::stderr().lock().write_all(self.escaped(text).as_bytes());
    }

    /// Marks trusted text, so that it is written without escaping.
    pub fn verbatim(&self, text: &str) -> String {
        format!("{0}{text}{0}", self.marker)
    }

    fn escaped(&self, text: &str) -> String {
        let parts = text.split(&self.marker).enumerate();
        parts
            .map(|(index, part)| if index % 2 == 0 { escape(part) } else { part.to_owned() })
            .collect()
    }

    /// An error code if a part of the result could not be written.
    pub fn exit(&self) -> Exit {
        if self.broken.load(Ordering::Relaxed) { Exit::Internal } else { Exit::Success }
    }

    /// Adds a fact to the line that [`Console::print_verdict`] writes.
    pub fn conclude(&self, fact: String) {
        self.conclusions.lock().unwrap_or_else(PoisonError::into_inner).push(fact);
    }

    /// Writes the last line of a command that has reached a conclusion. The verdict follows from
    /// the exit code, so the two always agree.
    pub fn print_verdict(&self, exit: Exit) {
        let facts = self.conclusions.lock().unwrap_or_else(PoisonError::into_inner).join("; ");
        if facts.is_empty() || self.format == Format::Json {
            return;
        }
        let verdict = match exit {
            Exit::Success => self.green("PASS"),
            Exit::Violated => self.red("FAIL"),
            Exit::Nondeterministic => self.red("NON-DETERMINISTIC"),
            Exit::Internal | Exit::CommandLine | Exit::BadFile => self.red("ERROR"),
            Exit::Unknown | Exit::NothingRan | Exit::Skip => self.yellow("UNKNOWN"),
            Exit::Interrupted => self.yellow("INTERRUPTED"),
        };
        self.print(&format!("verdict: {verdict} ({facts})\n"));
    }

    /// A verdict in capitals and in its colour.
    pub fn verdict(&self, verdict: Verdict) -> String {
        let name = verdict_name(verdict).to_uppercase();
        match verdict {
            Verdict::Pass => self.green(&name),
            Verdict::Unknown => self.yellow(&name),
            Verdict::Fail => self.red(&name),
        }
    }

    /// A text in red, if stdout shows colours.
    pub fn red(&self, text: &str) -> String {
        self.styled("31;1", text)
    }

    /// A text in green, if stdout shows colours.
    pub fn green(&self, text: &str) -> String {
        self.styled("32", text)
    }

    /// A text in yellow, if stdout shows colours.
    pub fn yellow(&self, text: &str) -> String {
        self.styled("33", text)
    }

    fn styled(&self, code: &str, text: &str) -> String {
        if self.colour_stdout {
            format!("{0}[{code}m{text}{0}[0m", self.verbatim("\x1b"))
        } else {
            text.to_owned()
        }
    }
}

/// How to call `program` on another machine. Its path may be quoted for a shell.
fn portable_program(program: &str) -> String {
    let path = program.trim_matches(['\'', '"']).trim_end_matches(".exe");
    match path.rsplit(['/', '\\']).next() {
        Some("seedbed-core") => "cargo run --".to_owned(),
        Some(name) if !name.starts_with("seedbed") => format!("cargo run --bin {name} --"),
        _ => "seedbed".to_owned(),
    }
}

#[test]
fn the_portable_program_is_the_same_on_windows() {
    assert_eq!(portable_program("target/debug/seedbed-core"), "cargo run --");
    assert_eq!(portable_program(r#""target\\debug\\seedbed-core.exe""#), "cargo run --");
}
