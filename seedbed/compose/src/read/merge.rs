//! The rules by which a later file changes an earlier one.
//!
//! Compose's result can depend on the notation of a value, so a list becomes a map only at the step
//! at which it does there.

use std::collections::BTreeMap;
use std::mem;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use seedbed_scenarios::format::Segment;
use seedbed_scenarios::format::imports::REFERENCE_START;
use serde_json::Value;

use super::node::{Content, Node, Result, Scope};

/// In `x-seedbed`, a later list replaces these lists, and extends all others.
const OWN_REPLACED_LISTS: [&str; 7] =
    ["command", "entrypoint", "test", "setup", "kinds", "times", "for"];

/// How a later value changes an earlier one. Except for a command, null changes nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MergeRule {
    /// Maps merge by key, lists gain the items that they lack, and other values are replaced.
    Usual,
    /// Even null replaces it, which returns to the command of the image.
    Command,
    Replace,
    /// A list that may repeat an item.
    Append,
    /// A list, or its only item.
    Items,
    /// A list of `NAME=value`, or a map.
    Pairs,
    /// A list of names, or a map from names to settings.
    Names,
}

impl MergeRule {
    pub fn of(node: &Node) -> MergeRule {
        let keys = Vec::from_iter(node.path.0.iter().map(|segment| match segment {
            Segment::Key(key) => key.as_str(),
            Segment::Index(_) => "",
        }));
        match keys[..] {
            ["x-seedbed", .., key] | ["services", _, "x-seedbed", .., key] => {
                let is_list = matches!(node.content, Content::List(_));
                let is_replaced = is_list && OWN_REPLACED_LISTS.contains(&key);
                if is_replaced { MergeRule::Replace } else { MergeRule::Append }
            }
            ["services", _, "command" | "entrypoint"] => MergeRule::Command,
            ["services", _, "healthcheck", "test"] => MergeRule::Replace,
            ["services", _, "env_file" | "tmpfs" | "dns" | "dns_opt" | "dns_search"] => {
                MergeRule::Items
            }
            ["services", _, "environment" | "extra_hosts" | "sysctls"] => MergeRule::Pairs,
            ["services", _, "depends_on" | "networks" | "models"] => MergeRule::Names,
            _ => MergeRule::Usual,
        }
    }
}

/// Applies `later` to `base`. `scope` is that of the project which both become a part of.
pub(super) fn merge(base: &mut Node, mut later: Node, scope: &Rc<Scope>) -> Result<()> {
    let rule = MergeRule::of(&later);
    if later.is_null() && rule != MergeRule::Command && rule != MergeRule::Pairs {
        return Ok(());
    }
    for side in [&mut *base, &mut later] {
        match rule {
            MergeRule::Items => side.content = Content::List(side.items().to_vec()),
            MergeRule::Pairs => side.content = Content::List(pairs_of(side)?),
            MergeRule::Names => expand_names(side)?,
            _ => {}
        }
    }
    let key = later.path.last_key().unwrap_or_default();
    match (&mut base.content, later.content, rule) {
        (_, content, MergeRule::Command | MergeRule::Replace) => *base = Node { content, ..later },
        (Content::Map(entries), Content::Map(changes), _) => {
            for (key, change) in changes {
                if let Some(entry) = entries.get_mut(&key) {
                    merge(entry, change, scope)?;
                } else {
                    entries.insert(key, change);
                }
            }
        }
        (Content::List(items), Content::List(more), MergeRule::Append) => items.extend(more),
        (Content::List(items), Content::List(more), _) => add_new_items(key, items, more, scope)?,
        (_, content, _) => *base = Node { content, ..later },
    }
    Ok(())
}

/// Adds the items that the list `key` does not have yet.
fn add_new_items(
    key: &str,
    items: &mut Vec<Node>,
    more: Vec<Node>,
    scope: &Rc<Scope>,
) -> Result<()> {
    // The notations of the items with each subject. The last one is in effect.
    let mut known = BTreeMap::<Subject, Vec<(bool, String)>>::new();
    let earlier = items.len();
    items.extend(more);
    for (index, item) in mem::take(items).into_iter().enumerate() {
        item.charge_copy()?;
        let text = item.revealed().to_template_json().to_string();
        let subject = subject_of(key, &item, scope)?.unwrap_or_else(|| Subject::Text(text.clone()));
        let (notation, notations) = ((item.is_expanded, text), known.entry(subject).or_default());
        if index >= earlier && notations.contains(&notation) {
            if notations.last() != Some(&notation) {
                let message = "this entry repeats one that was overridden in between, and the \
                               versions of Docker Compose disagree on which of them wins";
                let help = "replace all entries with `!override`".to_owned();
                return Err(item.error_with_help(message, help));
            }
            // The same relative path may start at another folder.
            if key != "volumes" {
                continue;
            }
        }
        notations.push(notation);
        items.push(item);
    }
    Ok(())
}

/// That which an item of a list defines. Of several items with one subject, the last one counts.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Text(String),
    File(PathBuf),
}

fn subject_of(key: &str, item: &Node, scope: &Rc<Scope>) -> Result<Option<Subject>> {
    let text = |node: &Node| node.revealed().template();
    Ok(Some(match key {
        "environment" | "sysctls" | "tmpfs" => Subject::Text(name_in_list(item)?),
        "volumes" if item.is_map() => Subject::Text(text(item.require("target")?)?),
        "volumes" => {
            let spec = text(item)?;
            Subject::Text(spec.split(':').nth(1).unwrap_or(&spec).to_owned())
        }
        "secrets" | "configs" => Subject::Text(match item.get("target") {
            Some(target) => text(target)?,
            None => {
                let folder = if key == "secrets" { "/run/secrets" } else { "" };
                format!("{folder}/{}", text(item.get("source").unwrap_or(item))?)
            }
        }),
        // Compose compares the paths as text, so `./a` is not `a`. It has already cleaned those
        // that come from an included or extended file.
        "env_file" => {
            let path = text(item.get("path").unwrap_or(item))?;
            let is_clean = path_clean::clean(&path).as_os_str() == path.as_str();
            if Path::new(&path).is_relative() && (is_clean || !Rc::ptr_eq(&item.scope, scope)) {
                Subject::File(path_clean::clean(item.scope.folder.join(path)))
            } else {
                Subject::Text(path)
            }
        }
        _ => return Ok(None),
    }))
}

