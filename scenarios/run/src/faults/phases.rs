//! Faults that change while they are active: flapping partitions and swizzle-clogs.

use std::collections::{BTreeMap, VecDeque};

use seedbed_format::{FaultKind, Flap, Nanos};
use seedbed_sim::control::{HoldId, KernelFault, NodeSet};
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, SimTime};

use super::holds::{Hold, links_of, list};
use super::random::draw_between;
use super::{Action, FaultInjector, FireResult, Firing};
use crate::setup::build::duration;
use crate::world::World;

/// The state of a fault that has several phases.
#[derive(Clone, Debug)]
pub(super) enum Phases {
    /// Switches off and on repeatedly.
    Flap { flap: Flap, rng: Rng, is_on: bool },
    /// Clogs and unclogs hosts. Each clogged host has its own hold. Invariant: all clog steps
    /// precede all unclog steps.
    Swizzle { steps: VecDeque<SwizzleStep>, clogged: BTreeMap<NodeId, HoldId> },
}

/// Clogs or unclogs one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SwizzleStep {
    /// The time since the start of the fault.
    after: Nanos,
    host: NodeId,
    clogs: bool,
}

impl Phases {
    /// Whether the fault will add holds later, even if all its current holds are released.
    pub(super) fn has_pending_holds(&self) -> bool {
        let Phases::Swizzle { steps, .. } = self else { return false };
        steps.front().is_some_and(|step| step.clogs)
    }

    /// Cancels the remaining steps for healed hosts. Returns whether there were any.
    pub(super) fn spare(&mut self, hosts: &NodeSet) -> bool {
        // A flapping partition has no steps to cancel. It cuts only the links that remain in its
        // holds.
        let Phases::Swizzle { steps, .. } = self else { return false };
        let before = steps.len();
        steps.retain(|step| !hosts.contains(&step.host));
        steps.len() < before
    }
}

/// Plans a swizzle-clog. Hosts are clogged in random order during the first half of `lasts`, and
/// unclogged in another order during the second. The steps span the whole duration.
fn swizzle_steps(hosts: &[NodeId], lasts: Nanos, rng: &mut Rng) -> Vec<SwizzleStep> {
    let half = Nanos(lasts.0 / 2);
    let mut steps = Vec::new();
    for clogs in [true, false] {
        let mut order = hosts.to_vec();
        rng.shuffle(&mut order);
        let (low, high) = if clogs { (Nanos::ZERO, half) } else { (half, lasts) };
        let mut times: Vec<Nanos> = order.iter().map(|_| draw_between(rng, low, high)).collect();
        times.sort_unstable();
        let edge = if clogs { times.first_mut() } else { times.last_mut() };
        if let Some(edge) = edge {
            *edge = if clogs { Nanos::ZERO } else { lasts };
        }
        let timed = times.into_iter().zip(order);
        steps.extend(timed.map(|(after, host)| SwizzleStep { after, host, clogs }));
    }
    steps
}

impl FaultInjector {
    /// Starts a swizzle-clog. It takes effect if the first host has a link.
    pub(super) fn swizzle(
        &mut self,
        hosts: &[NodeId],
        lasts: Nanos,
        rng: &mut Rng,
        world: &mut World,
    ) -> FireResult {
        let mut steps = VecDeque::from(swizzle_steps(hosts, lasts, rng));
        let Some(SwizzleStep { host: first, .. }) = steps.pop_front() else {
            return FireResult::NoEffect;
        };
        let Some(hold) = self.clog_host(first, world) else { return FireResult::NoEffect };
        let clogged = BTreeMap::from([(first, hold.0)]);
        let text =
            format!("swizzle-clog {} for {}, first {first}", list(hosts), lasts.approximate());
        let at = world.now() + duration(steps[0].after);
        self.activate(FaultKind::SwizzleClog, text, hosts, vec![hold], None, world);
        self.set_phases(Phases::Swizzle { steps, clogged }, at, world);
        FireResult::Effective
    }

    fn clog_host(&self, host: NodeId, world: &mut World) -> Option<(HoldId, Hold)> {
        let hold = Hold::of_links(KernelFault::Clog(links_of(&[host], &self.topology.members)));
        Some((world.inject(hold.fault.clone())?, hold))
    }

