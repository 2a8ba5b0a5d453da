//! The variables of the shell and of `.env`, and the files that define variables.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use seedbed_scenarios::format::error::{SourceSpan, SourceText};
use seedbed_scenarios::format::{Error, ErrorKind, Path as KeyPath};
use serde_json::Value;
use serde_saphyr::PropertySyntax;

use super::node::Result;
use super::yaml::message_of;

pub(crate) type Environment = BTreeMap<String, String>;

#[derive(Clone, Debug)]
pub(crate) struct Variables {
    values: Environment,
    /// All clones share this record.
    pub usage: Rc<RefCell<VariableUsage>>,
}

#[derive(Debug, Default)]
pub(crate) struct VariableUsage {
    /// The variables that came from outside of the Compose files. They may be secrets.
    pub imported: BTreeSet<String>,
    /// The variables that had neither a value nor a default.
    pub unset: BTreeSet<String>,
}

impl Variables {
    pub fn new(values: Environment) -> Variables {
        Variables { values, usage: Rc::default() }
    }

    /// Adds the variables that are not set yet.
    pub fn with_defaults(&self, mut defaults: Environment) -> Variables {
        defaults.extend(self.values.clone());
        Variables { values: defaults, usage: self.usage.clone() }
    }

    /// A variable that configures Compose itself.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// A variable whose value may enter the scenario.
    pub fn import(&self, name: &str) -> Option<String> {
        let value = self.values.get(name)?;
        self.usage.borrow_mut().imported.insert(name.to_owned());
        Some(value.clone())
    }

    /// Replaces `$A`, `${A:-b}` and the other forms of Compose.
    pub fn interpolate(&self, text: &str) -> std::result::Result<String, String> {
        if !text.contains('$') {
            return Ok(text.to_owned());
        }
        self.record_references(text);
        // The library interpolates only while it parses. A JSON string is a YAML document.
        let options = serde_saphyr::options! { property_syntax: PropertySyntax::DockerCompose };
        let options = options.with_properties(self.values.clone().into_iter().collect());
        serde_saphyr::from_str_with_options(&Value::from(text).to_string(), options)
            .map_err(|error| message_of(&error).replace("property", "variable"))
    }

    fn record_references(&self, text: &str) {
        for reference in text.replace("$$", " ").split('$').skip(1) {
            let start = reference.strip_prefix('{').unwrap_or(reference);
            let rest = start
                .trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
            let name = &start[..start.len() - rest.len()];
            let is_name = name.starts_with(|letter: char| !letter.is_ascii_digit());
            let has_default = reference.starts_with('{') && !rest.starts_with('}');
            if is_name && self.import(name).is_none() && !has_default {
                self.usage.borrow_mut().unset.insert(name.to_owned());
            }
        }
    }

    /// Adds the variables of a file such as `.env` to `defined`.
    ///
    /// The crate `dotenvy` reads another dialect: it rejects `A=b c`, and lacks `${A:-b}`.
    pub fn read_file(&self, source: &Arc<SourceText>, defined: &mut Environment) -> Result<()> {
        let mut rest = source.text.trim_start();
        while !rest.is_empty() {
            let start = source.text.len() - rest.len();
            let after = self.read_definition(rest, defined).map_err(|message| {
                let place = SourceSpan { source: source.clone(), span: start..start + 1 };
                Error::new(ErrorKind::Syntax, KeyPath::root(), message).at(place)
            })?;
            rest = after.trim_start();
        }
        Ok(())
    }

    /// Reads one definition or comment, and returns the text after it.
    fn read_definition<'a>(
        &self,
        text: &'a str,
        defined: &mut Environment,
    ) -> std::result::Result<&'a str, String> {
        let text = text.strip_prefix("export ").unwrap_or(text);
        let (line, next_lines) = text.split_once('\n').unwrap_or((text, ""));
        if line.starts_with('#') {
            return Ok(next_lines);
        }
        let separator = line.find(['=', ':']);
        let name = line[..separator.unwrap_or(line.len())].trim().to_owned();
        let is_valid = |letter: char| letter.is_alphanumeric() || "_.-[]".contains(letter);
        if name.is_empty() || !name.chars().all(is_valid) {
            return Err("expected `NAME=value`".to_owned());
        }
        let Some(separator) = separator else {
            if let Some(value) = self.import(&name) {
                defined.insert(name, value);
            }
            return Ok(next_lines);
        };
        let value = text[separator + 1..].trim_start_matches([' ', '\t']);
        let (template, rest) = if value.starts_with(['"', '\'']) {
            unquote(value).ok_or("a quote is not closed")?
        } else {
            let value = line[separator + 1..].trim_start();
            let value = value.split_once(" #").map_or(value, |(value, _comment)| value);
            (value.trim_end().to_owned(), next_lines)
        };
        defined.insert(name, self.with_defaults(defined.clone()).interpolate(&template)?);
        Ok(rest)
    }
}

/// Splits a quoted value from the text after it. Each literal `$` of the value becomes `$$`.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut letters = text.chars();
    let quote = letters.next()?;
    let mut value = String::new();
    loop {
        match letters.next()? {
            letter if letter == quote => break,
            '\\' => match (letters.next()?, quote) {
                (letter, _) if letter == quote => value.push(quote),
                ('n', '"') => value.push('\n'),
                ('r', '"') => value.push('\r'),
                ('t', '"') => value.push('\t'),
                ('\\', '"') => value.push('\\'),
                ('$', '"') => value.push_str("$$"),
                (letter, _) => value.extend(['\\', letter]),
            },
            letter => value.push(letter),
        }
    }
    let template = if quote == '\'' { value.replace('$', "$$") } else { value };
    Some((template, letters.as_str()))
}
