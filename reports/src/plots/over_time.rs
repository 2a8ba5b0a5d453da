//! Messages, bytes, operations and latency over virtual time, with the times of faults.

use seedbed_scenarios::format::FaultKind;
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::run::{OverTime, Timeline};
use seedbed_scenarios::{VecMap, VecSet};

use crate::figure::{Axis, Curve, Figure, Lane, Moment, Point, Role, Scale, Shape, Span, Style};

use super::context::{Member, PlotContext, count_of, slug};
use super::titles::sentences;
use super::unit::Unit;

/// The maximum number of curves for message kinds. The rarest kinds are merged into one.
const KINDS_MAX: usize = 8;
/// With more groups than this, the per-group plots of message kinds are skipped.
const GROUPS_BY_KIND_MAX: usize = 3;
/// The number of shading levels for faults.
const SHADES: f64 = 20.0;
/// The name of the heal event in result files.
const HEAL: &str = FaultKind::Heal.key();

/// All time plots of a scenario. Empty if the sweep recorded no series.
pub(super) fn all(context: &PlotContext<'_>) -> Vec<Figure> {
    let (members, note) = context.shown();
    let timed: Vec<GroupSeries<'_, '_>> =
        members.into_iter().filter_map(GroupSeries::new).collect();
    if timed.is_empty() {
        return Vec::new();
    }
    let mut figures = Vec::new();
    if timed.len() <= GROUPS_BY_KIND_MAX {
        figures.extend(timed.iter().map(|one| messages_by_kind(context, one, timed.len())));
    }
    if timed.len() > 1 {
        figures.push(messages(context, &timed));
    }
    figures.push(bytes(context, &timed));
    figures.extend(flows(context, &timed));
    let has_operations = timed.iter().any(|one| !one.timeline.operations.is_empty());
    if has_operations {
        figures.push(operations(context, &timed));
        figures.push(latency(context, &timed));
    }
    // A single bin gives no curve.
    let is_point = timed.iter().all(|one| one.timeline.covered_ns.len() < 2);
    for figure in &mut figures {
        figure.note = sentences([figure.note.clone()].into_iter().chain(note.clone()));
        if is_point {
            let width = widths(&timed.iter().collect::<Vec<_>>());
            figure.curves.clear();
            figure.if_empty =
                format!("Each run fits in one bin of {width}: sweep with --series --bin-width.");
        }
    }
    figures
}

/// A group with its time series.
struct GroupSeries<'a, 'b> {
    member: &'b Member<'a>,
    series: &'a OverTime,
    timeline: &'a Timeline,
}

impl<'a, 'b> GroupSeries<'a, 'b> {
    fn new(member: &'b Member<'a>) -> Option<GroupSeries<'a, 'b>> {
        let series = member.group.spread.series.as_ref()?;
        Some(GroupSeries { member, series, timeline: &series.timeline })
    }

    /// Converts counts per bin to rates per second, averaged over the runs that reach each bin.
    fn rates(&self, counts: &[u64]) -> Vec<Point> {
        let timeline = self.timeline;
        let point = |bin: usize| {
            let seconds = timeline.covered_s(bin);
            let count = counts.get(bin).copied().unwrap_or(0) as f64;
            (seconds > 0.0).then(|| Point::new(timeline.middle_s(bin), count / seconds))
        };
        (0..self.typical_bins()).filter_map(point).collect()
    }

    /// The number of bins that about half of the runs reach. Later bins show only unusual runs.
    fn typical_bins(&self) -> usize {
        let covered = &self.timeline.covered_ns;
        let half = covered.first().copied().unwrap_or(0) / 2;
        let bins = covered.partition_point(|time_ns| *time_ns >= half);
        // A series goes on for a tenth after the last activity. If that was at the heal, the rest
        // has only the final reads, whose peak would flatten all else.
        let mut heals = self.timeline.instants.get(HEAL).into_iter().flatten();
        match heals.position(|runs| *runs == self.series.runs) {
            Some(heal) if heal >= 10 && bins <= heal + heal / 10 + 3 => heal.min(bins),
            _ => bins,
        }
    }

    fn end_s(&self) -> f64 {
        self.typical_bins() as f64 * (self.timeline.bin_ns as f64 / 1e9)
    }

    fn rate_area(&self, name: String, style: Style, counts: &[u64]) -> Curve {
        Curve { shape: Shape::Area, ..self.rate_curve(name, style, counts) }
    }

    fn rate_curve(&self, name: String, style: Style, counts: &[u64]) -> Curve {
        let points = self.rates(counts);
        Curve { name, style, shape: Shape::Line, role: Role::Measured, points }
    }

