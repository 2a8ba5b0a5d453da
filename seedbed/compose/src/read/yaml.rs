//! Parses one file. The library resolves anchors, and limits their expansion.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::{fmt, mem};

use seedbed_scenarios::format::error::{SourceSpan, SourceText};
use seedbed_scenarios::format::{Error, ErrorKind, Errors, Path as KeyPath};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_saphyr::{
    Location, MergeKeyPolicy, NonFiniteFloatPolicy, Spanned, Tagged, UserMessageFormatter,
};

use super::budget::Resource;
use super::node::{Content, Node, Result, Scope};
use super::scalars::as_in_compose;
use super::tags::{Removal, Removals};

const MERGE_KEY: &str = "<<";

pub(super) struct Document {
    /// It lacks the keys with `!reset`.
    pub tree: Node,
    pub removals: Removals,
}

/// Parses the documents of a file, and replaces the variables in their values.
pub(super) fn parse(source: &Arc<SourceText>, scope: &Rc<Scope>) -> Result<Vec<Document>> {
    let file = ParsedFile { source, scope };
    let mut documents = Vec::new();
    for mut yaml in file.documents()? {
        let removals = file.take_tags(&mut yaml.value.0, false)?;
        documents.push(Document {
            tree: file.node(yaml, KeyPath::root(), Location::UNKNOWN)?,
            removals,
        });
    }
    Ok(documents)
}

/// Parses only the last `name` of a file, which the variables in the other values may depend on.
pub(super) fn parse_name(source: &Arc<SourceText>, scope: &Rc<Scope>) -> Result<Option<Node>> {
    let file = ParsedFile { source, scope };
    let mut name = None;
    for document in file.documents()? {
        let Yaml::Map(entries) = document.value.0 else { continue };
        for (key, value) in file.flatten(entries)? {
            let is_empty = match &value.value {
                Tagged(Yaml::Scalar(text), None) => text.is_null() || text == "",
                _ => false,
            };
            if key.value == "name" && !is_empty {
                name = Some((key, value));
            }
        }
    }
    name.map(|(key, value)| file.node(value, KeyPath::root().key("name"), key.defined)).transpose()
}

/// The library's message, without a location.
pub(super) fn message_of(error: &serde_saphyr::Error) -> String {
    use serde_saphyr::MessageFormatter as _;
    UserMessageFormatter.format_message(error.original_error()).into_owned()
}

struct ParsedFile<'a> {
    source: &'a Arc<SourceText>,
    scope: &'a Rc<Scope>,
}

