//! Reads the output of `#[derive(Debug)]` as a tree.
//!
//! For a type of another crate, that text is often the only view of its fields.

use std::fmt;

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};

/// The parser keeps deeper values as text, so that a recursive type cannot overflow the stack.
const DEPTH_MAX: usize = 32;

/// A value in `Debug` syntax. A text with any other syntax is a leaf.
///
/// ```
/// # use seedbed_sim::control::DebugTree;
/// let tree = DebugTree::parse("Vote { term: 3, to: Some(2) }");
/// assert_eq!((tree.name, tree.parts[0].key, tree.parts[0].name), ("Vote", Some("term"), "3"));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DebugTree<'a> {
    /// The name of the field, or the key in a map.
    pub key: Option<&'a str>,
    /// The name of the type or variant. For a leaf, its whole text.
    pub name: &'a str,
    /// The opening and the closing bracket. `None` for a leaf.
    pub brackets: Option<(char, char)>,
    /// The fields or items.
    pub parts: Vec<DebugTree<'a>>,
}

impl<'a> DebugTree<'a> {
    /// Parses a value that `{:?}` has written.
    #[must_use]
    pub fn parse(text: &'a str) -> DebugTree<'a> {
        DebugTree::parse_at(None, text, 0)
    }

    fn parse_at(key: Option<&'a str>, text: &'a str, depth: usize) -> DebugTree<'a> {
        let text = text.trim();
        let leaf = DebugTree { key, name: text, brackets: None, parts: Vec::new() };
        let rest =
            text.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
        let name = &text[..text.len() - rest.len()];
        let rest = rest.trim_start();
        let encloses =
            |(open, close): &(char, char)| rest.starts_with(*open) && rest.ends_with(*close);
        let Some(brackets) = [('(', ')'), ('{', '}'), ('[', ']')].into_iter().find(encloses) else {
            return leaf;
        };
        let Some(items) = split(&rest[1..rest.len() - 1], ',').filter(|_| depth < DEPTH_MAX) else {
            return leaf;
        };

        let mut parts = Vec::new();
        for item in items.into_iter().map(str::trim).filter(|item| !item.is_empty()) {
            let pieces = split(item, ':').filter(|_| brackets.0 == '{').unwrap_or_default();
            let key = pieces.first().copied().filter(|_| pieces.len() > 1);
            let value = key.map_or(item, |key| &item[key.len() + 1..]);
            parts.push(DebugTree::parse_at(key, value, depth + 1));
        }
        DebugTree { key, name, brackets: Some(brackets), parts }
    }
}

/// Splits a text at each separator that is outside brackets and strings, and followed by a space.
/// `None` if the brackets or quotes do not match.
fn split(text: &str, separator: char) -> Option<Vec<&str>> {
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0_u32;
    let mut is_in_string = false;
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\\' if is_in_string => drop(letters.next()),
            '"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            '(' | '{' | '[' => depth += 1,
            ')' | '}' | ']' => depth = depth.checked_sub(1)?,
            _ if letter == separator && depth == 0 && text[at + 1..].starts_with(' ') => {
                items.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    items.push(&text[start..]);
    (depth == 0 && !is_in_string).then_some(items)
}

/// Writes `Debug` syntax, without spaces inside the brackets.
impl fmt::Display for DebugTree<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(key) = self.key {
            write!(f, "{key}: ")?;
        }
        f.write_str(self.name)?;
        let Some((open, close)) = self.brackets else { return Ok(()) };
        if open == '{' && !self.name.is_empty() {
            f.write_str(" ")?;
        }
        write!(f, "{open}")?;
        for (index, part) in self.parts.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{part}")?;
        }
        write!(f, "{close}")
    }
}

/// Structs and maps become maps, and the name of a tuple variant becomes a key.
impl Serialize for DebugTree<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.brackets.is_none() {
            return serialize_leaf(self.name, serializer);
        }
        if self.parts.iter().any(|part| part.key.is_some()) {
            // `finish_non_exhaustive` writes `..`, which has no key.
            let fields =
                self.parts.iter().filter_map(|part| Some((part.key?.trim_matches('"'), part)));
            return serializer.collect_map(fields.collect::<Vec<_>>());
        }
        match (self.name, &self.parts[..]) {
            ("", parts) => parts.serialize(serializer),
            ("Some", [part]) => part.serialize(serializer),
            (name, parts) => {
                let mut map = serializer.serialize_map(Some(1))?;
                match parts {
                    [part] => map.serialize_entry(name, part)?,
                    _ => map.serialize_entry(name, parts)?,
                }
                map.end()
            }
        }
    }
}

fn serialize_leaf<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    if let Ok(number) = text.parse() {
        return serializer.serialize_u64(number);
    }
    match text {
        "true" | "false" => serializer.serialize_bool(text == "true"),
        "None" => serializer.serialize_none(),
        _ => {
            let unquoted = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            serializer.serialize_str(unquoted.unwrap_or(text))
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn strings_and_paths_do_not_split_a_value() {
        let text =
            r#"Put {key: "a, b: \"}", at: 127.0.0.1:80, table: {"x": [1, 2], (1, 2): A::B}}"#;
        let tree = DebugTree::parse(text);
        let keys: Vec<_> = tree.parts.iter().map(|part| part.key.unwrap()).collect();
        assert_eq!(keys, ["key", "at", "table"]);
        assert_eq!(tree.parts[2].parts[1].key, Some("(1, 2)"));
        assert_eq!(tree.to_string(), text);
    }

    #[test]
    fn other_syntax_is_a_leaf() {
        for text in ["term: 1 entries {index: 2}", "(1) + (2)", "Cut { a: [1, 2", "\"(\"", ""] {
            let tree = DebugTree::parse(text);
            assert_eq!((tree.name, tree.brackets), (text, None));
        }
    }

    proptest! {
        #[test]
        fn no_text_causes_a_panic(text in r#"[aé(){}\[\]",: \\]{0,24}"#) {
            let _ = DebugTree::parse(&text).to_string();
        }
    }
}
