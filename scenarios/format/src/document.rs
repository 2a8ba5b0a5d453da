//! A scenario file as JSON, merged with its base files and `--set` options. Tracks the origin of
//! each part.

use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use schemars::Schema;
use seedbed_sim::VecMap;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use seedbed_interface::{DecodeError, DecodeErrorKind, OptionsError};

use super::comments::without_comments;
use super::decode::{Problem, decode, explain, find_problems};
use super::defaults::add_heading;
use super::error::{Error, ErrorKind, Errors, SourceSpan, SourceText};
use super::extends::{Files, read_with_bases};
use super::files::may_be_quoted;
use super::path::{Path, Segment};
use super::position::{Spans, line_and_column, offset_of};
use super::renamed::{RENAMED_FIELDS, rename_field};
use super::schema::{SCENARIO, STUDY};
use super::set::Setting;
use super::spec::Scenario;
use super::study::Study;
use super::vary::{self, VariedFields, WrittenField};

/// One file that was read.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// The path as given, or as resolved for a base file.
    pub(super) path: PathBuf,
    text: Arc<SourceText>,
    spans: Spans,
    /// The entries of [`RENAMED_FIELDS`] whose former name the file uses.
    renamed: Vec<(&'static str, &'static str)>,
}

/// A scenario file as JSON, with `extends` merged, comments removed and `--set` applied.
#[derive(Clone, Debug)]
pub struct Document {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
    pub(super) settings: Vec<Setting>,
    /// The entries of `vary`, in the order of the file.
    pub varied: Vec<WrittenField>,
    /// The value of `protocol` in the file, if a setting has replaced it.
    pub(super) replaced_protocol: Option<Value>,
}

/// A file's JSON object and its source, before `extends` is merged.
#[derive(Debug)]
pub(super) struct ParsedFile {
    pub(super) source: Source,
    pub(super) fields: Map<String, Value>,
}

impl Source {
    pub(super) fn may_be_quoted(&self) -> bool {
        self.text.may_be_quoted
    }

    /// The location of a path, or of its nearest existing ancestor.
    pub(super) fn place(&self, path: &Path, in_key: bool) -> SourceSpan {
        let mut written = path.clone();
        for (former, current) in &self.renamed {
            rename_field(&mut written, current, former);
        }
        SourceSpan { source: Arc::clone(&self.text), span: self.spans.find(&written, in_key) }
    }
}

impl ParsedFile {
    /// Gives each renamed field its current name. Fails if the file uses both names.
    fn with_current_names(mut self) -> Result<ParsedFile, Errors> {
        for (former, current) in RENAMED_FIELDS {
            let Some(value) = self.fields.remove(former) else { continue };
            if self.fields.insert(current.to_owned(), value).is_some() {
                let path = Path::root().key(former);
                let place = self.source.place(&path, true);
                let message = format!("`{former}` is the former name of `{current}`: remove it");
                return Err(Error::new(ErrorKind::Shape, path, message).at(place).into());
            }
            self.source.renamed.push((former, current));
        }
        Ok(self)
    }
}

