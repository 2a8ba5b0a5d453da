//! The variables of the shell and of `.env`, and the files that define variables.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use seedbed_scenarios::format::error::{SourceSpan, SourceText};
use seedbed_scenarios::format::imports::ImportOrigin;
use seedbed_scenarios::format::{Error, ErrorKind, Path as KeyPath};
use serde_json::Value;
use serde_saphyr::PropertySyntax;

use super::PROJECT_NAME;
use super::budget::{Budget, Resource};
use super::imports::{ImportTable, NAME_CHARS_MAX};
use super::node::Result;
use super::yaml::message_of;

pub(crate) type Environment = BTreeMap<String, String>;

/// The state that all files of a project share.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub budget: Budget,
    pub imports: RefCell<ImportTable>,
    /// The variables that had neither a value nor a default.
    pub unset: RefCell<BTreeSet<String>>,
    /// The variables of files whose values use such a variable. Its name stays private, because it
    /// may be the end of a password with a `$`.
    pub incomplete: RefCell<BTreeSet<String>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Variables {
    /// An earlier layer wins. Invariant: the first is the shell.
    layers: Vec<Rc<Layer>>,
    /// Once it is known, it replaces `COMPOSE_PROJECT_NAME` in all layers.
    project_name: Option<String>,
    pub ledger: Rc<Ledger>,
}

#[derive(Debug)]
struct Layer {
    values: Environment,
    /// `None` for values that need no reference.
    origin: Option<ImportOrigin>,
}

impl Variables {
    pub fn of_shell(values: Environment, ledger: Rc<Ledger>) -> Variables {
        Variables { layers: Vec::new(), project_name: None, ledger }
            .with_defaults(values, Some(ImportOrigin::Shell))
    }

    /// Adds the variables that are not set yet.
    pub fn with_defaults(&self, values: Environment, origin: Option<ImportOrigin>) -> Variables {
        let mut extended = self.clone();
        extended.layers.push(Rc::new(Layer { values, origin }));
        extended
    }

    pub fn with_project_name(&self, name: &str) -> Variables {
        Variables { project_name: Some(name.to_owned()), ..self.clone() }
    }

    /// The origin of the variables in `files`, which may refer to these variables.
    pub fn origin_of(&self, files: &[PathBuf]) -> ImportOrigin {
        let outer = self.layers.iter().rev().find_map(|layer| match &layer.origin {
            Some(ImportOrigin::EnvFiles(outer)) => Some(&outer[..]),
            _ => None,
        });
        let outer = outer.filter(|outer| *outer != files).unwrap_or_default();
        ImportOrigin::EnvFiles([outer, files].concat())
    }

    fn get(&self, name: &str) -> Option<&String> {
        let project_name = self.project_name.as_ref().filter(|_| name == PROJECT_NAME);
        project_name.or_else(|| self.layers.iter().find_map(|layer| layer.values.get(name)))
    }

    /// A variable that configures Compose itself.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The text that stands for a variable in the scenario.
    pub fn import(&self, name: &str) -> Option<String> {
        if name == PROJECT_NAME {
            return self.get(name).cloned();
        }
        let layer = self.layers.iter().find(|layer| layer.values.contains_key(name))?;
        let value = &layer.values[name];
        Some(match &layer.origin {
            Some(origin) => self.ledger.imports.borrow_mut().add(name, value, origin),
            None => value.clone(),
        })
    }

    /// Replaces `$A`, `${A:-b}` and the other forms of Compose with references.
    pub fn interpolate(&self, text: &str) -> std::result::Result<String, String> {
        self.substitute(text, None, &|name| self.import(name))
    }

