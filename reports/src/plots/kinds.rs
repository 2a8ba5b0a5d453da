//! Messages sent in a run, by kind. The measure `messages` counts only those between hosts, so the
//! traffic of clients has a plot of its own.

use seedbed_scenarios::VecSet;
use seedbed_scenarios::run::{CLIENT_REPLY, CLIENT_REQUEST};

use crate::figure::{Axis, Curve, Figure, Guide, Point, Role, Scale, Shape};
use crate::results::{Group, Quantity};

use super::against::median_and_spread;
use super::context::{Member, PlotContext};
use super::measures::MeasureRow;
use super::measures::Observations;
use super::titles::sentences;
use super::unit::format_value;

/// More groups than this would not fit side by side in a row.
const GROUPS_MAX: usize = 8;
/// The measure that is the sum of the kinds between hosts.
const MESSAGES: &str = "messages";

/// One row of a plot.
#[derive(Clone, Copy)]
enum CountRow<'a> {
    Kind(&'a str),
    /// The measure [`MESSAGES`].
    Total,
}

impl CountRow<'_> {
    fn name(self) -> String {
        match self {
            CountRow::Kind(kind) => kind.to_owned(),
            CountRow::Total => format!("{MESSAGES}, in all"),
        }
    }

    /// The text of the first group's `median`. That of the total comes from the table of measures.
    fn label(self, context: &PlotContext<'_>, median: f64) -> String {
        match self {
            CountRow::Kind(_) => format_value(MESSAGES, median),
            CountRow::Total => {
                let (source, group) = (context.first_source(), context.members[0].group);
                MeasureRow::new(source, group, &Quantity::parse(MESSAGES)).median.text
            }
        }
    }

    fn quantile(self, group: &Group, thousandths: u64) -> Option<f64> {
        match self {
            CountRow::Kind(kind) => Some(count_of_kind(group, kind, thousandths)),
            CountRow::Total => {
                Observations::of(group, &Quantity::parse(MESSAGES)).quantile(thousandths)
            }
        }
    }
}

/// The kinds that hosts send each other, and their total.
pub(super) fn between_hosts(context: &PlotContext<'_>) -> Option<Figure> {
    let mut rows = kinds(context, |kind| !is_of_clients(kind));
    if rows.is_empty() {
        return None;
    }
    let has_total =
        shown_members(context).any(|member| CountRow::Total.quantile(member.group, 500).is_some());
    if has_total {
        rows.push(CountRow::Total);
    }
    let mut figure = figure(context, "messages-by-kind", "Messages between hosts, by kind", &rows);
    if has_total {
        figure.note += " The kinds add up to the total in each run, and their medians roughly do.";
    }
    Some(figure)
}

/// The requests of clients, and the replies to them.
pub(super) fn of_clients(context: &PlotContext<'_>) -> Option<Figure> {
    let rows = kinds(context, is_of_clients);
    if rows.is_empty() {
        return None;
    }
    let mut figure = figure(context, "client-messages", "Messages to and from clients", &rows);
    figure.note += &format!(" The measure \"{MESSAGES}\" does not count these.");
    Some(figure)
}

fn is_of_clients(kind: &str) -> bool {
    [CLIENT_REQUEST, CLIENT_REPLY].contains(&kind)
}

fn shown_members<'a, 'b>(context: &'b PlotContext<'a>) -> impl Iterator<Item = &'b Member<'a>> {
    context.members.iter().take(GROUPS_MAX)
}

/// A quantile over all runs, including those that never sent this kind.
fn count_of_kind(group: &Group, kind: &str, thousandths: u64) -> f64 {
    let sample = group.spread.messages.get(kind);
    sample.map_or(0.0, |sample| sample.quantile_with_zeros(thousandths, group.spread.runs))
}

/// The rows of the wanted kinds. The most frequent comes first, and ties are in the order of names.
fn kinds<'a>(context: &PlotContext<'a>, is_wanted: fn(&str) -> bool) -> Vec<CountRow<'a>> {
    let all = shown_members(context).flat_map(|member| member.group.spread.messages.keys());
    let wanted: VecSet<&str> = all.map(String::as_str).filter(|kind| is_wanted(kind)).collect();
    let frequency = |kind: &str| -> f64 {
        shown_members(context).map(|member| count_of_kind(member.group, kind, 500)).sum()
    };
    let mut kinds = Vec::from_iter(wanted);
    kinds.sort_by(|one, other| frequency(other).total_cmp(&frequency(one)));
    kinds.into_iter().map(CountRow::Kind).collect()
}

/// Draws the median of each row, and the range from p10 to p90.
fn figure(context: &PlotContext<'_>, name: &str, title: &str, rows: &[CountRow<'_>]) -> Figure {
    let members: Vec<&Member<'_>> = shown_members(context).collect();
    let curve = |member: &&Member<'_>| {
        let point = |(index, row): (usize, &CountRow<'_>)| {
            let number = |thousandths| row.quantile(member.group, thousandths);
            let band = (number(100)?, number(900).unwrap_or(f64::INFINITY));
            Some(Point { x: number(500)?, y: index as f64, band: Some(band) })
        };
        Curve {
            name: member.label.clone(),
            style: member.style,
            shape: Shape::Marks,
            role: Role::Measured,
            points: rows.iter().enumerate().filter_map(point).collect(),
        }
    };
    let curves: Vec<Curve> = members.iter().map(curve).collect();
    // A row has room for one number.
    let mut guides = Vec::new();
    if let [only] = &curves[..] {
        let guide = |point: &Point| {
            let label = rows[point.y as usize].label(context, point.x);
            Guide { y: point.y, label }
        };
        guides = only.points.iter().map(guide).collect();
    }
    let spread = median_and_spread(members[0].group.spread.runs);
    let note = format!("Without the idle tail of each run. {spread}");
    let left_out = (members.len() < context.members.len())
        .then(|| format!("The first {GROUPS_MAX} of {} points.", context.members.len()));
    let x = Axis::new("messages sent in a run", Scale::Auto)
        .rounded(context.is_rounded(&Quantity::parse(MESSAGES)));
    let y = Axis::new("kind", Scale::Names(rows.iter().map(|row| row.name()).collect()));
    Figure {
        curves,
        guides,
        note: sentences([note].into_iter().chain(left_out)),
        source: context.source_of(&members),
        if_empty: "No message was sent.".to_owned(),
        ..Figure::new(context.name(name), title.to_owned(), x, y)
    }
}
