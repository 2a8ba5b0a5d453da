//! The arguments and the environment variables of a node's program.

use std::env;

use clap::Args;
use serde_json::{Value, json};

/// Accepts an argument, unless it is an option whose hyphens a web page has replaced. The test
/// would silently run without that option.
pub(super) fn read_argument(text: &str) -> Result<String, String> {
    let name = text.trim_start_matches(|c| c == '-' || is_mistaken_for_hyphen(c));
    if name == text || text == "-" {
        return Ok(text.to_owned());
    }
    let hyphens = if name.chars().count() == 1 { "-" } else { "--" };
    let name = name.replace(is_mistaken_for_hyphen, "-");
    Err(format!(
        "its first character is not an ASCII hyphen; write `{hyphens}{name}`, or put it after `--` \
         if it is for the program"
    ))
}

/// Whether a character is a dash or a minus outside ASCII, or is invisible before a hyphen.
fn is_mistaken_for_hyphen(character: char) -> bool {
    const DASHES: &str = "\u{58a}\u{5be}\u{1400}\u{1806}\u{2010}\u{2011}\u{2012}\u{2013}\u{2014}\
                          \u{2015}\u{2043}\u{2053}\u{2e17}\u{2e1a}\u{2e3a}\u{2e3b}\u{2e40}\u{2e5d}\
                          \u{301c}\u{3030}\u{30a0}\u{30fc}\u{fe31}\u{fe32}\u{fe58}\u{10ead}";
    const MINUSES: &str = "\u{2d7}\u{207b}\u{208b}\u{2212}\u{2796}\u{fe63}\u{ff0d}";
    const INVISIBLE: &str = "\u{a0}\u{ad}\u{200b}\u{2060}\u{feff}";
    [DASHES, MINUSES, INVISIBLE].iter().any(|group| group.contains(character))
}

/// The flag `--env`. A program does not inherit all variables, because failure files would then
/// contain the secrets of a CI job.
#[derive(Debug, Args)]
pub(super) struct EnvironmentFlag {
    /// Passes an environment variable to the program, which inherits none from your shell.
    /// If you omit VALUE, seedbed takes your own. The value is stored in the scenario and in
    /// failure files.
    #[arg(long = "env", value_parser = read_variable, value_name = "NAME[=VALUE]")]
    variables: Vec<Variable>,
}

#[derive(Clone, Debug)]
struct Variable {
    name: String,
    value: String,
}

fn read_variable(text: &str) -> Result<Variable, String> {
    match text.split_once('=') {
        Some(("", _)) => Err("expected NAME or NAME=VALUE".to_owned()),
        Some((name, value)) => Ok(Variable { name: name.to_owned(), value: value.to_owned() }),
        None => match env::var(text) {
            Ok(value) => Ok(Variable { name: text.to_owned(), value }),
            Err(error) => Err(format!("{error}; export it, or write `--env {text}=VALUE`")),
        },
    }
}

impl EnvironmentFlag {
    pub(super) fn add_to(&self, scenario: &mut Value) {
        for Variable { name, value } in &self.variables {
            scenario["params"]["environment"][name] = json!(value);
        }
    }
}
