//! Errors in scenario files, rendered with a source excerpt or as plain data.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use annotate_snippets::{AnnotationKind, Element, Group, Level, Origin, Renderer, Snippet};
use seedbed_text::TextError;
use serde::Serialize;

use super::decode::UnknownKey;
use super::path::Path;
use super::position::line_and_column;

/// Messages and help wrap at this width. Source lines do not wrap.
const COLUMNS: usize = 98;

/// A wider excerpt shows only the part around the error.
const EXCERPT_COLUMNS: usize = 140;

/// The most characters that are underlined. The renderer does not cut a line inside the mark.
const MARK_MAX: usize = 60;

/// The approximate width of the text before a help: `   = help: `.
const HELP_INDENT: usize = 12;

/// One error in a scenario.
#[derive(Clone, Debug)]
pub struct Error {
    kind: ErrorKind,
    place: Option<SourceSpan>,
    path: Path,
    message: String,
    help: Option<String>,
    /// An unknown key and its path, which differs from `path` if the key is written in `vary`.
    unknown_key: Option<Box<(Path, UnknownKey)>>,
}

/// All errors of a scenario, in the order of the file.
///
/// Invariant: there is at least one.
#[derive(Clone, Debug)]
pub struct Errors(Vec<Error>);

/// The stage of loading that found an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// A file cannot be read.
    Io,
    /// The text is not valid JSON.
    Syntax,
    /// A key is unknown or missing, or a value has the wrong type.
    Shape,
    /// The types are correct, but the values are inconsistent.
    Meaning,
    /// A path or value in `--set` is invalid.
    CommandLine,
    /// The scenario does not apply to the protocol that `--set` has chosen.
    Skipped,
    /// The `generated_fields` of the protocol or its service have a mistake.
    Declaration,
}

/// A location in a source file.
#[derive(Clone, Debug)]
pub struct SourceSpan {
    /// The file.
    pub source: Arc<SourceText>,
    /// The byte range, within one line.
    pub span: Range<usize>,
}

/// A file's name and text.
#[derive(Debug)]
pub struct SourceText {
    /// The name as the user gave it.
    pub name: String,
    /// The whole content.
    pub text: String,
    /// Whether an error may show an excerpt.
    pub may_be_quoted: bool,
}

/// An error as plain data, for `--format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ErrorReport {
    /// The stage that found the error.
    pub kind: ErrorKind,
    /// The file name as given. `None` for the command line.
    pub file: Option<String>,
    /// The JSON path, such as `faults[0].partition.groups`. Empty for the root.
    pub path: String,
    /// The line, from 1.
    pub line: Option<usize>,
    /// The column, from 1, in characters.
    pub column: Option<usize>,
    /// The error message.
    pub message: String,
    /// A suggested fix.
    pub help: Option<String>,
}

impl Error {
    /// An error without a location.
    pub fn new(kind: ErrorKind, path: Path, message: impl Into<String>) -> Error {
        Error {
            kind,
            place: None,
            path,
            message: printable(&message.into()),
            help: None,
            unknown_key: None,
        }
    }

    /// The error for a file whose bytes are not text. `name` is the name of that file.
    #[must_use]
    pub fn of_text(name: String, error: TextError, may_be_quoted: bool) -> Error {
        let TextError { cause, text, offset } = error;
        let span = offset..text.ceil_char_boundary(offset + 1);
        let source = Arc::new(SourceText { name, text, may_be_quoted });
        Error::new(ErrorKind::Syntax, Path::root(), cause.to_string())
            .at(SourceSpan { source, span })
    }

    /// Whether the error is in a file from which nothing may be shown.
    pub(super) fn is_in_private_file(&self) -> bool {
        self.place.as_ref().is_some_and(|place| !place.source.may_be_quoted)
    }

    /// Marks the error as one about an unknown key.
    pub(super) fn of_key(self, unknown_key: Option<(Path, UnknownKey)>) -> Error {
        Error { unknown_key: unknown_key.map(Box::new), ..self }
    }

    /// Adds the location.
    #[must_use]
    pub fn at(mut self, place: SourceSpan) -> Error {
        self.place = Some(place);
        self
    }

    /// Adds a suggested fix.
    #[must_use]
    pub fn help(mut self, help: Option<String>) -> Error {
        self.help = help.as_deref().map(printable);
        self
    }

    /// The stage that found the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Whether the command line is at fault rather than a file.
    #[must_use]
    pub fn is_command_line(&self) -> bool {
        self.kind == ErrorKind::CommandLine
    }

    /// The path inside the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The message, without the location.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The error as plain data.
    #[must_use]
    pub fn report(&self) -> ErrorReport {
        let place = self.place.as_ref();
        let position = place.map(SourceSpan::position);
        ErrorReport {
            kind: self.kind,
            file: place.map(|place| place.source.name.clone()),
            path: self.path.to_string(),
            line: position.map(|(line, _)| line),
            column: position.map(|(_, column)| column),
            message: self.message.clone(),
            help: self.help.clone(),
        }
    }

