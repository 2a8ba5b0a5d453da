//! Faults that take effect some time after their injection. A crash may wait for its crash point,
//! and a slow CPU has no effect until a handler runs. They are counted when the kernel reports the
//! effect.

use std::time::Duration;

use seedbed_sim::control::{CrashTiming, HoldId, KernelFault};
use seedbed_sim::{CrashModel, NodeId, SimTime};

use super::holds::Hold;
use super::hosts::target_crash;
use super::{Action, FaultInjector, FireResult, Firing, SELECTOR_TIMEOUT};
use crate::setup::build::duration;
use crate::world::World;

/// The time that a random crash waits for a write. After that the host crashes anyway, because some
/// protocols never write.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_millis(100);

/// An injected fault that has not taken effect yet.
#[derive(Clone, Debug)]
pub(super) struct PendingFault {
    firing: Firing,
    text: String,
    /// The key in `FaultInjector::active`.
    active: u64,
    /// The host that will be down, if it is a crash.
    crashes: Option<NodeId>,
    /// The model of that crash.
    model: Option<CrashModel>,
    /// Whether the crash waits for a numbered point. It then waits until the heal, and does not
    /// change the random faults meanwhile.
    is_numbered: bool,
}

impl FaultInjector {
    /// Waits for the effect of the most recently activated fault.
    pub(super) fn await_effect(&mut self, firing: &Firing, world: &mut World) {
        let active = self.activated;
        let text = self.active[&active].text.clone();
        for (id, hold) in self.active[&active].holds.clone().into_values() {
            let (crashes, model) = match hold.fault {
                KernelFault::CrashAt(host, point) => (Some(host), point.model),
                _ => (None, None),
            };
            let is_numbered = matches!(
                hold.fault,
                KernelFault::CrashAt(_, point) if matches!(point.at, CrashTiming::Point(_))
            );
            let text = text.clone();
            let waiting =
                PendingFault { firing: *firing, text, active, crashes, model, is_numbered };
            self.waiting.insert(id, waiting);
            if crashes.is_some() && !is_numbered {
                let patience = if firing.is_random { WRITE_TIMEOUT } else { SELECTOR_TIMEOUT };
                self.schedule(world, world.now() + patience, Action::GiveUp { hold: id });
            }
        }
    }

    /// Handles the kernel's report that a pending fault has taken effect.
    pub(crate) fn on_struck(&mut self, hold: HoldId, world: &mut World) {
        // A heal may already have ended the fault.
        let Some(PendingFault { firing, text, active, crashes, model, .. }) =
            self.waiting.remove(&hold)
        else {
            return;
        };
        // A firing counts once, even if it affects several hosts.
        let number = Some((firing.fault_id, firing.number));
        if self.counted != number {
            self.counted = number;
            self.count_effect(&firing);
        }
        self.report_random(&firing, &text, world);
        let Some(host) = crashes else { return };
        let for_how_long =
            firing.lasts.map(|time| format!(" for {}", time.approximate())).unwrap_or_default();
        world.trace_fault(firing.kind, &[host], &format!("{text} takes effect{for_how_long}"));
        if let Some(active) = self.active.get_mut(&active) {
            active.since = world.now();
            active.holds.clear();
            active.insert((hold, Hold::of_host(host, KernelFault::Crash(host, model))));
        }
        if let Some(time) = firing.lasts {
            self.schedule(world, world.now() + duration(time), Action::Release { active });
        }
    }

    /// Handles a crash point that was not reached in time. A random crash then happens immediately.
    pub(super) fn give_up(&mut self, hold: HoldId, world: &mut World) {
        let Some(PendingFault { firing, text, active, crashes, model, .. }) =
            self.waiting.remove(&hold)
        else {
            return;
        };
        // A heal may already have ended the fault.
        let Some(replaced) = self.forget(active, world.now()) else { return };
        world.release(hold);
        if !firing.is_random {
            return world.trace_fault(
                firing.kind,
                &[],
                &format!("{text} is cancelled: the crash point was not reached"),
            );
        }
        let target = target_crash(crashes.as_slice(), model);
        let text = target.text.clone();
        if self.hold_target(&firing, target, world) == FireResult::Effective {
            self.inherit_source(&replaced);
            self.count_effect(&firing);
            self.report_random(&firing, &text, world);
        }
    }

    /// Cancels pending crashes at the final heal, or at a quiet period.
    pub(super) fn cancel_pending(&mut self, world: &mut World) {
        for (hold, waiting) in std::mem::take(&mut self.waiting) {
            if waiting.crashes.is_some() {
                self.forget(waiting.active, world.now());
                world.release(hold);
            }
        }
    }

    /// Whether a random crash has time to wait for a write before the final heal.
    pub(super) fn can_wait_for_write(&self, now: SimTime) -> bool {
        self.heal_at.is_none_or(|heal_at| now + WRITE_TIMEOUT < heal_at)
    }

    /// The hosts with a pending crash.
    pub(super) fn awaited_crashes(&self) -> Vec<NodeId> {
        let imminent = self.waiting.values().filter(|waiting| !waiting.is_numbered);
        imminent.filter_map(|waiting| waiting.crashes).collect()
    }
}
