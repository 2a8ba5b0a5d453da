//! Plots the latency distribution of operations, pooled over all runs.

use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Figure, Scale};

use super::context::{Member, PlotContext};
use super::distribution::{NamedSample, curves_of, guides};
use super::titles::sentences;
use super::unit::Unit;

const NOTE: &str =
    "The successful operations of the runs with time series, without the final ones.";

/// One curve per group. Returns `None` if the sweep recorded no series.
pub(super) fn operation_latency(context: &PlotContext<'_>) -> Option<Figure> {
    let (members, note) = context.shown();
    let latencies = |member: &&Member<'_>| match &member.group.spread.series {
        Some(series) => Sample::of_histogram(&series.latency, 1),
        None => Sample::default(),
    };
    let samples: Vec<Sample> = members.iter().map(latencies).collect();
    if samples.iter().all(|sample| sample.count() == 0) {
        return None;
    }
    let sampled: Vec<NamedSample<'_>> = members
        .iter()
        .zip(&samples)
        .map(|(member, sample)| {
            let (name, style) = (member.label.clone(), member.style);
            NamedSample { name, style, sample, runs: sample.count() }
        })
        .collect();
    let longest = sampled.iter().filter_map(|one| one.sample.at_rank(one.runs)).fold(0.0, f64::max);
    let unit = Unit::of_time(longest);
    Some(Figure {
        name: context.name("operation-latency"),
        title: "Operation latency".to_owned(),
        x: Axis::new(unit.label("latency of operations from their intended start"), Scale::Auto)
            .rounded(true),
        y: Axis::new("share of operations", Scale::Share),
        curves: curves_of(&sampled, unit),
        lanes: Vec::new(),
        guides: guides(),
        moments: Vec::new(),
        note: sentences([NOTE.to_owned()].into_iter().chain(note)),
        source: context.source_of(&members),
        if_empty: "No operation succeeded.".to_owned(),
    })
}
