//! A YAML value with its location, and the notations of Compose for simple values.

use std::cell::RefMut;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::slice;

use seedbed_commands::text::shell_path;
use seedbed_scenarios::format::error::SourceSpan;
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::format::{Error, ErrorKind, Errors, Nanos, Path as KeyPath, Segment, Size};
use serde_json::Value;

use super::budget::Resource;
use super::imports::ImportTable;
use super::scalars::print_fraction;
use super::variables::Variables;

pub(crate) type Result<T> = std::result::Result<T, Errors>;

/// The context of a file. An included file has its own.
#[derive(Clone, Debug)]
pub(crate) struct Scope {
    /// Relative paths start here.
    pub folder: PathBuf,
    pub variables: Variables,
    /// The files and folders that the command line allows seedbed to read.
    pub readable: Vec<PathBuf>,
}

impl Scope {
    /// Checks that seedbed may read a whole file, and charges the budget for that.
    pub fn admit(&self, file: &Path) -> std::result::Result<(), String> {
        self.check_readable(file)?;
        let (budget, length) =
            (&self.variables.ledger.budget, file.metadata().map_or(0, |known| known.len()));
        budget
            .spend(Resource::Files, 1)
            .and_then(|()| budget.spend(Resource::Bytes, length.try_into().unwrap_or(usize::MAX)))
            .map_err(|problem| format!("{}: {problem}", file.display()))
    }

    /// Checks that a path, with its links, stays in the places that seedbed may read.
    pub fn check_readable(&self, path: &Path) -> std::result::Result<(), String> {
        let mut places =
            self.readable.iter().flat_map(|place| Path::new(".").join(place).canonicalize());
        match path.canonicalize() {
            Ok(real) if !places.any(|place| real.starts_with(place)) => Err(format!(
                "{}: it is outside the folder of the Compose file. If you trust that file, add \
                 `--allow-read {}` or `--trust`",
                path.display(),
                shell_path(&real)
            )),
            _ => Ok(()),
        }
    }
}

/// Its strings have references in place of imported values.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub content: Content,
    /// Whether Compose would by now have rewritten this item of a list in its long form.
    pub is_expanded: bool,
    pub path: KeyPath,
    /// The key of an entry, or the start of a list item.
    pub place: SourceSpan,
    pub scope: Rc<Scope>,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    Scalar(Value),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

impl Node {
    pub fn error(&self, message: impl Into<String>) -> Errors {
        self.error_with_help(message, None)
    }

    pub fn error_with_help(
        &self,
        message: impl Into<String>,
        help: impl Into<Option<String>>,
    ) -> Errors {
        let mask = |text: String| self.imports().mask(&text);
        let error = Error::new(ErrorKind::Meaning, self.path.clone(), mask(message.into()));
        error.at(self.place.clone()).help(help.into().map(mask)).into()
    }

