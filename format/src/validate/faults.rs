//! Faults: placed once, before the end, on something, and within the contract.

use std::collections::BTreeMap;

use seedbed_sim::VecMap;

use crate::faults::{CommonFields, Fault, RandomFaults};
use crate::path::Path;
use crate::placement::{Condition, Every};
use crate::selector::{Selector, Targets};
use crate::units::Nanos;

use super::hosts::{check_range, static_hosts};
use super::top::check_params_over;
use super::vocabulary::Sort;
use super::{At, check_effect_on_streams, contract};

/// Where a fault stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Where {
    /// In `faults`: it says when.
    Placed,
    /// In a sequence or a script: its time has come when it is reached.
    Inline,
}

pub(super) fn check(at: &At<'_>) {
    for (fault, at) in at.each(&at.scenario.faults) {
        check_fault(fault, &at, Where::Placed);
    }
    check_names(at);
    contract::check_crashes(at);
}

/// Checks one fault; `at` is the object with the one key.
pub(super) fn check_fault(fault: &Fault, at: &At<'_>, place: Where) {
    for (selectors, at) in at.selectors(fault) {
        at.refuse(selectors.is_empty(), "this names no host");
    }
    let at = &at.key(fault.key());
    match (fault.common(), place) {
        (Some(common), Where::Placed) => {
            check_placement(&common, matches!(fault, Fault::Message(_)), at);
        }
        (Some(common), Where::Inline) => check_inline(&common, at),
        (None, Where::Placed) => {}
        (None, Where::Inline) => {
            let help = "write it in `faults`, or use `chance` and `repeat`";
            at.wrong_key("`random` draws its own times, so it cannot be a step", Some(help));
        }
    }
    check_effect_on_streams(fault.key(), at);
    fault.check_kind(at);
    if let Some(params) = fault.params() {
        check_params_over(params, &at.key("params"));
    }
    contract::check_strain(fault.strain(), at);
    for (index, inner) in fault.inner() {
        check_fault(inner, &at.key("steps").index(index), Where::Inline);
    }
}

fn check_placement(common: &CommonFields<'_>, waits_itself: bool, at: &At<'_>) {
    let ways = [common.at.is_some(), common.when.is_some(), common.every.is_some()];
    match ways.iter().filter(|given| **given).count() {
        0 if !waits_itself => {
            at.wrong_help("it does not say when", "write `at`, `when` or `every`");
        }
        0 | 1 => {}
        _ => {
            let help = "keep one of `at`, `when` and `every`";
            at.wrong_help("it says when in more than one way", help);
        }
    }
    if common.after.is_some() && common.when.is_none() {
        let help = "write `at` for a time from the start";
        at.key("after").wrong_key("`after` counts from a `when`, and there is none", Some(help));
    }
    if let Some(time) = common.at {
        check_before_end(time, "at", &at.key("at"));
    }
    if let Some(condition) = common.when {
        check_condition(condition, &at.key("when"));
    }
    if let Some(every) = common.every {
        check_every(&every, &at.key("every"));
    }
}

/// In a step, time is given by the steps before.
fn check_inline(common: &CommonFields<'_>, at: &At<'_>) {
    let given = [
        ("at", common.at.is_some()),
        ("when", common.when.is_some()),
        ("after", common.after.is_some()),
        ("every", common.every.is_some()),
    ];
    for (key, _) in given.into_iter().filter(|(_, given)| *given) {
        let message = format!("a step happens when it is reached, so `{key}` means nothing here");
        at.key(key).wrong_key(message, Some("put a `wait` before it"));
    }
}

fn check_before_end(time: Nanos, key: &str, at: &At<'_>) {
    let Some(end) = &at.scenario.end else { return };
    let faults_end = end.faults_end();
    if time >= faults_end {
        let what = if end.when.is_some() { "the latest end" } else { "`heal_at`" };
        at.wrong(format!("`{key}` is {time}, and no fault happens from {what}, {faults_end}, on"));
    }
}