    fn lanes(&self) -> Vec<Lane> {
        let timeline = self.timeline;
        let held = timeline.faults.iter().map(|(kind, held)| (kind, spans(timeline, held)));
        let mut lanes: VecMap<&String, Vec<Span>> = held.collect();
        for (kind, counts) in timeline.instants.iter().filter(|(kind, _)| !self.is_line(kind)) {
            lanes.entry(kind).or_default().extend(ticks(timeline, counts));
        }
        let end_s = self.end_s();
        let lane = |(kind, mut spans): (&String, Vec<Span>)| {
            spans.retain(|span| span.from < end_s);
            for span in &mut spans {
                span.until = span.until.min(end_s);
            }
            spans.sort_by(|one, other| one.from.total_cmp(&other.from));
            Lane { name: kind.clone(), spans }
        };
        let mut lanes: Vec<Lane> = lanes.into_iter().map(lane).collect();
        lanes.retain(|lane| !lane.spans.is_empty());
        lanes.sort_by(|one, other| one.spans[0].from.total_cmp(&other.spans[0].from));
        lanes
    }

    /// Whether this kind of event is shown as a vertical line instead of a lane.
    fn is_line(&self, kind: &str) -> bool {
        kind == HEAL && !self.moments().is_empty()
    }

    /// Returns a vertical line at each bin in which at least half of the runs heal.
    fn moments(&self) -> Vec<Moment> {
        let heals = self.timeline.instants.get(HEAL).map_or(&[][..], Vec::as_slice);
        let ticks = ticks(self.timeline, heals)
            .into_iter()
            .filter(|tick| tick.share >= 0.5 && tick.from < self.end_s());
        ticks.map(|tick| Moment { x: tick.from, label: HEAL.to_owned() }).collect()
    }
}

/// Places instantaneous events at the start of their bins.
fn ticks(timeline: &Timeline, counts: &[u64]) -> Vec<Span> {
    let bin_s = timeline.bin_ns as f64 / 1e9;
    let tick = |(bin, count): (usize, &u64)| {
        let covered = timeline.covered_ns.get(bin).copied().unwrap_or(0);
        let runs = covered.div_ceil(timeline.bin_ns).max(*count);
        let from = bin as f64 * bin_s;
        (*count > 0).then(|| Span { from, until: from, share: *count as f64 / runs as f64 })
    };
    counts.iter().enumerate().filter_map(tick).collect()
}

/// The periods in which a fault was active. Adjacent bins with equal shading are merged.
fn spans(timeline: &Timeline, held: &[u64]) -> Vec<Span> {
    let bin_s = timeline.bin_ns as f64 / 1e9;
    let mut spans: Vec<Span> = Vec::new();
    for (bin, held) in held.iter().enumerate().filter(|(_, held)| **held > 0) {
        let covered = timeline.covered_ns.get(bin).copied().unwrap_or(0).max(1);
        let exact = *held as f64 / covered as f64;
        let share = ((exact * SHADES).round() / SHADES).clamp(1.0 / SHADES, 1.0);
        let end = timeline.until_ns as f64 / 1e9;
        let (from, until) = (bin as f64 * bin_s, ((bin as f64 + 1.0) * bin_s).min(end));
        match spans.last_mut() {
            Some(last)
                if last.share == share && (last.until - from).abs() < 1e-9 * bin_s.max(from) =>
            {
                last.until = until;
            }
            _ => spans.push(Span { from, until, share }),
        }
    }
    spans
}

fn sum_of<'x>(counts: impl Iterator<Item = &'x Vec<u64>>) -> Vec<u64> {
    let mut sum: Vec<u64> = Vec::new();
    for counts in counts {
        if sum.len() < counts.len() {
            sum.resize(counts.len(), 0);
        }
        for (sum, count) in sum.iter_mut().zip(counts) {
            *sum = sum.saturating_add(*count);
        }
    }
    sum
}