    /// Renders the error with a source excerpt, for a terminal.
    #[must_use]
    pub fn render(&self, colour: bool) -> String {
        let heading = format!("error[{}]: ", self.kind.code());
        let message = wrap(&printable(&self.to_string()), COLUMNS - heading.len());
        let mut group = Group::with_title(Level::ERROR.primary_title(message).id(self.kind.code()));
        if let Some(place) = &self.place {
            group = group.element(place.excerpt());
        }
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(wrap(help, COLUMNS - HELP_INDENT)));
        }
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        renderer.term_width(EXCERPT_COLUMNS).render(&[group]) + "\n"
    }

    fn order(&self) -> (Option<&str>, usize) {
        let place = self.place.as_ref();
        (place.map(|place| place.source.name.as_str()), place.map_or(0, |place| place.span.start))
    }
}

impl ErrorKind {
    fn code(self) -> &'static str {
        match self {
            ErrorKind::Io => "file",
            ErrorKind::Syntax => "syntax",
            ErrorKind::Shape => "shape",
            ErrorKind::Meaning => "meaning",
            ErrorKind::CommandLine => "command line",
            ErrorKind::Skipped => "other protocol",
            ErrorKind::Declaration => "declaration",
        }
    }
}

impl SourceSpan {
    fn position(&self) -> (usize, usize) {
        line_and_column(&self.source.text, self.span.start)
    }

    /// The source line with the span underlined, and one line of context on each side. For a file
    /// that may not be quoted, only the position.
    fn excerpt(&self) -> Element<'static> {
        let (line, column) = self.position();
        let name = printable(&self.source.name);
        if !self.source.may_be_quoted {
            return Origin::path(name).line(line).char_column(column).into();
        }
        let first_line = line.saturating_sub(1).max(1);
        let lines = self.source.text.split('\n').take(line + 1).skip(first_line - 1);
        let lines: Vec<String> = lines.map(|text| printable(text.trim_end_matches('\r'))).collect();
        let shown = lines.join("\n");

        // `printable` keeps the number of characters, but not the number of bytes.
        let line_start = if line == first_line { 0 } else { lines[0].len() + 1 };
        let marked_line = &lines[line - first_line];
        let offset_of = |characters: usize| {
            let found = marked_line.char_indices().nth(characters);
            line_start + found.map_or(marked_line.len(), |(offset, _)| offset)
        };
        let length = self.source.text.get(self.span.clone()).map_or(1, |part| part.chars().count());
        let length = length.min(MARK_MAX);
        let mark =
            AnnotationKind::Primary.span(offset_of(column - 1)..offset_of(column - 1 + length));
        Snippet::source(shown).path(name).line_start(first_line).fold(false).annotation(mark).into()
    }
}

/// Breaks a text at spaces into lines of at most `columns` characters, unless a word is longer.
/// An indented line stays whole, because it is a command to paste.
fn wrap(text: &str, columns: usize) -> String {
    let options = textwrap::Options::new(columns)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let fill = |line: &str| {
        if line.starts_with(' ') { line.to_owned() } else { textwrap::fill(line, &options) }
    };
    Vec::from_iter(text.split('\n').map(fill)).join("\n")
}

/// Replaces each control character with one `?`, which preserves column numbers.
fn printable(text: &str) -> String {
    text.replace('\t', " ").replace(|letter: char| letter.is_control() && letter != '\n', "?")
}

impl Errors {
    /// Fails if there are any errors.
    ///
    /// # Errors
    /// Returns the errors in file order, without duplicates.
    pub fn check(mut errors: Vec<Error>) -> Result<(), Errors> {
        errors.sort_by(|one, other| one.order().cmp(&other.order()));
        errors.dedup_by(|one, other| one.report() == other.report());
        if errors.is_empty() { Ok(()) } else { Err(Errors(errors)) }
    }

    /// The errors, in the order of the file.
    #[must_use]
    pub fn list(&self) -> &[Error] {
        &self.0
    }

    /// Whether all errors come from the command line (exit code 2 instead of 3).
    #[must_use]
    pub fn is_command_line(&self) -> bool {
        self.0.iter().all(Error::is_command_line)
    }

    /// The reason why a scenario does not apply to a protocol.
    pub(super) fn skipped(reason: String) -> Errors {
        Error::new(ErrorKind::Skipped, Path::root(), reason).into()
    }

    /// Whether the scenario only does not apply to the protocol that `--set` has chosen.
    #[must_use]
    pub fn is_skip(&self) -> bool {
        self.0.iter().all(|error| error.kind == ErrorKind::Skipped)
    }

