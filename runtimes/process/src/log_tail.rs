//! The last lines of a program's output, for messages.

use std::collections::VecDeque;

use seedbed_linux::exits::ExitReason;

/// The number of lines that [`LogTail::describe`] shows.
const LOG_LINES_KEPT: usize = 12;
/// A message shows at most this many characters of one line.
const QUOTE_CHARS_MAX: usize = 300;
/// A log line with one of these words probably reports an error.
const ERROR_WORDS: [&str; 7] =
    ["error", "exception", "panic", "fatal", "assert", "corrupt", "fail"];

/// The last lines that a program has printed.
#[derive(Debug, Default)]
pub struct LogTail {
    lines: VecDeque<String>,
}

impl LogTail {
    /// Adds lines, and drops the oldest ones.
    pub fn extend(&mut self, lines: &[String]) {
        for line in lines {
            if self.lines.len() == LOG_LINES_KEPT {
                self.lines.pop_front();
            }
            self.lines.push_back(line.clone());
        }
    }

    /// Describes the end of the program in one line, with the log line that most likely explains
    /// it. Failures are grouped by their first line, so each error gets its own group.
    pub fn describe_exit(&self, exit: &ExitReason) -> String {
        match last_error(&self.lines) {
            Some(error) => format!("{exit}: {}", quote_line(&error)),
            None => exit.to_string(),
        }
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

/// Shortens a line of a program for a message.
pub fn quote_line(line: &str) -> String {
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
