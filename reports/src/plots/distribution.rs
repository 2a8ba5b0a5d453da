//! Plots the cumulative distribution of a quantity over runs.

use seedbed_scenarios::format::PlotSpec;

use crate::figure::{Axis, Curve, Figure, Guide, Point, Role, Scale, Shape, Style, grouped};
use crate::results::{Quantity, Sample};

use super::context::{PlotContext, count_of};
use super::published;
use super::titles;
use super::unit::Unit;

/// The marked quantiles, in thousandths, with their labels.
const MARKED: [(u64, &str); 3] = [(500, "p50"), (900, "p90"), (990, "p99")];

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
    let sampled: Vec<NamedSample<'_>> = members
        .iter()
        .filter_map(|member| {
            let sample = member.group.quantities.get(quantity)?;
            let (name, style) = (member.label.clone(), member.style);
            Some(NamedSample { name, style, sample, runs: member.group.runs })
        })
        .collect();
    let unit = titles::unit(quantity, highest(&sampled));
    let mut curves = published::distributions(context, quantity, unit);
    curves.extend(curves_of(&sampled, unit));
    curves.extend(published::in_distribution(context, quantity, unit));
    let mut notes = missing(&sampled);
    notes.extend(published::sources(context, quantity, None));
    notes.extend(note);
    let scale = match drawn {
        Some(drawn) if drawn.log => Scale::Logarithmic,
        Some(_) | None => Scale::Auto,
    };
    Figure {
        name: context.name(&titles::file_name(quantity)),
        title: drawn.map_or_else(|| titles::title(quantity), |drawn| drawn.title.clone()),
        x: Axis::new(unit.label(&titles::label(quantity)), scale),
        y: Axis::new("share of runs", Scale::Share),
        curves,
        lanes: Vec::new(),
        guides: guides(),
        moments: Vec::new(),
        notes,
        source: context.source_of(&members),
        if_empty: format!("No run has a value for {}.", titles::label(quantity)),
    }
}

/// Plots all milestones of a single group: one figure for first times, one for times after heal.
pub(super) fn milestones(context: &PlotContext<'_>, quantities: &[Quantity]) -> Vec<Figure> {
    let [member] = context.members.as_slice() else { return Vec::new() };
    let after_heal = |quantity: &&Quantity| matches!(quantity, Quantity::AfterHeal(_));
    let first = |quantity: &&Quantity| matches!(quantity, Quantity::Milestone(_));
    let figure = |name: &str, title: &str, label: &str, chosen: Vec<&Quantity>| {
        let sampled: Vec<NamedSample<'_>> = chosen
            .iter()
            .filter_map(|quantity| {
                let (Quantity::Milestone(name) | Quantity::AfterHeal(name)) = quantity else {
                    return None;
                };
                let sample = member.group.quantities.get(quantity)?;
                let style = context.milestones.style(name);
                Some(NamedSample { name: name.clone(), style, sample, runs: member.group.runs })
            })
            .collect();
        let unit = Unit::of_time(highest(&sampled));
        // Curves that are all zero would be invisible, so show a message instead.
        let is_at_once = !sampled.is_empty() && highest(&sampled) == 0.0;
        let names: Vec<&str> = sampled.iter().map(|one| one.name.as_str()).collect();
        let if_empty = if is_at_once {
            format!("Reached immediately, if at all: {}.", names.join(", "))
        } else {
            "No run reached a milestone.".to_owned()
        };
        let curves = if is_at_once { Vec::new() } else { curves_of(&sampled, unit) };
        Figure {
            name: context.name(name),
            title: title.to_owned(),
            x: Axis::new(unit.label(label), Scale::Auto),
            y: Axis::new("share of runs", Scale::Share),
            curves,
            lanes: Vec::new(),
            guides: guides(),
            moments: Vec::new(),
            notes: missing(&sampled),
            source: context.source.clone(),
            if_empty,
        }
    };
    let chosen: Vec<&Quantity> = quantities.iter().filter(first).collect();
    let mut figures = vec![figure(
        "convergence",
        "Convergence: when milestones are first reached",
        "time since start",
        chosen,
    )];
    let chosen: Vec<&Quantity> = quantities.iter().filter(after_heal).collect();
    if !chosen.is_empty() {
        let title = "Convergence after heal: when milestones hold again";
        figures.push(figure("convergence-after-heal", title, "time since heal", chosen));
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
        let marked = MARKED.into_iter().filter_map(|(thousandths, _)| {
            let number = one.sample.quantile(thousandths, one.runs)?;
            Some(Point::new(number / unit.size, thousandths as f64 / 1000.0))
        });
        curves.push(curve(Shape::Marks, Role::Quantiles, marked.collect()));
    }
    curves
}

/// A note about runs without a value.
fn missing(sampled: &[NamedSample<'_>]) -> Vec<String> {
    let parts: Vec<String> = sampled
        .iter()
        .filter(|one| one.sample.count() < one.runs)
        .map(|one| {
            let of = count_of(one.runs, "run");
            let whole = format!("{} of {of}", grouped(one.runs - one.sample.count()));
            if one.name.is_empty() { whole } else { format!("{} {whole}", one.name) }
        })
        .collect();
    if parts.is_empty() {
        return Vec::new();
    }
    vec![format!("Never reached or not measured: {}.", parts.join("; "))]
}
