//! Plots the latency distribution of operations, pooled over all runs.

use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Figure, Scale};

use super::context::PlotContext;
use super::distribution::{NamedSample, curves_of, guides};
use super::titles::sentences;
use super::unit::Unit;

const NOTE: &str =
    "The successful operations of the runs with time series, without the final ones.";

/// One curve per group. Returns `None` if the sweep recorded no series.
pub(super) fn operation_latency(context: &PlotContext<'_>) -> Option<Figure> {
    let (members, note) = context.shown();
    let samples: Vec<Option<Sample>> = members
        .iter()
        .map(|member| {
            let latency = &member.group.spread.series.as_ref()?.latency;
            (!latency.is_empty()).then(|| Sample::of_histogram(latency, 1))
        })
        .collect();
    let sampled: Vec<NamedSample<'_>> = members
        .iter()
        .zip(&samples)
        .filter_map(|(member, sample)| {
            let sample = sample.as_ref()?;
            let (name, style) = (member.label.clone(), member.style);
            Some(NamedSample { name, style, sample, runs: sample.count() })
        })
        .collect();
    if sampled.is_empty() {
        return None;
    }
    let longest = sampled.iter().filter_map(|one| one.sample.at_rank(one.runs)).fold(0.0, f64::max);
    let unit = Unit::of_time(longest);
    Some(Figure {
        name: context.name("operation-latency"),
        title: "Operation latency".to_owned(),
        x: Axis::new(unit.label("latency of operations from their intended start"), Scale::Auto),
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
