//! Prints the errors that abort a command.

use std::path::Path;

use seedbed_scenarios::format::{Error, Errors, Path as ScenarioPath};
use seedbed_scenarios::load::library::is_built_in;
use serde_json::{Value, json};

use crate::{CommandError, Console, Exit, Format};

impl Console {
    /// Writes the error to stderr, and returns the exit code.
    pub fn report(&self, error: CommandError) -> Exit {
        let errors = match &error {
            CommandError::Scenarios(all) => list(all),
            CommandError::Other(_, message) => vec![json!({ "message": message })],
        };
        let text = match (&error, self.format) {
            (_, Format::Json) => format!("{}\n", json!({ "errors": errors })),
            (CommandError::Scenarios(all), Format::Human) => render(all, self),
            (CommandError::Other(_, message), Format::Human) => format!("error: {message}\n"),
        };
        self.print_stderr(&text);
        match error {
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
