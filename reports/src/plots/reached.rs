//! The share of hosts that have reached a milestone, over the time since the first of them did.

use seedbed_scenarios::VecSet;
use seedbed_scenarios::run::{OverTime, Reach};
use seedbed_scenarios::util::histogram::Histogram;
use seedbed_scenarios::util::sample::Sample;

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape, Style};
use crate::results::Group;

use super::against::median_and_spread;
use super::context::{Member, PlotContext, count_of};
use super::titles::sentences;
use super::unit::Unit;

/// With more curves than this, bands would cover each other.
const BANDS_MAX: usize = 3;
/// With more points than this, a grid of several fields shows only one value of its first field.
const POINTS_MAX: usize = 6;
/// With more hosts than this, the first doublings lie too low on a linear axis to be seen.
const LINEAR_HOSTS_MAX: u64 = 20;

/// The plot of the milestones that the protocols mark as the convergence of one host. A large
/// cluster gets a second plot, of its doublings. Empty if they mark none, or if no run has series.
pub(super) fn convergence(context: &PlotContext<'_>) -> Vec<Figure> {
    let marked = |member: &Member<'_>| {
        let Group { source, spread, .. } = member.group;
        let all = context.sources[*source].convergence.get(&spread.protocol);
        all.map_or(&[][..], |all| &all.of_hosts)
    };
    let (members, left_out) = comparable_members(context);
    let (members, unmarked): (Vec<_>, Vec<_>) =
        members.into_iter().partition(|member| !marked(member).is_empty());
    let unmarked = VecSet::from_iter(unmarked.iter().map(|member| &member.group.spread.protocol));
    let unmarked =
        unmarked.into_iter().map(|protocol| format!("There is no such curve for {protocol}."));
    let (mut reached, mut meanings) = (Vec::new(), Vec::new());
    for member in &members {
        let Some(series) = &member.group.spread.series else { continue };
        for (name, about) in marked(member) {
            let mut curve = ReachCurve::new(member.label.clone(), member.style, series, name);
            if marked(member).len() > 1 {
                curve.name = format!("{name} {}", member.label).trim().to_owned();
                curve.style = Style::of_slot(reached.len());
            }
            reached.push(curve);
            if !meanings.contains(&about.as_str()) {
                meanings.push(about);
            }
        }
    }
    if reached.is_empty() {
        return Vec::new();
    }
    let mut figure = figure(context, "hosts-reached", "Hosts reached over time".into(), &reached);
    let meaning = format!("Reached means that {}.", meanings.join(", or that "));
    figure.note = sentences([meaning, figure.note].into_iter().chain(left_out).chain(unmarked));
    figure.source = context.source_of(&Vec::from_iter(&members));
    let doublings = doublings(context, &figure, &reached);
    [figure].into_iter().chain(doublings).collect()
}

/// The curves of `shares` as numbers of hosts, on an axis with a tick at each doubling.
fn doublings(context: &PlotContext<'_>, shares: &Figure, reached: &[ReachCurve]) -> Option<Figure> {
    let most = reached.iter().map(|curve| curve.hosts).max()?;
    if most <= LINEAR_HOSTS_MAX {
        return None;
    }
    let mut figure = shares.clone();
    for (curve, ReachCurve { hosts, .. }) in figure.curves.iter_mut().zip(reached) {
        let count = |share: f64| (share * *hosts as f64).round();
        for point in &mut curve.points {
            point.y = count(point.y);
            point.band = point.band.map(|(low, high)| (count(low), count(high)));
        }
    }
    if figure.curves.iter().flat_map(|curve| &curve.points).all(|point| point.y < 2.0) {
        return None;
    }
    let powers = (0..=most.ilog2()).map(|power| (1_u64 << power) as f64);
    figure.y = Axis::new("hosts reached", Scale::Marked(powers.collect()));
    figure.name = context.name("hosts-reached-doublings");
    figure.title = "Doublings of the hosts reached".to_owned();
    figure.note += " Steady doubling is a straight line.";
    Some(figure)
}

/// The points whose curves one plot can tell apart, and a note if others are left out.
fn comparable_members<'a>(context: &PlotContext<'a>) -> (Vec<Member<'a>>, Option<String>) {
    let is_crowded = context.members.len() > POINTS_MAX && context.varied.len() > 1;
    if let Some(path) = context.main_field().filter(|_| is_crowded)
        && let Some(last) = context.values_of(path).pop()
    {
        let mut members = context.members.clone();
        members.retain(|member| member.group.spread.point.get(path) == Some(last));
        for member in &mut members {
            // Each curve looks as it does in the plots against that field.
            member.style = context.label_styles.style(&member.label_without(path));
        }
        let note = format!("Only the points with {} are shown.", context.value_name(path, last));
        return (members, Some(note));
    }
    let (members, note) = context.shown();
    (members.into_iter().cloned().collect(), note)
}

