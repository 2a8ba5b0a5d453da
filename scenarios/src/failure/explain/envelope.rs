//! Shortens the `Debug` text of a message to the fields that tell it from other messages.
//!
//! The message of another crate begins with its envelope: wrappers, addresses, and settings that
//! never change. Cutting off the end of such a text would lose its content.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use seedbed_sim::control::DebugTree;

/// The usual values are counted in about this many messages of a run.
const SAMPLE_MAX: usize = 2_000;
/// A value is usual if a field has it at least this often, and in nine of ten cases.
const COUNT_MIN: usize = 3;
/// An explanation names the sender and the receiver anyway.
const ADDRESSES: [&str; 6] = ["from", "to", "src", "dst", "sender", "receiver"];

/// The fields that nearly always have one value in the messages of a run, most frequent first.
#[derive(Debug, Default)]
pub struct UsualValues(Vec<FieldValue>);

#[derive(Debug)]
struct FieldValue {
    field: String,
    value: String,
}

/// How often each field has each value.
type ValueCounts<'a> = BTreeMap<&'a str, BTreeMap<&'a str, usize>>;

impl UsualValues {
    pub(super) fn of<'a>(texts: impl ExactSizeIterator<Item = &'a str>) -> UsualValues {
        let stride = texts.len().div_ceil(SAMPLE_MAX).max(1);
        let mut counts = ValueCounts::new();
        for text in texts.step_by(stride) {
            count_leaves(&DebugTree::parse(text), &mut counts);
        }
        let mut usual = Vec::new();
        for (field, values) in counts {
            let total: usize = values.values().sum();
            let is_usual = |count: usize| count >= COUNT_MIN && 10 * count >= 9 * total;
            if let Some((value, count)) = values.into_iter().find(|(_, count)| is_usual(*count)) {
                usual
                    .push((count, FieldValue { field: field.to_owned(), value: value.to_owned() }));
            }
        }
        usual.sort_by_key(|(count, _)| Reverse(*count));
        UsualValues(usual.into_iter().map(|(_, usual)| usual).collect())
    }

    /// The fields of a message, without its envelope. Omits only as many usual values as it takes
    /// to fit into `room` bytes. `None` if the text is not the `Debug` output of a named type.
    pub(super) fn without_envelope(&self, text: &str, kind: &str, room: usize) -> Option<String> {
        let mut tree = DebugTree::parse(text);
        if tree.brackets.is_none() || tree.name.is_empty() {
            return None;
        }
        // The innermost value with the name of the kind is the message itself.
        let kind = kind.replace('-', "");
        if let Some(body) = find_named(&tree, &kind) {
            tree = body.clone();
        }
        remove_leaves(&mut tree, &|leaf| {
            leaf.key.is_some_and(|key| ADDRESSES.contains(&key)) && leaf.name.parse::<u64>().is_ok()
        });
        let mut content = content_of(&tree, &kind);
        if content.len() > room {
            remove_leaves(&mut tree, &|leaf| {
                leaf.key.is_some() && (leaf.name == "None" || leaf.brackets.is_some())
            });
            content = content_of(&tree, &kind);
        }
        for FieldValue { field, value } in &self.0 {
            if content.len() <= room {
                break;
            }
            remove_leaves(&mut tree, &|leaf| leaf.key == Some(field) && leaf.name == value);
            content = content_of(&tree, &kind);
        }
        Some(content)
    }
}

fn find_named<'t, 'a>(tree: &'t DebugTree<'a>, name: &str) -> Option<&'t DebugTree<'a>> {
    let is_match = !tree.parts.is_empty() && tree.name.eq_ignore_ascii_case(name);
    let mut wrapped =
        tree.parts.iter().filter(|part| part.brackets.is_some_and(|(open, _)| open != '['));
    wrapped.find_map(|part| find_named(part, name)).or(is_match.then_some(tree))
}

fn count_leaves<'a>(tree: &DebugTree<'a>, counts: &mut ValueCounts<'a>) {
    if let Some(key) = tree.key {
        // A value with parts counts too: `Some(..)` shows that `None` is not the only value.
        let value = if tree.brackets.is_none() { tree.name } else { "" };
        *counts.entry(key).or_default().entry(value).or_default() += 1;
    }
    for part in &tree.parts {
        count_leaves(part, counts);
    }
}

/// Removes some leaves and empty collections, and the values that lose all their parts.
fn remove_leaves(tree: &mut DebugTree<'_>, is_unwanted: &dyn Fn(&DebugTree<'_>) -> bool) {
    tree.parts.retain_mut(|part| {
        if part.parts.is_empty() {
            return !is_unwanted(part);
        }
        remove_leaves(part, is_unwanted);
        !part.parts.is_empty()
    });
}

/// The fields inside the outer wrappers. The innermost variant precedes them, unless it is the
/// kind.
fn content_of(mut tree: &DebugTree<'_>, kind: &str) -> String {
    let mut variant = tree.name;
    while let [only] = &tree.parts[..]
        && !only.parts.is_empty()
        && !only.name.is_empty()
        && (only.key.is_none() || only.brackets == Some(('(', ')')))
    {
        tree = only;
        if only.brackets == Some(('(', ')')) {
            variant = only.name;
        }
    }
    let fields = tree.parts.iter().map(|field| without_type_names(field.clone()).to_string());
    let variant = Some(variant.to_owned()).filter(|name| !name.eq_ignore_ascii_case(kind));
    variant.into_iter().chain(fields).collect::<Vec<String>>().join(", ")
}

/// Removes each `Some`, and the names of structs. Variants with unnamed fields keep their names.
fn without_type_names(mut tree: DebugTree<'_>) -> DebugTree<'_> {
    if tree.name == "Some" && tree.parts.len() == 1 {
        return without_type_names(DebugTree { key: tree.key, ..tree.parts.remove(0) });
    }
    if tree.parts.iter().any(|part| part.key.is_some()) {
        tree.name = "";
    }
    tree.parts = tree.parts.into_iter().map(without_type_names).collect();
    tree
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A message of the crate omnipaxos.
    fn accept_sync(round: u32, snapshot: &str) -> String {
        format!(
            "SequencePaxos(PaxosMessage {{ from: 3, to: 1, msg: AcceptSync(AcceptSync {{ n: Ballot \
             {{ config_id: 1, n: {round}, priority: 0 }}, log_sync: LogSync {{ decided_snapshot: \
             {snapshot}, suffix: [], stopsign: None }} }}) }})"
        )
    }

    #[test]
    fn an_unusual_field_survives_the_envelope() {
        let mut texts: Vec<String> = (0..20).map(|round| accept_sync(round, "None")).collect();
        texts.push(accept_sync(4, "Some(Delta([7]))"));
        let usual = UsualValues::of(texts.iter().map(String::as_str));
        assert_eq!(
            usual.without_envelope(&texts[20], "accept-sync", 55).unwrap(),
            "n: {n: 4}, log_sync: {decided_snapshot: Delta([7])}"
        );
        let unnamed = usual.without_envelope(&texts[20], "message", 200).unwrap();
        assert!(unnamed.starts_with("AcceptSync, n: {config_id: 1"), "{unnamed}");
        assert_eq!(usual.without_envelope("term 3, entries [1, 2]", "append", 10), None);
    }
}
