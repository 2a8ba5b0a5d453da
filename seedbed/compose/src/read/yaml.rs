//! Parses one file. The library resolves anchors and merge keys, and limits their expansion.

use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use seedbed_scenarios::format::error::{SourceSpan, SourceText};
use seedbed_scenarios::format::{Error, ErrorKind, Path as KeyPath};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_saphyr::{Location, Spanned, Tagged, UserMessageFormatter};

use super::budget::Resource;
use super::node::{Content, MergeRule, Node, Result, Scope};

/// Parses the documents of a file, and replaces the variables in their values.
pub(super) fn parse(source: &Arc<SourceText>, scope: &Rc<Scope>) -> Result<Vec<Node>> {
    let file = ParsedFile { source, scope };
    let budget = &scope.variables.ledger.budget;
    let options = serde_saphyr::options! {
        strict_booleans: true,
        strict_indentation: false,
        legacy_octal_numbers: true,
        budget: serde_saphyr::budget! {
            // Many services may share one anchor.
            enforce_alias_anchor_ratio: false,
            max_nodes: budget.left(Resource::Nodes),
            max_total_scalar_bytes: budget.left(Resource::Bytes),
        },
    };
    let documents: Vec<Tagged<Yaml>> =
        serde_saphyr::from_multiple_with_options(&source.text, options).map_err(|error| {
            let place = file.place(error.location().unwrap_or(Location::UNKNOWN));
            Error::new(ErrorKind::Syntax, KeyPath::root(), message_of(&error)).at(place)
        })?;
    documents.into_iter().map(|yaml| file.node(yaml, KeyPath::root(), Location::UNKNOWN)).collect()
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
    fn place(&self, location: Location) -> SourceSpan {
        let (span, text) = (location.span(), &self.source.text);
        let start = span
            .byte_offset()
            .map(|offset| offset as usize)
            .unwrap_or_else(|| text.chars().take(span.offset() as usize).map(char::len_utf8).sum());
        let length = span.byte_len().unwrap_or(1).max(1) as usize;
        SourceSpan { source: self.source.clone(), span: start..start + length }
    }

    fn node(&self, Tagged(yaml, tag): Tagged<Yaml>, path: KeyPath, at: Location) -> Result<Node> {
        let content = match yaml {
            Yaml::Scalar(value) => Content::Scalar(value),
            Yaml::List(items) => {
                let mut nodes = Vec::new();
                for (index, item) in items.into_iter().enumerate() {
                    nodes.push(self.node(item.value, path.index(index), item.defined)?);
                }
                Content::List(nodes)
            }
            Yaml::Map(entries) => {
                let mut nodes = BTreeMap::new();
                for (key, value) in entries {
                    let node = self.node(value, path.key(&key.value), key.defined)?;
                    nodes.insert(key.value, node);
                }
                Content::Map(nodes)
            }
        };
        let merge_rule = match tag.as_deref() {
            Some("!override") => MergeRule::Override,
            Some("!reset") => MergeRule::Reset,
            _ => MergeRule::Merge,
        };
        let mut node =
            Node { content, merge_rule, path, place: self.place(at), scope: self.scope.clone() };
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
    List(Vec<Spanned<Tagged<Yaml>>>),
    Map(Vec<(Spanned<String>, Tagged<Yaml>)>),
}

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

    fn visit_u128<E>(self, value: u128) -> Visited<E> {
        Ok(Yaml::Scalar(value.to_string().into()))
    }

    fn visit_f64<E>(self, value: f64) -> Visited<E> {
        Ok(Yaml::Scalar(value.into()))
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
