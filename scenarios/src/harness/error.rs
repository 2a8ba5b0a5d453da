//! Errors that abort a command.

use std::fmt::Display;
use std::io;
use std::path::Path;

use crate::format::Errors;
use crate::sweep::StoreError;

use crate::harness::Exit;

/// An error that aborts a command.
#[derive(Debug)]
pub enum CommandError {
    /// Scenario files have errors.
    Scenarios(Vec<Errors>),
    /// Any other error, with its exit code and message.
    Other(Exit, String),
}

impl CommandError {
    /// An error with this exit code.
    pub fn new(exit: Exit, message: impl Display) -> CommandError {
        CommandError::Other(exit, message.to_string())
    }

    /// An error for an invalid command line.
    pub fn usage(message: impl Display) -> CommandError {
        CommandError::new(Exit::CommandLine, message)
    }

    /// An error for a file with invalid content.
    pub fn bad_file(path: &Path, problem: impl Display) -> CommandError {
        CommandError::new(Exit::BadFile, format!("{}: {problem}", path.display()))
    }

    /// Converts an I/O error, and adds the file name.
    pub fn disk(path: &Path) -> impl FnOnce(io::Error) -> CommandError {
        move |error| CommandError::new(Exit::Internal, format!("{}: {error}", path.display()))
    }

    /// The error as plain text.
    pub fn to_text(&self) -> String {
        match self {
            CommandError::Scenarios(all) => {
                all.iter().flat_map(Errors::list).map(|error| error.render(false) + "\n").collect()
            }
            CommandError::Other(_, message) => message.clone(),
        }
    }
}

impl From<Errors> for CommandError {
    fn from(errors: Errors) -> CommandError {
        CommandError::Scenarios(vec![errors])
    }
}

/// For the errors of an `OutputFolder`, which name their path.
impl From<io::Error> for CommandError {
    fn from(error: io::Error) -> CommandError {
        match error.kind() {
            io::ErrorKind::InvalidInput | io::ErrorKind::ResourceBusy => CommandError::usage(error),
            _ => CommandError::new(Exit::Internal, error),
        }
    }
}

impl From<StoreError> for CommandError {
    fn from(error: StoreError) -> CommandError {
        let exit = match error {
            StoreError::Io { ref error, .. } => Exit::of_unreadable_file(error),
            StoreError::Other(error) => return error.into(),
            StoreError::Stopped(_) => Exit::Internal,
            StoreError::Damaged(_) => Exit::BadFile,
            StoreError::Refused(_) => Exit::CommandLine,
        };
        CommandError::new(exit, error)
    }
}
