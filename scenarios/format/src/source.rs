//! Parses one file, and keeps the position of each value.

use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use seedbed_sim::VecMap;
use serde_json::Value;

use crate::comments::without_comments;
use crate::error::{Error, ErrorKind, ErrorReport, Errors, SourceSpan, SourceText};
use crate::file_kind::may_be_quoted;
use crate::migration_log::MigrationLog;
use crate::path::Path;
use crate::position::{Spans, line_and_column, offset_of};

/// One file that was read.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// The path as given, or as resolved for a base file.
    pub(super) path: PathBuf,
    text: Arc<SourceText>,
    spans: Spans,
    /// How the file's JSON differs from its text, if that has an older format.
    pub(super) migration: MigrationLog,
}

/// A file's JSON object and its source, before `extends` is merged.
#[derive(Debug)]
pub(super) struct ParsedFile {
    pub(super) source: Source,
    pub(super) value: Value,
}

/// A file with the fields of its bases.
#[derive(Clone, Debug)]
pub(super) struct MergedFiles {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
}

impl Source {
    pub(super) fn may_be_quoted(&self) -> bool {
        self.text.may_be_quoted
    }

    /// Lets errors quote a file that has turned out to be a scenario.
    pub(super) fn allow_quoting(&mut self) {
        let SourceText { name, text, .. } = &*self.text;
        self.text =
            Arc::new(SourceText { name: name.clone(), text: text.clone(), may_be_quoted: true });
    }

    /// The location of a path, or of its nearest existing ancestor.
    pub(super) fn place(&self, path: &Path, in_key: bool) -> SourceSpan {
        self.written_place(&self.migration.written_place(path), in_key)
    }

    fn written_place(&self, path: &Path, in_key: bool) -> SourceSpan {
        SourceSpan { source: Arc::clone(&self.text), span: self.spans.find(path, in_key) }
    }

    /// An error at the value of a path.
    pub(super) fn error(&self, kind: ErrorKind, path: &Path, message: impl ToString) -> Errors {
        Error::new(kind, path.clone(), message.to_string()).at(self.place(path, false)).into()
    }

    /// The places whose meaning the migration could not keep.
    pub(super) fn migration_notes(&self) -> impl Iterator<Item = ErrorReport> {
        self.migration.notes.iter().map(|(path, note)| {
            let place = self.written_place(path, false);
            Error::new(ErrorKind::Meaning, Path::root(), note).at(place).report()
        })
    }
}

/// Parses a JSON object, rejects duplicate keys, and removes comments.
pub(super) fn parse(path: &FilePath, bytes: &[u8]) -> Result<ParsedFile, Errors> {
    let name = path.display().to_string();
    let text = match seedbed_text::decode(bytes) {
        Ok(text) => text.into_owned(),
        Err(error) => {
            let may_be_quoted = may_be_quoted(&error.text);
            return Err(Error::of_text(name, error, may_be_quoted).into());
        }
    };
    let source = Arc::new(SourceText { name, may_be_quoted: may_be_quoted(&text), text });
    let text = source.text.as_str();
    let syntax_error = |offset: usize, message: &str, help: Option<&str>| -> Errors {
        let letter = text.get(offset..).and_then(|rest| rest.chars().next());
        let span = offset..offset + letter.map_or(0, char::len_utf8);
        let place = SourceSpan { source: Arc::clone(&source), span };
        let error = Error::new(ErrorKind::Syntax, Path::root(), message);
        error.at(place).help(help.map(str::to_owned)).into()
    };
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
    let (text_of_file, migration) = (Arc::clone(&source), MigrationLog::default());
    let source = Source { path: path.to_owned(), text: text_of_file, spans, migration };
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
        value @ Value::Object(_) => Ok(ParsedFile { source, value }),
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
