//! Exit codes, for scripts.
//!
//! Codes above 124 are reserved: `git bisect run` reads 125 as *skip* and aborts above 127, and
//! shells use 126 and up. 101 means that seedbed itself panicked.

use std::io;

/// How a command ended, with its exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Everything was as expected.
    Success = 0,
    /// An internal error, or a file could not be written.
    Internal = 1,
    /// The command line is invalid.
    CommandLine = 2,
    /// A scenario, failure or history file is invalid.
    BadFile = 3,
    /// Nothing ran: an empty range, an empty shard, a folder without scenarios.
    NothingRan = 4,
    /// The verdict is unknown.
    Unknown = 5,
    /// A property was violated.
    Violated = 100,
    /// A second run of the same seed gave a different digest.
    Nondeterministic = 110,
    /// For `git bisect run`: this commit cannot be tested.
    Skip = 125,
    /// Ctrl-C; finished runs are written.
    Interrupted = 130,
}

/// If several exit codes apply, the first in this list wins.
const PRECEDENCE: [Exit; 10] = [
    Exit::Interrupted,
    Exit::Skip,
    Exit::Nondeterministic,
    Exit::CommandLine,
    Exit::BadFile,
    Exit::Internal,
    Exit::Violated,
    Exit::Unknown,
    Exit::NothingRan,
    Exit::Success,
];

impl Exit {
    /// The value with this exit code.
    pub fn of_code(code: i32) -> Option<Exit> {
        PRECEDENCE.into_iter().find(|exit| *exit as i32 == code)
    }

    /// A missing or non-regular file is a user error. Any other I/O error is internal.
    pub fn of_unreadable_file(error: &io::Error) -> Exit {
        match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::InvalidInput => Exit::BadFile,
            _ => Exit::Internal,
        }
    }

    /// Returns the exit code with the higher precedence.
    #[must_use]
    pub fn or(self, other: Exit) -> Exit {
        PRECEDENCE.into_iter().find(|exit| [self, other].contains(exit)).unwrap_or(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn precedence_is_as_documented() {
        let documented = [130, 110, 1, 100, 5, 4, 0];
        let order: Vec<Exit> =
            PRECEDENCE.into_iter().filter(|exit| documented.contains(&(*exit as u8))).collect();
        assert_eq!(order.iter().map(|exit| *exit as u8).collect::<Vec<u8>>(), documented);
        for (index, stronger) in order.iter().enumerate() {
            for weaker in &order[index..] {
                assert_eq!(stronger.or(*weaker), *stronger);
                assert_eq!(weaker.or(*stronger), *stronger);
            }
        }
    }
}
