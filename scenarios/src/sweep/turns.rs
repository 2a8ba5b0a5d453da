//! Chooses the next run of a sweep.

use super::plan::{Job, SweepPlan};

/// Hands out the runs of a plan. The unit that has had the least time goes next, so that under a
/// time limit one slow scenario cannot use up the time of the others.
///
/// The choice changes only the order of the runs. Each unit runs its seeds in order.
#[derive(Debug)]
pub(super) struct Turns {
    units: Vec<UnitTurns>,
    /// If false, all runs count as equally long, so the units take turns by seed.
    is_timed: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct UnitTurns {
    /// The number of runs that were handed out.
    started: u64,
    /// The number of those that have finished, and their total time.
    finished: u64,
    seconds: f64,
    is_exhausted: bool,
}

impl UnitTurns {
    /// The time of all started runs, if those in progress take as long as the others.
    fn expected_seconds(&self) -> f64 {
        self.seconds / self.finished.max(1) as f64 * self.started as f64
    }
}

impl Turns {
    pub(super) fn new(plan: &SweepPlan, is_timed: bool) -> Turns {
        Turns { units: vec![UnitTurns::default(); plan.units.len()], is_timed }
    }

    pub(super) fn next(&mut self, plan: &SweepPlan) -> Option<Job> {
        loop {
            let open = self.units.iter_mut().enumerate().filter(|(_, turns)| !turns.is_exhausted);
            let (unit, turns) = open.min_by(|(_, one), (_, other)| {
                let by_time = one.expected_seconds().total_cmp(&other.expected_seconds());
                by_time.then(one.started.cmp(&other.started))
            })?;
            let job = plan.job(unit, turns.started);
            turns.started += 1;
            turns.is_exhausted = job.is_none();
            if job.is_some() {
                return job;
            }
        }
    }

    /// Records the time of a run.
    pub(super) fn finish(&mut self, job: Job, seconds: f64) {
        if self.is_timed {
            self.units[job.unit].finished += 1;
            self.units[job.unit].seconds += seconds;
        }
    }
}