fn check_condition(condition: &Condition, at: &At<'_>) {
    match condition {
        Condition::Milestone(name) => at.key("milestone").require(Sort::Milestone, name),
        Condition::Operations(_) => {}
        Condition::Sent(sent) => {
            let at = at.key("sent");
            at.key("kind").require(Sort::Kind, &sent.kind);
        }
    }
}

fn check_every(every: &Every, at: &At<'_>) {
    at.key("period").refuse(every.period == Nanos::ZERO, "a period is longer than nothing");
    let first = every.from.unwrap_or(every.period);
    if let Some(until) = every.until {
        check_before(first, until, at);
    }
    check_before_end(first, "from", &at.key("from"));
}

fn check_before(from: Nanos, until: Nanos, at: &At<'_>) {
    if from >= until {
        at.key("until").wrong(format!("`until` is {until}, which is not after `from`, {from}"));
    }
}

pub(crate) fn check_random(random: &RandomFaults, at: &At<'_>) {
    check_before(random.from, random.until, at);
    let end = at.scenario.end.as_ref().map(|end| end.faults_end());
    if let Some(end) = end.filter(|end| random.until > *end) {
        let message = format!("`until` is {}, and no fault happens from {end} on", random.until);
        at.key("until").wrong(message);
    }
    let (fewest, most) = random.times;
    if fewest > most {
        let help = format!("write [{most}, {fewest}]");
        at.key("times").wrong_help(format!("{fewest} is more than {most}"), help);
    } else {
        at.key("times").refuse(most == 0, "nothing is ever drawn");
    }
    let (shortest, longest) = random.duration;
    check_range(shortest, longest, &at.key("for"));
    at.key("for").refuse(longest == Nanos::ZERO, "a fault of no duration has no effect");
    let at = at.key("kinds");
    at.refuse(random.kinds.is_empty(), "`kinds` must name at least one kind");
    for (index, (kind, at)) in at.each(&random.kinds).enumerate() {
        at.refuse(random.kinds[..index].contains(kind), "this kind is listed twice");
        check_effect_on_streams(kind.key(), &at);
        contract::check_strain(kind.strain(), &at);
    }
}

/// No host, and no name, may be written into two groups.
pub(crate) fn check_overlap(groups: &[Targets], at: &At<'_>) {
    let mut group_of_host = vec![None; at.vocabulary.hosts.len()];
    let mut group_of_name: BTreeMap<&Selector, usize> = BTreeMap::new();
    for (number, (group, at)) in (1..).zip(at.each(groups)) {
        for (selector, at) in at.each(&group.0) {
            let overlap = |name: &dyn std::fmt::Display, earlier: usize| {
                at.wrong(format!(
                    "`{name}`: group {earlier} has it already: a host is in one group"
                ));
            };
            // Each `random` is drawn anew, so two of them are two.
            let is_drawn = *selector == Selector::Random;
            if let Some(earlier) = group_of_name.insert(selector, number).filter(|_| !is_drawn) {
                overlap(selector, earlier);
                continue;
            }
            let hosts = static_hosts(selector, &at).unwrap_or_default().into_iter();
            let known = hosts.filter_map(|host| Some((host, group_of_host[host].replace(number)?)));
            let mut elsewhere = known.filter(|(_, earlier)| *earlier != number);
            if let Some((host, earlier)) = elsewhere.next() {
                overlap(&Selector::Host(at.vocabulary.hosts[host]), earlier);
            }
        }
    }
}

/// A name is a random stream of its own, so two faults cannot share it.
fn check_names(at: &At<'_>) {
    let mut seen: VecMap<String, Path> = VecMap::new();
    for (place, fault) in at.scenario.all_faults() {
        let Some(name) = fault.name().filter(|_| at.path.holds(&place)) else { continue };
        let at = at.at(place.key(fault.key()).key("name"));
        if name.is_empty() {
            at.wrong("the name is empty");
        } else if let Some(first) = seen.get(name) {
            at.wrong(format!("`{first}` has the name `{name}` already"));
        } else {
            seen.insert(name.to_owned(), at.path);
        }
    }
}
