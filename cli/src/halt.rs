//! Why a command could not do its work.

use std::fmt::Display;
use std::io;
use std::path::Path;

use seedbed_reports::results::ReadError;
use seedbed_scenarios::format::{Error, Errors};
use seedbed_scenarios::sweep::StoreError;
use serde_json::{Value, json};

use crate::{Console, Exit, Format};

/// Why a command could not do its work.
#[derive(Debug)]
pub enum Halt {
    /// Scenario files have errors.
    Scenarios(Vec<Errors>),
    /// Any other reason: its exit code, and a message.
    Other(Exit, String),
}

impl Halt {
    /// A reason with its exit code.
    pub fn new(exit: Exit, message: impl Display) -> Halt {
        Halt::Other(exit, message.to_string())
    }

    /// A file with wrong content.
    pub fn bad_file(path: &Path, problem: impl Display) -> Halt {
        Halt::new(Exit::BadFile, format!("{}: {problem}", path.display()))
    }

    /// Turns an error of the disk into a reason that names the file.
    pub fn disk(path: &Path) -> impl FnOnce(io::Error) -> Halt {
        move |error| Halt::new(Exit::Internal, format!("{}: {error}", path.display()))
    }

    /// Writes the reason to stderr, and returns the exit code.
    pub fn report(self, console: &Console) -> Exit {
        let errors = match &self {
            Halt::Scenarios(all) => list(all),
            Halt::Other(_, message) => vec![json!({ "message": message })],
        };
        let text = match (&self, console.format) {
            (_, Format::Json) => format!("{}\n", json!({ "errors": errors })),
            (Halt::Scenarios(all), Format::Human) => draw(all, console),
            (Halt::Other(_, message), Format::Human) => format!("error: {message}\n"),
        };
        console.complain(&text);
        match self {
            Halt::Scenarios(all) if all.iter().all(Errors::is_command_line) => Exit::CommandLine,
            Halt::Scenarios(_) => Exit::BadFile,
            Halt::Other(exit, _) => exit,
        }
    }
}

/// All errors as plain data.
pub fn list(all: &[Errors]) -> Vec<Value> {
    all.iter().flat_map(Errors::reports).map(|report| json!(report)).collect()
}

/// All errors with the lines that they concern.
pub fn draw(all: &[Errors], console: &Console) -> String {
    let errors = all.iter().flat_map(Errors::list);
    let text: String =
        errors.map(|error: &Error| error.draw(console.colour_stderr) + "\n").collect();
    // The only control characters in a drawing are its own colours.
    text.replace('\x1b', &console.verbatim("\x1b"))
}

/// A missing or irregular file is the user's mistake, any other error of the disk is not.
fn exit_of_disk(error: &io::Error) -> Exit {
    match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::InvalidInput => Exit::BadFile,
        _ => Exit::Internal,
    }
}

impl From<Errors> for Halt {
    fn from(errors: Errors) -> Halt {
        Halt::Scenarios(vec![errors])
    }
}

impl From<StoreError> for Halt {
    fn from(error: StoreError) -> Halt {
        let exit = match &error {
            StoreError::Io { error, .. } => exit_of_disk(error),
            StoreError::Other(_) | StoreError::Stopped(_) => Exit::Internal,
            StoreError::Damaged(_) => Exit::BadFile,
            StoreError::Refused(_) => Exit::CommandLine,
        };
        Halt::new(exit, error)
    }
}

impl From<ReadError> for Halt {
    fn from(error: ReadError) -> Halt {
        let exit = match &error {
            ReadError::Io { error, .. } => exit_of_disk(error),
            ReadError::Twice(..) => Exit::CommandLine,
            ReadError::Damaged { .. } | ReadError::NoResults(_) | ReadError::Unfinished(_) => {
                Exit::BadFile
            }
        };
        Halt::new(exit, error)
    }
}
