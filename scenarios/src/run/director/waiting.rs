//! Faults that take effect later than they are placed: a crash that waits for its moment, a slow
//! processor that has not made any handler slower yet. They are counted when the kernel reports the
//! effect.

use std::time::Duration;

use seedbed_sim::{Fault, HoldId, NodeId, SimTime};

use super::holds::Hold;
use super::hosts::grip_crash;
use super::{Action, Director, Fired, Firing, PATIENCE};
use crate::run::build::duration;
use crate::run::world::World;

/// How long a drawn crash waits for a write to fall into. Where none comes it strikes all the same:
/// not every protocol writes, and no seed is without faults by accident.
pub(super) const WRITE_PATIENCE: Duration = Duration::from_millis(100);

/// A fault whose effect is to come.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    firing: Firing,
    text: String,
    /// The entry among the faults that hold something.
    active: u64,
    /// The host that will be down, if it is a crash.
    crashes: Option<NodeId>,
}

impl Director {
    /// Waits for the effect of the fault that was taken last.
    pub(super) fn await_effect(&mut self, firing: &Firing, world: &mut World) {
        let active = self.activated;
        let text = self.active[&active].text.clone();
        for (id, hold) in self.active[&active].holds.clone().into_values() {
            let crashes = hold.host.filter(|_| matches!(hold.fault, Fault::CrashAt(..)));
            let waiting = Waiting { firing: *firing, text: text.clone(), active, crashes };
            self.waiting.insert(id, waiting);
            if crashes.is_some() {
                let patience = if firing.is_drawn { WRITE_PATIENCE } else { PATIENCE };
                self.schedule(world, world.now() + patience, Action::GiveUp { hold: id });
            }
        }
    }

    /// The kernel says that a fault which waited has taken effect.
    pub(crate) fn on_struck(&mut self, hold: HoldId, world: &mut World) {
        // A heal may have been faster.
        let Some(Waiting { firing, text, active, crashes }) = self.waiting.remove(&hold) else {
            return;
        };
        // Of several hosts that one firing strikes only the first counts.
        let number = Some((firing.leaf, firing.number));
        if self.counted != number {
            self.counted = number;
            self.count(&firing);
        }
        self.tell_drawn(&firing, &text, world);
        let Some(host) = crashes else { return };
        let for_how_long = firing.lasts.map(|time| format!(" for {time}")).unwrap_or_default();
        world.trace_fault(firing.kind, &format!("{text} strikes{for_how_long}"));
        if let Some(active) = self.active.get_mut(&active) {
            active.since = world.now();
            active.holds.clear();
            active.insert((hold, Hold::of_host(host, Fault::Crash(host, None))));
        }
        if let Some(time) = firing.lasts {
            self.schedule(world, world.now() + duration(time), Action::Release { active });
        }
    }

    /// The moment of a crash has not come. A drawn one strikes without it.
    pub(super) fn give_up(&mut self, hold: HoldId, world: &mut World) {
        let Some(Waiting { firing, text, active, crashes }) = self.waiting.remove(&hold) else {
            return;
        };
        // What no longer holds has been healed.
        if self.forget(active, world.now()).is_none() {
            return;
        }
        world.release(hold);
        if !firing.is_drawn {
            return world.trace_fault(firing.kind, &format!("{text} in vain"));
        }
        let grip = grip_crash(crashes.as_slice(), None);
        let text = grip.text.clone();
        if self.take(&firing, grip, world) == Fired::Took {
            self.count(&firing);
            self.tell_drawn(&firing, &text, world);
        }
    }

    /// Everything heals: crashes that wait for their moment are released.
    pub(super) fn call_off(&mut self, world: &mut World) {
        for (hold, waiting) in std::mem::take(&mut self.waiting) {
            if waiting.crashes.is_some() {
                self.forget(waiting.active, world.now());
                world.release(hold);
            }
        }
    }

    /// Whether there is time for a drawn crash to wait before everything heals.
    pub(super) fn has_patience(&self, now: SimTime) -> bool {
        self.heal_at.is_none_or(|heal_at| now + WRITE_PATIENCE < heal_at)
    }

    /// The hosts on which a crash waits for its moment.
    pub(super) fn awaited_crashes(&self) -> Vec<NodeId> {
        self.waiting.values().filter_map(|waiting| waiting.crashes).collect()
    }
}
