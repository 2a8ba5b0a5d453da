//! Follows the hosts from the end of a fault until they have converged.

use std::collections::BTreeSet;

use crate::check::milestone::{CatchUp, Milestone};
use crate::check::view::View;
use crate::kernel::Kernel;
use crate::kernel::faults::KernelFault;
use crate::kernel::milestone_tracker::DigestCounts;
use crate::node::Node;
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// How far the hosts have come since [`Kernel::await_convergence`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConvergenceTimes {
    /// The time of that call.
    pub since: SimTime,
    /// When the last milestone of convergence held, or its hosts had caught up.
    pub until: Option<SimTime>,
    /// Whether the hosts had to be equal at one instant, which a steady load can prevent.
    pub needed_equality: bool,
    /// Whether all milestones that are still open compare the hosts' data.
    pub awaits_only_data: bool,
}

/// The milestones of convergence that have not held since the latest call.
pub(crate) struct ConvergenceTracker<N: Node> {
    open: Vec<OpenMilestone<N>>,
    /// No milestone counts until these hosts have booted.
    booting: BTreeSet<NodeId>,
}

struct OpenMilestone<N: Node> {
    index: usize,
    digests: DigestCounts,
    /// The condition of [`Milestone::catches_up`], and the hosts that have not met it.
    catch_up: Option<(CatchUp<N>, BTreeSet<NodeId>)>,
}

impl<N: Node> ConvergenceTracker<N> {
    pub(crate) fn idle() -> Self {
        ConvergenceTracker { open: Vec::new(), booting: BTreeSet::new() }
    }

    /// `hosts` is the number of hosts without the spare ones.
    pub(crate) fn new(
        milestones: &[Milestone<N>],
        hosts: usize,
        booting: BTreeSet<NodeId>,
        world: &View<'_, N>,
    ) -> Self {
        let mut open = Vec::new();
        for (index, milestone) in milestones.iter().enumerate() {
            if !milestone.is_convergence() || !milestone.is_run_level() || milestone.is_reported() {
                continue;
            }
            let catch_up = milestone.catch_up.as_ref().map(|begin| {
                let running = world.nodes().map(|(host, _)| host);
                (begin(world), running.chain(booting.iter().copied()).collect())
            });
            open.push(OpenMilestone {
                index,
                digests: DigestCounts::of(milestone, hosts),
                catch_up,
            });
        }
        ConvergenceTracker { open, booting }
    }

    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// Looks at `host` after its step or crash, or at all members if there is no such host. `up`
    /// counts the members that are up.
    #[inline(never)]
    pub(crate) fn evaluate(
        &mut self,
        host: Option<NodeId>,
        (milestones, up): (&[Milestone<N>], usize),
        world: &View<'_, N>,
        times: &mut ConvergenceTimes,
    ) {
        let has_booted = host.is_some_and(|host| self.booting.remove(&host));
        if !self.booting.is_empty() {
            return;
        }
        let hosts = if has_booted || host.is_none() { world.members() } else { host.as_slice() };
        self.open.retain_mut(|open| {
            let has_caught_up = open.have_caught_up(hosts, world);
            let rule = &milestones[open.index].rule;
            let mut holds = |host: &NodeId| open.digests.holds_after(rule, world, *host, up);
            let is_over = has_caught_up || hosts.iter().any(&mut holds);
            times.needed_equality = !has_caught_up;
            !is_over
        });
        times.awaits_only_data = self.open.iter().all(|open| open.catch_up.is_some());
        if self.open.is_empty() {
            times.until = Some(world.now());
        }
    }
}

impl<N: Node> OpenMilestone<N> {
    /// Whether no host lags any more, now that `hosts` may have changed.
    fn have_caught_up(&mut self, hosts: &[NodeId], world: &View<'_, N>) -> bool {
        let Some((has_caught_up, lagging)) = &mut self.catch_up else { return false };
        for host in hosts {
            if lagging.contains(host)
                && world.node(*host).is_some_and(|node| has_caught_up(*host, node))
            {
                lagging.remove(host);
            }
        }
        lagging.is_empty() && world.nodes().next().is_some()
    }
}

impl Kernel {
    /// Begins the time until the hosts converge. Call it at the start, and when the faults end.
    /// It changes nothing in the run.
    pub fn await_convergence(&mut self) {
        let is_about_to_boot = |host: &&NodeId| {
            let is_kept_down = !self.holds.find(**host, KernelFault::keeps_down).is_empty();
            !self.is_up(**host) && !self.has_left(**host) && !is_kept_down
        };
        let booting = self.members().iter().filter(is_about_to_boot).copied().collect();
        self.core.milestones.convergence =
            ConvergenceTimes { since: self.core.now, ..ConvergenceTimes::default() };
        self.nodes.await_convergence(booting, &mut self.core);
    }
}
