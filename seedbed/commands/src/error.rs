//! Errors that abort a command.

use std::fmt::Display;
use std::io;
use std::path::Path;

use seedbed_reports::results::ReadError;
use seedbed_scenarios::format::{Error, Errors, Path as ScenarioPath};
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::sweep::StoreError;
use serde_json::{Value, json};

use crate::{Console, Exit, Format};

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

    /// Writes the error to stderr, and returns the exit code.
    pub fn report(self, console: &Console) -> Exit {
        let errors = match &self {
            CommandError::Scenarios(all) => list(all),
            CommandError::Other(_, message) => vec![json!({ "message": message })],
        };
        let text = match (&self, console.format) {
            (_, Format::Json) => format!("{}\n", json!({ "errors": errors })),
            (CommandError::Scenarios(all), Format::Human) => render(all, console),
            (CommandError::Other(_, message), Format::Human) => format!("error: {message}\n"),
        };
        console.print_stderr(&text);
        match self {
            CommandError::Scenarios(all) if all.iter().all(Errors::is_command_line) => {
                Exit::CommandLine
            }
            CommandError::Scenarios(_) => Exit::BadFile,
            CommandError::Other(exit, _) => exit,
        }
    }
}

/// All errors as plain data.
pub fn list(all: &[Errors]) -> Vec<Value> {
    all.iter().flat_map(Errors::reports).map(|report| json!(report)).collect()
}

/// Renders the errors with their source excerpts. A small program lacks the protocols of hundreds
/// of built-in files, so one of those stands for all.
pub fn render(all: &[Errors], console: &Console) -> String {
    let mut text = String::new();
    let mut missing = Vec::new();
    for errors in all {
        match errors.list().iter().find(|error| is_missing_built_in_protocol(error)) {
            Some(error) => missing.push(error),
            None => text.extend(
                errors.list().iter().map(|error| error.render(console.colour_stderr) + "\n"),
            ),
        }
    }
    if missing.len() > 1 {
        let count = missing.len();
        text +=
            &format!("{count} built-in files need a protocol that this build lacks. The first:\n");
    }
    if let Some(first) = missing.first() {
        text += &(first.render(console.colour_stderr) + "\n");
    }
    // The only control characters in a rendered error are its colour codes.
    text.replace('\x1b', &console.verbatim("\x1b"))
}

/// Built-in files are valid, so an error at their `protocol` means that the program lacks it.
fn is_missing_built_in_protocol(error: &Error) -> bool {
    let is_at_protocol = ScenarioPath::root().key("protocol").holds(error.path());
    let is_in_library = error.report().file.is_some_and(|file| is_built_in(Path::new(&file)));
    is_at_protocol && is_in_library && !error.is_command_line()
}

/// A missing or non-regular file is a user error. Any other I/O error is internal.
fn exit_of_disk(error: &io::Error) -> Exit {
    match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::InvalidInput => Exit::BadFile,
        _ => Exit::Internal,
    }
}

impl From<Errors> for CommandError {
    fn from(errors: Errors) -> CommandError {
        CommandError::Scenarios(vec![errors])
    }
}

impl From<StoreError> for CommandError {
    fn from(error: StoreError) -> CommandError {
        let exit = match &error {
            StoreError::Io { error, .. } => exit_of_disk(error),
            StoreError::Other(_) | StoreError::Stopped(_) => Exit::Internal,
            StoreError::Damaged(_) => Exit::BadFile,
            StoreError::Refused(_) => Exit::CommandLine,
        };
        CommandError::new(exit, error)
    }
}

impl From<ReadError> for CommandError {
    fn from(error: ReadError) -> CommandError {
        let exit = match &error {
            ReadError::Io { error, .. } => exit_of_disk(error),
            ReadError::Twice(..) => Exit::CommandLine,
            ReadError::Damaged { .. } | ReadError::NoResults(_) | ReadError::Unfinished(_) => {
                Exit::BadFile
            }
        };
        CommandError::new(exit, error)
    }
}
