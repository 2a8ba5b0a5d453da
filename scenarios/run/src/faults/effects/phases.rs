//! Starts and continues the faults that change while they are active.

use std::collections::{BTreeMap, VecDeque};

use seedbed_format::{Flap, Nanos};
use seedbed_sim::control::{HoldId, KernelFault};
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, SimTime};

use super::{Injected, Injection};
use crate::faults::active::phases::{Phases, SwizzleStep, swizzle_steps};
use crate::faults::agenda::Action;
use crate::faults::choices::{draw_between, links_of};
use crate::faults::firing::{FireResult, Firing};
use crate::faults::hold::Hold;
use crate::faults::text::list;
use crate::setup::build::duration;

impl Injection<'_> {
    /// Starts a swizzle-clog. It takes effect if the first host has a link.
    pub(super) fn swizzle(
        &mut self,
        firing: &Firing,
        hosts: &[NodeId],
        lasts: Nanos,
        rng: &mut Rng,
    ) -> FireResult {
        let mut steps = VecDeque::from(swizzle_steps(hosts, lasts, rng));
        let Some(SwizzleStep { host: first, .. }) = steps.pop_front() else {
            return FireResult::NoEffect;
        };
        let Some(hold) = self.clog_host(first) else { return FireResult::NoEffect };
        let clogged = BTreeMap::from([(first, hold.0)]);
        let text =
            format!("swizzle-clog {} for {}, first {first}", list(hosts), lasts.approximate());
        let at = self.world.now() + duration(steps[0].after);
        let (kind, holds) = (firing.kind, vec![hold]);
        self.activate(Injected { kind, cause: Some(firing), text, hosts, holds, lasts: None });
        self.set_phases(Phases::Swizzle { steps, clogged }, at);
        FireResult::Effective
    }

    fn clog_host(&mut self, host: NodeId) -> Option<(HoldId, Hold)> {
        let hold = Hold::of_links(KernelFault::Clog(links_of(&[host], &self.topology.members)));
        Some((self.world.inject(hold.fault.clone())?, hold))
    }

    /// Makes the most recently activated fault flap.
    pub(crate) fn begin_flapping(&mut self, flap: Flap, mut rng: Rng) {
        let at = self.world.now() + duration(draw_between(&mut rng, flap.on.0, flap.on.1));
        self.set_phases(Phases::Flap { flap, rng, is_on: true }, at);
    }

    /// Sets the phases of the most recently activated fault.
    fn set_phases(&mut self, phases: Phases, at: SimTime) {
        if let Some(active) = self.active.faults.get_mut(&self.active.latest) {
            active.phases = Some(phases);
        }
        self.schedule(at, Action::Phases { active: self.active.latest });
    }

    /// Starts the next phase of an active fault.
    pub(crate) fn next_phase(&mut self, id: u64) {
        // A heal may already have ended the fault.
        let Some(mut active) = self.active.faults.remove(&id) else { return };
        let since = active.since;
        let next = match &mut active.phases {
            None => None,
            Some(Phases::Flap { flap, rng, is_on }) => {
                *is_on = !*is_on;
                let (low, high) = if *is_on { flap.on } else { flap.off };
                let next = self.world.now() + duration(draw_between(rng, low, high));
                active.holds.retain(|_, (id, hold)| {
                    if !*is_on {
                        self.world.release(*id);
                        return true;
                    }
                    let again = self.world.inject(hold.fault.clone());
                    *id = again.unwrap_or(*id);
                    self.active.log.spans[active.span].exposure.add(*id, hold);
                    again.is_some()
                });
                let what = if *is_on { "resumes" } else { "is suspended" };
                self.world.trace_fault(active.kind, &[], &format!("{} {what}", active.text));
                Some(next)
            }
            Some(Phases::Swizzle { steps, clogged }) => {
                while let Some(step) = steps.front().copied()
                    && since + duration(step.after) <= self.world.now()
                {
                    steps.pop_front();
                    let what = if step.clogs { "clogs" } else { "unclogs" };
                    self.world.trace_fault(
                        active.kind,
                        &[step.host],
                        &format!("swizzle {what} {}", step.host),
                    );
                    if step.clogs {
                        if let Some((id, hold)) = self.clog_host(step.host) {
                            clogged.insert(step.host, id);
                            self.active.log.spans[active.span].exposure.add(id, &hold);
                            active.holds.insert(id, (id, Box::new(hold)));
                        }
                    } else if let Some(hold) = clogged.remove(&step.host) {
                        self.world.release(hold);
                        active.holds.remove(&hold);
                    }
                }
                steps.front().map(|step| since + duration(step.after))
            }
        };
        let is_over = active.is_over();
        self.active.faults.insert(id, active);
        if is_over {
            self.active.forget(id, self.world.now());
        } else if let Some(next) = next {
            self.schedule(next, Action::Phases { active: id });
        }
    }
}
