//! Messages sent in a run, by kind.

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape};

use super::against::median_and_spread;
use super::context::{Member, PlotContext};

/// More groups than this would not fit side by side in a row.
const GROUPS_MAX: usize = 8;

/// One row per message kind, with the median and the p10 to p90 range over runs.
pub(super) fn messages_by_kind(context: &PlotContext<'_>) -> Option<Figure> {
    let members: Vec<&Member<'_>> = context.members.iter().take(GROUPS_MAX).collect();
    if members.iter().all(|member| member.group.spread.messages.is_empty()) {
        return None;
    }
    let total = |kind: &str| -> f64 {
        let runs = members.iter().filter_map(|member| {
            let sample = member.group.spread.messages.get(kind)?;
            Some(sample.quantile_with_zeros(500, member.group.spread.runs))
        });
        runs.sum()
    };
    let mut kinds: Vec<&str> = Vec::new();
    for kind in members.iter().flat_map(|member| member.group.spread.messages.keys()) {
        if !kinds.contains(&kind.as_str()) {
            kinds.push(kind);
        }
    }
    // Most frequent first, with ties broken by name.
    kinds.sort_by(|one, other| total(other).total_cmp(&total(one)).then_with(|| one.cmp(other)));
    let curves = members.iter().map(|member| {
        let point = |(row, kind): (usize, &&str)| {
            let sample = member.group.spread.messages.get(*kind);
            let number = |thousandths: u64| {
                sample.map_or(0.0, |sample| {
                    sample.quantile_with_zeros(thousandths, member.group.spread.runs)
                })
            };
            Point { x: number(500), y: row as f64, band: Some((number(100), number(900))) }
        };
        Curve {
            name: member.label.clone(),
            style: member.style,
            shape: Shape::Marks,
            role: Role::Measured,
            points: kinds.iter().enumerate().map(point).collect(),
        }
    });
    let spread = median_and_spread(members[0].group.spread.runs);
    let mut note = format!("Without the idle tail of each run. {spread}");
    if members.len() < context.members.len() {
        note += &format!(" The first {GROUPS_MAX} of {} points.", context.members.len());
    }
    Some(Figure {
        name: context.name("messages-by-kind"),
        title: "Messages sent in a run, by kind".to_owned(),
        x: Axis::new("messages sent in a run", Scale::Auto),
        y: Axis::new("kind", Scale::Names(kinds.iter().map(|kind| (*kind).to_owned()).collect())),
        curves: curves.collect(),
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note,
        source: context.source_of(&members),
        if_empty: "No message was sent.".to_owned(),
    })
}
