//! A second pass over a JSON text that records the position of each value.
//!
//! It does not validate, because `serde_json` has already accepted the text. On invalid text the
//! result is unspecified, but it never panics.

use std::ops::Range;

use seedbed_sim::VecMap;

use super::path::{Path, Segment};

/// The spans of a value and its children.
#[derive(Clone, Debug)]
pub struct Spans {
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
pub struct DuplicateKey {
    /// The path of the key.
    pub path: Path,
    /// The span of the first occurrence.
    pub first: Range<usize>,
    /// The span of the second occurrence.
    pub second: Range<usize>,
}

impl Spans {
    /// Finds the spans in a JSON text.
    #[must_use]
    pub fn scan(text: &str) -> Option<Spans> {
        Scanner { text, at: 0 }.value()
    }

    /// The span at a path, or at its nearest existing ancestor. Returns the span of the key if
    /// `in_key` is set, or if the value is an object or list.
    #[must_use]
    pub fn find(&self, path: &Path, in_key: bool) -> Range<usize> {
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
    #[must_use]
    pub fn duplicate_keys(&self, path: &Path) -> Vec<DuplicateKey> {
        let mut found = Vec::new();
        match &self.inside {
            Children::Nothing => {}
            Children::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    found.extend(item.duplicate_keys(&path.index(index)));
                }
            }
            Children::Object(members) => {
                let mut seen = VecMap::new();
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

struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

impl Scanner<'_> {
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_blanks(&mut self) {
        while self.peek().is_some_and(|byte| byte.is_ascii_whitespace()) {
            self.at += 1;
        }
    }

    fn value(&mut self) -> Option<Spans> {
        self.skip_blanks();
        let start = self.at;
        let inside = match self.peek()? {
            b'{' => Children::Object(self.object()?),
            b'[' => Children::List(self.list()?),
            b'"' => self.string().map(|_| Children::Nothing)?,
            _ => {
                let ends = |byte: u8| byte.is_ascii_whitespace() || b",]}:".contains(&byte);
                while self.peek().is_some_and(|byte| !ends(byte)) {
                    self.at += 1;
                }
                Children::Nothing
            }
        };
        Some(Spans { value: start..self.at, inside })
    }

    fn object(&mut self) -> Option<Vec<Member>> {
        let mut members = Vec::new();
        self.at += 1;
        loop {
            self.skip_blanks();
            match self.peek()? {
                b'}' => break,
                b',' => self.at += 1,
                b'"' => {
                    let key = self.string()?;
                    self.skip_blanks();
                    if self.peek()? != b':' {
                        return None;
                    }
                    self.at += 1;
                    let spans = self.value()?;
                    members.push(Member { name: self.decode(&key), key, spans });
                }
                _ => return None,
            }
        }
        self.at += 1;
        Some(members)
    }

    fn list(&mut self) -> Option<Vec<Spans>> {
        let mut items = Vec::new();
        self.at += 1;
        loop {
            self.skip_blanks();
            match self.peek()? {
                b']' => break,
                b',' => self.at += 1,
                b'}' | b':' => return None,
                _ => items.push(self.value()?),
            }
        }
        self.at += 1;
        Some(items)
    }

    /// Skips a string and returns its span, including the quotes.
    fn string(&mut self) -> Option<Range<usize>> {
        let start = self.at;
        self.at += 1;
        loop {
            match self.peek()? {
                b'"' => break,
                b'\\' => self.at += 2,
                _ => self.at += 1,
            }
        }
        self.at += 1;
        Some(start..self.at)
    }

    fn decode(&self, string: &Range<usize>) -> String {
        let raw = self.text.get(string.clone()).unwrap_or_default();
        serde_json::from_str(raw).unwrap_or_else(|_| raw.to_owned())
    }
}

/// Rounds an offset down to a character boundary.
fn start_of_character(text: &str, offset: usize) -> usize {
    (0..=offset.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0)
}

/// Line and column of a byte, both from 1; columns count characters.
#[must_use]
pub fn line_and_column(text: &str, offset: usize) -> (usize, usize) {
    let before = &text[..start_of_character(text, offset)];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    (before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
}

/// Converts a `serde_json` position (1-based line and byte column) to a byte offset.
#[must_use]
pub fn offset_of(text: &str, line: usize, column: usize) -> usize {
    let lines_before = text.split_inclusive('\n').take(line.saturating_sub(1));
    let line_start: usize = lines_before.map(str::len).sum();
    start_of_character(text, line_start + column.saturating_sub(1))
}
