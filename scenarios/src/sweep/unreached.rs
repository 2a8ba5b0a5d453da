//! The milestones and message kinds that no run of a sweep has reached.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::outcome::Summary;
use super::plan::UnitInfo;
use super::tally::UnitTally;
use super::verdict::{Finding, UnitVerdict};
use crate::run::{Received, add_received};

/// The parts of one protocol that no run has reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unreached {
    /// Milestones, including the places that `ctx.reached` marks.
    pub milestones: Vec<String>,
    /// Message kinds that no host has received.
    pub kinds: Vec<String>,
    /// For each role, the kinds from `Protocol::RECEIVES` that it never received. Omits those
    /// already in `kinds`.
    pub by_role: VecMap<String, Vec<String>>,
    /// For each status, the message kinds that no host received while in that status. Lists only
    /// kinds that hosts of the same role did receive in another status. A sweep need not reach
    /// these combinations, because they may be impossible.
    pub by_role_optional: VecMap<String, Vec<String>>,
}

/// One list of an [`Unreached`], for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreachedList<'a> {
    /// A heading, such as `messages to candidate`.
    pub label: String,
    /// Milestones or message kinds; never empty.
    pub names: &'a [String],
    /// Whether the list fails [`Summary::require_reached`].
    pub is_required: bool,
}

impl Unreached {
    /// The lists that are not empty, the required ones first.
    #[must_use]
    pub fn lists(&self) -> Vec<UnreachedList<'_>> {
        let list = |label, names, is_required| UnreachedList { label, names, is_required };
        let mut lists = vec![
            list("milestones".to_owned(), &self.milestones[..], true),
            list("messages".to_owned(), &self.kinds, true),
        ];
        for (role, kinds) in &self.by_role {
            lists.push(list(format!("messages to {role}"), kinds, true));
        }
        for (role, kinds) in &self.by_role_optional {
            lists.push(list(format!("messages to {role} (optional)"), kinds, false));
        }
        lists.retain(|list| !list.names.is_empty());
        lists
    }

    /// Combines the units of one protocol.
    fn of(units: &[(&UnitInfo, &UnitTally)]) -> Option<Unreached> {
        let reachable = units.iter().find(|(_, tally)| tally.runs > 0)?.0.reachable.as_deref()?;
        let is_wanted =
            |name: &String| units.iter().any(|(unit, _)| !unit.criteria.unreachable.contains(name));
        let mut received = Received::new();
        for (_, tally) in units.iter() {
            add_received(&mut received, &tally.received);
        }
        // `by` filters the receivers by their scenario role and their status.
        let is_received = |kind: &String, by: &dyn Fn(&str, &str) -> bool| {
            let Some(kind) = reachable.kinds.iter().position(|known| known == kind) else {
                return false;
            };
            received.iter().any(|(role, statuses)| {
                statuses.iter().any(|(status, kinds)| kinds.contains(kind) && by(role, status))
            })
        };
        let select = |names: &[String], is_missing: &dyn Fn(&String) -> bool| -> Vec<String> {
            names.iter().filter(|name| is_wanted(name) && is_missing(name)).cloned().collect()
        };
        let milestones = select(&reachable.milestones, &|name| {
            units.iter().all(|(_, tally)| tally.reached(name) == 0)
        });
        let kinds = select(&reachable.kinds, &|kind| !is_received(kind, &|_, _| true));
        let (mut by_role, mut by_role_optional) = (VecMap::new(), VecMap::new());
        for (name, expected) in &reachable.receives {
            let is_named = |role: &str, status: &str| role == name || status == name;
            let missing =
                select(expected, &|kind| !kinds.contains(kind) && !is_received(kind, &is_named));
            by_role.insert(name.clone(), missing);
        }
        let statuses = received.values().flat_map(|statuses| statuses.keys());
        for name in statuses.filter(|name| !reachable.receives.contains_key(*name)) {
            let is_alike = |role: &str, _: &str| {
                received.get(role).is_some_and(|counts| counts.contains_key(name))
            };
            let missing = select(&reachable.kinds, &|kind| {
                is_received(kind, &is_alike) && !is_received(kind, &|_, status| status == name)
            });
            by_role_optional.insert(name.clone(), missing);
        }
        for lists in [&mut by_role, &mut by_role_optional] {
            lists.retain(|_, kinds| !kinds.is_empty());
        }
        Some(Unreached { milestones, kinds, by_role, by_role_optional })
    }
}

/// Computes [`Summary::unreached`]. Both arguments have one entry per unit.
#[must_use]
pub fn unreached(
    tallies: &[UnitTally],
    verdicts: &[UnitVerdict],
) -> VecMap<String, Option<Unreached>> {
    let units = verdicts.iter().map(|verdict| &verdict.unit).zip(tallies);
    let mut protocols = VecMap::new();
    for (UnitInfo { protocol, .. }, _) in units.clone() {
        protocols.entry(protocol.clone()).or_insert_with(|| {
            let own = units.clone().filter(|(other, _)| other.protocol == *protocol);
            Unreached::of(&own.collect::<Vec<_>>())
        });
    }
    protocols
}

impl Summary {
    /// Checks `--require-reached`. Returns no findings if the sweep reached everything required.
    /// For a sharded sweep, call this on the merged summary.
    #[must_use]
    pub fn require_reached(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (protocol, unreached) in &self.unreached {
            let mut add = |text| findings.push(Finding { text, is_violation: false });
            let Some(unreached) = unreached else {
                add(format!("no run of `{protocol}` has recorded what it reached: sweep it again"));
                continue;
            };
            for list in unreached.lists().into_iter().filter(|list| list.is_required) {
                let names = list.names.join(", ");
                add(format!("no seed of `{protocol}` reached these {}: {names}", list.label));
            }
        }
        findings
    }
}
