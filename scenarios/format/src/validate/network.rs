//! Validates network settings and latency distributions.

use seedbed_interface::FaultClass;
use seedbed_sim::TransportNeeds;

use crate::faults::FaultKind;
use crate::latency::{Latency, Part, Shape};
use crate::names::suggest;
use crate::network::{LinkFields, Transport};
use crate::path::Path;
use crate::selector::Targets;
use crate::units::{Nanos, Probability};

use super::Cursor;
use super::contract::{check_not_excluded, check_tolerated};
use super::hosts::{check_pairwise, check_range};

/// The maximum number of priority changes.
const PRIORITIES_MAX: u32 = 100;

/// The most pairs of zones in one entry of `links`. Each pair stores its own settings.
const ZONE_PAIRS_MAX: usize = 250_000;

pub(super) fn check(at: &Cursor<'_>) {
    let (scenario, network) = (at.scenario, &at.scenario.network);
    let general = network.link();
    check_link(&general, &LinkFields::default(), at);
    for (settings, at) in at.key("links").each(&network.links) {
        check_link(&settings.link(), &general, &at);
        let zones =
            |end: &Targets| end.0.iter().filter(|selector| scenario.is_zone(selector)).count();
        let pairs = zones(&settings.from).saturating_mul(zones(&settings.to));
        if pairs > ZONE_PAIRS_MAX {
            let message =
                format!("too many pairs of zones: {pairs}; the maximum is {ZONE_PAIRS_MAX}");
            at.error_with_help(message, "write `all` or a range of hosts in `from` or `to`");
        }
    }
    if let Some(times) = network.priorities {
        let at = at.key("priorities");
        check_pairwise("priorities", "remove it, or use fewer hosts", &at);
        if times > PRIORITIES_MAX {
            at.error(format!("`priorities` must be at most {PRIORITIES_MAX}"));
        }
        if scenario.end.as_ref().is_none_or(|end| end.heal_at.is_none()) {
            at.key_error("`priorities` requires `end.heal_at`", None);
        }
    }
    check_stream_settings(at);
    check_zones(&at.key("zones"));
    if network.uplink.is_some() && scenario.zones.is_empty() {
        let help = "add a top-level `\"zones\": {\"rack1\": \"n1..n3\", ..}`";
        at.key("uplink").key_error("`uplink` requires zones", Some(help));
    }
    check_wan(&at.key("wan"));
}

fn check_stream_settings(at: &Cursor<'_>) {
    let network = &at.scenario.network;
    if network.transport == Some(Transport::Datagram)
        && let Some(name) = at.vocabulary.protocol_that_needs(TransportNeeds::STREAMS)
    {
        let help = "remove `transport`, or write `\"transport\": \"stream\"`";
        at.key("transport").error_with_help(format!("`{name}` needs streams"), help);
    }
    let ordered = TransportNeeds::STREAMS | TransportNeeds::CONNECTIONS;
    let has_timeouts = network.is_stream() || at.vocabulary.protocol_that_needs(ordered).is_some();
    for (key, time) in [("dead_link", network.dead_link), ("retransmit", network.retransmit)] {
        let (Some(time), at) = (time, at.key(key)) else { continue };
        if has_timeouts {
            at.error_if(time == Nanos::ZERO, "must be greater than 0");
        } else {
            let help = "write `\"transport\": \"stream\"`";
            at.key_error(format!("`{key}` applies only to streams"), Some(help));
        }
    }
}

/// Rejects the fault or field `key`, unless all protocols of the scenario use sockets.
pub(crate) fn require_sockets(key: &str, at: &Cursor<'_>) {
    for (name, protocol) in &at.vocabulary.protocols {
        if !protocol.transport.contains(TransportNeeds::SOCKETS) {
            let help = "remove it: only servers, applications and tokio programs have sockets";
            return at
                .error_with_help(format!("`{key}` needs sockets, but `{name}` has none"), help);
        }
    }
}

/// Rejects a fault kind that has no effect on the stream transport.
pub(crate) fn check_effect_on_streams(kind: FaultKind, at: &Cursor<'_>) {
    if kind != FaultKind::Duplicate {
        return;
    }
    for (name, protocol) in &at.vocabulary.protocols {
        if protocol.transport.contains(TransportNeeds::DATAGRAMS) {
            continue;
        }
        let help = if protocol.transport.contains(TransportNeeds::STREAMS) {
            format!("remove it, because `{name}` needs streams")
        } else if at.scenario.network.is_stream() {
            "remove it, or write `\"transport\": \"datagram\"`".to_owned()
        } else {
            continue;
        };
        return at.error_with_help("streams never duplicate messages", help);
    }
}

/// Validates link settings. A setting may depend on another one that the link inherits from
/// `general`.
fn check_link(link: &LinkFields<'_>, general: &LinkFields<'_>, at: &Cursor<'_>) {
    for (key, latency) in [("latency", link.latency), ("reorder_by", link.reorder_by)] {
        if let Some(latency) = latency {
            check_latency(latency, &at.key(key));
        }
    }
    let is_on = |own: Option<Probability>, other: Option<Probability>| {
        own.or(other).is_some_and(|chance| chance != Probability::NEVER)
    };
    if let Some(correlation) = link.correlation {
        let at = at.key("correlation");
        check_correlation(correlation, &at);
        if correlation != Probability::NEVER && !is_on(link.loss, general.loss) {
            let message = "`correlation` has no effect without message loss";
            at.error_with_help(message, "also set `loss`");
        }
    }
    let limited = [*link, *general]
        .iter()
        .any(|settings| settings.bandwidth.is_some() || settings.cost.is_some());
    if link.queue.is_some() && !limited {
        let message = "`queue` has no effect on an unlimited link";
        at.key("queue").key_error(message, Some("also set `bandwidth`"));
    }
    if link.reorder_by.is_some() && !is_on(link.reorder, general.reorder) {
        let message = "`reorder_by` has no effect without reordering";
        at.key("reorder_by").error_with_help(message, "also set `reorder`");
    }
    if is_on(link.duplicate, None) {
        check_effect_on_streams(FaultKind::Duplicate, &at.key("duplicate"));
        check_not_excluded(FaultKind::Duplicate, &at.key("duplicate"));
    }
    if is_on(link.corrupt, None) {
        check_tolerated([FaultClass::Corruption], &at.key("corrupt"));
    }
    if is_on(link.misdirect, None) {
        check_tolerated([FaultClass::Misdirection], &at.key("misdirect"));
    }
}

