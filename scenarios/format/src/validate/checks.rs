//! Validates `checks`, `sometimes`, `unreachable`, `measures` and `expect`.

use seedbed_interface::CLIENTS_FINISHED;

use crate::end::EndShape;
use crate::expect::{Band, Check, Expect, Measure, MeasurePart, Since};
use crate::known::{KnownBug, property_of};
use crate::measure_names::{measure_name, suggest_measure};
use crate::names::suggest;
use crate::selector::Selector;

use super::Cursor;
use super::vocabulary::NameKind;

/// Built-in checks that the catalog does not list.
const OWN_CHECKS: &[&str] = &["milestone", "without"];

pub(super) fn check(root: &Cursor<'_>) {
    let scenario = root.scenario;
    for (check, at) in root.key("checks").each(scenario.named_checks()) {
        check_one(check, &at);
    }
    for (name, share) in &scenario.sometimes {
        let at = root.key("sometimes").key(name);
        at.require_key(NameKind::Milestone, name);
        at.error_if(share.cases() == 0, "the share of seeds must be greater than 0");
    }
    for (name, at) in root.key("unreachable").each(&scenario.unreachable) {
        at.require(NameKind::Reachable, name);
    }
    for (measure, at) in root.key("measures").each(&scenario.measures) {
        check_measure(measure, &at);
    }
    for (known, at) in root.key("known").each(&scenario.known) {
        check_known(known, &at);
    }
    if !scenario.generate_without.is_empty() {
        let help = "write `\"generate\": true`, or remove this field";
        root.key("generate_without")
            .key_error("`generate_without` requires `generate`", Some(help));
    }
    if let Expect::Violation(violation) = &scenario.expect {
        let at = root.key("expect").key("violation");
        if !root.vocabulary.milestones.contains(&violation.property.as_str()) {
            at.key("property").require(NameKind::Property, &violation.property);
        }
        check_is_run(&violation.property, &at.key("property"));
        let none = violation.within_seeds == 0;
        at.key("within_seeds").error_if(none, "`within_seeds` must be at least 1");
    }
}

/// If `checks` leaves a history checker out, that checker cannot fail.
fn check_is_run(property: &str, at: &Cursor<'_>) {
    let scenario = at.scenario;
    let Some(service) = at.vocabulary.service else { return };
    let is_checker = service.checks.iter().any(|check| check.name == property);
    let is_invariant = at.vocabulary.invariants.contains(&property);
    let is_named = scenario.has_check(property) || scenario.checks_promises();
    if is_checker && !is_invariant && !is_named {
        let help = format!("add `\"{property}\"` to `checks`, or set `expect` to `\"pass\"`");
        at.error_with_help(format!("this scenario does not check `{property}`"), help);
    }
}

fn check_known(known: &KnownBug, at: &Cursor<'_>) {
    at.error_if(known.failure.is_some() == known.pin.is_some(), "set one of `failure` and `pin`");
    at.key("reason").error_if(known.reason.trim().is_empty(), "`reason` must not be empty");
    if let Some(property) = known.failure.as_deref().map(property_of)
        && !at.vocabulary.milestones.contains(&property)
    {
        at.key("failure").require(NameKind::Property, property);
    }
}

