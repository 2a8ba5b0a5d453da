//! The messages and bytes that hosts have sent each other for the work of a run.
//!
//! A scenario must allow for its slowest seed, so most runs end with a long *idle tail*. It says
//! nothing about the cost of the work, which ends with the kernel's latest activity.

use seedbed_sim::control::TrafficMark;
use seedbed_sim::{SimTime, VecMap};

use super::MeasuredRun;
use super::convergence::has_converged;
use super::counters::count_by_kind;
use super::latency::{ClientMeasure, Demand, NO_SUCCESS};
use crate::faults::Span;
use crate::outcome::RunEnd;
use crate::world::World;

/// What a cost counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    Messages,
    Bytes,
}

/// What a cost is divided by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Per {
    Run,
    Second,
    Operation,
}

/// The value of a cost, or the reason why it has none.
pub(super) fn cost(
    run: &MeasuredRun<'_>,
    demand: &Demand,
    traffic: Traffic,
    per: Per,
) -> Result<f64, &'static str> {
    if *run.end != RunEnd::End || (run.has_stalled && demand.has_pending_request()) {
        return Err("the run ended before its work was done");
    }
    let amount = |mark: &TrafficMark| match traffic {
        Traffic::Messages => mark.messages() as f64,
        Traffic::Bytes => mark.bytes as f64,
    };
    let (start, end) =
        (TrafficMark::default(), TrafficMark::new(run.world.now(), run.world.counts()));
    let work_end = end_of_work(run).unwrap_or(&end);
    Ok(match per {
        Per::Run => amount(work_end),
        Per::Operation => {
            let successes = demand.measure(ClientMeasure::Successes);
            let successes = successes.filter(|count| *count > 0.0).ok_or(NO_SUCCESS)?;
            // The few that remain would be charged with all the heartbeats.
            if demand.is_mostly_lost() {
                return Err("most operations got no answer");
            }
            amount(work_end) / successes
        }
        Per::Second => {
            let success = run.world.first_success();
            let from = success.filter(|mark| demand.started() >= Some(mark.time)).unwrap_or(&start);
            if work_end.time <= from.time {
                return Err("the work took no time");
            }
            (amount(work_end) - amount(from)) / (work_end.time - from.time).as_secs_f64()
        }
    })
}

/// `None` for a run with neither clients nor a heal, all of which counts.
fn end_of_work<'a>(run: &'a MeasuredRun<'_>) -> Option<&'a TrafficMark> {
    let has_known_work = run.injector.has_healed() || !run.world.records().is_empty();
    run.world.latest_activity().filter(|_| has_known_work)
}

/// Whether the run has ended early, or has left its own world for a fast one.
fn is_cut_short(run: &MeasuredRun<'_>) -> bool {
    *run.end != RunEnd::End || run.has_stalled
}

/// The messages of the idle tail, by kind.
pub(super) fn idle_messages(run: &MeasuredRun<'_>) -> VecMap<String, u64> {
    let world: &World = run.world;
    let Some(last) = end_of_work(run).filter(|_| *run.end == RunEnd::End) else {
        return VecMap::new();
    };
    let all = world.counts();
    count_by_kind(
        world.kinds(),
        all.by_kind.iter().zip(&last.by_kind).map(|(all, active)| all - active),
        all.client_requests - last.client_requests,
        all.client_replies - last.client_replies,
    )
}

/// The end of the time series, if the run has healed and settled. The series show the start of each
/// fault, and enough of the idle tail to see its traffic.
pub(crate) fn series_end(run: &MeasuredRun<'_>) -> Option<SimTime> {
    let world = run.world;
    // The clients repeat their final operations only if the hosts were still converging.
    let has_converged = has_converged(run) && world.finals.last_round.is_none();
    let has_settled = run.injector.has_healed() && has_converged && world.clients().have_finished();
    let last = world.latest_activity().filter(|_| has_settled && !is_cut_short(run))?;
    let onsets = run.injector.active.log.spans.iter().filter_map(Span::onset);
    let busy_ns = onsets.fold(last.time, SimTime::max).nanos();
    Some(SimTime::from_nanos(busy_ns.saturating_add(busy_ns / 10)))
}