    /// An error that suggests the nearest valid name.
    pub fn unknown<'a>(
        &self,
        noun: &str,
        name: &str,
        valid: impl IntoIterator<Item = &'a str>,
    ) -> Errors {
        self.error_with_help(format!("unknown {noun} `{name}`"), suggest(name, valid))
    }

    /// Another value at the same location.
    pub fn with(&self, content: Content) -> Node {
        let (path, place, scope) = (self.path.clone(), self.place.clone(), self.scope.clone());
        Node { content, is_expanded: false, path, place, scope }
    }

    /// Drop the result before you make an error, which needs the table too.
    pub fn imports(&self) -> RefMut<'_, ImportTable> {
        self.scope.variables.ledger.imports.borrow_mut()
    }

    pub fn spend(&self, resource: Resource, amount: usize) -> Result<()> {
        self.scope.variables.ledger.budget.spend(resource, amount).map_err(|text| self.error(text))
    }

    /// Charges the budget for this node, without its children.
    pub fn charge(&self) -> Result<()> {
        let text = match &self.content {
            Content::Scalar(Value::String(text)) => text.as_str(),
            _ => "",
        };
        let bytes = self.imports().revealed_len(text) + self.path.to_string().len();
        self.spend(Resource::Nodes, 1)?;
        self.spend(Resource::Bytes, bytes)
    }

    /// Charges the budget for a copy of the whole value.
    pub fn charge_copy(&self) -> Result<()> {
        self.charge()?;
        match &self.content {
            Content::Scalar(_) => Ok(()),
            Content::List(items) => items.iter().try_for_each(Node::charge_copy),
            Content::Map(entries) => entries.values().try_for_each(Node::charge_copy),
        }
    }

    /// A copy with the imported values. The caller must keep them out of the scenario.
    pub fn revealed(&self) -> Node {
        self.with(match &self.content {
            Content::Scalar(Value::String(text)) => {
                Content::Scalar(self.imports().reveal(text).into())
            }
            Content::Scalar(other) => Content::Scalar(other.clone()),
            Content::List(items) => Content::List(items.iter().map(Node::revealed).collect()),
            Content::Map(_) => Content::Map(
                self.entries().map(|(key, value)| (key.to_owned(), value.revealed())).collect(),
            ),
        })
    }

    /// Puts this node's references back into a path that was made from its values.
    pub fn hide(&self, path: &str) -> String {
        self.imports().hide(&self.to_template_json().to_string(), path)
    }

    pub fn with_scalar(&self, value: impl Into<Value>) -> Node {
        self.with(Content::Scalar(value.into()))
    }

    pub fn with_entries<'a>(&self, entries: impl IntoIterator<Item = (&'a str, Node)>) -> Node {
        let entries = entries.into_iter().map(|(key, value)| (key.to_owned(), value));
        self.with(Content::Map(entries.collect()))
    }

    pub fn is_null(&self) -> bool {
        matches!(self.content, Content::Scalar(Value::Null))
    }

    pub fn is_map(&self) -> bool {
        matches!(self.content, Content::Map(_))
    }

    /// The entries of a map. Any other value has none.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &Node)> {
        let entries = if let Content::Map(entries) = &self.content { Some(entries) } else { None };
        entries.into_iter().flatten().map(|(key, value)| (key.as_str(), value))
    }

    /// The entries of a map, to edit them. Null becomes an empty map.
    pub fn entries_mut(&mut self) -> Result<&mut BTreeMap<String, Node>> {
        if self.is_null() {
            self.content = Content::Map(BTreeMap::new());
        }
        match self.content {
            Content::Map(ref mut entries) => Ok(entries),
            _ => Err(self.error("expected keys with values")),
        }
    }

    /// The value of a key, even if it is null.
    pub fn entry(&self, key: &str) -> Option<&Node> {
        let Content::Map(entries) = &self.content else { return None };
        entries.get(key)
    }

    /// The value at a path such as `deploy.replicas`, unless it is null.
    pub fn get(&self, path: &str) -> Option<&Node> {
        path.split('.').try_fold(self, Node::entry).filter(|value| !value.is_null())
    }

    pub fn require(&self, key: &str) -> Result<&Node> {
        self.get(key).ok_or_else(|| self.error(format!("`{key}` is missing")))
    }

    /// Reads an optional value.
    pub fn read<T>(&self, path: &str, read: impl FnOnce(&Node) -> Result<T>) -> Result<Option<T>> {
        self.get(path).map(read).transpose()
    }

    pub fn is_true(&self, path: &str) -> Result<bool> {
        Ok(self.read(path, Node::flag)? == Some(true))
    }

    pub fn entries_of(&self, path: &str) -> impl Iterator<Item = (&str, &Node)> {
        self.get(path).into_iter().flat_map(Node::entries)
    }

    /// The items of a list. A single value stands for a list of one.
    pub fn items(&self) -> &[Node] {
        match &self.content {
            Content::List(items) => items,
            Content::Scalar(Value::Null) => &[],
            _ => slice::from_ref(self),
        }
    }

    pub fn items_of(&self, path: &str) -> &[Node] {
        self.get(path).map_or(&[], Node::items)
    }

    /// The value at the longest prefix of a path that exists.
    pub fn nearest(&self, path: &[Segment]) -> &Node {
        let inner = match path.first() {
            Some(Segment::Key(key)) => self.entry(key),
            Some(Segment::Index(index)) => self.items().get(*index),
            None => None,
        };
        inner.map_or(self, |inner| inner.nearest(&path[1..]))
    }

    /// Checks that a map has only extensions and the `valid` keys, which spaces separate.
    pub fn check_keys(&self, valid: &str) -> Result<()> {
        if !self.is_map() && !self.is_null() {
            return Err(self.error("expected keys with values"));
        }
        for (key, value) in self.entries() {
            if !key.starts_with("x-") && !valid.split(' ').any(|other| other == key) {
                return Err(value.unknown("key", key, valid.split(' ')));
            }
        }
        Ok(())
    }

    /// The string with its imported values. They need `--store-env` if they reach the scenario.
    pub fn text(&self) -> Result<String> {
        let template = self.template()?;
        let bytes = self.imports().revealed_len(&template);
        self.spend(Resource::Bytes, bytes)?;
        let mut imports = self.imports();
        imports.expose(&template);
        Ok(imports.reveal(&template))
    }

    /// The string with its references.
    pub fn template(&self) -> Result<String> {
        match &self.content {
            Content::Scalar(Value::String(text)) => Ok(text.clone()),
            Content::Scalar(Value::Number(number)) if number.is_f64() => {
                Ok(print_fraction(number.as_f64().unwrap_or_default()))
            }
            Content::Scalar(value) if !value.is_null() => Ok(value.to_string()),
            _ => Err(self.error("expected a string")),
        }
    }

    pub fn texts(&self) -> Result<Vec<String>> {
        self.items().iter().map(Node::text).collect()
    }

    pub fn flag(&self) -> Result<bool> {
        match self.text().unwrap_or_default().to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(self.error("expected `true` or `false`")),
        }
    }

    pub fn count(&self) -> Result<u32> {
        self.text()?.parse().map_err(|_| self.error("expected a whole number, such as `3`"))
    }

    pub fn duration(&self) -> Result<Nanos> {
        parse_duration(&self.text()?)
            .ok_or_else(|| self.error("expected a duration, such as `1m30s`"))
    }

    pub fn size(&self) -> Result<Size> {
        let bytes = parse_size::Config::new().with_binary().parse_size(self.text()?);
        bytes.map(Size).map_err(|_| self.error("expected a size, such as `512m`"))
    }

    /// The value that `choices` has for this name.
    pub fn choice<T: Copy>(&self, choices: &[(&str, T)]) -> Result<T> {
        let name = self.text()?;
        let chosen = choices.iter().find(|(other, _)| *other == name).map(|(_, value)| *value);
        chosen.ok_or_else(|| self.unknown("value", &name, choices.iter().map(|(name, _)| *name)))
    }

    /// A command: a list of words, or a string that is split without a shell. The words keep their
    /// references, unless a value changes how the string is split.
    pub fn words(&self) -> Result<Vec<String>> {
        if let Content::List(items) = &self.content {
            return items.iter().map(Node::template).collect();
        }
        let (template, words) = (self.template()?, self.split()?.words);
        let hidden = split_words(&template).map(|split| split.words).unwrap_or_default();
        let mut imports = self.imports();
        if Vec::from_iter(hidden.iter().map(|word| imports.reveal(word))) == words {
            return Ok(hidden);
        }
        // A NUL separates the words, because no argument can contain one.
        Ok(imports.hide(&template, &words.join("\0")).split('\0').map(str::to_owned).collect())
    }

    /// Rejects a command of which [`Node::words`] would drop a part.
    pub fn reject_operators(&self) -> Result<()> {
        if matches!(self.content, Content::List(_)) || !self.split()?.has_operator {
            return Ok(());
        }
        let message = "no shell reads this command, so it ends at the first of `;&|<>`";
        Err(self.error_with_help(message, "write `sh -c '...'`".to_owned()))
    }

    fn split(&self) -> Result<SplitCommand> {
        split_words(&self.revealed().text()?).ok_or_else(|| self.error("a quote is not closed"))
    }

    /// A path on this machine.
    pub fn file(&self) -> Result<PathBuf> {
        let path = PathBuf::from(self.text()?);
        Ok(match (path.strip_prefix("~"), std::env::home_dir()) {
            (Ok(rest), Some(home)) => resolve(&home, rest),
            _ => resolve(&self.scope.folder, &path),
        })
    }

    /// Like [`Node::text`], for any value.
    pub fn to_json(&self) -> Value {
        self.imports().expose(&self.to_template_json().to_string());
        self.revealed().to_template_json()
    }

    pub fn to_template_json(&self) -> Value {
        match &self.content {
            Content::Scalar(value) => value.clone(),
            Content::List(items) => items.iter().map(Node::to_template_json).collect(),
            Content::Map(_) => {
                self.entries().map(|(key, value)| (key, value.to_template_json())).collect()
            }
        }
    }
}