fn check_one(check: &Check, at: &Cursor<'_>) {
    match check {
        Check::Milestone(check) => {
            let at = at.key("milestone");
            at.key("name").require(NameKind::Milestone, &check.name);
            let end = at.scenario.end.as_ref().map(|end| end.shape());
            let heals = matches!(end, Some(EndShape::Heal { .. }));
            let message = "this scenario has no `heal_at` to count from";
            at.key("after").error_if(check.after == Since::Heal && !heals, message);
            let message = "`within` is missing: only a milestone `after` the `heal` may omit it";
            at.error_if(check.within.is_none() && check.after != Since::Heal, message);
        }
        Check::Without(names) => {
            let at = at.key("without");
            at.error_if(names.is_empty(), "`without` must name at least one invariant");
            for (name, at) in at.each(names).filter(|(name, _)| *name != CLIENTS_FINISHED) {
                at.require(NameKind::Invariant, name);
            }
        }
        Check::Checker(check) => {
            let known = at.vocabulary.checks.iter().find(|known| known.name == check.name);
            // The file has either the name of a measure or its key.
            let has_key = at.path.key(&check.name).find(at.document.value()).is_some();
            let inside = at.key(if has_key { &check.name } else { measure_name(&check.name) });
            let at = if check.options.is_null() { at } else { &inside };
            if let Some(known) = known {
                at.options(known.options.as_ref(), &check.options);
            } else if at.vocabulary.invariants.contains(&check.name.as_str()) {
                at.error_if(!check.options.is_null(), "an invariant takes no options");
                let is_disabled = at.scenario.is_without(&check.name);
                at.error_if(is_disabled, "`without` disables this invariant; remove one of them");
            } else if at.vocabulary.is_complete {
                let names = at.vocabulary.checks.iter().map(|known| measure_name(&known.name));
                let invariants = at.vocabulary.invariants.iter().copied();
                let valid = names.chain(OWN_CHECKS.iter().copied()).chain(invariants);
                at.unknown_key(format!("unknown check `{}`", check.name), &check.name, valid);
            }
        }
    }
}

fn check_part(name: &str, part: &MeasurePart, at: &Cursor<'_>) {
    let uses = at.scenario.measures.iter().filter(|other| other.name == name).count();
    let is_taken = uses > 1 || name.contains('.') || at.vocabulary.measure(name).is_some();
    at.key("name").error_if(is_taken, "a part needs a new name, without a dot");
    let message = "only the name of a time may end in `_ns`";
    at.key("name").error_if(name.ends_with("_ns") != part.of.ends_with("_ns"), message);
    let at = at.key("part");
    if !MeasurePart::MEASURES.contains(&part.of.as_str()) {
        let help = suggest(&part.of, MeasurePart::MEASURES.map(measure_name)).unwrap_or_default();
        at.key("of").error_with_help(format!("a part cannot measure `{}`", part.of), help);
    }
    let is_empty = part.until.is_some_and(|until| until <= part.from);
    at.key("until").error_if(is_empty, "`until` must be after `from`");
    for selector in part.clients.iter().flat_map(|clients| &clients.0) {
        if !matches!(selector, Selector::Client(_)) {
            let help = "the workloads number their clients `c1`, `c2`, and so on";
            at.key("clients").error_with_help(format!("`{selector}` is not a client"), help);
        }
    }
}

/// The measure must exist, and the scenario must be able to give it a value.
fn require_measure(key: &str, at: &Cursor<'_>) {
    let (vocabulary, name) = (at.vocabulary, measure_name(key));
    if let Some(measure) = vocabulary.measure(key) {
        if let Some(help) = vocabulary.unmet_need(measure, at.scenario) {
            at.error_with_help(format!("`{name}` cannot have a value in this scenario"), help);
        }
    } else if vocabulary.is_complete {
        let mut applicable = vocabulary.measures.clone();
        applicable.retain(|measure| vocabulary.unmet_need(measure, at.scenario).is_none());
        let message = format!("{} has no measure `{name}`", vocabulary.owner());
        let help = if vocabulary.milestones.contains(&name) {
            format!("for the time until this milestone, put `milestones.{name}` in `measures`")
        } else {
            suggest_measure(key, &applicable)
        };
        at.error_with_help(message, help);
    }
}

fn check_measure(measure: &Measure, at: &Cursor<'_>) {
    let name = measure.name.as_str();
    let times = ["milestones.", "milestones_after_heal."];
    match times.iter().find_map(|prefix| name.strip_prefix(prefix)) {
        _ if measure.part.is_some() => {
            if let Some(part) = &measure.part {
                check_part(name, part, at);
            }
        }
        Some(milestone) => at.key("name").require(NameKind::Milestone, milestone),
        None => require_measure(name, &at.key("name")),
    }
    let bands =
        [("mean", measure.mean), ("p50", measure.p50), ("p99", measure.p99), ("max", measure.max)];
    for (key, band) in bands {
        if let Some(Band::Between((low, high))) = band
            && low > high
        {
            at.key(key)
                .key("between")
                .error(format!("the minimum {} is above the maximum {}", low.0, high.0));
        }
    }
}
