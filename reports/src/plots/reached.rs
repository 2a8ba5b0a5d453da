//! The share of hosts that have reached a milestone, over virtual time.

use seedbed_scenarios::run::{OverTime, Reach};
use seedbed_scenarios::util::histogram::Histogram;
use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Curve, Figure, Lane, Point, Role, Scale, Shape, Style};

use super::against::median_and_spread;
use super::context::PlotContext;
use super::over_time::fault_lanes;
use super::titles::sentences;
use super::unit::Unit;

/// With more curves than this, bands would cover each other.
const BANDS_MAX: usize = 3;

/// A single group gets one figure with a curve per milestone. Several groups get one figure per
/// milestone.
pub(super) fn all(context: &PlotContext<'_>) -> Vec<Figure> {
    let (members, note) = context.shown();
    let series = |group: &'_ crate::results::Group| group.spread.series.is_some();
    let timed: Vec<_> = members.into_iter().filter(|member| series(member.group)).collect();
    let mut figures = Vec::new();
    if let [member] = timed.as_slice() {
        let names = member.group.spread.series.iter().flat_map(|series| series.reached.keys());
        let styles = context.milestones.distinct(&names.map(String::as_str).collect::<Vec<_>>());
        let mut reached: Vec<ReachCurve> = member
            .group
            .spread
            .series
            .iter()
            .flat_map(|series| {
                series.reached.iter().map(move |(name, reach)| (series, name, reach))
            })
            .map(|(series, name, reach)| {
                ReachCurve::new(name.clone(), styles.style(name), series, reach)
            })
            .collect();
        // One of two equal curves would hide the other.
        reached.reverse();
        reached.dedup_by(|one, other| one.steps == other.steps);
        if let [only] = &mut reached[..] {
            only.style = Style::of_slot(0);
        }
        if !reached.is_empty() {
            let milestone = if let [only] = &reached[..] { &only.name } else { "a milestone" };
            let title = format!("Share of hosts that have reached {milestone}");
            let mut figure = figure(context, "hosts-reached", title, &reached);
            add_faults(&mut figure, fault_lanes(member), &reached);
            figures.push(figure);
        }
        return figures;
    }
    let mut names: Vec<&str> = Vec::new();
    let all = timed.iter().flat_map(|member| &member.group.spread.series);
    for name in all.flat_map(|series| series.reached.keys()) {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    for name in names {
        let reached = timed.iter().filter_map(|member| {
            let series = member.group.spread.series.as_ref()?;
            let reach = series.reached.get(name)?;
            Some(ReachCurve::new(member.label.clone(), member.style, series, reach))
        });
        let reached: Vec<ReachCurve> = reached.collect();
        let title = format!("Share of hosts that have reached {name}");
        let mut figure = figure(context, &format!("hosts-reached-{name}"), title, &reached);
        figure.note = sentences([figure.note].into_iter().chain(note.clone()));
        figure.source = context.source_of(&timed);
        figures.push(figure);
    }
    figures
}

/// Shows the faults that began before the median run had reached its last host.
fn add_faults(figure: &mut Figure, lanes: Vec<Lane>, reached: &[ReachCurve]) {
    let last_ns = reached.iter().flat_map(ReachCurve::times).fold(0.0, f64::max);
    let medians = reached.iter().flat_map(|curve| &curve.steps).filter_map(|step| step.middle);
    let median_ns = medians.fold(0.0, f64::max);
    let unit = Unit::of_time(last_ns);
    for mut lane in lanes {
        lane.spans.retain(|span| span.from * 1e9 < median_ns);
        for span in &mut lane.spans {
            span.from = span.from * 1e9 / unit.size;
            span.until = (span.until * 1e9).min(last_ns) / unit.size;
        }
        if !lane.spans.is_empty() {
            figure.x.scale = Scale::Linear;
            figure.lanes.push(lane);
        }
    }
}

/// The time until a given share of the hosts reached the milestone. The three times are the p10,
/// p50 and p90 over all runs.
#[derive(PartialEq)]
struct ShareTimes {
    share: f64,
    /// In nanoseconds, or `None` if too few runs reached this share.
    early: Option<f64>,
    middle: Option<f64>,
    late: Option<f64>,
}

/// The data for one curve.
struct ReachCurve {
    name: String,
    style: Style,
    steps: Vec<ShareTimes>,
}

impl ReachCurve {
    fn new(name: String, style: Style, series: &OverTime, reach: &Reach) -> ReachCurve {
        let step = |(share, times): (f64, Histogram)| {
            let times = Sample::of_histogram(&times, 1);
            let [early, middle, late] =
                [100, 500, 900].map(|thousandths| times.quantile(thousandths, series.runs));
            ShareTimes { share, early, middle, late }
        };
        ReachCurve { name, style, steps: reach.shares().into_iter().map(step).collect() }
    }

    fn times(&self) -> impl Iterator<Item = f64> {
        self.steps.iter().flat_map(|step| [step.early, step.middle, step.late]).flatten()
    }

    /// The highest share reached by `time`. `when` selects the percentile.
    fn share_at(&self, time: f64, when: impl Fn(&ShareTimes) -> Option<f64>) -> f64 {
        let reached = self.steps.iter().filter(|step| when(step).is_some_and(|at| at <= time));
        reached.map(|step| step.share).fold(0.0, f64::max)
    }

    /// A point for each time at which the median or an edge of the band rises.
    fn points(&self, unit: Unit, has_band: bool) -> Vec<Point> {
        let mut times: Vec<f64> = if has_band {
            self.times().collect()
        } else {
            self.steps.iter().filter_map(|step| step.middle).collect()
        };
        times.sort_by(f64::total_cmp);
        times.dedup();
        let point = |time: &f64| {
            let share = |when: fn(&ShareTimes) -> Option<f64>| self.share_at(*time, when);
            let band = (share(|step| step.late), share(|step| step.early));
            let y = share(|step| step.middle);
            Point { x: time / unit.size, y, band: has_band.then_some(band) }
        };
        times.iter().map(point).collect()
    }
}

fn figure(context: &PlotContext<'_>, name: &str, title: String, reached: &[ReachCurve]) -> Figure {
    let last = reached.iter().flat_map(ReachCurve::times).fold(0.0, f64::max);
    let unit = Unit::of_time(last);
    let has_bands = reached.len() <= BANDS_MAX;
    let series = context.members.iter().filter_map(|member| member.group.spread.series.as_ref());
    let runs = series.map(|series| series.runs).min().unwrap_or(0);
    let mut note = if has_bands { median_and_spread(runs) } else { "Medians." }.to_owned();
    let is_seen = |one: &&ReachCurve| one.steps.iter().any(|step| step.middle.is_some());
    let (seen, unseen): (Vec<&ReachCurve>, Vec<&ReachCurve>) = reached.iter().partition(is_seen);
    if !unseen.is_empty() {
        let names: Vec<&str> = unseen.iter().map(|one| one.name.as_str()).collect();
        note += &format!(" Reached in fewer than half of the runs: {}.", names.join(", "));
    }
    let curve = |one: &&ReachCurve| Curve {
        name: one.name.clone(),
        style: one.style,
        shape: Shape::Steps,
        role: Role::Measured,
        points: one.points(unit, has_bands),
    };
    Figure {
        name: context.name(name),
        title,
        x: Axis::new(unit.label("virtual time since start"), Scale::Auto),
        y: Axis::new("share of hosts", Scale::Share),
        curves: seen.iter().map(curve).collect(),
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note,
        source: context.source.clone(),
        if_empty: "Fewer than half of the runs reached a milestone on any host.".to_owned(),
    }
}