/// Joins two paths. The result starts at the working directory if it can, so that a failure
/// replays in another clone.
pub(crate) fn resolve(folder: &Path, path: &Path) -> PathBuf {
    let path = path_clean::clean(folder.join(path));
    let project = std::env::current_dir().ok().filter(|project| project.parent().is_some());
    let inside = project.and_then(|project| path.strip_prefix(project).ok());
    Path::new(".").join(inside.unwrap_or(&path)).components().collect()
}

struct SplitCommand {
    words: Vec<String>,
    has_operator: bool,
}

/// Splits a command as Compose does. Unlike in a shell, `#` starts no comment, a backslash in
/// double quotes escapes any character, and an operator such as `&&` ends the command.
fn split_words(command: &str) -> Option<SplitCommand> {
    let mut has_operator = false;
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut letters = command.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', None | Some('"')) => {
                word.get_or_insert_default().push(match letters.next()? {
                    'n' => '\n',
                    't' => '\t',
                    other => other,
                })
            }
            ('"' | '\'', None) => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            _ if quote == Some(letter) => quote = None,
            (' ' | '\t' | '\r' | '\n', None) => words.extend(word.take()),
            (';' | '&' | '|' | '<' | '>', None) => {
                // The 2 of `2>` belongs to the operator.
                word.take_if(|word| letter == '>' && word.parse::<u32>().is_ok());
                has_operator = true;
                break;
            }
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    quote.is_none().then_some(SplitCommand { words, has_operator })
}