    /// Makes the most recently activated fault flap.
    pub(super) fn begin_flapping(&mut self, flap: Flap, firing: &Firing, world: &mut World) {
        // Random faults use the lower stream numbers.
        const FIRST_OWNER: u64 = 1 << 32;
        let mut rng = self.stream_of_draw(firing.fault_id, FIRST_OWNER + firing.number);
        let at = world.now() + duration(draw_between(&mut rng, flap.on.0, flap.on.1));
        self.set_phases(Phases::Flap { flap, rng, is_on: true }, at, world);
    }

    /// Sets the phases of the most recently activated fault.
    fn set_phases(&mut self, phases: Phases, at: SimTime, world: &mut World) {
        if let Some(active) = self.active.get_mut(&self.activated) {
            active.phases = Some(phases);
        }
        self.schedule(world, at, Action::Phases { active: self.activated });
    }

    /// Starts the next phase of an active fault.
    pub(super) fn next_phase(&mut self, id: u64, world: &mut World) {
        // A heal may already have ended the fault.
        let Some(mut active) = self.active.remove(&id) else { return };
        let since = active.since;
        let next = match &mut active.phases {
            None => None,
            Some(Phases::Flap { flap, rng, is_on }) => {
                *is_on = !*is_on;
                let (low, high) = if *is_on { flap.on } else { flap.off };
                let next = world.now() + duration(draw_between(rng, low, high));
                active.holds.retain(|_, (id, hold)| {
                    if !*is_on {
                        world.release(*id);
                        return true;
                    }
                    let again = world.inject(hold.fault.clone());
                    *id = again.unwrap_or(*id);
                    self.spans[active.span].exposure.add(*id, hold);
                    again.is_some()
                });
                let what = if *is_on { "resumes" } else { "is suspended" };
                world.trace_fault(active.kind, &[], &format!("{} {what}", active.text));
                Some(next)
            }
            Some(Phases::Swizzle { steps, clogged }) => {
                while let Some(step) = steps.front().copied()
                    && since + duration(step.after) <= world.now()
                {
                    steps.pop_front();
                    let what = if step.clogs { "clogs" } else { "unclogs" };
                    world.trace_fault(
                        active.kind,
                        &[step.host],
                        &format!("swizzle {what} {}", step.host),
                    );
                    if step.clogs {
                        if let Some((id, hold)) = self.clog_host(step.host, world) {
                            clogged.insert(step.host, id);
                            self.spans[active.span].exposure.add(id, &hold);
                            active.holds.insert(id, (id, Box::new(hold)));
                        }
                    } else if let Some(hold) = clogged.remove(&step.host) {
                        world.release(hold);
                        active.holds.remove(&hold);
                    }
                }
                steps.front().map(|step| since + duration(step.after))
            }
        };
        let is_over = active.is_over();
        self.active.insert(id, active);
        if is_over {
            self.forget(id, world.now());
        } else if let Some(next) = next {
            self.schedule(world, next, Action::Phases { active: id });
        }
    }
}

#[cfg(test)]
mod tests {
    use seedbed_sim::VecSet;

    use seedbed_sim::rng::{Purpose, Streams};

    use super::*;

    #[test]
    fn a_swizzle_clogs_all_before_it_lets_the_first_go() {
        let hosts: Vec<NodeId> = (0..5).map(NodeId::host).collect();
        let lasts = Nanos::from_millis(1000);
        let mut orders = VecSet::new();
        for seed in 0..50 {
            let mut rng = Streams::new(seed).open(Purpose::Fault, 0);
            let steps = swizzle_steps(&hosts, lasts, &mut rng);
            assert_eq!(steps.len(), 10);
            assert!(steps.is_sorted_by_key(|step| step.after));
            assert!(steps[..5].iter().all(|step| step.clogs && step.after.0 <= lasts.0 / 2));
            assert!(steps[5..].iter().all(|step| !step.clogs && step.after.0 >= lasts.0 / 2));
            assert_eq!((steps[0].after, steps[9].after), (Nanos::ZERO, lasts));
            let order = |steps: &[SwizzleStep]| -> Vec<NodeId> {
                steps.iter().map(|step| step.host).collect()
            };
            for part in [&steps[..5], &steps[5..]] {
                assert_eq!(order(part).into_iter().collect::<VecSet<_>>().len(), 5);
            }
            orders.insert((order(&steps[..5]), order(&steps[5..])));
        }
        assert!(orders.len() > 45, "both orders are random");
        assert!(orders.iter().any(|(clogged, freed)| clogged != freed));
    }
}
