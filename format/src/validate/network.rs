//! The network: distributions that can be drawn from, zones that exist, settings that go together.

use seedbed_terms::Strain;

use crate::latency::{Latency, Part, Shape};
use crate::names::suggest;
use crate::network::LinkFields;
use crate::path::Path;
use crate::selector::{Selector, Targets};
use crate::units::{Chance, Nanos};

use super::At;
use super::contract::check_strain;
use super::hosts::{check_pairwise, check_range};

/// How often priorities of links change at most.
const PRIORITIES_MAX: u32 = 100;

/// The most pairs of zones in one entry of `links`. Each pair stores its own settings.
const ZONE_PAIRS_MAX: usize = 250_000;

pub(super) fn check(at: &At<'_>) {
    let (scenario, network) = (at.scenario, &at.scenario.network);
    let general = network.link();
    check_link(&general, &LinkFields::default(), at);
    for (settings, at) in at.key("links").each(&network.links) {
        check_link(&settings.link(), &general, &at);
        let zones =
            |end: &Targets| end.0.iter().filter(|it| matches!(it, Selector::Zone(_))).count();
        let pairs = zones(&settings.from).saturating_mul(zones(&settings.to));
        if pairs > ZONE_PAIRS_MAX {
            let message = format!("{pairs} pairs of zones are too many: at most {ZONE_PAIRS_MAX}");
            at.wrong_help(message, "write `all` or a range of hosts in `from` or `to`");
        }
    }
    if let Some(times) = network.priorities {
        let at = at.key("priorities");
        check_pairwise("priorities", "remove it, or use fewer hosts", &at);
        if times > PRIORITIES_MAX {
            at.wrong(format!("at most {PRIORITIES_MAX} times"));
        }
        if scenario.end.as_ref().is_none_or(|end| end.heal_at.is_none()) {
            at.wrong_key("links have priorities until the heal, and nothing heals here", None);
        }
    }
    check_stream_settings(at);
    check_zones(&at.key("zones"));
    if network.uplink.is_some() && scenario.zones.is_empty() {
        let help = "write `\"zones\": {\"rack1\": \"n1..n3\", ..}` at the top";
        at.key("uplink").wrong_key("only zones have uplinks, and there are none", Some(help));
    }
    check_wan(&at.key("wan"));
}

/// Settings of links that only streams have.
fn check_stream_settings(at: &At<'_>) {
    let network = &at.scenario.network;
    for (key, time) in [("dead_link", network.dead_link), ("retransmit", network.retransmit)] {
        let (Some(time), at) = (time, at.key(key)) else { continue };
        if network.is_stream() {
            at.refuse(time == Nanos::ZERO, "this must be longer than nothing");
        } else {
            let help = "write `\"transport\": \"stream\"`";
            at.wrong_key(format!("`{key}` means nothing to datagrams"), Some(help));
        }
    }
}

/// Refuses a kind of fault that does nothing to the streams over which hosts talk.
pub(crate) fn check_effect_on_streams(kind: &str, at: &At<'_>) {
    if kind == "duplicate" && at.scenario.network.is_stream() {
        let help = "leave it out, or let hosts talk by datagrams";
        at.wrong_help("a stream delivers nothing twice", help);
    }
}

/// What a setting means that needs another one, which may stand in `general`.
fn check_link(link: &LinkFields<'_>, general: &LinkFields<'_>, at: &At<'_>) {
    for (key, latency) in [("latency", link.latency), ("reorder_by", link.reorder_by)] {
        if let Some(latency) = latency {
            check_latency(latency, &at.key(key));
        }
    }
    let is_on = |own: Option<Chance>, other: Option<Chance>| {
        own.or(other).is_some_and(|chance| chance != Chance::NEVER)
    };
    if let Some(correlation) = link.correlation {
        let at = at.key("correlation");
        check_correlation(correlation, &at);
        if correlation != Chance::NEVER && !is_on(link.loss, general.loss) {
            let message = "nothing is lost here, so nothing is lost in bursts";
            at.wrong_help(message, "write `loss` as well");
        }
    }
    let limited = [*link, *general].iter().any(|it| it.bandwidth.is_some() || it.cost.is_some());
    if link.queue.is_some() && !limited {
        let message = "nothing waits where nothing is limited";
        at.key("queue").wrong_key(message, Some("write `bandwidth` as well"));
    }
    if link.reorder_by.is_some() && !is_on(link.reorder, general.reorder) {
        let message = "nothing is held back here, for however long";
        at.key("reorder_by").wrong_help(message, "write `reorder` as well");
    }
    if is_on(link.duplicate, None) {
        check_effect_on_streams("duplicate", &at.key("duplicate"));
    }
    if is_on(link.corrupt, None) {
        check_strain(Some(Strain::Corruption), &at.key("corrupt"));
    }
    if is_on(link.misdirect, None) {
        check_strain(Some(Strain::Misdirection), &at.key("misdirect"));
    }
}