/// Parses a JSON object, rejects duplicate keys, and removes comments.
pub(super) fn parse(path: &FilePath, bytes: &[u8]) -> Result<ParsedFile, Errors> {
    let name = path.display().to_string();
    // Some editors add an invisible byte order mark, which JSON forbids.
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let text = String::from_utf8_lossy(bytes).into_owned();
    let source = Arc::new(SourceText { name, may_be_quoted: may_be_quoted(&text), text });
    let text = source.text.as_str();
    let syntax_error = |offset: usize, message: &str, help: Option<&str>| -> Errors {
        let letter = text.get(offset..).and_then(|rest| rest.chars().next());
        let span = offset..offset + letter.map_or(0, char::len_utf8);
        let place = SourceSpan { source: Arc::clone(&source), span };
        let error = Error::new(ErrorKind::Syntax, Path::root(), message);
        error.at(place).help(help.map(str::to_owned)).into()
    };
    if let Err(error) = std::str::from_utf8(bytes) {
        return Err(syntax_error(error.valid_up_to(), "invalid UTF-8", None));
    }
    let plain = without_comments(text);
    let value: Value = serde_json::from_str(&plain).map_err(|error| {
        let offset = offset_of(text, error.line(), error.column());
        let message = error.to_string();
        let position = format!(" at line {} column {}", error.line(), error.column());
        let message = message.strip_suffix(&position).unwrap_or(&message);
        let help = if text.trim().is_empty() {
            Some("the file is empty")
        } else if plain.get(offset..).is_some_and(|rest| rest.starts_with("/*")) {
            Some("the comment is not closed: add `*/`")
        } else {
            syntax_help(message)
        };
        syntax_error(offset, &format!("invalid JSON: {message}"), help)
    })?;
    let spans = Spans::scan(&plain)
        .ok_or_else(|| syntax_error(0, "cannot determine source positions in this file", None))?;
    let source =
        Source { path: path.to_owned(), text: Arc::clone(&source), spans, renamed: Vec::new() };
    let duplicates = source.spans.duplicate_keys(&Path::root()).into_iter().map(|duplicate| {
        let (line, column) = line_and_column(text, duplicate.first.start);
        let place = SourceSpan { source: Arc::clone(&source.text), span: duplicate.second };
        let path = if source.may_be_quoted() { duplicate.path } else { Path::root() };
        Error::new(ErrorKind::Syntax, path, "duplicate key")
            .at(place)
            .help(Some(format!("the first is at line {line}, column {column}: keep one")))
    });
    Errors::check(duplicates.collect())?;
    match strip_comment_keys(value) {
        Value::Object(fields) => ParsedFile { source, fields }.with_current_names(),
        _ => {
            let place = source.place(&Path::root(), false);
            let message = "a scenario must be a JSON object";
            Err(Error::new(ErrorKind::Shape, Path::root(), message).at(place).into())
        }
    }
}

fn syntax_help(message: &str) -> Option<&'static str> {
    match message {
        "trailing comma" => Some("remove the comma after the last entry"),
        "expected `,` or `}`" | "expected `,` or `]`" => Some("a comma may be missing before this"),
        "key must be a string" => Some("put keys in double quotes; a comment starts with `//`"),
        _ if message.starts_with("EOF while parsing ") => {
            Some("the file ends too early: a quote or bracket is not closed")
        }
        _ => None,
    }
}

/// Drops every `$comment`.
fn strip_comment_keys(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(key, _)| key != "$comment")
            .map(|(key, value)| (key, strip_comment_keys(value)))
            .collect(),
        Value::Array(items) => items.into_iter().map(strip_comment_keys).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
    }
}

impl Document {
    /// Reads a file and its base files, and applies `path=value` settings.
    ///
    /// # Errors
    /// Fails if a file is unreadable or not a JSON object, or if a setting is invalid.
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

    /// Like [`Document::read`], for bytes in memory. `extends` is relative to `path`.
    ///
    /// # Errors
    /// See [`Document::read`].
    pub fn from_bytes(
        files: &dyn Files,
        path: &FilePath,
        bytes: &[u8],
        settings: &[String],
    ) -> Result<Document, Errors> {
        let mut document = read_with_bases(files, path, bytes)?;
        add_heading(&mut document);
        document.varied = vary::read(&document)?;
        let own_protocol = document.value["protocol"].clone();
        let mut errors = Vec::new();
        for text in settings {
            if let Err(error) = Setting::parse(text).and_then(|setting| document.apply(setting)) {
                errors.push(error);
            }
        }
        Errors::check(errors)?;
        document.replaced_protocol =
            Some(own_protocol).filter(|own| !own.is_null() && *own != document.value["protocol"]);
        Ok(document)
    }

    pub(super) fn apply(&mut self, setting: Setting) -> Result<(), Error> {
        if let Err(problem) = setting.apply(&mut self.value) {
            return Err(self.locate_in_vary(&setting, &problem).unwrap_or_else(|| {
                let message = format!("in `--set {}`: {}", setting.text, problem.message);
                Error::new(ErrorKind::CommandLine, problem.path, message).help(problem.help)
            }));
        }
        self.settings.push(setting);
        Ok(())
    }

    /// Whether `vary` or a setting chooses the field at `path`, or a part of it.
    pub(super) fn chooses(&self, path: &Path) -> bool {
        let varied = self.varied.iter().map(|varied| &varied.target);
        let mut chosen = self.settings.iter().map(|setting| &setting.path).chain(varied);
        chosen.any(|field| path.holds(field))
    }

