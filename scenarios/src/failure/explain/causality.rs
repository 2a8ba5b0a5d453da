//! Finds the point of no return of a failing run.
//!
//! The run is replayed up to some time, and then continued with many other seeds. The share of
//! these continuations that still fail shows how likely the failure was at that time. A jump in the
//! share marks a decisive event.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use seedbed_sim::VecMap;
use seedbed_sim::rng::mix;
use serde::Serialize;

use crate::failure::explain::ExplainedRun;
use crate::format::{Nanos, Reseed, Scenario};
use crate::load::{Runner, Unit};
use crate::run::{RunOptions, RunOutput};
use crate::util::threads::parallel_for;

/// The number of equal intervals into which the search first splits the events before the failure.
/// Bisection then locates the jump.
const SPREAD: usize = 8;
/// The maximum number of sampled times.
pub const MOMENTS_MAX: usize = 32;
/// By default, all continuations together have about this many events at most.
const EVENTS_MAX: u64 = 50_000_000;
/// The range of the default number of continuations. Fewer cannot show a significant rise.
const FUTURES_MIN: u64 = 10;
const FUTURES_MAX: u64 = 50;

/// The number of continuations from each sampled time that suits a run of this many events.
#[must_use]
pub fn default_futures(events: u64) -> u32 {
    (EVENTS_MAX / MOMENTS_MAX as u64 / events.max(1)).clamp(FUTURES_MIN, FUTURES_MAX) as u32
}

/// Options of [`causality`].
#[derive(Clone, Copy, Debug)]
pub struct CausalityOptions {
    /// The number of continuations from each sampled time.
    pub futures: u32,
    /// The number of threads.
    pub jobs: usize,
}

/// The probability of a failure over the course of a run.
#[derive(Clone, Debug, Serialize)]
pub struct Causality {
    /// The number of continuations from each sampled time.
    pub futures: u32,
    /// Each sampled time in nanoseconds, with the number of continuations that failed the same way.
    pub failed: Vec<(u64, u32)>,
    /// The steepest rise in failures. `None` if the rise was gradual.
    pub jump: Option<Jump>,
    /// The shortest sampled interval in which the failure rate rose by 50 percentage points.
    pub most: Option<(u64, u64)>,
}

/// An instant at which the failure became significantly more likely.
#[derive(Clone, Debug, Serialize)]
pub struct Jump {
    /// The virtual time, in nanoseconds.
    pub at_ns: u64,
    /// The numbers of failing continuations just before and just after this instant.
    pub failed: (u32, u32),
    /// Descriptions of the events at this instant. Includes only the failure's causal past.
    pub events: Vec<String>,
}

/// Finds the point of no return of an explained failure.
#[must_use]
pub fn causality(
    runs: &dyn Runner,
    unit: &Unit,
    explained: &ExplainedRun,
    options: CausalityOptions,
) -> Option<Causality> {
    let ExplainedRun { output, graph, explanation, .. } = explained;
    let past = || (0..graph.events.len()).filter(|event| explanation.past[*event]);
    let mut times: Vec<u64> = past().map(|event| graph.events[event].time_ns).collect();
    times.extend([0, explanation.time_ns + 1]);
    times.sort_unstable();
    times.dedup();
    let mut known: VecMap<usize, u32> = VecMap::new();
    let look = |place: usize, known: &mut VecMap<usize, u32>| {
        let count = || still_failing(runs, unit, output, times[place], options);
        known.entry(place).or_insert_with(count);
    };
    for step in 0..=SPREAD {
        look((times.len() - 1) * step / SPREAD, &mut known);
    }
    while let Some((before, after)) = steepest(&known)
        && after - before > 1
        && known.len() < MOMENTS_MAX
    {
        look(before.midpoint(after), &mut known);
    }
    let (before, after) = steepest(&known)?;
    let (at_ns, rise) = (times[before], (known[&before], known[&after]));
    let jumps = after - before == 1 && is_significant(rise, options.futures);
    let jump = jumps.then(|| Jump {
        at_ns,
        failed: rise,
        events: past()
            .filter(|index| graph.events[*index].time_ns == at_ns)
            .map(|index| graph.sentence(index))
            .collect(),
    });
    let failed: VecMap<u64, u32> =
        known.iter().map(|(place, count)| (times[*place], *count)).collect();
    let most = shortest_half_rise(&failed, options.futures);
    Some(Causality { futures: options.futures, failed: failed.into_iter().collect(), jump, most })
}