impl ParsedFile<'_> {
    fn documents(&self) -> Result<Vec<Located>> {
        let budget = &self.scope.variables.ledger.budget;
        let options = serde_saphyr::options! {
            strict_booleans: true,
            strict_indentation: false,
            legacy_octal_numbers: true,
            // Compose takes out the tags before it follows a merge key.
            merge_keys: MergeKeyPolicy::AsOrdinary,
            // A hash such as `1e9999` is a string.
            non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
            budget: serde_saphyr::budget! {
                // Many services may share one anchor.
                enforce_alias_anchor_ratio: false,
                max_nodes: budget.left(Resource::Nodes),
                max_total_scalar_bytes: budget.left(Resource::Bytes),
            },
        };
        serde_saphyr::from_multiple_with_options(&self.source.text, options).map_err(|error| {
            self.error(error.location().unwrap_or(Location::UNKNOWN), message_of(&error))
        })
    }

    fn error(&self, at: Location, message: impl Into<String>) -> Errors {
        Error::new(ErrorKind::Syntax, KeyPath::root(), message.into()).at(self.place(at)).into()
    }

    fn place(&self, location: Location) -> SourceSpan {
        let (span, text) = (location.span(), &self.source.text);
        let start = span
            .byte_offset()
            .map(|offset| offset as usize)
            .unwrap_or_else(|| text.chars().take(span.offset() as usize).map(char::len_utf8).sum());
        let length = span.byte_len().unwrap_or(1).max(1) as usize;
        SourceSpan { source: self.source.clone(), span: start..start + length }
    }

    /// Drops the values with `!reset`, and returns the keys that the tags remove from other files.
    fn take_tags(&self, yaml: &mut Yaml, is_in_override: bool) -> Result<Removals> {
        let mut removals = Removals::default();
        match yaml {
            Yaml::List(items) => {
                for mut item in mem::take(items) {
                    // A tag within a list has no effect on other files.
                    if !matches!(self.take_tag(&mut item, is_in_override)?, Removal::Reset) {
                        items.push(item);
                    }
                }
            }
            Yaml::Map(entries) => {
                for (key, mut value) in mem::take(entries) {
                    let removal = self.take_tag(&mut value, is_in_override)?;
                    let name = key.value.clone();
                    if !matches!(removal, Removal::Reset) {
                        entries.push((key, value));
                    }
                    match removal {
                        Removal::Inside(inner) if name == MERGE_KEY => removals.add_all(inner),
                        removal => removals.add(name, removal),
                    }
                }
            }
            Yaml::Scalar(_) | Yaml::Overflow => {}
        }
        Ok(removals)
    }

    fn take_tag(&self, located: &mut Located, is_in_override: bool) -> Result<Removal> {
        let Tagged(yaml, tag) = &mut located.value;
        match tag.as_deref() {
            Some("!reset") if is_in_override => Err(self.error(
                located.defined,
                "Docker Compose does not follow a `!reset` within `!override`; leave the key out",
            )),
            Some("!reset") => Ok(Removal::Reset),
            Some("!override") => self.take_tags(yaml, true).map(|_| Removal::Override),
            _ => self.take_tags(yaml, is_in_override).map(Removal::Inside),
        }
    }

    /// Replaces a merge key with those entries of its maps that no earlier map has.
    fn flatten(&self, entries: Vec<Entry>) -> Result<Vec<Entry>> {
        let (merged, mut flat): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|(key, _)| key.value == MERGE_KEY);
        let mut keys = BTreeSet::from_iter(flat.iter().map(|(key, _)| key.value.clone()));
        for (key, value) in merged {
            let maps = match value.value.0 {
                Yaml::List(items) => items.into_iter().map(|item| item.value.0).collect(),
                other => vec![other],
            };
            for map in maps {
                let Yaml::Map(inherited) = map else {
                    return Err(self.error(key.defined, "`<<` needs a map, or a list of maps"));
                };
                let inherited = self.flatten(inherited)?.into_iter();
                flat.extend(inherited.filter(|(key, _)| keys.insert(key.value.clone())));
            }
        }
        Ok(flat)
    }

    fn node(&self, located: Located, path: KeyPath, at: Location) -> Result<Node> {
        let Tagged(yaml, tag) = located.value;
        let written = || self.source.text.get(self.place(located.defined).span).unwrap_or_default();
        let content = match yaml {
            Yaml::Scalar(value) => Content::Scalar(as_in_compose(value, written(), tag.as_deref())),
            Yaml::Overflow => {
                Content::Scalar(as_in_compose(written().into(), written(), tag.as_deref()))
            }
            Yaml::List(items) => {
                let mut nodes = Vec::new();
                for (index, item) in items.into_iter().enumerate() {
                    let at = item.defined;
                    nodes.push(self.node(item, path.index(index), at)?);
                }
                Content::List(nodes)
            }
            Yaml::Map(entries) => {
                let mut nodes = BTreeMap::new();
                for (key, value) in self.flatten(entries)? {
                    let node = self.node(value, path.key(&key.value), key.defined)?;
                    nodes.insert(key.value, node);
                }
                Content::Map(nodes)
            }
        };
        let (place, scope) = (self.place(at), self.scope.clone());
        let mut node = Node { content, is_expanded: false, path, place, scope };
        if let Content::Scalar(Value::String(text)) = &node.content {
            let text = self.scope.variables.interpolate(text).map_err(|error| node.error(error))?;
            node.content = Content::Scalar(text.into());
        }
        node.charge()?;
        Ok(node)
    }
}

/// An untagged enum would lose the locations, so this type has its own visitor.
enum Yaml {
    Scalar(Value),
    /// A number that does not fit into 64 bits.
    Overflow,
    List(Vec<Located>),
    Map(Vec<Entry>),
}

type Located = Spanned<Tagged<Yaml>>;
type Entry = (Spanned<String>, Located);
type Visited<E> = std::result::Result<Yaml, E>;

impl<'de> Deserialize<'de> for Yaml {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Visited<D::Error> {
        deserializer.deserialize_any(YamlVisitor)
    }
}

struct YamlVisitor;

impl<'de> Visitor<'de> for YamlVisitor {
    type Value = Yaml;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a YAML value")
    }

    fn visit_unit<E>(self) -> Visited<E> {
        Ok(Yaml::Scalar(Value::Null))
    }

    fn visit_bool<E>(self, value: bool) -> Visited<E> {
        Ok(Yaml::Scalar(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Visited<E> {
        Ok(Yaml::Scalar(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Visited<E> {
        Ok(Yaml::Scalar(value.into()))
    }

    fn visit_u128<E>(self, _: u128) -> Visited<E> {
        Ok(Yaml::Overflow)
    }

    fn visit_i128<E>(self, _: i128) -> Visited<E> {
        Ok(Yaml::Overflow)
    }

    fn visit_f64<E>(self, value: f64) -> Visited<E> {
        Ok(if value.is_finite() { Yaml::Scalar(value.into()) } else { Yaml::Overflow })
    }

    fn visit_str<E>(self, value: &str) -> Visited<E> {
        Ok(Yaml::Scalar(value.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Visited<A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(Yaml::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Visited<A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Yaml::Map(entries))
    }
}
