//! The times at which the injector must act.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use seedbed_format::{Every, Nanos, QuietPeriod};
use seedbed_sim::control::HoldId;
use seedbed_sim::{NodeId, SimTime};

use super::firing::Firing;
use super::rare_events::Strike;
use crate::world::World;

/// A scheduled action.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Fire a fault. Its selector is retried until `deadline`.
    Fire { fault_id: usize, deadline: SimTime },
    /// The next firing of a repeated fault.
    Repeat { fault_id: usize, every: Every, fired: u64 },
    /// The next step of a sequence.
    Step { fault_id: usize, step: usize, deadline: Option<SimTime> },
    /// Fire a random fault.
    Draw { draw: usize, deadline: SimTime },
    /// Fire a random fault whose event has occurred.
    Strike(Strike),
    /// End a fault whose duration is over.
    Release { active: u64 },
    /// Stop waiting for a crash point.
    GiveUp { hold: HoldId },
    /// Restart the next host of a rolling restart.
    Roll { firing: Firing, hosts: VecDeque<NodeId> },
    /// Start the next phase of a fault.
    Phases { active: u64 },
    /// Assign link priorities. Assignments are numbered from 0.
    Prioritize(u32),
    /// Begin a quiet period.
    Quiet(QuietPeriod),
    /// End the quiet period, if the clients have their answers.
    CheckProgress,
    /// The final heal.
    Heal,
}

/// An entry of the agenda.
pub(super) struct Scheduled {
    pub(super) at: SimTime,
    pub(super) action: Action,
}

/// The scheduled actions, each of which has a wake-up in the kernel.
#[derive(Default)]
pub(super) struct Agenda {
    /// By the tag of their wake-up.
    entries: BTreeMap<u64, Scheduled>,
    /// The time from which the scenario counts the times of its faults.
    pub(super) origin: SimTime,
    /// `None` until the faults start, and in a scenario without a heal.
    pub(super) heal_at: Option<SimTime>,
}

impl Agenda {
    pub(super) fn schedule(&mut self, world: &mut World, at: SimTime, action: Action) {
        self.entries.insert(world.schedule_wake(at), Scheduled { at, action });
    }

    /// Removes the action whose wake-up has come. It is `None` if the action was cancelled, or if
    /// the tag belongs to someone else.
    pub(super) fn take(&mut self, tag: u64) -> Option<Action> {
        self.entries.remove(&tag).map(|entry| entry.action)
    }

    /// Removes all actions, and returns them in the order in which they were scheduled.
    pub(super) fn take_all(&mut self) -> Vec<Scheduled> {
        std::mem::take(&mut self.entries).into_values().collect()
    }

    pub(super) fn cancel(&mut self, is_chosen: impl Fn(&Action) -> bool) {
        self.entries.retain(|_, entry| !is_chosen(&entry.action));
    }

    /// Whether the active fault with this number will end by itself.
    pub(super) fn will_release(&self, number: u64) -> bool {
        let mut actions = self.entries.values().map(|entry| &entry.action);
        actions.any(|action| matches!(action, Action::Release { active } if *active == number))
    }

    /// Moves the origin and the heal. Returns whether the heal has a new time.
    pub(super) fn delay_by(&mut self, time: Duration) -> bool {
        self.origin = self.origin.saturating_add(time);
        self.heal_at = self.heal_at.map(|at| at.saturating_add(time));
        self.heal_at.is_some() && !time.is_zero()
    }

    /// Converts a time of the scenario's faults into a time of the run.
    pub(super) fn time_of(&self, offset: Nanos) -> SimTime {
        self.origin.saturating_add(offset.duration())
    }

    /// The inverse of [`Agenda::time_of`].
    pub(super) fn offset_of(&self, time: SimTime) -> Nanos {
        Nanos(time.nanos().saturating_sub(self.origin.nanos()))
    }
}