/// The common frame of all time plots. It shows the faults of the first group only.
fn figure<'a>(
    context: &PlotContext<'a>,
    name: &str,
    title: String,
    label: &str,
    timed: &[&GroupSeries<'a, '_>],
) -> Figure {
    let lanes = timed.first().map_or_else(Vec::new, |one| one.lanes());
    let moments = timed.first().map_or_else(Vec::new, |one| one.moments());
    let runs = timed.iter().map(|one| one.series.runs).min().unwrap_or(0);
    let mut note = format!("Mean of {}, in bins of {}.", count_of(runs, "run"), widths(timed));
    if !lanes.is_empty() {
        let of = if timed.len() > 1 { " of the first series" } else { "" };
        note += &format!(" Shading marks the faults{of}.");
    }
    Figure {
        name: context.name(name),
        title,
        x: Axis::new("virtual time since start (s)", Scale::Linear),
        y: Axis::new(label, if timed.len() == 1 { Scale::Linear } else { Scale::Auto }),
        curves: Vec::new(),
        lanes,
        guides: Vec::new(),
        moments,
        note,
        source: context.source_of(&timed.iter().map(|one| one.member).collect::<Vec<_>>()),
        if_empty: "The time series is empty.".to_owned(),
    }
}

/// Lists the bin widths. Groups with longer runs may have wider bins.
fn widths(timed: &[&GroupSeries<'_, '_>]) -> String {
    let mut widths: Vec<u64> = timed.iter().map(|one| one.timeline.bin_ns).collect();
    widths.sort_unstable();
    widths.dedup();
    let texts: Vec<String> = widths.into_iter().map(|width| Nanos(width).to_string()).collect();
    texts.join(" or ")
}

fn messages_by_kind<'a>(
    context: &PlotContext<'a>,
    one: &GroupSeries<'a, '_>,
    groups: usize,
) -> Figure {
    let (name, title) = if groups == 1 {
        ("messages-over-time".to_owned(), "Messages by kind over virtual time".to_owned())
    } else {
        let label = &one.member.label;
        let title = format!("Messages by kind over virtual time: {label}");
        (format!("messages-over-time-{}", slug(label)), title)
    };
    let mut figure = figure(context, &name, title, "messages per second", &[one]);
    let total = |counts: &[u64]| {
        counts.iter().take(one.typical_bins()).copied().fold(0, u64::saturating_add)
    };
    let mut kinds: Vec<(&String, u64, &Vec<u64>)> =
        one.timeline.sent.iter().map(|(kind, counts)| (kind, total(counts), counts)).collect();
    kinds.retain(|(_, total, _)| *total > 0);
    kinds.sort_by(|one, other| other.1.cmp(&one.1).then_with(|| one.0.cmp(other.0)));
    let kept = if kinds.len() > KINDS_MAX { KINDS_MAX - 1 } else { kinds.len() };
    let (kept, rest) = kinds.split_at(kept);
    // Areas differ only in colour. The last colour is that of the other kinds.
    for (slot, (kind, _, counts)) in kept.iter().enumerate() {
        figure.curves.push(one.rate_area((*kind).clone(), Style::of_slot(slot), counts));
    }
    figure.note += " Lost messages count too.";
    if !rest.is_empty() {
        let counts = sum_of(rest.iter().map(|(_, _, counts)| *counts));
        let name = format!("{} other kinds", rest.len());
        let style = Style::REST;
        figure.curves.push(one.rate_area(name, style, &counts));
    }
    figure
}

fn messages<'a>(context: &PlotContext<'a>, timed: &[GroupSeries<'a, '_>]) -> Figure {
    let all: Vec<&GroupSeries<'a, '_>> = timed.iter().collect();
    let title = "Messages of all kinds over virtual time".to_owned();
    let mut figure = figure(context, "messages-over-time", title, "messages per second", &all);
    for one in timed {
        let counts = sum_of(one.timeline.sent.values());
        figure.curves.push(one.rate_curve(one.member.label.clone(), one.member.style, &counts));
    }
    figure
}

fn bytes<'a>(context: &PlotContext<'a>, timed: &[GroupSeries<'a, '_>]) -> Figure {
    let all: Vec<&GroupSeries<'a, '_>> = timed.iter().collect();
    let title = "Bytes sent over virtual time".to_owned();
    let mut figure = figure(context, "bytes-over-time", title, "bytes per second", &all);
    figure.note = sentences([context.whose_bytes(), figure.note]);
    for one in timed {
        let (label, style) = (one.member.label.clone(), one.member.style);
        figure.curves.push(one.rate_curve(label, style, &one.timeline.bytes));
    }
    figure
}