    /// `owner` is the variable whose value the text is, if any.
    fn substitute(
        &self,
        text: &str,
        owner: Option<&str>,
        lookup: &dyn Fn(&str) -> Option<String>,
    ) -> std::result::Result<String, String> {
        if !text.contains('$') {
            return Ok(text.to_owned());
        }
        let mut values = Environment::new();
        for reference in text.replace("$$", " ").split('$').skip(1) {
            let start = reference.strip_prefix('{').unwrap_or(reference);
            let rest = start
                .trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
            let name = &start[..start.len() - rest.len()];
            let is_name = name.starts_with(|letter: char| !letter.is_ascii_digit());
            let has_default = reference.starts_with('{') && !rest.starts_with('}');
            self.ledger.budget.spend(Resource::Nodes, 1)?;
            if let Some(value) = lookup(name) {
                let length = self.ledger.imports.borrow().revealed_len(&value);
                self.ledger.budget.spend(Resource::Bytes, length)?;
                values.insert(name.to_owned(), value);
            } else if is_name && !has_default {
                match owner {
                    Some(owner) => self.ledger.incomplete.borrow_mut().insert(owner.to_owned()),
                    None => self.ledger.unset.borrow_mut().insert(name.to_owned()),
                };
            }
        }
        // The library interpolates only while it parses. A JSON string is a YAML document.
        let options = serde_saphyr::options! { property_syntax: PropertySyntax::DockerCompose };
        let options = options.with_properties(values.into_iter().collect());
        serde_saphyr::from_str_with_options(&Value::from(text).to_string(), options)
            .map_err(|error| describe_substitution_error(&error))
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

    /// Like [`Variables::read_file`], for a file whose variables all reach a service.
    pub fn read_service_file(
        &self,
        source: &Arc<SourceText>,
        defined: &mut Environment,
    ) -> Result<()> {
        self.read_file(source, defined)?;
        let last_line = source.text.rsplit('\n').next().unwrap_or_default().trim_start();
        let name = last_line.trim_start_matches("export ").trim();
        if !name.is_empty() && name.chars().all(is_in_name) {
            let start = source.text.len() - last_line.len();
            let place = SourceSpan { source: source.clone(), span: start..start + 1 };
            let message = "Docker Compose 5.5 misreads a name at the very end; add a line break";
            return Err(Error::new(ErrorKind::Syntax, KeyPath::root(), message).at(place).into());
        }
        Ok(())
    }

    /// Adds the variables of an `env_file` with `format: raw` to `defined`.
    pub fn read_raw_file(
        &self,
        text: &str,
        defined: &mut Environment,
    ) -> std::result::Result<(), String> {
        for line in text.lines().map(str::trim_start).filter(|line| !line.starts_with('#')) {
            if let Some((name, value)) = line.split_once('=') {
                defined.insert(name.to_owned(), value.to_owned());
            } else if let Some(value) = self.get(line) {
                self.ledger.budget.spend(Resource::Bytes, value.len())?;
                self.note_ingredient(line, line);
                defined.insert(line.to_owned(), value.clone());
            }
        }
        Ok(())
    }

    /// A line such as `LOG_LEVEL=$TOKEN` must not hide from the user that `TOKEN` goes in.
    fn note_ingredient(&self, name: &str, used: &str) {
        let of_shell =
            self.layers[0].values.contains_key(used).then(|| self.import(used)).flatten();
        let ingredients = &mut self.ledger.imports.borrow_mut().ingredients;
        let mut inherited = ingredients.get(used).cloned().unwrap_or_default();
        inherited.extend(of_shell);
        ingredients.entry(name.to_owned()).or_default().extend(inherited);
    }

    /// Reads one definition or comment, and returns the text after it.
    fn read_definition<'a>(
        &self,
        text: &'a str,
        defined: &mut Environment,
    ) -> std::result::Result<&'a str, String> {
        let exported = text.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t']));
        let text = exported.unwrap_or(text);
        let (line, next_lines) = text.split_once('\n').unwrap_or((text, ""));
        if line.starts_with('#') {
            return Ok(next_lines);
        }
        self.ledger.budget.spend(Resource::Nodes, 1)?;
        let separator = line.find(['=', ':']);
        let name = line[..separator.unwrap_or(line.len())].trim().to_owned();
        if name.is_empty() || name.len() > NAME_CHARS_MAX || !name.chars().all(is_in_name) {
            return Err("expected `NAME=value`".to_owned());
        }
        let Some(separator) = separator else {
            if let Some(value) = self.get(&name) {
                self.ledger.budget.spend(Resource::Bytes, value.len())?;
                self.note_ingredient(&name, &name);
                defined.insert(name, value.clone());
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
        let lookup = |used: &str| {
            self.note_ingredient(&name, used);
            // The project's name is always stored, and so is each value that goes into it.
            let value = self.get(used).or(defined.get(used))?;
            if name == PROJECT_NAME && used != PROJECT_NAME {
                let origin = self.origin_of(&[]);
                let add = || self.ledger.imports.borrow_mut().add(used, value, &origin);
                let reference = self.import(used).unwrap_or_else(add);
                self.ledger.imports.borrow_mut().expose(&reference);
            }
            Some(value.clone())
        };
        let value = self.substitute(&template, Some(&name), &lookup)?;
        defined.insert(name, value);
        Ok(rest)
    }
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || "_.-[]".contains(letter)
}

/// Quotes only a valid `${A:?message}`, because any other text after a `$` may be a password.
fn describe_substitution_error(error: &serde_saphyr::Error) -> String {
    use serde_saphyr::Error::{Budget, PropertyRequiredButEmpty, PropertyRequiredButUnset};
    match error.original_error() {
        PropertyRequiredButUnset { .. } | PropertyRequiredButEmpty { .. } | Budget { .. } => {
            message_of(error).replace("property", "variable")
        }
        _ => {
            "expected a variable such as `${NAME}` after `$`; write `$$` for a plain one".to_owned()
        }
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
                ('a', '"') => value.push('\x07'),
                ('b', '"') => value.push('\x08'),
                ('f', '"') => value.push('\x0c'),
                ('v', '"') => value.push('\x0b'),
                ('0', '"') => match letters.as_str().split_at_checked(3).and_then(octal_letter) {
                    Some((letter, rest)) => {
                        value.push(letter);
                        letters = rest.chars();
                    }
                    None => value.push('\\'),
                },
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

fn octal_letter<'a>((digits, rest): (&str, &'a str)) -> Option<(char, &'a str)> {
    let code = u8::from_str_radix(digits, 8).ok().filter(|_| !digits.starts_with('+'))?;
    Some((code.into(), rest))
}
