//! The record of a run that was too slow.
//!
//! A run that stalls goes on in a *fast world*, with fast links and disks, to see whether it is
//! really stuck. Its record must describe only the time before that.

use std::time::Duration;

use seedbed_sim::Subject;

use super::output::ViolationPoint;
use super::run_record::RunRecord;
use crate::drive::Run;
use crate::util::text::is_time_measure;

/// If the run was too slow, removes its later times, and returns the place of its stall.
pub(super) fn cut_at_stall(run: &Run<'_>, record: &mut RunRecord) -> Option<ViolationPoint> {
    let stall = run.progress.stall.as_ref().filter(|_| record.is_too_slow())?;
    if let Some(heal_at) = run.injector.heal_at() {
        leave_unfinished(record, stall.time - heal_at);
    }
    Some(ViolationPoint {
        event: stall.event,
        time_ns: stall.time.nanos(),
        host: None,
        subject: Subject::default(),
        is_invariant: false,
        unsynced: Vec::new(),
    })
}

/// Removes the times that end in the fast world, because they describe neither of the two worlds.
/// `stalled_for` is the time from the heal until the world became fast.
fn leave_unfinished(record: &mut RunRecord, stalled_for: Duration) {
    let stalled_ns = stalled_for.as_nanos() as u64;
    record.milestones_after_heal.retain(|_, time_ns| *time_ns < stalled_ns);
    for (_, values) in record.occurrences.iter_mut().filter(|(name, _)| is_time_measure(name)) {
        for value in values {
            *value = value.filter(|time_ns| *time_ns < stalled_ns as f64);
        }
    }
    let unfinished = &mut record.unfinished;
    record.measures.retain(|name, value| {
        let ends_later = is_time_measure(name) && *value >= stalled_ns as f64;
        if ends_later {
            unfinished.push(name.clone());
        }
        !ends_later
    });
}
