//! Faults that take effect some time after their injection. A crash may wait for its crash point,
//! and a slow CPU has no effect until a handler runs. They are counted when the kernel reports the
//! effect.

use seedbed_sim::control::{CrashTiming, HoldId, KernelFault};

use super::Injection;
use crate::faults::active::PendingFault;
use crate::faults::agenda::Action;
use crate::faults::firing::{FireResult, Firing, SELECTOR_TIMEOUT, WRITE_TIMEOUT, for_how_long};
use crate::faults::hold::Hold;
use crate::faults::targets::hosts::target_crash;
use crate::setup::build::duration;

impl Injection<'_> {
    /// Waits for the effect of the active fault with the number `active`.
    pub(super) fn await_effect(&mut self, active: u64, firing: &Firing) {
        let text = self.active.faults[&active].text.clone();
        for (id, hold) in self.active.faults[&active].holds.clone().into_values() {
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
            self.active.waiting.insert(id, waiting);
            if crashes.is_some() && !is_numbered {
                let patience = if firing.is_random() { WRITE_TIMEOUT } else { SELECTOR_TIMEOUT };
                self.schedule(self.world.now() + patience, Action::GiveUp { hold: id });
            }
        }
    }

    /// Handles the kernel's report that a pending fault has taken effect.
    pub(crate) fn on_struck(&mut self, hold: HoldId) {
        // A heal may already have ended the fault.
        let Some(PendingFault { firing, text, active, crashes, model, .. }) =
            self.active.waiting.remove(&hold)
        else {
            return;
        };
        // A firing counts once, even if it affects several hosts.
        let number = Some((firing.fault_id, firing.number));
        if self.active.counted != number {
            self.active.counted = number;
            self.active.log.count_effect(&firing);
        }
        self.active.log.report_random(&firing, &text, self.world);
        let Some(host) = crashes else { return };
        let for_how_long = for_how_long(firing.lasts);
        self.world.trace_fault(firing.kind, &[host], &format!("{text} takes effect{for_how_long}"));
        if let Some(active) = self.active.faults.get_mut(&active) {
            active.since = self.world.now();
            active.holds.clear();
            active.insert((hold, Hold::of_host(host, KernelFault::Crash(host, model))));
        }
        if let Some(time) = firing.lasts {
            self.schedule(self.world.now() + duration(time), Action::Release { active });
        }
    }

    /// Handles a crash point that was not reached in time. A random crash then happens immediately.
    pub(crate) fn give_up(&mut self, hold: HoldId) {
        let Some(PendingFault { firing, text, active, crashes, model, .. }) =
            self.active.waiting.remove(&hold)
        else {
            return;
        };
        // A heal may already have ended the fault.
        if self.active.forget(active, self.world.now()).is_none() {
            return;
        }
        self.world.release(hold);
        if !firing.is_random() {
            return self.world.trace_fault(
                firing.kind,
                &[],
                &format!("{text} is cancelled: the crash point was not reached"),
            );
        }
        let target = target_crash(crashes.as_slice(), model);
        let text = target.text.clone();
        if self.hold_target(&firing, target) == FireResult::Effective {
            self.active.log.count_effect(&firing);
            self.active.log.report_random(&firing, &text, self.world);
        }
    }
}