    /// Says that the errors are in the scenario that this seed has generated.
    pub(super) fn of_seed(mut self, seed: u64) -> Errors {
        for error in &mut self.0 {
            error.message += &format!(" (in the scenario that seed {seed} generates)");
        }
        self
    }

    /// Blames the errors on these `--set` options. Use it if the file is valid without them.
    pub(super) fn of_settings(mut self, flags: &[String]) -> Errors {
        let help = printable(&format!("this file is valid without {}", flags.join(", ")));
        for error in self.0.iter_mut().filter(|error| !error.is_command_line()) {
            error.kind = ErrorKind::CommandLine;
            error.help.get_or_insert_with(|| help.clone());
        }
        self
    }

    /// Lets `advise` replace the help about each unknown key. It also gets the help so far.
    pub(super) fn advise_on_keys(
        mut self,
        advise: impl Fn(&Path, &UnknownKey, &str) -> Option<String>,
    ) -> Errors {
        let mut misplaced = Vec::new();
        for error in &mut self.0 {
            if let Some((path, key)) = error.unknown_key.as_deref()
                && let Some(help) = advise(path, key, error.help.as_deref().unwrap_or_default())
            {
                error.help = Some(printable(&help));
                misplaced.push(error.path.clone());
            }
        }
        // The decoder has read the value as that of a similar key, which was not the one meant.
        self.0.retain(|error| error.unknown_key.is_some() || !misplaced.contains(&error.path));
        self
    }

    /// The errors as plain data.
    #[must_use]
    pub fn reports(&self) -> Vec<ErrorReport> {
        self.0.iter().map(Error::report).collect()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.0.is_empty() {
            write!(formatter, "{}: ", self.path)?;
        }
        formatter.write_str(&self.message)
    }
}

impl fmt::Display for Errors {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => one.fmt(formatter),
            many => write!(formatter, "{} errors", many.len()),
        }
    }
}

impl std::error::Error for Error {}

impl std::error::Error for Errors {}

impl From<Error> for Errors {
    fn from(error: Error) -> Errors {
        Errors(vec![error])
    }
}

impl fmt::Display for ErrorReport {
    /// One line for the error, and one for the help.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(file) = &self.file {
            write!(formatter, "{file}:")?;
        }
        if let (Some(line), Some(column)) = (self.line, self.column) {
            write!(formatter, "{line}:{column}:")?;
        }
        if self.file.is_some() {
            formatter.write_str(" ")?;
        }
        if !self.path.is_empty() {
            write!(formatter, "{}: ", self.path)?;
        }
        formatter.write_str(&self.message)?;
        match &self.help {
            Some(help) => write!(formatter, "\n  help: {help}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced() {
        let text = "\u{1b}[31m\u{9b}1m\n\t\u{7}b";
        assert_eq!(printable(text), "?[31m?1m\n ?b");
        let source = Arc::new(SourceText {
            may_be_quoted: true,
            name: "\u{1b}.json".to_owned(),
            text: text.to_owned(),
        });
        let error = Error::new(ErrorKind::Syntax, Path::root(), "no \u{1b}[2J")
            .at(SourceSpan { source, span: 0..1 });
        assert_eq!(error.message(), "no ?[2J");
        assert!(!error.render(false).contains('\u{1b}'));
    }

    fn render_at(text: &str, marked: &str) -> String {
        let start = text.find(marked).expect("the marked text");
        let name = "a.json".to_owned();
        let source = Arc::new(SourceText { may_be_quoted: true, name, text: text.to_owned() });
        let place = SourceSpan { source, span: start..start + marked.len() };
        Error::new(ErrorKind::Shape, Path::root(), "wrong").at(place).render(false)
    }

    #[test]
    fn the_mark_stays_under_its_text_after_control_characters() {
        let rendered = render_at("first\r\n\u{9b}\t\"key\": 1\r\nthird\r\nfourth", "\"key\"");
        assert!(rendered.contains("a.json:2:3"), "{rendered}");
        assert!(
            rendered.contains("1 | first\n2 | ? \"key\": 1\n  |   ^^^^^\n3 | third\n"),
            "{rendered}"
        );
        assert!(!rendered.contains("fourth"), "{rendered}");
    }

    #[test]
    fn long_lines_are_cut_around_the_error() {
        for filler in ["x", "ö", "漢"] {
            let long = filler.repeat(100_000);
            let text = format!("{long}\n{long} here {long}\n{long}");
            for marked in ["here", &format!("here {long}")] {
                let rendered = render_at(&text, marked);
                assert!(
                    rendered.contains("a.json:2:100002") && rendered.contains("here"),
                    "{rendered}"
                );
                assert!(rendered.len() < 3_000, "{} bytes", rendered.len());
            }
        }
    }
}
