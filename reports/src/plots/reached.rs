//! The share of hosts that have reached a milestone, over virtual time.

use seedbed_scenarios::sweep::{OverTime, Reach};
use seedbed_scenarios::util::histogram::Histogram;
use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape, Style};

use super::context::PlotContext;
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
        let reached: Vec<ReachCurve> = member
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
        if !reached.is_empty() {
            let title = "Share of hosts that have reached a milestone";
            figures.push(figure(context, "hosts-reached", title.to_owned(), &reached));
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
        figure.notes.extend(note.clone());
        figure.source = context.source_of(&timed);
        figures.push(figure);
    }
    figures
}

/// The time until a given share of the hosts reached the milestone. The three times are the p10,
/// p50 and p90 over all runs.
struct Step {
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
    steps: Vec<Step>,
}

impl ReachCurve {
    fn new(name: String, style: Style, series: &OverTime, reach: &Reach) -> ReachCurve {
        let step = |(share, times): (f64, Histogram)| {
            let times = Sample::of_histogram(&times, 1);
            let [early, middle, late] =
                [100, 500, 900].map(|thousandths| times.quantile(thousandths, series.runs));
            Step { share, early, middle, late }
        };
        ReachCurve { name, style, steps: reach.shares().into_iter().map(step).collect() }
    }

    fn times(&self) -> impl Iterator<Item = f64> {
        self.steps.iter().flat_map(|step| [step.early, step.middle, step.late]).flatten()
    }

    /// The highest share reached by `time`. `when` selects the percentile.
    fn share_at(&self, time: f64, when: impl Fn(&Step) -> Option<f64>) -> f64 {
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
            let share = |when: fn(&Step) -> Option<f64>| self.share_at(*time, when);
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
    let mut notes = vec![String::new()];
    let is_seen = |one: &&ReachCurve| one.steps.iter().any(|step| step.middle.is_some());
    let (seen, unseen): (Vec<&ReachCurve>, Vec<&ReachCurve>) = reached.iter().partition(is_seen);
    if !unseen.is_empty() {
        let names: Vec<&str> = unseen.iter().map(|one| one.name.as_str()).collect();
        notes.push(format!("Reached in fewer than half of the runs: {}.", names.join(", ")));
    }
    let curve = |one: &&ReachCurve| Curve {
        name: one.name.clone(),
        style: one.style,
        shape: Shape::Steps,
        role: Role::Measured,
        points: one.points(unit, has_bands),
    };
    let lines = if has_bands {
        "Lines are medians over runs; bands span p10 to p90. Times are accurate to 0.4 %."
    } else {
        "Lines are medians over runs. Times are accurate to 0.4 %."
    };
    notes[0] = lines.to_owned();
    notes.extend(context.sample_note());
    Figure {
        name: context.name(name),
        title,
        x: Axis::new(unit.label("virtual time since start"), Scale::Auto),
        y: Axis::new("share of hosts", Scale::Share),
        curves: seen.iter().map(curve).collect(),
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        notes,
        source: context.source.clone(),
        if_empty: "Fewer than half of the runs reached a milestone on any host.".to_owned(),
    }
}
