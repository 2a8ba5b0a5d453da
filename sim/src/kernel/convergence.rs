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
    /// Whether all milestones that are still open compare data, and no host has any.
    pub lacks_data: bool,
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
    /// Present once the hosts have booted, if the milestone has [`Milestone::catches_up`].
    laggards: Option<Laggards<N>>,
}

/// The hosts that have yet to catch up.
struct Laggards<N: Node> {
    /// Indexed by host.
    is_behind: Vec<bool>,
    count: usize,
    has_caught_up: CatchUp<N>,
    has_any_caught_up: bool,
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
    ) -> Self {
        let mut open = Vec::new();
        for (index, milestone) in milestones.iter().enumerate() {
            if milestone.is_convergence() && milestone.is_run_level() && !milestone.is_reported() {
                let digests = DigestCounts::of(milestone, hosts);
                open.push(OpenMilestone { index, digests, laggards: None });
            }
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
        let mut hosts = host.as_slice();
        if has_booted || host.is_none() {
            // The data that a host has recovered from its disk must spread too.
            for open in &mut self.open {
                open.laggards = Laggards::of(&milestones[open.index], world);
            }
            times.needed_equality = self.open.iter().all(|open| open.laggards.is_none());
            hosts = world.members();
        }
        self.open.retain_mut(|open| {
            if open.laggards.as_mut().is_some_and(|laggards| laggards.are_gone(hosts, world)) {
                return false;
            }
            let rule = &milestones[open.index].rule;
            let holds = hosts.iter().any(|host| open.digests.holds_after(rule, world, *host, up));
            times.needed_equality |= holds && open.laggards.is_some();
            !holds
        });
        let lacks_data = |laggards: &Laggards<N>| !laggards.has_any_caught_up;
        times.lacks_data =
            self.open.iter().all(|open| open.laggards.as_ref().is_some_and(lacks_data));
        if self.open.is_empty() {
            times.until = Some(world.now());
        }
    }
}

impl<N: Node> Laggards<N> {
    fn of(milestone: &Milestone<N>, world: &View<'_, N>) -> Option<Self> {
        let has_caught_up = milestone.catch_up.as_ref()?(world);
        let (mut is_behind, mut count) = (Vec::new(), 0);
        for (host, _) in world.nodes() {
            is_behind.resize(is_behind.len().max(host.index() + 1), false);
            is_behind[host.index()] = true;
            count += 1;
        }
        Some(Laggards { is_behind, count, has_caught_up, has_any_caught_up: false })
    }

    /// Whether all have caught up, now that the hosts in `changed` may have.
    fn are_gone(&mut self, changed: &[NodeId], world: &View<'_, N>) -> bool {
        for host in changed {
            if self.is_behind.get(host.index()) == Some(&true)
                && world.node(*host).is_some_and(|node| (self.has_caught_up)(*host, node))
            {
                self.is_behind[host.index()] = false;
                self.count -= 1;
                self.has_any_caught_up = true;
            }
        }
        self.count == 0 && self.has_any_caught_up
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
        self.core.milestones.is_convergence_suspended = false;
        self.nodes.await_convergence(booting, &mut self.core);
    }

    /// Stops following the hosts until the next [`Kernel::await_convergence`], which saves time
    /// while a fault keeps them apart.
    pub fn suspend_convergence(&mut self) {
        self.core.milestones.is_convergence_suspended = true;
    }
}