/// The `NAME` of an item `NAME=value`.
pub(super) fn name_in_list(item: &Node) -> Result<String> {
    let text = item.revealed().template()?;
    let is_host = item.path.0.get(2).is_some_and(|key| *key == Segment::Key("extra_hosts".into()));
    let end = text.find(|letter| letter == '=' || (is_host && letter == ':'));
    Ok(text[..end.unwrap_or(text.len())].to_owned())
}

/// Ends the merge of one document: it completes the dependencies of a service, and lets each item
/// of a list take the position of an earlier one with the same subject.
pub(super) fn settle(service: &mut Node, scope: &Rc<Scope>) -> Result<()> {
    let Content::Map(entries) = &mut service.content else { return Ok(()) };
    for (key, value) in entries {
        value.charge()?;
        match MergeRule::of(value) {
            MergeRule::Names => expand_names(value)?,
            MergeRule::Items => value.content = Content::List(value.items().to_vec()),
            _ => {}
        }
        match &mut value.content {
            Content::Map(dependencies) if key == "depends_on" => {
                for dependency in dependencies.values_mut() {
                    complete_dependency(dependency)?;
                }
            }
            Content::List(items) => {
                let mut positions = BTreeMap::new();
                for mut item in mem::take(items) {
                    item.charge()?;
                    item.is_expanded = match key.as_str() {
                        "volumes" | "secrets" | "configs" => !item.is_map(),
                        "env_file" => item.get("required").is_none(),
                        _ => false,
                    };
                    let position = match subject_of(key, &item, scope)? {
                        Some(subject) => *positions.entry(subject).or_insert(items.len()),
                        None => items.len(),
                    };
                    match items.get_mut(position) {
                        Some(earlier) => *earlier = item,
                        None => items.push(item),
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// The defaults count as written, so they override the settings of an earlier file.
fn complete_dependency(dependency: &mut Node) -> Result<()> {
    dependency.charge()?;
    let defaults = [("condition", Value::from("service_started")), ("required", true.into())];
    for (key, value) in defaults {
        let path = dependency.path.key(key);
        let value = Node { path, ..dependency.with_scalar(value) };
        dependency.entries_mut()?.entry(key.to_owned()).or_insert(value);
    }
    Ok(())
}

/// Turns `[a, b]` into `{a: null, b: null}`, or into the long form of two dependencies.
fn expand_names(list: &mut Node) -> Result<()> {
    if list.is_map() {
        return Ok(());
    }
    let mut entries = BTreeMap::new();
    for item in list.items() {
        let mut settings = item.with_scalar(Value::Null);
        if list.path.last_key() == Some("depends_on") {
            complete_dependency(&mut settings)?;
        }
        entries.insert(item.text()?, settings);
    }
    list.content = Content::Map(entries);
    Ok(())
}

/// Turns `{A: b, C: null}` into `[A=b, C]`.
fn pairs_of(node: &Node) -> Result<Vec<Node>> {
    if !node.is_map() {
        return Ok(node.items().to_vec());
    }
    let mut pairs = Vec::new();
    for (name, values) in node.entries() {
        if values.is_null() {
            pairs.push(values.with_scalar(name));
        }
        for value in values.items() {
            let pair = value.with_scalar(format!("{name}={}", value.template()?));
            pair.charge()?;
            pairs.push(pair);
        }
    }
    Ok(pairs)
}

/// Gives `environment` and `extra_hosts` of a merged service the notation of a map.
pub(super) fn normalize(service: &mut Node) -> Result<()> {
    let Content::Map(entries) = &mut service.content else { return Ok(()) };
    if let Some(environment) = entries.get_mut("environment") {
        environment.content = Content::Map(split_pairs(environment, &['='])?.into_iter().collect());
    }
    if let Some(hosts) = entries.get_mut("extra_hosts") {
        // A name keeps all its addresses.
        let mut addresses = BTreeMap::<String, Node>::new();
        for (name, address) in split_pairs(hosts, &['=', ':'])? {
            let known = addresses.entry(name).or_insert_with(|| address.clone());
            if let Content::List(items) = &mut known.content {
                items.push(address);
            } else if known.to_template_json() != address.to_template_json() {
                known.content = Content::List(vec![known.clone(), address]);
            }
        }
        hosts.content = Content::Map(addresses);
    }
    Ok(())
}

/// The names and values of `[A=b, C]` or of `{A: b, C: null}`.
fn split_pairs(node: &Node, separators: &[char]) -> Result<Vec<(String, Node)>> {
    if node.is_map() {
        return Ok(node.entries().map(|(name, value)| (name.to_owned(), value.clone())).collect());
    }
    let mut entries = Vec::new();
    for item in node.items() {
        // A value keeps its references, but a key cannot.
        let mut text = item.template()?;
        if text.split(separators).next().is_some_and(|key| key.contains(REFERENCE_START)) {
            text = item.text()?;
        }
        entries.push(match text.split_once(separators) {
            Some((name, value)) => (name.to_owned(), item.with_scalar(value)),
            None => (text, item.with_scalar(Value::Null)),
        });
    }
    Ok(entries)
}