/// The plots of [`convergence`], if there are any. Otherwise a single group gets one figure with a
/// curve per milestone, and several groups get one figure per milestone.
pub(super) fn all(context: &PlotContext<'_>) -> Vec<Figure> {
    let figures = convergence(context);
    if !figures.is_empty() {
        return figures;
    }
    let (members, left_out) = comparable_members(context);
    let timed: Vec<(&Member<'_>, &OverTime)> = members
        .iter()
        .filter_map(|member| Some((member, member.group.spread.series.as_ref()?)))
        .collect();
    let names = timed.iter().flat_map(|(_, series)| series.reached.keys().map(String::as_str));
    let names = Vec::from_iter(VecSet::from_iter(names));
    if let ([(_, series)], [_, ..]) = (&timed[..], &names[..]) {
        let styles = context.milestones.distinct(&names);
        let curve =
            |name: &&str| ReachCurve::new((*name).to_owned(), styles.style(name), series, name);
        let reached: Vec<ReachCurve> = names.iter().map(curve).collect();
        let title = "Share of hosts that have reached each milestone".to_owned();
        return vec![figure(context, "hosts-reached", title, &reached)];
    }
    let of_milestone = |name: &&str| {
        let curve = |(member, series): &(&Member<'_>, &OverTime)| {
            ReachCurve::new(member.label.clone(), member.style, series, name)
        };
        let reached: Vec<ReachCurve> = timed.iter().map(curve).collect();
        let title = format!("Share of hosts that have reached {name}");
        let mut figure = figure(context, &format!("hosts-reached-{name}"), title, &reached);
        figure.note = sentences([figure.note].into_iter().chain(left_out.clone()));
        figure.source = context.source_of(&Vec::from_iter(&members));
        figure
    };
    names.iter().map(of_milestone).collect()
}

/// The time until a given share of the hosts reached the milestone. The three times are the p10,
/// p50 and p90 over all runs.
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
    /// The number of hosts that make a share of 1.
    hosts: u64,
    steps: Vec<ShareTimes>,
}

impl ReachCurve {
    fn new(name: String, style: Style, series: &OverTime, milestone: &str) -> ReachCurve {
        let reach = series.reached.get(milestone);
        let hosts = reach.map_or(1, Reach::hosts);
        let step = |(level, times): (u64, Histogram)| {
            let times = Sample::of_histogram(&times, 1);
            let [early, middle, late] =
                [100, 500, 900].map(|thousandths| times.quantile(thousandths, series.runs));
            ShareTimes { share: level as f64 / hosts as f64, early, middle, late }
        };
        let levels = reach.map(Reach::times_by_level).unwrap_or_default();
        ReachCurve { name, style, hosts, steps: levels.into_iter().map(step).collect() }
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
        if self.steps.iter().all(|step| step.middle.is_none()) {
            return Vec::new();
        }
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
    let medians = reached.iter().flat_map(|curve| &curve.steps).filter_map(|step| step.middle);
    let unit = Unit::of_time(medians.fold(0.0, f64::max));
    let has_bands = reached.len() <= BANDS_MAX;
    let series = context.members.iter().filter_map(|member| member.group.spread.series.as_ref());
    let runs = series.map(|series| series.runs).min().unwrap_or(0);
    let statistic = if has_bands { median_and_spread(runs) } else { "Medians." };
    let note = format!("{statistic} Each curve is from {}.", count_of(runs, "run"));
    let curve = |one: &ReachCurve| Curve {
        name: one.name.clone(),
        style: one.style,
        shape: Shape::Steps,
        role: Role::Measured,
        points: one.points(unit, has_bands),
    };
    Figure {
        name: context.name(name),
        title,
        // A logarithmic axis would distort the S of an epidemic.
        x: Axis::new(unit.label("time since the first host was reached"), Scale::Linear)
            .rounded(true),
        y: Axis::new("share of hosts", Scale::Share),
        curves: reached.iter().map(curve).collect(),
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note,
        source: context.source.clone(),
        if_empty: "Fewer than half of the runs reached a milestone on any host.".to_owned(),
    }
}