/// Adds up the terms of a duration such as `1m30s`, which Docker accepts in any order.
fn parse_duration(text: &str) -> Option<Nanos> {
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    if rest == "0" {
        return Some(Nanos::ZERO);
    }
    let is_numeric = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut total: u64 = 0;
    loop {
        let (number, tail) = rest.split_at(rest.find(|letter| !is_numeric(letter))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        total = total.checked_add(parse_term(number, unit)?.0)?;
        if tail.is_empty() {
            return Some(Nanos(total));
        }
        rest = tail;
    }
}

/// Docker's rules differ from those of a scenario: it knows days and weeks but not `min`, allows
/// `.5` and `5.` as numbers, and drops a fraction of a nanosecond.
fn parse_term(number: &str, unit: &str) -> Option<Nanos> {
    const SECOND: u128 = 1_000_000_000;
    let nanos_per_unit = match unit {
        "ns" => 1,
        // The micro sign and the Greek letter look alike, and Docker accepts both.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => 1_000_000,
        "s" => SECOND,
        "m" => 60 * SECOND,
        "h" => 60 * 60 * SECOND,
        "d" => 24 * 60 * 60 * SECOND,
        "w" => 7 * 24 * 60 * 60 * SECOND,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    u64::try_from(digits.checked_mul(nanos_per_unit)? / divisor).ok().map(Nanos)
}
