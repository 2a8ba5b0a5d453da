//! `!reset` and `!override`. Both remove a key from earlier files, and `!override` then sets it.

use std::collections::BTreeMap;

use super::budget::Resource;
use super::merge::{MergeRule, name_in_list};
use super::node::{Content, Node, Result};

/// The keys that the tags of a document remove, in the shape of that document.
#[derive(Debug, Default)]
pub(super) struct Removals(BTreeMap<String, Removal>);

#[derive(Debug)]
pub(super) enum Removal {
    Reset,
    Override,
    Inside(Removals),
}

impl Removals {
    /// A key can occur twice, since a merge key brings the tags of its map along.
    pub fn add(&mut self, key: String, removal: Removal) {
        match (self.0.get_mut(&key), removal) {
            (_, Removal::Inside(inner)) if inner.0.is_empty() => {}
            (Some(Removal::Inside(known)), Removal::Inside(inner)) => known.add_all(inner),
            (Some(_), Removal::Inside(_)) => {}
            (_, removal) => drop(self.0.insert(key, removal)),
        }
    }

    pub fn add_all(&mut self, other: Removals) {
        for (key, removal) in other.0 {
            self.add(key, removal);
        }
    }

    /// Applies the tags within one definition, such as a service, to the one that it builds on.
    pub fn apply_within(&self, section: &str, name: &str, base: &mut Node) -> Result<()> {
        match self.inside(section).and_then(|section| section.inside(name)) {
            Some(removals) => removals.apply(base),
            None => Ok(()),
        }
    }

    fn inside(&self, key: &str) -> Option<&Removals> {
        match self.0.get(key)? {
            Removal::Inside(removals) => Some(removals),
            Removal::Reset | Removal::Override => None,
        }
    }

    pub fn apply(&self, base: &mut Node) -> Result<()> {
        base.spend(Resource::Nodes, self.0.len())?;
        let Content::Map(entries) = &mut base.content else { return self.reject_in_list(base) };
        for (key, removal) in &self.0 {
            match (removal, entries.get_mut(key)) {
                (Removal::Inside(removals), Some(entry)) => removals.apply(entry)?,
                _ => drop(entries.remove(key)),
            }
        }
        Ok(())
    }

    /// Whether such an entry stays depends on the version of Compose.
    fn reject_in_list(&self, list: &Node) -> Result<()> {
        if !matches!(MergeRule::of(list), MergeRule::Pairs | MergeRule::Names) {
            return Ok(());
        }
        for item in list.items() {
            item.charge()?;
            if matches!(self.0.get(&name_in_list(item)?), Some(Removal::Reset)) {
                let message = "a later `!reset` names this entry, but Docker Compose 5.5 would \
                               keep it, because it is in a list or has been merged before";
                let help = "give it a new value, or replace all entries with `!override`";
                return Err(item.error_with_help(message, help.to_owned()));
            }
        }
        Ok(())
    }
}
