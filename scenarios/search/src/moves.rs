//! The moves of a schedule, and simulations that replay them.

use seedbed_format::{Limits, Size};
use seedbed_interface::AnyRun;
use seedbed_run::Interrupt;
use seedbed_run::schedule::{EarlyEnd, Factory, Move, ScheduleStep};
use seedbed_sim::control::{Stop, Taken};

/// Tries out continuations of a schedule.
///
/// Nodes and invariants need not be `Clone`, so each try replays the schedule in a new simulation.
pub(crate) struct Simulator<'a> {
    factory: Factory<'a>,
    /// The moves that are settled.
    pub(crate) schedule: Vec<Move>,
    /// The simulation after `schedule`.
    pub(crate) settled: Box<dyn AnyRun>,
    /// The simulation of the latest try.
    pub(crate) tried: Box<dyn AnyRun>,
    /// Whether tries check the invariants. If not, they can start from a copy of `settled`.
    is_checking: bool,
    /// The steps that tries may still take, including replayed ones.
    steps_left: u64,
    /// The memory that the states of a search may take.
    pub(crate) memory: Size,
    interrupt: Option<Interrupt>,
}

fn boot(factory: Factory<'_>, is_checking: bool) -> Box<dyn AnyRun> {
    let mut run = factory(is_checking);
    run.kernel_mut().schedule_mut().begin();
    run
}

impl<'a> Simulator<'a> {
    pub(crate) fn new(factory: Factory<'a>, limits: &Limits, interrupt: Option<Interrupt>) -> Self {
        let (settled, tried) = (boot(factory, true), boot(factory, true));
        Simulator {
            factory,
            schedule: Vec::new(),
            settled,
            tried,
            is_checking: true,
            steps_left: limits.events,
            memory: limits.memory,
            interrupt,
        }
    }

    pub(crate) fn check_tries(&mut self, is_checking: bool) {
        (self.tried, self.is_checking) = (boot(self.factory, is_checking), is_checking);
    }

    /// Appends a move to the schedule. Returns `None` for an input that is not available.
    pub(crate) fn settle(&mut self, next: Move) -> Result<Option<Taken>, EarlyEnd> {
        let taken = next.perform(self.settled.kernel_mut());
        if taken.is_some() || !matches!(next, Move::Step(_)) {
            self.schedule.push(next);
        }
        match taken {
            Some(taken) if taken.stop != Stop::Idle => Err(EarlyEnd::Stopped),
            taken => Ok(taken),
        }
    }

    /// Runs the schedule and then `steps` in [`Simulator::tried`]. Returns the result of the last
    /// step, or `None` if a step is not available.
    pub(crate) fn attempt(&mut self, steps: &[ScheduleStep]) -> Result<Option<Taken>, EarlyEnd> {
        let is_copied = !self.is_checking
            && self.tried.kernel_mut().schedule_mut().copy_from(self.settled.kernel());
        if !is_copied {
            self.spend(self.schedule.len())?;
            self.replay_schedule();
        }
        self.spend(steps.len())?;
        let mut last = None;
        for step in steps {
            last = step.take(self.tried.kernel_mut());
            if last.is_none() {
                break;
            }
        }
        Ok(last)
    }

    /// Runs the schedule in [`Simulator::tried`]. Walks do not count against `limits.events`.
    pub(crate) fn begin_walk(&mut self) -> Result<(), EarlyEnd> {
        self.check_interrupt()?;
        self.replay_schedule();
        Ok(())
    }

    fn replay_schedule(&mut self) {
        self.tried = boot(self.factory, self.is_checking);
        for step in self.schedule.iter() {
            _ = step.perform(self.tried.kernel_mut());
        }
    }

    fn check_interrupt(&self) -> Result<(), EarlyEnd> {
        match &self.interrupt {
            Some(interrupt) if (interrupt.0)() => Err(EarlyEnd::Interrupted),
            _ => Ok(()),
        }
    }

    pub(crate) fn spend(&mut self, steps: usize) -> Result<(), EarlyEnd> {
        self.check_interrupt()?;
        self.steps_left = self.steps_left.checked_sub(steps as u64).ok_or_else(|| {
            let text = "the search took more steps than `limits.events` allows: raise that limit";
            EarlyEnd::Unknown(text.to_owned())
        })?;
        Ok(())
    }
}
