//! A scenario file as JSON: with what it extends, what the command line sets, and where each part
//! is from.

use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use seedbed_terms::DecodeError;

use super::decode::{Problem, decode, explain, find_problems};
use super::error::{Error, ErrorKind, Errors, Place, SourceText};
use super::extends::{Files, read_with_bases};
use super::files::may_be_quoted;
use super::json::JsonType;
use super::path::{Path, Segment};
use super::position::{Spans, line_and_column, offset_of};
use super::set::Setting;
use super::spec::Scenario;
use super::study::Study;

/// One file that was read.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// The file, as it was named (or found, for a base).
    pub(super) path: PathBuf,
    text: Arc<SourceText>,
    spans: Spans,
}

/// A scenario file as JSON: `extends` merged, comments taken out, `--set` applied.
#[derive(Clone, Debug)]
pub struct Document {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
    pub(super) settings: Vec<Setting>,
}

/// A file's JSON object together with where it stands; what `extends` merges.
#[derive(Debug)]
pub(super) struct Parsed {
    pub(super) source: Source,
    pub(super) fields: Map<String, Value>,
}

impl Source {
    pub(super) fn may_be_quoted(&self) -> bool {
        self.text.may_be_quoted
    }

    /// The place of a path, or of the nearest thing around it.
    pub(super) fn place(&self, path: &Path, in_key: bool) -> Place {
        Place { source: Arc::clone(&self.text), span: self.spans.find(path, in_key) }
    }
}

/// Reads a text as JSON and as nothing more: an object without a key twice, comments taken out.
pub(super) fn parse(path: &FilePath, bytes: &[u8]) -> Result<Parsed, Errors> {
    let name = path.display().to_string();
    // Editors on some systems put a byte order mark in front, which JSON forbids and nobody sees.
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let text = String::from_utf8_lossy(bytes).into_owned();
    let source = Arc::new(SourceText { name, may_be_quoted: may_be_quoted(&text), text });
    let text = source.text.as_str();
    let syntax_error = |offset: usize, message: &str, help: Option<&str>| -> Errors {
        let letter = text.get(offset..).and_then(|rest| rest.chars().next());
        let span = offset..offset + letter.map_or(0, char::len_utf8);
        let place = Place { source: Arc::clone(&source), span };
        let error = Error::new(ErrorKind::Syntax, Path::root(), message);
        error.at(place).help(help.map(str::to_owned)).into()
    };
    if let Err(error) = std::str::from_utf8(bytes) {
        return Err(syntax_error(error.valid_up_to(), "this is not UTF-8", None));
    }
    let value: Value = serde_json::from_str(text).map_err(|error| {
        let offset = offset_of(text, error.line(), error.column());
        let message = error.to_string();
        let position = format!(" at line {} column {}", error.line(), error.column());
        let message = message.strip_suffix(&position).unwrap_or(&message);
        let is_empty = text.trim().is_empty();
        let help = if is_empty { Some("the file is empty") } else { syntax_help(message) };
        syntax_error(offset, &format!("this is not JSON: {message}"), help)
    })?;
    let spans = Spans::scan(text)
        .ok_or_else(|| syntax_error(0, "the places in this file cannot be read", None))?;
    let source = Source { path: path.to_owned(), text: Arc::clone(&source), spans };
    let duplicates = source.spans.duplicate_keys(&Path::root()).into_iter().map(|duplicate| {
        let (line, column) = line_and_column(text, duplicate.first.start);
        let place = Place { source: Arc::clone(&source.text), span: duplicate.second };
        let path = if source.may_be_quoted() { duplicate.path } else { Path::root() };
        Error::new(ErrorKind::Syntax, path, "this key stands twice in one object")
            .at(place)
            .help(Some(format!("the first is at line {line}, column {column}: keep one")))
    });
    Errors::check(duplicates.collect())?;
    match strip_comments(value) {
        Value::Object(fields) => Ok(Parsed { source, fields }),
        _ => {
            let place = source.place(&Path::root(), false);
            let message = "a scenario is a JSON object";
            Err(Error::new(ErrorKind::Shape, Path::root(), message).at(place).into())
        }
    }
}

fn syntax_help(message: &str) -> Option<&'static str> {
    match message {
        "trailing comma" => Some("JSON has no comma after the last entry"),
        "expected `,` or `}`" | "expected `,` or `]`" => Some("a comma may be missing before this"),
        "key must be a string" => {
            Some("keys stand in double quotes; comments are `\"$comment\"` keys")
        }
        _ if message.starts_with("EOF while parsing ") => {
            Some("the text ends too early: a quote or bracket is not closed")
        }
        _ => None,
    }
}

/// Drops every `$comment`.
fn strip_comments(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(key, _)| key != "$comment")
            .map(|(key, value)| (key, strip_comments(value)))
            .collect(),
        Value::Array(items) => items.into_iter().map(strip_comments).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
    }
}

