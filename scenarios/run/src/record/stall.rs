//! The record of a run that has stalled.
//!
//! A run that stalls goes on in a *fast world*, with fast links and disks, to see whether it is
//! really stuck. Its figures must describe only the time before that.

use seedbed_sim::Subject;

use super::output::ViolationPoint;
use super::run_record::RunRecord;
use crate::drive::Run;
use crate::measure::Measurements;

/// Gives a run that has stalled the figures of that moment. If the run was only too slow, returns
/// the place of its stall.
pub(super) fn cut_at_stall(run: &Run<'_>, record: &mut RunRecord) -> Option<ViolationPoint> {
    let stall = run.progress.stall.as_ref()?;
    use_figures(record, &stall.measured);
    if let Some(heal_at) = run.injector.heal_at() {
        let stalled_ns = stall.time.nanos().saturating_sub(heal_at.nanos());
        record.milestones_after_heal.retain(|_, time_ns| *time_ns < stalled_ns);
    }
    record.is_too_slow().then(|| ViolationPoint {
        event: stall.event,
        time_ns: stall.time.nanos(),
        host: None,
        subject: Subject::default(),
        is_invariant: false,
        unsynced: Vec::new(),
    })
}

fn use_figures(record: &mut RunRecord, measured: &Measurements) {
    record.measures.clone_from(&measured.measures);
    record.unfinished.clone_from(&measured.unfinished);
    record.absent.clone_from(&measured.absent);
    record.timed_out.clone_from(&measured.timed_out);
    record.occurrences.clone_from(&measured.occurrences);
    // All later messages belong to the idle tail.
    record.messages.idle_by_kind.clear();
    for (kind, sent) in &record.messages.by_kind {
        let earlier = measured.messages.by_kind.get(kind).copied().unwrap_or(0);
        let idle_earlier = measured.messages.idle_by_kind.get(kind).copied().unwrap_or(0);
        let idle = sent - earlier + idle_earlier;
        if idle > 0 {
            record.messages.idle_by_kind.insert(kind.clone(), idle);
        }
    }
}
