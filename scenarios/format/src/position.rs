//! The positions of the keys and values in a JSON text.

use std::collections::BTreeMap;
use std::ops::Range;

use jsonc_parser::common::Ranged;
use jsonc_parser::{CollectOptions, ParseOptions, ast, parse_to_ast};

use super::path::{Path, Segment};

/// The spans of a value and its children.
#[derive(Clone, Debug)]
pub(crate) struct Spans {
    /// The bytes of the value.
    value: Range<usize>,
    inside: Children,
}

#[derive(Clone, Debug)]
enum Children {
    Nothing,
    Object(Vec<Member>),
    List(Vec<Spans>),
}

#[derive(Clone, Debug)]
struct Member {
    name: String,
    key: Range<usize>,
    spans: Spans,
}

/// A key that occurs twice in one object.
#[derive(Clone, Debug)]
pub(crate) struct DuplicateKey {
    /// The path of the key.
    pub path: Path,
    /// The span of the first occurrence.
    pub first: Range<usize>,
    /// The span of the second occurrence.
    pub second: Range<usize>,
}

impl Spans {
    /// Finds the spans in a text that `serde_json` has accepted.
    pub(crate) fn scan(text: &str) -> Option<Spans> {
        let parsed = parse_to_ast(text, &CollectOptions::default(), &ParseOptions::default());
        Some(Spans::of(parsed.ok()?.value?))
    }

    /// Copies the spans out of a syntax tree, which borrows from the text.
    fn of(node: ast::Value<'_>) -> Spans {
        let value = node.start()..node.end();
        let inside = match node {
            ast::Value::Object(object) => {
                let members = object.properties.into_iter().map(|property| Member {
                    key: property.name.start()..property.name.end(),
                    name: property.name.into_string(),
                    spans: Spans::of(property.value),
                });
                Children::Object(members.collect())
            }
            ast::Value::Array(list) => {
                Children::List(list.elements.into_iter().map(Spans::of).collect())
            }
            _ => Children::Nothing,
        };
        Spans { value, inside }
    }

    /// The span at a path, or at its nearest existing ancestor. Returns the span of the key if
    /// `in_key` is set, or if the value is an object or list.
    pub(crate) fn find(&self, path: &Path, in_key: bool) -> Range<usize> {
        let (mut key, mut spans) = (None, self);
        for segment in &path.0 {
            (key, spans) = match (segment, &spans.inside) {
                (Segment::Key(name), Children::Object(members)) => {
                    // With duplicate keys, the last one wins.
                    let named = members.iter().rev().find(|member| member.name == *name);
                    let Some(member) = named else { break };
                    (Some(&member.key), &member.spans)
                }
                (Segment::Index(index), Children::List(items)) if *index < items.len() => {
                    (None, &items[*index])
                }
                (Segment::Key(_) | Segment::Index(_), _) => break,
            }
        }
        let is_container = !matches!(spans.inside, Children::Nothing);
        match key {
            Some(key) if in_key || is_container => key.clone(),
            // Mark only the opening bracket of a container.
            Some(_) | None if is_container => spans.value.start..spans.value.start + 1,
            Some(_) | None => spans.value.clone(),
        }
    }

    /// Finds all duplicate keys. `path` is the path of this value.
    pub(crate) fn duplicate_keys(&self, path: &Path) -> Vec<DuplicateKey> {
        let mut found = Vec::new();
        match &self.inside {
            Children::Nothing => {}
            Children::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    found.extend(item.duplicate_keys(&path.index(index)));
                }
            }
            Children::Object(members) => {
                let mut seen = BTreeMap::new();
                for member in members {
                    let path = path.key(&member.name);
                    // `$comment` is the only key that may repeat.
                    let first = seen.insert(&member.name, &member.key);
                    if let Some(first) = first.filter(|_| member.name != "$comment") {
                        let (first, second) = (first.clone(), member.key.clone());
                        found.push(DuplicateKey { path: path.clone(), first, second });
                    }
                    found.extend(member.spans.duplicate_keys(&path));
                }
            }
        }
        found
    }
}

/// Rounds an offset down to a character boundary.
fn start_of_character(text: &str, offset: usize) -> usize {
    (0..=offset.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0)
}

/// Line and column of a byte, both from 1; columns count characters.
pub(crate) fn line_and_column(text: &str, offset: usize) -> (usize, usize) {
    let before = &text[..start_of_character(text, offset)];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    (before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
}

/// Converts a `serde_json` position (1-based line and byte column) to a byte offset.
pub(crate) fn offset_of(text: &str, line: usize, column: usize) -> usize {
    let lines_before = text.split_inclusive('\n').take(line.saturating_sub(1));
    let line_start: usize = lines_before.map(str::len).sum();
    start_of_character(text, line_start + column.saturating_sub(1))
}
