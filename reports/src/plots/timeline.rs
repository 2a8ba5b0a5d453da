//! The measures of a study as the rows of one plot, to show the order of events.

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape};
use crate::results::Quantity;

use super::against::median_and_spread;
use super::context::{Member, PlotContext};
use super::titles::{sentences, title as title_of};

/// Returns `None` unless the study asks for a timeline.
pub(super) fn timeline(context: &PlotContext<'_>) -> Option<Figure> {
    let title = context.study?.plots.timeline.clone()?;
    let (members, note) = context.shown();
    let curve = |member: &&Member<'_>| {
        let rows = context.studied().iter().enumerate();
        let points = rows.filter_map(|(row, spec)| {
            let sample = member.group.sample(&Quantity::parse(&spec.name))?;
            let at =
                |thousandths| Some(sample.quantile(thousandths, member.group.spread.runs)? / 1e9);
            Some(Point { x: at(500)?, y: row as f64, band: at(100).zip(at(900)) })
        });
        let (name, style, points) = (member.label.clone(), member.style, points.collect());
        Curve { name, style, shape: Shape::Marks, role: Role::Measured, points }
    };
    let rows = context
        .studied()
        .iter()
        .map(|spec| spec.title.clone().unwrap_or(title_of(&Quantity::parse(&spec.name))))
        .collect();
    let marks = median_and_spread(members[0].group.spread.runs).to_owned();
    let curves: Vec<Curve> = members.iter().map(curve).collect();
    let has_gaps = curves.iter().any(|curve| curve.points.len() < context.studied().len());
    let gaps = has_gaps.then(|| "An event has no mark if most runs lack it.".to_owned());
    Some(Figure {
        name: context.name("timeline"),
        title,
        x: Axis::new("virtual time (s)", Scale::Auto),
        y: Axis::new("event", Scale::Names(rows)),
        curves,
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note: sentences([marks].into_iter().chain(gaps).chain(note)),
        source: context.source_of(&members),
        if_empty: "Fewer than half of the runs have these measures.".to_owned(),
    })
}
