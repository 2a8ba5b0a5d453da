//! The milestones, message kinds and operations that no run of a sweep has reached.

use seedbed_interface::{Exemption, ExemptionKind};
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::finding::Finding;
use super::plan::UnitInfo;
use super::summary::Summary;
use super::tally::UnitTally;
use super::verdict::UnitVerdict;
use crate::load::Reachable;
use crate::run::{Received, add_received};

/// The parts of one protocol that no run has reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreached {
    /// Milestones, including the places that `ctx.reached` marks.
    pub milestones: Vec<String>,
    /// Message kinds that no host has received.
    pub kinds: Vec<String>,
    /// Kinds of operation that have never succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<String>,
    /// For each status, the message kinds that no host received while in that status. Lists only
    /// kinds that hosts of the same role did receive in another status. A sweep need not reach
    /// these combinations, because they may be impossible.
    pub by_role_optional: VecMap<String, Vec<String>>,
    /// The unreached names that the protocol exempts. The lists above omit them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exempt: Vec<Exemption>,
    /// A description of each mistake in the protocol's exemptions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub wrong_exemptions: Vec<String>,
}

/// One list of an [`Unreached`], for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreachedList<'a> {
    /// A heading, such as `milestones`.
    pub label: String,
    /// Milestones, message kinds or operations; never empty.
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
            list("operations".to_owned(), &self.operations, true),
        ];
        for (role, kinds) in &self.by_role_optional {
            lists.push(list(format!("messages to {role} (optional)"), kinds, false));
        }
        lists.retain(|list| !list.names.is_empty());
        lists
    }

    /// Combines the units of one protocol.
    fn of(units: &[(&UnitInfo, &UnitTally)]) -> Option<Unreached> {
        let reachable = units.iter().find(|(_, tally)| tally.runs > 0)?.0.reachable.as_deref()?;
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
            names.iter().filter(|name| is_missing(name)).cloned().collect()
        };
        let milestones = select(&reachable.milestones, &|name| {
            units.iter().all(|(_, tally)| tally.reached(name) == 0)
        });
        let kinds = select(&reachable.kinds, &|kind| !is_received(kind, &|_, _| true));
        let mut operations = Vec::new();
        for (index, kind) in reachable.operations.iter().enumerate() {
            if !units.iter().any(|(_, tally)| tally.succeeded.contains(index)) {
                operations.push(kind.clone());
            }
        }
        let mut by_role_optional = VecMap::new();
        for name in received.values().flat_map(|statuses| statuses.keys()) {
            let is_alike = |role: &str, _: &str| {
                received.get(role).is_some_and(|counts| counts.contains_key(name))
            };
            let missing = select(&reachable.kinds, &|kind| {
                is_received(kind, &is_alike) && !is_received(kind, &|_, status| status == name)
            });
            by_role_optional.insert(name.clone(), missing);
        }

        let mut unreached =
            Unreached { milestones, kinds, operations, by_role_optional, ..Unreached::default() };
        unreached.apply_exemptions(reachable);
        unreached.retain(&|name| {
            units.iter().any(|(unit, _)| !unit.criteria.unreachable.contains(name))
        });
        Some(unreached)
    }

    fn retain(&mut self, is_wanted: &dyn Fn(&String) -> bool) {
        for names in [&mut self.milestones, &mut self.kinds, &mut self.operations] {
            names.retain(is_wanted);
        }
        for kinds in self.by_role_optional.values_mut() {
            kinds.retain(is_wanted);
        }
        self.by_role_optional.retain(|_, kinds| !kinds.is_empty());
    }

    /// Moves the names that the protocol exempts to `exempt`.
    fn apply_exemptions(&mut self, reachable: &Reachable) {
        for exemption in &reachable.exemptions {
            let kind = exemption.kind;
            let mut names = Vec::new();
            for name in &exemption.names {
                match self.remove_exempt(name, kind, reachable) {
                    Ok(true) => names.push(name.clone()),
                    Ok(false) => {}
                    Err(why) => self.wrong_exemptions.push(format!("`{name}` ({kind}), but {why}")),
                }
            }
            if !names.is_empty() {
                self.exempt.push(Exemption { names, ..exemption.clone() });
            }
        }
    }

    /// Returns whether the name was unreached, or why its exemption is wrong.
    fn remove_exempt(
        &mut self,
        name: &String,
        kind: ExemptionKind,
        reachable: &Reachable,
    ) -> Result<bool, String> {
        // An operation may have the same name as a message kind.
        let mut lists = Vec::new();
        if kind != ExemptionKind::NotOffered {
            lists.push((&reachable.milestones, &mut self.milestones));
            lists.push((&reachable.kinds, &mut self.kinds));
        }
        if kind != ExemptionKind::UnusedPart {
            lists.push((&reachable.operations, &mut self.operations));
        }
        let valid: Vec<String> = lists.iter().flat_map(|(known, _)| *known).cloned().collect();
        if !valid.contains(name) {
            return Err(format!("that name is unknown: use one of [{}]", valid.join(", ")));
        }

        let mut was_unreached = false;
        for (_, unreached) in lists {
            was_unreached |= unreached.contains(name);
            unreached.retain(|other| other != name);
        }
        // A scenario may plant a bug or exceed the tolerance, so the other kinds can be reached.
        if !was_unreached && matches!(kind, ExemptionKind::UnusedPart | ExemptionKind::NotOffered) {
            return Err("a run reached it, or it is listed twice: remove it".to_owned());
        }
        Ok(was_unreached)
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
            let mut add = |text| findings.push(Finding::unknown(text));
            let Some(unreached) = unreached else {
                add(format!("no run of `{protocol}` has recorded what it reached: sweep it again"));
                continue;
            };
            for mistake in &unreached.wrong_exemptions {
                add(format!("`{protocol}` exempts {mistake}"));
            }
            for list in unreached.lists().into_iter().filter(|list| list.is_required) {
                let names = list.names.join(", ");
                add(format!("no seed of `{protocol}` reached these {}: {names}", list.label));
            }
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No run has reached the milestone `repaired`, and no `scan` has succeeded.
    fn exempt(exemption: Exemption) -> Unreached {
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect();
        let reachable = Reachable {
            milestones: names(&["elected", "repaired"]),
            operations: names(&["get", "scan"]),
            exemptions: vec![exemption],
            ..Reachable::default()
        };
        let mut unreached = Unreached {
            milestones: names(&["repaired"]),
            operations: names(&["scan"]),
            ..Unreached::default()
        };
        unreached.apply_exemptions(&reachable);
        unreached
    }

    #[test]
    fn an_exemption_removes_only_its_own_names() {
        let unreached = exempt(Exemption::not_offered(&["scan"], "the keys have no order"));
        assert!(unreached.operations.is_empty() && unreached.wrong_exemptions.is_empty());
        assert_eq!(unreached.milestones, ["repaired"]);
        assert_eq!(unreached.exempt[0].names, ["scan"]);
    }

    #[test]
    fn a_misspelt_or_disproved_exemption_is_a_mistake() {
        let mistakes = |exemption| exempt(exemption).wrong_exemptions.concat();
        assert!(mistakes(Exemption::needs_bug(&["repair"], "")).contains("is unknown"));
        assert!(mistakes(Exemption::not_offered(&["get"], "")).contains("a run reached it"));
        assert!(mistakes(Exemption::unused_part(&["elected"], "")).contains("a run reached it"));
        // A scenario of the sweep may have planted the bug.
        assert_eq!(mistakes(Exemption::needs_bug(&["elected"], "")), "");
    }
}