pub(crate) fn check_correlation(correlation: Probability, at: &Cursor<'_>) {
    if correlation == Probability::ALWAYS {
        let message = "`correlation` must be less than 1";
        at.error_with_help(message, "with 1, a link would lose either all messages or none");
    }
}

fn check_zones(at: &Cursor<'_>) {
    let known = &at.scenario.zones;
    let require = |zone: &str, at: &Cursor<'_>| {
        if !known.contains_key(zone) {
            let help = suggest(zone, known.keys().map(String::as_str));
            let help = help.as_deref().or(Some("define it in the top-level `zones`"));
            at.key_error(format!("unknown zone `{zone}`"), help);
        }
    };
    for (from, row) in &at.scenario.network.zones {
        let at = at.key(from);
        require(from, &at);
        at.error_if(row.is_empty(), "list at least one destination zone");
        for (to, latency) in row {
            require(to, &at.key(to));
            check_latency(latency, &at.key(to));
        }
    }
}

fn check_wan(at: &Cursor<'_>) {
    let (Some(wan), zones) = (at.scenario.network.wan, &at.scenario.zones) else { return };
    if zones.is_empty() {
        let help = "add a top-level `\"zones\": {\"virginia\": [\"n1\"], ..}`";
        at.error_with_help("`wan` requires zones", help);
    }
    let regions = wan.regions();
    for zone in zones.keys().filter(|zone| !regions.contains(&zone.as_str())) {
        let message = format!("`{zone}` is not a region of the network `{}`", wan.key());
        let at = at.at(Path::root().key("zones").key(zone));
        at.unknown_key(message, zone, regions.iter().copied());
    }
}

/// Validates the parameters of a distribution.
pub(crate) fn check_latency(latency: &Latency, at: &Cursor<'_>) {
    match latency {
        Latency::Constant(_) => {}
        Latency::Uniform(low, high) => check_range(*low, *high, &at.key("uniform")),
        Latency::Exponential(shape) => check_mean(shape.mean, shape.min, &at.key("exponential")),
        Latency::Empirical(table) => {
            let at = at.key("empirical");
            at.error_if(table.len() < 2, "the table needs at least two quantiles");
            check_rising(table, &at);
        }
        Latency::Normal(normal) => check_mean(normal.mean, normal.min, &at.key("normal")),
        Latency::LogNormal(normal) => {
            let at = at.key("lognormal").key("mean");
            at.error_if(normal.mean == Nanos::ZERO, "`mean` must be greater than 0");
        }
        Latency::Pareto(pareto) => {
            let at = at.key("pareto");
            let message = "`scale` must be greater than 0";
            at.key("scale").error_if(pareto.scale == Nanos::ZERO, message);
            let has_mean = pareto.shape.millionths > Shape::ONE.millionths;
            at.key("shape").error_if(!has_mean, "`shape` must be greater than 1");
        }
        Latency::Mixture(parts) => check_mixture(parts, 1, &at.key("mixture")),
        Latency::Quantiles(table) => check_table(table, &at.key("quantiles")),
    }
}

fn check_mean(mean: Nanos, min: Nanos, at: &Cursor<'_>) {
    if mean < min {
        at.key("mean").error(format!("the mean {mean} is below `min` {min}"));
    }
}

fn check_rising(table: &[Nanos], at: &Cursor<'_>) {
    for (index, pair) in table.windows(2).enumerate().filter(|(_, pair)| pair[0] > pair[1]) {
        let message =
            format!("quantiles must be in ascending order, but {} follows {}", pair[1], pair[0]);
        at.index(index + 1).error(message);
    }
}

/// `depth` is the nesting level, starting at 1.
fn check_mixture(parts: &[Part], depth: u32, at: &Cursor<'_>) {
    at.error_if(
        parts.iter().all(|part| part.weight == 0),
        "at least one `weight` must be greater than 0",
    );
    for (part, at) in at.each(parts) {
        let at = at.key("latency");
        match &part.latency {
            Latency::Mixture(_) if depth > 1 => {
                at.error("mixtures can be nested at most two levels deep");
            }
            Latency::Mixture(inner) => check_mixture(inner, depth + 1, &at.key("mixture")),
            other => check_latency(other, &at),
        }
    }
}

fn check_table(table: &[(Probability, Nanos)], at: &Cursor<'_>) {
    let ends = (table.first().map(|pair| pair.0), table.last().map(|pair| pair.0));
    if ends != (Some(Probability::NEVER), Some(Probability::ALWAYS)) {
        let help = "start with the minimum, [0, \"1ms\"], and end with the maximum, [1, \"9ms\"]";
        at.error_with_help("the table must start at position 0 and end at position 1", help);
    }
    for (index, pair) in table.windows(2).enumerate() {
        let message = "each position must be greater than the previous one";
        at.index(index + 1).index(0).error_if(pair[0].0 >= pair[1].0, message);
    }
    check_rising(&table.iter().map(|pair| pair.1).collect::<Vec<Nanos>>(), at);
}
