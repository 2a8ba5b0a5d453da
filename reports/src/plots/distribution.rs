//! Plots the cumulative distribution of a quantity over runs.

use seedbed_scenarios::format::PlotSpec;
use seedbed_scenarios::load::Convergence;
use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Curve, Figure, Guide, Point, Role, Scale, Shape, Style, grouped};
use crate::results::Quantity;

use super::context::PlotContext;
use super::measures::Observations;
use super::measures::supports_quantile;
use super::titles::sentences;
use super::unit::Unit;
use super::{published, titles};

/// The marked quantiles, in thousandths, with their labels.
const MARKED: [(u64, &str); 3] = [(500, "p50"), (900, "p90"), (990, "p99")];

/// The name of the plot that shows when each milestone was first reached.
const CONVERGENCE: &str = "convergence";

/// Horizontal lines at the marked quantiles.
pub(super) fn guides() -> Vec<Guide> {
    let guide = |(thousandths, label): (u64, &str)| Guide {
        y: thousandths as f64 / 1000.0,
        label: label.to_owned(),
    };
    MARKED.into_iter().map(guide).collect()
}

/// The distribution of a quantity, with one curve per group.
pub(super) fn distribution(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    drawn: Option<&PlotSpec>,
) -> Figure {
    let (members, note) = context.shown();
    let never = Sample::default();
    let sampled: Vec<NamedSample<'_>> = members
        .iter()
        .map(|member| NamedSample {
            name: member.label.clone(),
            style: member.style,
            sample: member.group.sample(quantity).unwrap_or(&never),
            runs: Observations::of(member.group, quantity).total,
        })
        .collect();
    let unit = titles::unit(quantity, highest(&sampled));
    let mut curves = published::distributions(context, quantity, unit);
    curves.extend(curves_of(&sampled, unit));
    curves.extend(published::in_distribution(context, quantity, unit));
    let note =
        sentences([context.meaning(quantity)].into_iter().chain(missing(&sampled)).chain(note));
    let sources = published::sources(context, quantity, None);
    let scale = match drawn {
        Some(drawn) if drawn.log => Scale::Logarithmic,
        Some(_) | None if has_squeezed_curve(&sampled) => Scale::Logarithmic,
        Some(_) | None => Scale::Auto,
    };
    let has_repeats =
        members.iter().any(|one| one.group.spread.repeats.contains_key(&quantity.key()));
    let title = format!("{}: distribution", titles::title(quantity));
    Figure {
        name: context.name(&titles::file_name(quantity)),
        title: drawn.and_then(|drawn| drawn.title.clone()).unwrap_or(title),
        x: Axis::new(unit.label(&titles::label(quantity)), scale)
            .rounded(context.is_rounded(quantity)),
        y: Axis::new(
            if has_repeats { "share of occurrences" } else { "share of runs" },
            Scale::Share,
        ),
        curves,
        lanes: Vec::new(),
        guides: guides(),
        moments: Vec::new(),
        note,
        source: sentences([context.source_of(&members)].into_iter().chain(sources)),
        if_empty: titles::if_empty(context, quantity),
    }
}

/// Selects the milestones for the two convergence plots.
fn chosen_milestones(context: &PlotContext<'_>, quantities: &[Quantity]) -> Convergence {
    let mut chosen = context.convergence();
    // A scenario without a heal has no such times, and that needs no note.
    if !quantities.iter().any(|quantity| matches!(quantity, Quantity::AfterHeal(_))) {
        chosen.after_heal.clear();
    }
    chosen
}