impl Document {
    /// Reads a file, what it extends, and applies `path=value` settings.
    ///
    /// # Errors
    /// What keeps it from being one JSON object.
    pub fn read(
        files: &dyn Files,
        path: &FilePath,
        settings: &[String],
    ) -> Result<Document, Errors> {
        let bytes = files.read(path).map_err(|error| {
            let message = format!("cannot read `{}`: {error}", path.display());
            Errors::from(Error::new(ErrorKind::Io, Path::root(), message))
        })?;
        Document::from_bytes(files, path, &bytes, settings)
    }

    /// The same for a text that is at hand; `path` names it, and `extends` is relative to it.
    ///
    /// # Errors
    /// What keeps it from being one JSON object.
    pub fn from_bytes(
        files: &dyn Files,
        path: &FilePath,
        bytes: &[u8],
        settings: &[String],
    ) -> Result<Document, Errors> {
        let mut document = read_with_bases(files, path, bytes)?;
        let mut errors = Vec::new();
        for text in settings {
            let applied = Setting::parse(text)
                .and_then(|setting| setting.apply(&mut document.value).map(|()| setting));
            match applied {
                Ok(setting) => document.settings.push(setting),
                Err(error) => errors.push(error),
            }
        }
        Errors::check(errors)?;
        Ok(document)
    }

    /// The JSON as merged and set.
    #[must_use]
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// The file that a top-level field is from.
    fn source_of(&self, field: &str) -> &Source {
        &self.sources[self.origins.get(field).copied().unwrap_or(0)]
    }

    /// The folder of the file that a top-level field is from.
    pub(super) fn folder_of(&self, field: &str) -> &FilePath {
        self.source_of(field).path.parent().unwrap_or(FilePath::new(""))
    }

    /// Reads the JSON as a scenario. Names in it are not resolved: that is for validation.
    ///
    /// # Errors
    /// Unknown and missing keys and values of a wrong sort, several at once.
    pub fn decode(&self) -> Result<Scenario, Errors> {
        self.read_as()
    }

    /// Reads the JSON as a study.
    ///
    /// # Errors
    /// Unknown and missing keys and values of a wrong sort.
    pub fn decode_study(&self) -> Result<Study, Errors> {
        self.read_as()
    }

    fn read_as<T: JsonType>(&self) -> Result<T, Errors> {
        decode(&self.value).map_err(|problems| {
            let errors = problems.into_iter().map(|it| self.locate(ErrorKind::Shape, it));
            Errors::check(errors.collect()).expect_err("it has a mistake at least")
        })
    }

    /// The mistakes in raw options of this document; none if `read` accepts them.
    /// `null` (nothing given) is read as an empty object.
    #[must_use]
    pub fn mistakes_at(
        &self,
        path: &Path,
        value: &Value,
        read: &dyn Fn(&Value) -> Option<Box<DecodeError>>,
    ) -> Vec<Error> {
        let nothing = Value::Object(Map::new());
        let value = if value.is_null() { &nothing } else { value };
        let Some(first) = read(value) else { return Vec::new() };
        let problems = find_problems(value, first, read).into_iter();
        let outward = |problem: Problem| Problem { path: path.join(&problem.path), ..problem };
        problems.map(|problem| self.locate(ErrorKind::Shape, outward(problem))).collect()
    }

    /// An error at a path of this document: in the file that the path is from, or on the command
    /// line.
    #[must_use]
    pub fn locate(&self, kind: ErrorKind, problem: Problem) -> Error {
        // The path may lead past what is written: a single name stands for a list of one.
        let path = problem.path.existing(&self.value);
        let setting = self.settings.iter().rev().find(|setting| setting.path.holds(&path));
        if let Some(setting) = setting {
            let message = format!("{} (from `--set {}`)", problem.message, setting.text);
            return Error::new(ErrorKind::CommandLine, path, message).help(problem.help);
        }
        let source = match path.0.first() {
            Some(Segment::Key(key)) => self.source_of(key),
            Some(Segment::Index(_)) | None => &self.sources[0],
        };
        let place = source.place(&path, problem.in_key);
        Error::new(kind, path, problem.message).at(place).help(problem.help)
    }

    /// An error in raw options that stand at a path, from who has read them: with what they say is
    /// wrong, and where inside (empty for the whole).
    #[must_use]
    pub fn error_in_options(
        &self,
        path: &Path,
        options: &Value,
        inside: &str,
        message: &str,
    ) -> Error {
        let inside = Path::parse(inside).unwrap_or_default();
        let problem = explain(message, &inside, options);
        let path = path.join(&problem.path);
        self.locate(ErrorKind::Meaning, Problem { path, ..problem })
    }

    /// An error at a path, in the words of who checks raw options.
    #[must_use]
    pub fn error(&self, path: &Path, message: impl Into<String>, help: Option<String>) -> Error {
        self.locate(ErrorKind::Meaning, Problem::value(path, message).help(help))
    }
}
