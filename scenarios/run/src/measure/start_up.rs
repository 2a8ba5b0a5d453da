//! The beginning of a run, which rates and latencies leave out.
//!
//! The *start-up* lasts until the first operation succeeds. It would otherwise decide the high
//! percentiles of a short run. If a fault makes it long, it is an outage from that fault on.

use std::collections::BTreeSet;
use std::time::Duration;

use seedbed_sim::{NodeId, SimTime, VecMap};

use super::latency::BACKLOG_MAX;
use crate::faults::Span;
use crate::util::timing::{OperationEnd, Timing};

#[derive(Clone, Default)]
pub(super) struct StartUp {
    /// `None` if nothing was due after the first success, as in a run with a single job. The
    /// start-up then cannot be told from the work, and nothing is left out.
    pub(super) end: Option<SimTime>,
    /// Whether a fault has ended it, and not the first success.
    ends_with_outage: bool,
    /// Whether a fault has begun during a long start-up and outlasted it. Nothing then tells how
    /// much of that time was an outage.
    pub(super) is_ambiguous: bool,
    /// The end of each client's own start-up, in which it had to find the right host and to work
    /// off the operations that became due meanwhile.
    settled: VecMap<NodeId, SimTime>,
}

impl StartUp {
    pub(super) fn of(timings: &[Timing], faults: &[Span], load_end: SimTime) -> StartUp {
        let end = find_end(timings, faults);
        let is_ambiguous = end.is_some_and(|end| faults.iter().any(|fault| straddles(fault, end)));
        let ends_with_outage = end.is_some() && end != first_success(timings);
        let settled = ends_of_clients(timings, faults, load_end);
        StartUp { end, ends_with_outage, is_ambiguous, settled }
    }

    /// Whether latencies leave this operation out.
    pub(super) fn includes(&self, timing: &Timing) -> bool {
        // An operation that was in flight when an outage began has waited through it.
        let moment = if self.ends_with_outage { timing.ended } else { timing.due };
        Some(moment) < self.end || Some(&timing.due) < self.settled.get(&timing.client)
    }
}

fn successes(timings: &[Timing]) -> impl Iterator<Item = &Timing> {
    timings.iter().filter(|timing| timing.ending == OperationEnd::Succeeded)
}

fn first_success(timings: &[Timing]) -> Option<SimTime> {
    successes(timings).map(|timing| timing.ended).min()
}

fn find_end(timings: &[Timing], faults: &[Span]) -> Option<SimTime> {
    let success = first_success(timings)?;
    // A fault has held up the first success only if it had to end first. A short one may just have
    // happened during the start-up.
    let start_of_outage = |fault: &Span| {
        let (onset, end) = (fault.onset()?, fault.until(SimTime::MAX));
        let is_long = end <= success && end - onset >= success - end;
        let is_early = end <= success
            && onset.saturating_add(BACKLOG_MAX) < success
            && (end - onset) * 3 >= success - end;
        (is_long || is_early).then_some(onset)
    };
    let outage = faults.iter().filter_map(start_of_outage).min();
    let has_later_work = timings.iter().any(|timing| timing.due >= success);
    has_later_work.then(|| outage.unwrap_or(success))
}

/// Whether an outage begins long before the end of the start-up, and outlasts it. A fault that is
/// there from the beginning is a condition of the run, and no event in it.
fn straddles(fault: &Span, end: SimTime) -> bool {
    let Some(onset) = fault.onset() else { return false };
    fault.kind.causes_outage()
        && onset > SimTime::ZERO
        && onset.saturating_add(BACKLOG_MAX) < end
        && fault.until(SimTime::MAX) > end
}

/// Whether a fault may have delayed this operation more than the later ones. The effects of an
/// outage last beyond its end.
fn may_delay(fault: &Span, timing: &Timing, load_end: SimTime) -> bool {
    if fault.onset().is_none_or(|onset| timing.ended < onset) {
        return false;
    }
    let until = fault.until(SimTime::MAX);
    fault.kind.causes_outage() || (timing.due < until && until < load_end)
}

/// A client has settled once it has succeeded and emptied its queue. If it begins only after the
/// first fault, it has settled with its first write, because any host may serve a read. No fault
/// may have delayed that write. Each rule applies only if most operations remain.
fn ends_of_clients(
    timings: &[Timing],
    faults: &[Span],
    load_end: SimTime,
) -> VecMap<NodeId, SimTime> {
    let first_fault = faults.iter().filter_map(Span::onset).min().unwrap_or(SimTime::MAX);
    let mut found_host = VecMap::new();
    for timing in successes(timings).filter(|timing| timing.ended < first_fault) {
        found_host.entry(timing.client).or_insert(timing.ended);
    }
    let mut without_queue = VecMap::new();
    for &Timing { client, due, sent, .. } in timings {
        let has_host = found_host.get(&client).is_some_and(|found| *found <= due);
        if has_host && sent == due && due < first_fault {
            without_queue.entry(client).or_insert(due);
        }
    }
    // Before the first success of any client, the system itself may be the obstacle.
    let first_success = first_success(timings).unwrap_or(SimTime::MAX);
    let early = timings.iter().filter(|timing| timing.due < first_success);
    let early: BTreeSet<NodeId> = early.map(|timing| timing.client).collect();
    let mut writers = BTreeSet::new();
    for timing in timings {
        let &Timing { client, due, ending, is_read, .. } = timing;
        let is_first_write = !is_read && !client.is_operator() && writers.insert(client);
        if is_first_write
            && ending == OperationEnd::Succeeded
            && !early.contains(&client)
            && !faults.iter().any(|fault| may_delay(fault, timing, load_end))
        {
            found_host.entry(client).or_insert(due.saturating_add(Duration::from_nanos(1)));
        }
    }
    let mut caught_up = found_host.clone();
    caught_up.extend(without_queue);

    let leaves_most = |ends: &VecMap<NodeId, SimTime>| {
        let is_left_out = |timing: &&Timing| Some(&timing.due) < ends.get(&timing.client);
        2 * timings.iter().filter(is_left_out).count() <= timings.len()
    };
    [caught_up, found_host].into_iter().find(leaves_most).unwrap_or_default()
}