/// Whether a rise exceeds three standard deviations of the worst-case sampling noise.
fn is_significant((before, after): (u32, u32), futures: u32) -> bool {
    let rise = u64::from(after.saturating_sub(before));
    2 * rise * rise > 9 * u64::from(futures)
}

/// The shortest interval in which the failure rate rose by 50 percentage points.
fn shortest_half_rise(failed: &VecMap<u64, u32>, futures: u32) -> Option<(u64, u64)> {
    let after = |(from, before): (&u64, &u32)| {
        let later = failed.range(from..);
        let half = later.into_iter().find(|(_, count)| **count >= before + futures.div_ceil(2))?;
        Some((*from, *half.0))
    };
    failed.iter().filter_map(after).min_by_key(|(from, until)| until - from)
}

/// The adjacent samples with the greatest rise. In a tie the last pair wins, because it is closest
/// to the failure.
fn steepest(known: &VecMap<usize, u32>) -> Option<(usize, usize)> {
    let pairs = known.iter().zip(known.iter().skip(1));
    let rise = |(before, after): &((&usize, &u32), (&usize, &u32))| {
        i64::from(*after.1) - i64::from(*before.1)
    };
    pairs.max_by_key(rise).map(|((before, _), (after, _))| (*before, *after))
}

/// Counts the continuations from `at_ns` that violate the same property as the original run.
fn still_failing(
    runs: &dyn Runner,
    unit: &Unit,
    output: &RunOutput,
    at_ns: u64,
    options: CausalityOptions,
) -> u32 {
    let failed = AtomicU32::new(0);
    parallel_for(options.jobs, options.futures as usize, &|number| {
        let mut scenario = Scenario::clone(&unit.scenario);
        // Drop the later reseeds. They would switch all continuations to the same seed.
        scenario.reseeds.retain(|reseed| reseed.at.0 < at_ns);
        let other = mix(output.record.seed, number as u64 + 1) as u32;
        scenario.reseeds.push(Reseed { at: Nanos(at_ns), seed: other });
        let unit = Unit { scenario: Arc::new(scenario), ..unit.clone() };
        let record = runs.run(&unit, output.record.seed, &RunOptions::default()).record;
        let fails = record.is_kept() && record.property == output.record.property;
        failed.fetch_add(u32::from(fails), Ordering::Relaxed);
        true
    });
    failed.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steepest_rise_is_between_neighbours() {
        let known = VecMap::from([(0, 2), (5, 3), (9, 40), (12, 38), (20, 50)]);
        assert_eq!(steepest(&known), Some((5, 9)));
        assert_eq!(steepest(&VecMap::from([(0, 1), (4, 3), (9, 5)])), Some((4, 9)));
        assert_eq!(steepest(&VecMap::from([(0, 1)])), None);
    }

    #[test]
    fn significant_and_gradual_rises_are_found() {
        assert!(is_significant((10, 26), 50) && !is_significant((10, 25), 50));
        assert!(!is_significant((25, 10), 50));
        let failed = VecMap::from([(0, 2), (50, 5), (70, 20), (80, 31), (100, 50)]);
        assert_eq!(shortest_half_rise(&failed, 50), Some((50, 80)));
        assert_eq!(shortest_half_rise(&VecMap::from([(0, 30), (9, 50)]), 50), None);
    }
}
