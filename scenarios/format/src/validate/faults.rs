//! Validates the timing, targets and names of faults.

use std::collections::BTreeMap;

use seedbed_sim::VecMap;

use seedbed_interface::FaultClass;

use crate::decode::Problem;
use crate::faults::check::{Requirement, Validator};
use crate::faults::{
    BRIDGE_HOSTS_MIN, CommonFields, CrashLoss, FaultKind, FaultSpec, Join, Partition,
    PartitionShape, RING_HOSTS_MIN, RandomFaults, RandomKind,
};
use crate::path::Path;
use crate::placement::{Condition, Every};
use crate::selector::{Selector, Targets};
use crate::units::Nanos;

use super::hosts::{check_pairwise, check_range, static_hosts};
use super::network::{check_correlation, check_effect_on_streams, check_latency, require_sockets};
use super::top::check_params_over;
use super::vocabulary::NameKind;
use super::{Cursor, contract};

/// With two hosts, the only minority is empty.
const MINORITY_HOSTS_MIN: u64 = 3;

const HALVES_HOSTS_MIN: u64 = 2;

/// The part of the scenario that contains a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultContext {
    /// In `faults`, where it needs its own timing.
    Placed,
    /// In a sequence or script, where it fires when it is reached.
    Inline,
    /// In `actions`, where it may also exceed the contract.
    Manual,
}

pub(super) fn check(at: &Cursor<'_>) {
    for (fault, at) in at.each(&at.scenario.faults) {
        check_fault(fault, &at, FaultContext::Placed);
    }
    check_names(at);
    contract::check_crashes(at);
}

/// Validates one fault. The cursor points at the outer object, such as `{"crash": ..}`.
pub(super) fn check_fault(fault: &FaultSpec, at: &Cursor<'_>, place: FaultContext) {
    for (selectors, at) in at.selectors() {
        at.error_if(selectors.is_empty() && !fault.is_neutral(), "the list of hosts is empty");
    }
    let at = &at.key(fault.key());
    if let Some(neutral) = fault.neutral_value()
        && fault.optional().is_none()
    {
        let help = "for a baseline, add `\"optional\": \"baseline\"`, or list this value in `vary`";
        at.key(neutral.keys[0]).error_with_help(neutral.message, help);
    }
    match (fault.common(), place) {
        (Some(common), FaultContext::Placed) => {
            check_placement(&common, matches!(fault, FaultSpec::Message(_)), at);
        }
        (Some(common), FaultContext::Inline | FaultContext::Manual) => check_inline(&common, at),
        (None, FaultContext::Placed) => {}
        (None, FaultContext::Inline | FaultContext::Manual) => {
            let help = "write it in `faults`, or use `chance` and `repeat`";
            at.key_error("`random` chooses its own times, so it cannot be a step", Some(help));
        }
    }
    check_transport(fault.kind(), at);
    match fault {
        FaultSpec::Join(join) => check_join(join, at),
        FaultSpec::Partition(partition) => check_partition_size(partition, at),
        FaultSpec::Random(random) => check_random(random, at),
        // The other kinds state all their rules in their declaration.
        _ => {}
    }
    fault.check_fields(&at.in_fault());
    if let Some(params) = fault.params() {
        check_params_over(params, &at.key("params"));
    }
    // A graceful restart loses no data, but the protocol must be able to recover.
    let restarts = matches!(fault, FaultSpec::RollingRestart(_)).then_some(FaultClass::Crashes);
    if place != FaultContext::Manual {
        let mut classes = at.scenario.classes_of(fault);
        if contract::erases_only_replaceable_hosts(fault, at) {
            classes = vec![FaultClass::Crashes];
        }
        contract::check_tolerated(classes.into_iter().chain(restarts), at);
        contract::check_not_excluded(fault.kind(), at);
    }
    for (index, inner) in fault.inner() {
        check_fault(inner, &at.key("steps").index(index), FaultContext::Inline);
    }
}

impl Validator for Cursor<'_> {
    fn report(&self, problem: Problem) {
        self.note(problem);
    }

    fn enforce(&self, path: &Path, requirement: Requirement<'_>) {
        let at = &self.at(path.clone());
        match requirement {
            Requirement::MessageKind(kind) => at.require(NameKind::Kind, kind),
            Requirement::Sockets(field) => require_sockets(field, at),
            Requirement::Datagrams => check_effect_on_streams(FaultKind::Duplicate, at),
            Requirement::DisjointGroups(groups) => check_overlap(groups, at),
            Requirement::Latency(latency) => check_latency(latency, at),
            Requirement::Correlation(correlation) => check_correlation(correlation, at),
            Requirement::Range(low, high) => check_range(low, high, at),
        }
    }
}