/// Plots throughput by activity (a flow). A single group gets one figure with all flows. Several
/// groups get one figure per flow.
fn flows<'a>(context: &PlotContext<'a>, timed: &[GroupSeries<'a, '_>]) -> Vec<Figure> {
    let all: Vec<&GroupSeries<'a, '_>> = timed.iter().collect();
    let names: VecSet<&String> = timed.iter().flat_map(|one| one.timeline.flows.keys()).collect();
    let label = "bytes per second";
    if let [one] = timed {
        if names.is_empty() {
            return Vec::new();
        }
        let title = "Total throughput by activity over virtual time".to_owned();
        let mut figure = figure(context, "flows-over-time", title, label, &all);
        for (slot, (name, bytes)) in one.timeline.flows.iter().enumerate() {
            figure.curves.push(one.rate_area(name.clone(), Style::of_slot(slot), bytes));
        }
        return vec![figure];
    }
    let of_name = |name: &String| {
        let title = format!("Total throughput over virtual time: {name}");
        let mut figure =
            figure(context, &format!("flow-over-time-{}", slug(name)), title, label, &all);
        for one in timed {
            let bytes = one.timeline.flows.get(name).map_or(&[][..], Vec::as_slice);
            let (label, style) = (one.member.label.clone(), one.member.style);
            figure.curves.push(one.rate_curve(label, style, bytes));
        }
        figure
    };
    names.into_iter().map(of_name).collect()
}

/// Plots completed operations. With one group, shows every outcome. With several groups, shows only
/// successes.
fn operations<'a>(context: &PlotContext<'a>, timed: &[GroupSeries<'a, '_>]) -> Figure {
    let all: Vec<&GroupSeries<'a, '_>> = timed.iter().collect();
    let (title, label) = match timed {
        [_] => ("Completed operations by outcome", "operations per second"),
        _ => ("Successful operations", "operations per second"),
    };
    let mut figure =
        figure(context, "operations-over-time", format!("{title} over virtual time"), label, &all);
    if let [one] = timed {
        for (slot, outcome, name) in [
            (2, "ok", "succeeded"),
            (1, "fail", "failed"),
            (3, "info", "unknown, as after a timeout"),
        ] {
            let counts = one.timeline.operations.get(outcome);
            if let Some(counts) = counts.filter(|counts| counts.iter().any(|count| *count > 0)) {
                let style = Style::of_slot(slot);
                figure.curves.push(one.rate_area(name.to_owned(), style, counts));
            }
        }
    } else {
        for one in timed {
            let counts = one.timeline.operations.get("ok").cloned().unwrap_or_default();
            figure.curves.push(one.rate_curve(one.member.label.clone(), one.member.style, &counts));
        }
    }
    figure
}

/// Plots latency by completion time. With one group, shows p50, p99 and the maximum. With several
/// groups, shows only p99.
fn latency<'a>(context: &PlotContext<'a>, timed: &[GroupSeries<'a, '_>]) -> Figure {
    let all: Vec<&GroupSeries<'a, '_>> = timed.iter().collect();
    let longest = timed.iter().flat_map(|one| &one.timeline.longest).copied().max();
    let unit = Unit::of_time(longest.unwrap_or(0) as f64);
    let title = match timed {
        [_] => "Operation latency over virtual time",
        _ => "Mean per-run p99 latency over virtual time",
    };
    let label = unit.label("latency from intended start");
    let mut figure = figure(context, "latency-over-time", title.to_owned(), &label, &all);
    let curve =
        |one: &GroupSeries<'_, '_>, name: String, style: Style, sums: &[u64], mean: bool| {
            let timeline = one.timeline;
            let point = |(bin, count): (usize, &u64)| {
                let sum = sums.get(bin).copied().unwrap_or(0) as f64;
                let number = if mean { sum / (*count).max(1) as f64 } else { sum };
                Point::new(timeline.middle_s(bin), number / unit.size)
            };
            let bins = timeline
                .latencies
                .iter()
                .enumerate()
                .take(one.typical_bins())
                .filter(|(_, count)| **count > 0);
            let (shape, role) = (Shape::Line, Role::Measured);
            Curve { name, style, shape, role, points: bins.map(point).collect() }
        };
    if let [one] = timed {
        let slot = Style::of_slot;
        let named = |name: &str| name.to_owned();
        let of_runs = |name: &str| match one.series.runs {
            0 | 1 => name.to_owned(),
            _ => format!("{name} of a run, averaged"),
        };
        let timeline = one.timeline;
        figure.curves = vec![
            curve(one, named(&of_runs("p50")), slot(0), &timeline.p50_sum, true),
            curve(one, named(&of_runs("p99")), slot(1), &timeline.p99_sum, true),
            curve(one, named("longest"), slot(7), &timeline.longest, false),
        ];
    } else {
        for one in timed {
            let (label, style) = (one.member.label.clone(), one.member.style);
            figure.curves.push(curve(one, label, style, &one.timeline.p99_sum, true));
        }
    }
    figure.y.scale = Scale::Auto;
    figure.note += " Only successes count.";
    figure
}