/// Plots the milestones of a single group. One figure shows when they were first reached. The other
/// shows how long they took after the heal.
pub(super) fn milestones(context: &PlotContext<'_>, quantities: &[Quantity]) -> Vec<Figure> {
    let [member] = context.members.as_slice() else { return Vec::new() };
    let chosen = chosen_milestones(context, quantities);
    let [first, after_heal]: [Vec<&str>; 2] =
        [&chosen.first, &chosen.after_heal].map(|names| names.iter().map(String::as_str).collect());
    let styles = context.milestones.distinct(&first);
    let never = Sample::default();
    let figure = |name, title: &str, label, chosen: &[&str], quantity: fn(String) -> Quantity| {
        let sample_of = |name: &&str| {
            let (style, name) = (styles.style(name), (*name).to_owned());
            let sample = member.group.sample(&quantity(name.clone())).unwrap_or(&never);
            NamedSample { name, style, sample, runs: member.group.spread.runs }
        };
        let mut sampled: Vec<NamedSample<'_>> = chosen.iter().map(sample_of).collect();
        let note = missing(&sampled).unwrap_or_default();
        sampled.retain(|one| one.sample.count() > 0);
        let unit = Unit::of_time(highest(&sampled));
        // Curves that are all zero would be invisible, so show a message instead.
        let is_at_once = !sampled.is_empty() && highest(&sampled) == 0.0;
        let names: Vec<&str> = sampled.iter().map(|one| one.name.as_str()).collect();
        let if_empty = if is_at_once {
            format!("Reached immediately, if at all: {}.", names.join(", "))
        } else {
            format!("No run reached {}.", chosen.join(" or "))
        };
        let curves = if is_at_once { Vec::new() } else { curves_of(&sampled, unit) };
        Figure {
            name: context.name(name),
            title: title.to_owned(),
            x: Axis::new(unit.label(label), Scale::Auto)
                .rounded(sampled.iter().any(|one| one.sample.is_rounded())),
            y: Axis::new("share of runs", Scale::Share),
            curves,
            lanes: Vec::new(),
            guides: guides(),
            moments: Vec::new(),
            note,
            source: context.source.clone(),
            if_empty,
        }
    };
    let mut figures = Vec::new();
    if !first.is_empty() {
        let title = "Time until each milestone is first reached";
        figures.push(figure(CONVERGENCE, title, "time since start", &first, Quantity::Milestone));
    }
    if !after_heal.is_empty() {
        let title = "Time from the heal until each milestone holds again";
        let name = "convergence-after-heal";
        figures.push(figure(name, title, "time since heal", &after_heal, Quantity::AfterHeal));
    }
    figures
}

/// A sample with the name and style of its curve.
pub(super) struct NamedSample<'a> {
    pub name: String,
    pub style: Style,
    pub sample: &'a Sample,
    /// The number of runs, including those without a value.
    pub runs: u64,
}

fn highest(sampled: &[NamedSample<'_>]) -> f64 {
    let last = |one: &NamedSample<'_>| one.sample.at_rank(one.sample.count());
    sampled.iter().filter_map(last).fold(0.0, f64::max)
}

/// Whether half of some curve would lie in the first tenth of a linear axis.
fn has_squeezed_curve(sampled: &[NamedSample<'_>]) -> bool {
    let mut medians = sampled.iter().filter_map(|one| one.sample.quantile(500, one.sample.count()));
    medians.any(|median| median > 0.0 && 10.0 * median < highest(sampled))
}

/// Two curves per sample: the distribution and its marked quantiles.
pub(super) fn curves_of(sampled: &[NamedSample<'_>], unit: Unit) -> Vec<Curve> {
    let mut curves = Vec::new();
    for one in sampled {
        let point = |(number, share): (f64, f64)| Point::new(number / unit.size, share);
        let curve = |shape: Shape, role: Role, points: Vec<Point>| {
            let name = one.name.clone();
            Curve { name, style: one.style, shape, role, points }
        };
        let points = one.sample.distribution(one.runs).into_iter().map(point);
        curves.push(curve(Shape::Steps, Role::Measured, points.collect()));
        let supported =
            MARKED.into_iter().filter(|(thousandths, _)| supports_quantile(one.runs, *thousandths));
        let marked = supported.filter_map(|(thousandths, _)| {
            let number = one.sample.quantile(thousandths, one.runs)?;
            Some(Point::new(number / unit.size, thousandths as f64 / 1000.0))
        });
        curves.push(curve(Shape::Marks, Role::Quantiles, marked.collect()));
    }
    curves
}

/// A note about runs without a value.
fn missing(sampled: &[NamedSample<'_>]) -> Option<String> {
    let parts: Vec<String> = sampled
        .iter()
        .filter(|one| one.sample.count() < one.runs)
        .map(|one| {
            let of = grouped(one.runs);
            let whole = format!("{} of {of}", grouped(one.runs - one.sample.count()));
            if one.name.is_empty() { whole } else { format!("{} ({whole})", one.name) }
        })
        .collect();
    match parts.len() {
        0 => None,
        1 | 2 => Some(format!("Never reached or not measured: {}.", parts.join("; "))),
        _ => Some("A curve ends below 1 if some values are missing.".to_owned()),
    }
}
