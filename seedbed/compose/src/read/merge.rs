//! The rules by which a later file changes an earlier one.

use std::collections::BTreeMap;

use seedbed_scenarios::format::imports::REFERENCE_START;
use serde_json::Value;

use super::node::{Content, MergeRule, Node, Result};

/// A later list replaces these lists, and extends all others.
const REPLACED_LISTS: [&str; 7] =
    ["command", "entrypoint", "test", "setup", "kinds", "times", "for"];

/// Applies `later` to `base`.
pub(super) fn merge(base: &mut Node, later: Node) {
    let is_replaced = later.merge_rule != MergeRule::Merge || base.merge_rule == MergeRule::Reset;
    let key = later.path.last_key().unwrap_or_default();
    let extends_list = !is_replaced && !REPLACED_LISTS.contains(&key);
    match (&mut base.content, later.content) {
        (Content::Map(entries), Content::Map(changes)) if !is_replaced => {
            for (key, change) in changes {
                if let Some(entry) = entries.get_mut(&key) {
                    merge(entry, change);
                } else {
                    entries.insert(key, change);
                }
            }
        }
        (Content::Map(_), Content::Scalar(Value::Null)) if !is_replaced => {}
        (Content::List(items), Content::List(more)) if extends_list => items.extend(more),
        (_, content) => *base = Node { content, ..later },
    }
}

/// Gives each key of a service one notation, so that a list and a map can merge.
pub(super) fn normalize(service: &mut Node) -> Result<()> {
    for (key, value) in service.entries_mut()? {
        if value.merge_rule == MergeRule::Reset {
            continue;
        }
        match key.as_str() {
            "environment" | "depends_on" | "networks" => list_to_map(value, &['='])?,
            "extra_hosts" => list_to_map(value, &['=', ':'])?,
            "env_file" | "tmpfs" => value.content = Content::List(value.items().to_vec()),
            _ => {}
        }
    }
    Ok(())
}

/// Turns `[A=b, C]` into `{A: b, C: null}`.
fn list_to_map(list: &mut Node, separators: &[char]) -> Result<()> {
    if list.is_map() {
        return Ok(());
    }
    let mut entries = BTreeMap::new();
    for item in list.items() {
        // A value keeps its references, but a key cannot.
        let mut text = item.template()?;
        if text.split(separators).next().is_some_and(|key| key.contains(REFERENCE_START)) {
            text = item.text()?;
        }
        match text.split_once(separators) {
            Some((name, value)) => entries.insert(name.to_owned(), item.with_scalar(value)),
            None => entries.insert(text, item.with_scalar(Value::Null)),
        };
    }
    list.content = Content::Map(entries);
    Ok(())
}