fn check_join(join: &Join, at: &Cursor<'_>) {
    let (at, scenario) = (at.key("select"), at.scenario);
    let leaves = |(_, fault): &(Path, &FaultSpec)| matches!(fault, FaultSpec::Leave(_));
    if scenario.spare == 0 && !scenario.all_faults().iter().any(leaves) {
        let help = "add `spare` hosts, or an earlier `leave`";
        at.error_with_help("no host is available to join", help);
    }
    // Selectors such as `all` match only hosts that have already joined.
    for (selector, at) in at.each(&join.select.0) {
        let names_hosts = scenario.with_host_id(selector).names_hosts();
        if !names_hosts && !matches!(selector, Selector::Bound { .. }) {
            let message = format!("`{selector}` matches only hosts that have already joined");
            let example = scenario.spare_hosts().next().unwrap_or(1);
            at.error_with_help(message, format!("name the hosts, as in `n{example}`"));
        }
    }
}

fn check_partition_size(partition: &Partition, at: &Cursor<'_>) {
    let (form, hosts_min) = match partition.shape() {
        PartitionShape::Bridge(_) => ("bridge", BRIDGE_HOSTS_MIN),
        PartitionShape::MajoritiesRing => ("majorities_ring", RING_HOSTS_MIN),
        PartitionShape::Minority => ("minority", MINORITY_HOSTS_MIN),
        PartitionShape::Halves => ("halves", HALVES_HOSTS_MIN),
        PartitionShape::Groups(_)
        | PartitionShape::Isolate(_)
        | PartitionShape::OneWay(_)
        | PartitionShape::Clients(_) => return,
    };
    let (at, hosts) = (at.key(form), at.scenario.nodes.count());
    if form == "majorities_ring" {
        check_pairwise(form, "use `bridge` or `halves`, or fewer hosts", &at);
    }
    if hosts < hosts_min {
        let message = format!(
            "this partition needs at least {hosts_min} hosts, but the scenario has {hosts}"
        );
        let help = match hosts {
            BRIDGE_HOSTS_MIN.. => "write `\"bridge\": \"random\"` instead, or add hosts",
            HALVES_HOSTS_MIN => "write `\"halves\": true` instead, or add hosts",
            _ => "add hosts in `nodes`",
        };
        at.error_with_help(message, help);
    }
}

/// Rejects a kind that cannot affect the protocol's transport.
fn check_transport(kind: FaultKind, at: &Cursor<'_>) {
    check_effect_on_streams(kind, at);
    if kind.traits().needs_sockets {
        require_sockets(kind.key(), at);
    }
}

