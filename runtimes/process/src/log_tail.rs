//! The last lines of a program's output, for messages.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_linux::exits::ExitReason;
use seedbed_sim::{Context, LogLevel, Node};

use crate::masker::Masker;

/// The number of lines that [`LogTail::describe`] shows.
const LOG_LINES_KEPT: usize = 12;
/// A message shows at most this many characters of one line.
const QUOTE_CHARS_MAX: usize = 300;
/// A pause of this length ends a burst of lines, such as a stack trace.
const BURST_GAP: Duration = Duration::from_millis(50);
/// A log line with one of these words probably reports an error.
const ERROR_WORDS: [&str; 7] =
    ["error", "exception", "panic", "fatal", "assert", "corrupt", "fail"];

/// The last lines that a program has printed. Its descriptions mask the secrets of the run.
#[derive(Debug, Default)]
pub struct LogTail {
    lines: VecDeque<String>,
    /// The number of lines in the latest burst.
    burst_len: usize,
    last_line_at: Duration,
}

impl LogTail {
    /// Adds lines, and drops the oldest ones.
    pub fn extend(&mut self, lines: &[String], now: Duration) {
        for line in lines {
            if now >= self.last_line_at + BURST_GAP {
                self.burst_len = 0;
            }
            self.burst_len += 1;
            self.last_line_at = now;
            if self.lines.len() == LOG_LINES_KEPT {
                self.lines.pop_front();
            }
            self.lines.push_back(line.clone());
        }
    }

    /// Lets the next line begin a new burst, even without a pause.
    pub(crate) fn end_burst(&mut self) {
        self.burst_len = 0;
    }

    /// Describes the end of the program in one line, with the log line that most likely explains
    /// it. Failures are grouped by their first line, so each error gets its own group.
    pub fn describe_exit(&self, exit: &ExitReason) -> String {
        with_cause(exit, last_error(&self.masked_lines(self.lines.len())))
    }

    /// Like [`LogTail::describe_exit`], for a test. A test survives many errors and prints its
    /// result last, so only the last burst of lines counts.
    pub fn describe_test_exit(&self, exit: &ExitReason) -> String {
        let mut burst = self.masked_lines(self.burst_len);
        burst.retain(|line| !line.trim().is_empty());
        with_cause(exit, last_error(&burst).or_else(|| burst.pop_back()))
    }

    /// The last `count` lines. Without the masks, a word in a secret could choose the cause.
    fn masked_lines(&self, count: usize) -> VecDeque<String> {
        let masker = Masker::of_run();
        let lines = self.lines.range(self.lines.len().saturating_sub(count)..);
        lines.map(|line| masker.mask(line).into_owned()).collect()
    }

    /// Whether a line says that a file is missing. A verdict depends on it, so it ignores masks.
    pub(crate) fn says_not_found(&self) -> bool {
        let mut lines = self.lines.iter().map(|line| shorten(line));
        lines.any(|line| line.contains("not found") || line.contains("No such file"))
    }

    /// The lines as further lines of a message, under a subject such as `its log`. Empty if there
    /// are none.
    pub fn describe(&self, subject: &str) -> String {
        if self.lines.is_empty() {
            return String::new();
        }
        let lines = Vec::from_iter(self.lines.iter().map(|line| quote_line(line)));
        format!("\n{subject} ends with:\n  {}", lines.join("\n  "))
    }
}

fn with_cause(exit: &ExitReason, cause: Option<String>) -> String {
    match cause {
        Some(line) => format!("{exit}: {}", quote_line(line.trim())),
        None => exit.to_string(),
    }
}

/// The last line of a log that reports an error. If it ends in a colon, the next line continues it.
fn last_error(log: &VecDeque<String>) -> Option<String> {
    let index = log.iter().rposition(|line| {
        let line = line.to_lowercase();
        ERROR_WORDS.iter().any(|word| line.contains(word))
    })?;
    let line = log[index].trim();
    match log.get(index + 1) {
        Some(next) if line.ends_with(':') => Some(format!("{line} {}", next.trim())),
        _ => Some(line.to_owned()),
    }
}

/// Masks the secrets in a line of a program, and shortens it for a message.
pub fn quote_line(line: &str) -> String {
    shorten(&Masker::of_run().mask(line))
}

/// Adds a line of a program to the trace, without its secrets.
pub fn trace_line<N: Node>(ctx: &mut Context<'_, N>, line: &str) {
    ctx.log(LogLevel::Info, || Masker::of_run().mask(line).into_owned());
}

fn shorten(line: &str) -> String {
    match line.char_indices().nth(QUOTE_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_error_of_a_log_explains_an_exit() {
        let error_in = |log: &str| last_error(&log.lines().map(str::to_owned).collect());
        let rust = "thread 'main' panicked at a.rs:1:2:\nno page\nnote: run with RUST_BACKTRACE";
        assert_eq!(error_in(rust).unwrap(), "thread 'main' panicked at a.rs:1:2: no page");
        let python = "an earlier error\nTraceback:\n  line 3\nKeyError: 'missing'";
        assert_eq!(error_in(python).unwrap(), "KeyError: 'missing'");
        assert_eq!(error_in("ready"), None);
    }
}
