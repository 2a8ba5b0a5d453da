//! The moves of a schedule, and simulations that replay them.

use std::time::Duration;

use seedbed_interface::AnyRun;
use seedbed_sim::control::{Input, Kernel, Stop, Taken, Value};
use seedbed_sim::rng::Draws;

use crate::format::{Limits, Size};
use crate::run::request::Interrupt;

/// One entry of a schedule.
#[derive(Clone, Debug)]
pub(super) enum Move {
    /// An operator invokes an operation. A later step delivers it.
    Ask(Value),
    /// All messages in flight are lost.
    Lose,
    Step(ScheduleStep),
}

/// An input, with the arguments of `ScheduleDriver::take`.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScheduleStep {
    pub(super) input: Input,
    pub(super) after: Duration,
    pub(super) keeps_copy: bool,
    pub(super) draws: Option<Draws>,
}

impl ScheduleStep {
    pub(super) fn take(&self, kernel: &mut Kernel) -> Option<Taken> {
        let at = kernel.now().saturating_add(self.after);
        kernel.schedule_mut().take(self.input, at, self.keeps_copy, self.draws)
    }
}

impl Move {
    pub(super) fn perform(&self, kernel: &mut Kernel) -> Option<Taken> {
        match self {
            Move::Ask(op) => _ = kernel.operators_mut().ask(op.clone(), None),
            Move::Lose => kernel.schedule_mut().lose_in_flight(),
            Move::Step(step) => return step.take(kernel),
        }
        None
    }
}

/// Why a search ends before its last stage is complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EarlyEnd {
    /// The last step of the schedule violates an invariant or a history check, or reaches a limit
    /// of the kernel. The run reports that when it follows the schedule.
    Stopped,
    /// The property `search` is violated.
    Failed(String),
    /// The search has no verdict.
    Unknown(String),
    /// The caller of the run has interrupted it.
    Interrupted,
}

/// Creates a simulation at time zero. The argument says whether it checks the invariants.
pub(super) type Factory<'a> = &'a dyn Fn(bool) -> Box<dyn AnyRun>;

/// Tries out continuations of a schedule.
///
/// Nodes and invariants need not be `Clone`, so each try replays the schedule in a new simulation.
pub(super) struct Simulator<'a> {
    factory: Factory<'a>,
    /// The moves that are settled.
    pub(super) schedule: Vec<Move>,
    /// The simulation after `schedule`.
    pub(super) settled: Box<dyn AnyRun>,
    /// The simulation of the latest try.
    pub(super) tried: Box<dyn AnyRun>,
    /// Whether tries check the invariants. If not, they can start from a copy of `settled`.
    is_checking: bool,
    /// The steps that tries may still take, including replayed ones.
    steps_left: u64,
    /// The memory that the states of a search may take.
    pub(super) memory: Size,
    interrupt: Option<Interrupt>,
}

fn boot(factory: Factory<'_>, is_checking: bool) -> Box<dyn AnyRun> {
    let mut run = factory(is_checking);
    run.kernel_mut().schedule_mut().begin();
    run
}

impl<'a> Simulator<'a> {
    pub(super) fn new(factory: Factory<'a>, limits: &Limits, interrupt: Option<Interrupt>) -> Self {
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

    pub(super) fn check_tries(&mut self, is_checking: bool) {
        (self.tried, self.is_checking) = (boot(self.factory, is_checking), is_checking);
    }

    /// Appends a move to the schedule. Returns `None` for an input that is not available.
    pub(super) fn settle(&mut self, next: Move) -> Result<Option<Taken>, EarlyEnd> {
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
    pub(super) fn attempt(&mut self, steps: &[ScheduleStep]) -> Result<Option<Taken>, EarlyEnd> {
        let is_copied = !self.is_checking
            && self.tried.kernel_mut().schedule_mut().copy_from(self.settled.kernel());
        if !is_copied {
            self.spend(self.schedule.len())?;
            self.tried = boot(self.factory, self.is_checking);
            for step in self.schedule.iter() {
                _ = step.perform(self.tried.kernel_mut());
            }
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

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), EarlyEnd> {
        if self.interrupt.as_ref().is_some_and(|interrupt| (interrupt.0)()) {
            return Err(EarlyEnd::Interrupted);
        }
        self.steps_left = self.steps_left.checked_sub(steps as u64).ok_or_else(|| {
            let text = "the search took more steps than `limits.events` allows: raise that limit";
            EarlyEnd::Unknown(text.to_owned())
        })?;
        Ok(())
    }
}