fn check_placement(common: &CommonFields<'_>, waits_itself: bool, at: &Cursor<'_>) {
    let ways = [common.at.is_some(), common.when.is_some(), common.every.is_some()];
    match ways.iter().filter(|given| **given).count() {
        0 if !waits_itself => {
            at.error_with_help("the fault has no time or trigger", "write `at`, `when` or `every`");
        }
        0 | 1 => {}
        _ => {
            let help = "keep one of `at`, `when` and `every`";
            at.error_with_help("the fault has more than one time or trigger", help);
        }
    }
    if common.after.is_some() && common.when.is_none() {
        let help = "use `at` for a time from the start of the run";
        at.key("after").key_error("`after` requires `when`", Some(help));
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

/// Rejects timing fields in a step.
fn check_inline(common: &CommonFields<'_>, at: &Cursor<'_>) {
    let given = [
        ("at", common.at.is_some()),
        ("when", common.when.is_some()),
        ("after", common.after.is_some()),
        ("every", common.every.is_some()),
    ];
    for (key, _) in given.into_iter().filter(|(_, given)| *given) {
        let message = format!("`{key}` is not allowed in a step, which runs when it is reached");
        at.key(key).key_error(message, Some("remove it, and put a `wait` before the step"));
    }
}

fn check_before_end(time: Nanos, key: &str, at: &Cursor<'_>) {
    let Some(end) = &at.scenario.end else { return };
    let faults_end = end.faults_end();
    if time >= faults_end {
        let what = if end.when.is_some() { "`at_most`" } else { "`heal_at`" };
        at.error(format!("`{key}` is {time}, but must be before {what} ({faults_end})"));
    }
}

fn check_condition(condition: &Condition, at: &Cursor<'_>) {
    match condition {
        Condition::Milestone(name) => at.key("milestone").require(NameKind::Milestone, name),
        Condition::Operations(_) => {}
        Condition::Sent(sent) => {
            let at = at.key("sent");
            at.key("kind").require(NameKind::Kind, &sent.kind);
        }
    }
}

fn check_every(every: &Every, at: &Cursor<'_>) {
    at.key("period").error_if(every.period == Nanos::ZERO, "`period` must be greater than 0");
    let first = every.from.unwrap_or(every.period);
    if let Some(until) = every.until {
        check_before(first, until, at);
    }
    check_before_end(first, "from", &at.key("from"));
}

fn check_before(from: Nanos, until: Nanos, at: &Cursor<'_>) {
    if from >= until {
        at.key("until").error(format!("`until` is {until}, but must be after `from` ({from})"));
    }
}

fn check_random(random: &RandomFaults, at: &Cursor<'_>) {
    check_before(random.from, random.until, at);
    let end = at.scenario.end.as_ref().map(|end| end.faults_end());
    if let Some(end) = end.filter(|end| random.until > *end) {
        let message =
            format!("`until` is {}, but must be at most {end}, when faults end", random.until);
        at.key("until").error(message);
    }
    let (fewest, most) = random.times;
    if fewest > most {
        let help = format!("write [{most}, {fewest}]");
        at.key("times")
            .error_with_help(format!("the minimum {fewest} is above the maximum {most}"), help);
    }
    let (shortest, longest) = random.duration;
    check_range(shortest, longest, &at.key("for"));
    at.key("for").error_if(longest == Nanos::ZERO, "the maximum of `for` must be greater than 0");
    check_random_crashes(random, at);
    let at = at.key("kinds");
    at.error_if(random.kinds.is_empty(), "`kinds` must name at least one kind");
    for (index, (kind, at)) in at.each(&random.kinds).enumerate() {
        at.error_if(random.kinds[..index].contains(kind), "this kind is listed twice");
        check_transport(FaultKind::from(*kind), &at);
        let restarts = (*kind == RandomKind::GracefulRestart).then_some(FaultClass::Crashes);
        contract::check_tolerated(FaultKind::from(*kind).fault_class().or(restarts), &at);
        contract::check_not_excluded(FaultKind::from(*kind), &at);
    }
}

fn check_random_crashes(random: &RandomFaults, at: &Cursor<'_>) {
    for (key, is_set) in [("lose", random.lose.is_some()), ("in", random.moments.is_some())] {
        if is_set && !random.kinds.contains(&RandomKind::Crash) {
            let message = format!("`{key}` applies only to crashes");
            at.key(key).key_error(message, Some("add `\"crash\"` to `kinds`"));
        }
    }
    let Some(losses) = &random.lose else { return };
    let at = at.key("lose");
    at.error_if(losses.is_empty(), "`lose` must name at least one crash model");
    for (loss, at) in at.each(losses) {
        if *loss == CrashLoss::Everything {
            at.error_with_help("a random crash cannot erase the disk", "use the fault `crash`");
        }
    }
}

/// Rejects a host or selector that appears in two groups.
fn check_overlap(groups: &[Targets], at: &Cursor<'_>) {
    let mut group_of_host = vec![None; at.vocabulary.hosts.len()];
    let mut group_of_name: BTreeMap<&Selector, usize> = BTreeMap::new();
    for (number, (group, at)) in (1..).zip(at.each(groups)) {
        for (selector, at) in at.each(&group.0) {
            let overlap = |name: &dyn std::fmt::Display, earlier: usize| {
                at.error(format!(
                    "`{name}` is already in group {earlier}; groups must not overlap"
                ));
            };
            // Each random choice avoids the earlier groups, so it may repeat.
            let is_drawn = matches!(selector, Selector::Random | Selector::Several(..));
            if let Some(earlier) = group_of_name.insert(selector, number).filter(|_| !is_drawn) {
                overlap(selector, earlier);
                continue;
            }
            let hosts = static_hosts(selector, &at).unwrap_or_default().into_iter();
            let known = hosts.filter_map(|host| Some((host, group_of_host[host].replace(number)?)));
            let mut elsewhere = known.filter(|(_, earlier)| *earlier != number);
            if let Some((host, earlier)) = elsewhere.next() {
                let host = seedbed_sim::NodeId::host(at.vocabulary.hosts[host] - 1);
                overlap(&at.scenario.host_names().of(host), earlier);
            }
        }
    }
}

/// A name selects the fault's random stream, so names must be unique.
fn check_names(at: &Cursor<'_>) {
    let mut seen: VecMap<String, Path> = VecMap::new();
    for (place, fault) in at.scenario.all_faults() {
        let Some(name) = fault.name().filter(|_| at.path.holds(&place)) else { continue };
        let at = at.at(place.key(fault.key()).key("name"));
        if name.is_empty() {
            at.error("the name is empty");
        } else if let Some(first) = seen.get(name) {
            at.error(format!("`{first}` already uses the name `{name}`"));
        } else {
            seen.insert(name.to_owned(), at.path);
        }
    }
}