    /// Locates the problem of a setting, if the file's `vary` has that setting.
    fn locate_in_vary(&self, setting: &Setting, problem: &Problem) -> Option<Error> {
        let varied = self.varied.iter().find(|varied| varied.target == setting.path)?;
        let index = varied.field.values.iter().position(|value| *value == setting.value)?;
        let is_in_path = problem.in_key && problem.path.holds(&setting.path);
        let path = if is_in_path { varied.place.clone() } else { varied.place.index(index) };
        let place = self.source_of("vary").place(&path, is_in_path);
        let error = Error::new(ErrorKind::Meaning, path, &problem.message);
        Some(error.at(place).help(problem.help.clone()))
    }

    /// The JSON after merging and applying settings.
    #[must_use]
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// The file that a top-level field is from.
    pub(super) fn source_of(&self, field: &str) -> &Source {
        &self.sources[self.origins.get(field).copied().unwrap_or(0)]
    }

    /// The folder of the file that a top-level field is from.
    pub(super) fn folder_of(&self, field: &str) -> &FilePath {
        self.source_of(field).path.parent().unwrap_or(FilePath::new(""))
    }

    /// Decodes the JSON as a scenario. Validation checks the names later.
    ///
    /// # Errors
    /// Returns the unknown keys, missing keys and values of the wrong type.
    pub fn decode(&self) -> Result<Scenario, Errors> {
        self.read_as(&SCENARIO)
    }

    /// Reads the JSON as a study.
    ///
    /// # Errors
    /// Returns the unknown keys, missing keys and values of the wrong type.
    pub fn decode_study(&self) -> Result<Study, Errors> {
        let vary = VariedFields(self.varied.iter().map(|varied| varied.field.clone()).collect());
        Ok(Study { vary, ..self.read_as(&STUDY)? })
    }

    fn read_as<T: DeserializeOwned>(&self, schema: &Schema) -> Result<T, Errors> {
        decode(&self.value, schema.as_value()).map_err(|problems| {
            let errors = problems.into_iter().map(|problem| self.locate(ErrorKind::Shape, problem));
            Errors::check(errors.collect()).expect_err("a failed decode has at least one error")
        })
    }

    /// Returns the errors that `read` finds in raw options of this document. `null` counts as an
    /// empty object.
    #[must_use]
    pub fn errors_at(
        &self,
        path: &Path,
        value: &Value,
        read: &dyn Fn(&Value) -> Option<Box<DecodeError>>,
    ) -> Vec<Error> {
        let nothing = Value::Object(Map::new());
        let value = if value.is_null() { &nothing } else { value };
        let problems = find_problems(value, &Value::Null, read).into_iter();
        let outward = |problem: Problem| Problem { path: path.join(&problem.path), ..problem };
        problems.map(|problem| self.locate(ErrorKind::Shape, outward(problem))).collect()
    }

    /// Finds the file position or `--set` option that caused a problem.
    #[must_use]
    pub fn locate(&self, kind: ErrorKind, problem: Problem) -> Error {
        // The path may be deeper than the JSON, because a single name is short for a one-item list.
        let path = problem.path.existing(&self.value);
        // A setting also creates the objects on its path.
        let setting = self.settings.iter().rev().find(|setting| {
            setting.path.holds(&path) || (problem.in_key && path.holds(&setting.path))
        });
        if let Some(error) = setting.and_then(|setting| self.locate_in_vary(setting, &problem)) {
            return error;
        }
        if let Some(setting) = setting.filter(|setting| setting.path.holds(&path)) {
            let message = format!("{} (from {})", problem.message, Setting::flag_of(&setting.text));
            return Error::new(ErrorKind::CommandLine, path, message).help(problem.help);
        }
        let source = match path.0.first() {
            Some(Segment::Key(key)) => self.source_of(key),
            Some(Segment::Index(_)) | None => &self.sources[0],
        };
        let place = source.place(&path, problem.in_key);
        Error::new(kind, path, problem.message).at(place).help(problem.help)
    }

    /// Locates an error that a protocol or service found in the raw options at `path`.
    #[must_use]
    pub fn error_in_options(&self, path: &Path, options: &Value, error: OptionsError) -> Error {
        let inside = Path::parse(&error.path).unwrap_or_default();
        let kind = error.cause.map_or(DecodeErrorKind::Custom(error.message), |cause| *cause);
        let problem = explain(&kind, &inside, options);
        let path = path.join(&problem.path);
        self.locate(ErrorKind::Meaning, Problem { path, ..problem })
    }

    /// An error with this message at a path.
    #[must_use]
    pub fn error(&self, path: &Path, message: impl Into<String>, help: Option<String>) -> Error {
        self.locate(ErrorKind::Meaning, Problem::value(path, message).help(help))
    }
}
