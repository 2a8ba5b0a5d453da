//! Plots the number of seeds needed to find a violation.

use seedbed_scenarios::format::VARIANT;
use seedbed_scenarios::sweep::Spread;

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape, Style};
use crate::results::{Group, Results};

use super::context::{contexts, count_of, value_name};
use super::names::Names;

/// More rows than this do not fit on a page.
const ROWS_MAX: usize = 40;
/// More names of scenarios without a violation would not fit into the note.
const CLEAN_NAMES_MAX: usize = 2;

/// Plots the scenarios in `wanted` in one figure. Each group of runs gets one row for each property
/// that it violated. A row shows the
/// seeds until the first violation and the mean seeds per violation.
pub(crate) fn seeds_to_violation(results: &Results, wanted: &[String]) -> Option<Figure> {
    let is_wanted = |group: &&Group| wanted.is_empty() || wanted.contains(&group.spread.scenario);
    let groups: Vec<&Group> = results.groups.iter().filter(is_wanted).collect();
    let found: usize = groups.iter().map(|group| group.spread.violations.len()).sum();
    if found == 0 {
        return None;
    }
    let mut names = Vec::new();
    let mut first = Vec::new();
    let mut mean = Vec::new();
    let mut clean = Vec::new();
    let paths = groups.iter().flat_map(|group| group.spread.point.keys());
    let paths = Names::new(paths.map(String::as_str));
    for group in &groups {
        if group.spread.violations.is_empty() && !clean.contains(&group.spread.scenario.as_str()) {
            clean.push(group.spread.scenario.as_str());
        }
        for (property, found) in &group.spread.violations {
            if names.len() == ROWS_MAX {
                continue;
            }
            let row = names.len() as f64;
            names.push(row_name(results, &paths, &groups, group) + ": " + property);
            first.push(Point::new(found.first_position.saturating_add(1) as f64, row));
            mean.push(Point::new(
                group.spread.runs as f64 / found.events.count().max(1) as f64,
                row,
            ));
        }
    }
    let curve = |name: &str, slot: usize, points: Vec<Point>| {
        let (style, shape, role) = (Style::of_slot(slot), Shape::Marks, Role::Measured);
        Curve { name: name.to_owned(), style, shape, role, points }
    };
    let mut notes = Vec::new();
    if found > ROWS_MAX {
        notes.push(format!("The first {ROWS_MAX} of {found} rows."));
    }
    let mut violating = groups.iter().filter(|group| !group.spread.violations.is_empty());
    clean.retain(|name| violating.clone().all(|group| group.spread.scenario != *name));
    if clean.len() > CLEAN_NAMES_MAX {
        notes.push(format!("Without a violation: {} scenarios.", clean.len()));
    } else if !clean.is_empty() {
        notes.push(format!("Without a violation: {}.", clean.join(", ")));
    }
    let runs: u64 = groups.iter().map(|group| group.spread.runs).sum();
    let single = violating.next().map(|group| group.spread.scenario.clone()).unwrap_or_default();
    let one = names.len() == 1 && contexts(results, wanted).len() == 1;
    Some(Figure {
        name: "seeds-to-violation".to_owned(),
        title: if one {
            format!("Seeds until a violation is found: {single}")
        } else {
            "Seeds until a violation is found".to_owned()
        },
        x: Axis::new("seeds", Scale::Logarithmic),
        y: Axis::new("", Scale::Names(names)),
        curves: vec![
            curve("until the first violation", 0, first),
            curve("per violation, on average", 1, mean),
        ],
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note: notes.join(" "),
        source: format!("{} in all.", count_of(runs, "run")),
        if_empty: "No run violated a property.".to_owned(),
    })
}

/// Names a group by what distinguishes it from the other `groups`. Long names would be shortened.
fn row_name(results: &Results, paths: &Names, groups: &[&Group], group: &Group) -> String {
    let Spread { scenario, protocol, point, .. } = &group.spread;
    let source = &results.sources[group.source];
    let differs = |part: &dyn Fn(&Spread) -> bool| groups.iter().any(|other| part(&other.spread));
    let mut settings = Vec::new();
    if differs(&|other| other.scenario == *scenario && other.protocol != *protocol)
        && !point.contains_key(VARIANT)
    {
        settings.push(protocol.clone());
    }
    for (path, value) in point {
        if differs(&|other| other.point.get(path) != Some(value)) {
            settings.push(value_name(source.study.as_ref(), paths, path, value));
        }
    }
    let mut parts = Vec::new();
    if results.sources.len() > 1 {
        parts.push(source.label.clone());
    }
    if settings.is_empty() || differs(&|other| other.scenario != *scenario) {
        parts.push(scenario.rsplit('/').next().unwrap_or(scenario).to_owned());
    }
    parts.extend(settings);
    parts.join(", ")
}