/// Of a correlation of 1 nothing ever changes.
pub(crate) fn check_correlation(correlation: Chance, at: &At<'_>) {
    if correlation == Chance::ALWAYS {
        let message = "if each message shares the fate of the one before, none ever changes";
        at.wrong_help(message, "a correlation is below 1");
    }
}

fn check_zones(at: &At<'_>) {
    let known = &at.scenario.zones;
    let require = |zone: &str, at: &At<'_>| {
        if !known.contains_key(zone) {
            let help = suggest(zone, known.keys().map(String::as_str));
            let help = help.as_deref().or(Some("put hosts into it in `zones`, at the top"));
            at.wrong_key(format!("there is no zone `{zone}`"), help);
        }
    };
    for (from, row) in &at.scenario.network.zones {
        let at = at.key(from);
        require(from, &at);
        at.refuse(row.is_empty(), "this says nothing of any zone");
        for (to, latency) in row {
            require(to, &at.key(to));
            check_latency(latency, &at.key(to));
        }
    }
}

fn check_wan(at: &At<'_>) {
    let (Some(wan), zones) = (at.scenario.network.wan, &at.scenario.zones) else { return };
    if zones.is_empty() {
        let help = "write `\"zones\": {\"virginia\": [\"n1\"], ..}` at the top";
        at.wrong_help("no host is in any region", help);
    }
    let regions = wan.regions();
    for zone in zones.keys().filter(|zone| !regions.contains(&zone.as_str())) {
        let message = format!("`{zone}` is no region of the network `{}`", wan.key());
        let at = at.at(Path::root().key("zones").key(zone));
        at.unknown_key(message, zone, regions.iter().copied());
    }
}

/// Bounds the right way round, a mean above its minimum, a table that rises.
pub(crate) fn check_latency(latency: &Latency, at: &At<'_>) {
    match latency {
        Latency::Constant(_) => {}
        Latency::Uniform(low, high) => check_range(*low, *high, &at.key("uniform")),
        Latency::Exponential(shape) => check_mean(shape.mean, shape.min, &at.key("exponential")),
        Latency::Empirical(table) => {
            let at = at.key("empirical");
            at.refuse(table.len() < 2, "a table has at least two quantiles");
            check_rising(table, &at);
        }
        Latency::Normal(bell) => check_mean(bell.mean, bell.min, &at.key("normal")),
        Latency::LogNormal(bell) => {
            let at = at.key("lognormal").key("mean");
            at.refuse(bell.mean == Nanos::ZERO, "the mean is zero, and so would be all else");
        }
        Latency::Pareto(law) => {
            let at = at.key("pareto");
            let message = "the scale is zero, and so would be all else";
            at.key("scale").refuse(law.scale == Nanos::ZERO, message);
            let has_mean = law.shape.millionths > Shape::ONE.millionths;
            at.key("shape").refuse(!has_mean, "a shape of 1 or less has no mean");
        }
        Latency::Mixture(parts) => check_mixture(parts, 1, &at.key("mixture")),
        Latency::Quantiles(table) => check_table(table, &at.key("quantiles")),
    }
}

fn check_mean(mean: Nanos, min: Nanos, at: &At<'_>) {
    if mean < min {
        at.key("mean").wrong(format!("the mean {mean} is below `min` {min}"));
    }
}

fn check_rising(table: &[Nanos], at: &At<'_>) {
    for (index, pair) in table.windows(2).enumerate().filter(|(_, pair)| pair[0] > pair[1]) {
        let message = format!("quantiles rise, and {} comes after {}", pair[1], pair[0]);
        at.index(index + 1).wrong(message);
    }
}

/// `depth` counts mixtures, this one included.
fn check_mixture(parts: &[Part], depth: u32, at: &At<'_>) {
    at.refuse(parts.iter().all(|part| part.weight == 0), "no part of it has a weight above 0");
    for (part, at) in at.each(parts) {
        let at = at.key("latency");
        match &part.latency {
            Latency::Mixture(_) if depth > 1 => {
                at.wrong("a mixture in a mixture in a mixture is too much");
            }
            Latency::Mixture(inner) => check_mixture(inner, depth + 1, &at.key("mixture")),
            other => check_latency(other, &at),
        }
    }
}

fn check_table(table: &[(Chance, Nanos)], at: &At<'_>) {
    let ends = (table.first().map(|pair| pair.0), table.last().map(|pair| pair.0));
    if ends != (Some(Chance::NEVER), Some(Chance::ALWAYS)) {
        let help = "the first is the least, [0, \"1ms\"], the last the greatest, [1, \"9ms\"]";
        at.wrong_help("a table goes from position 0 to position 1", help);
    }
    for (index, pair) in table.windows(2).enumerate() {
        let message = "positions rise, and this is not above the one before";
        at.index(index + 1).index(0).refuse(pair[0].0 >= pair[1].0, message);
    }
    check_rising(&table.iter().map(|pair| pair.1).collect::<Vec<Nanos>>(), at);
}
