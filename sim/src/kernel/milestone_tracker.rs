//! Evaluates the milestones of a run after each step.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::milestone::{HostValue, Milestone, Rule};
use crate::check::view::{NodeTable, View};
use crate::kernel::convergence::ConvergenceTracker;
use crate::kernel::core::Core;
use crate::node::Node;
use crate::util::id::NodeId;

/// Bounds the work for one onset of a milestone in a traced run.
const COMPARED_HOSTS_MAX: usize = 16;

/// The milestones of a run. [`Core::milestones`] uses the same indices to store when the run
/// reached each one.
pub(crate) struct MilestoneTracker<N: Node> {
    milestones: Vec<Milestone<N>>,
    /// One entry for each milestone.
    entries: Vec<MilestoneState>,
    /// The number of hosts without the spare ones.
    hosts: usize,
    convergence: ConvergenceTracker<N>,
    /// The indices to evaluate after each step.
    pending: Vec<usize>,
    /// The milestones that record a time per host, in the order of their host times.
    by_host: Vec<usize>,
    /// The positions in `by_host` that some host has yet to reach.
    pending_by_host: Vec<usize>,
}

struct MilestoneState {
    /// Used only by cluster-wide milestones.
    digests: DigestCounts,
    /// The hosts that satisfy a [`Rule::Anywhere`]. Only a traced run keeps this up to date.
    holders: BTreeSet<NodeId>,
}

/// The digest of each host, and the number of hosts with each digest.
#[derive(Clone, Debug, Default)]
pub(crate) struct DigestCounts {
    of: Vec<HostValue>,
    groups: BTreeMap<u64, usize>,
    absent: usize,
}

impl DigestCounts {
    fn new(hosts: usize) -> DigestCounts {
        DigestCounts { of: vec![HostValue::Nothing; hosts], ..DigestCounts::default() }
    }

    /// Only a milestone that concerns all members needs their digests.
    pub(crate) fn of<N: Node>(milestone: &Milestone<N>, hosts: usize) -> DigestCounts {
        let concerns_all = matches!(milestone.rule, Rule::Everywhere(_) | Rule::Converged { .. });
        DigestCounts::new(if concerns_all { hosts } else { 0 })
    }

    /// Updates the value of a host. Spare hosts are ignored.
    #[inline]
    fn set(&mut self, host: NodeId, value: HostValue) {
        if self.of.get(host.index()).is_some_and(|held| *held != value) {
            self.replace(host, value);
        }
    }

    fn replace(&mut self, host: NodeId, value: HostValue) {
        match std::mem::replace(&mut self.of[host.index()], value) {
            HostValue::Nothing => {}
            HostValue::Digest(before) => {
                let count = self.groups.get_mut(&before).expect("counted when it was set");
                *count -= 1;
                if *count == 0 {
                    self.groups.remove(&before);
                }
            }
            HostValue::Absent => self.absent -= 1,
        }
        match value {
            HostValue::Nothing => {}
            HostValue::Digest(digest) => *self.groups.entry(digest).or_default() += 1,
            HostValue::Absent => self.absent += 1,
        }
    }

    /// Returns the common digest if all hosts agree. `hosts` is the number of hosts.
    #[inline]
    fn common(&self, hosts: usize) -> Option<u64> {
        // Fast path: the hosts usually disagree.
        if self.groups.len() != 1 {
            return None;
        }
        let (value, count) = self.groups.first_key_value()?;
        (*count + self.absent == hosts).then_some(*value)
    }
}

impl<N: Node> MilestoneTracker<N> {
    /// `hosts` excludes spares.
    pub(crate) fn new(list: Vec<Milestone<N>>, hosts: usize) -> Self {
        let entry = |milestone: &Milestone<N>| MilestoneState {
            holders: BTreeSet::new(),
            digests: DigestCounts::of(milestone, hosts),
        };
        let mut milestones = MilestoneTracker {
            entries: list.iter().map(entry).collect(),
            milestones: list,
            hosts,
            convergence: ConvergenceTracker::idle(),
            pending: Vec::new(),
            by_host: Vec::new(),
            pending_by_host: Vec::new(),
        };
        milestones.reset_pending(&[]);
        milestones
    }

    fn reset_pending(&mut self, complete: &[bool]) {
        let is_asked = |index: &usize| {
            !matches!(self.milestones[*index].rule, Rule::Reported | Rule::EachHost(_))
        };
        self.pending = (0..self.entries.len()).filter(is_asked).collect();
        let is_complete = |index: &usize| complete.get(*index).copied().unwrap_or_default();
        let positions = 0..self.by_host.len();
        self.pending_by_host = positions.filter(|index| !is_complete(index)).collect();
    }

    /// Starts recording per-host times. Returns the names of the milestones that support them.
    pub(crate) fn keep_host_times(&mut self) -> Vec<&'static str> {
        let is_of_hosts = |rule: &Rule<N>| match rule {
            Rule::Everywhere(_) | Rule::EachHost(_) => true,
            Rule::Reported | Rule::Anywhere(_) | Rule::Converged { .. } => false,
        };
        let milestones = self.milestones.iter().enumerate();
        let by_host = milestones.filter(|(_, milestone)| is_of_hosts(&milestone.rule));
        self.by_host = by_host.map(|(index, _)| index).collect();
        self.reset_pending(&[]);
        self.by_host.iter().map(|index| self.milestones[*index].name).collect()
    }

    /// Makes all milestones pending again after the heal.
    pub(crate) fn restart(&mut self, complete: &[bool]) {
        self.reset_pending(complete);
        for entry in &mut self.entries {
            entry.digests = DigestCounts::new(entry.digests.of.len());
        }
    }

    /// Makes the convergence milestones pending again that have held without the hosts that the
    /// heal restarts. Their time after the heal is the next one at which they hold.
    pub(crate) fn await_restarts(&mut self) {
        for (index, milestone) in self.milestones.iter().enumerate() {
            let ignores_down_hosts = matches!(milestone.rule, Rule::Anywhere(_));
            if ignores_down_hosts && milestone.is_convergence() && !self.pending.contains(&index) {
                self.pending.push(index);
            }
        }
    }

    /// Evaluates the pending milestones after a step or crash of `host`.
    #[inline(always)]
    pub(crate) fn evaluate(&mut self, host: NodeId, nodes: &dyn NodeTable<N>, core: &mut Core) {
        if !self.pending.is_empty()
            && let Some(position) = self.find_reached(0, host, &core.view(nodes), core.up)
        {
            self.reach_from(position, host, nodes, core);
        }
        if !self.pending_by_host.is_empty() {
            self.evaluate_by_host(host, nodes, core);
        }
        if self.convergence.is_open() && !core.milestones.is_convergence_suspended {
            self.evaluate_convergence(Some(host), nodes, core);
        }
        if core.shared.tracing {
            self.trace_onsets(host, nodes, core);
        }
    }

    pub(crate) fn await_convergence(
        &mut self,
        booting: BTreeSet<NodeId>,
        nodes: &dyn NodeTable<N>,
        core: &mut Core,
    ) {
        self.convergence = ConvergenceTracker::new(&self.milestones, self.hosts, booting);
        self.evaluate_convergence(None, nodes, core);
    }

    #[inline(never)]
    fn evaluate_convergence(
        &mut self,
        host: Option<NodeId>,
        nodes: &dyn NodeTable<N>,
        core: &mut Core,
    ) {
        let mut times = core.milestones.convergence;
        self.convergence.evaluate(host, (&self.milestones, core.up), &core.view(nodes), &mut times);
        core.milestones.convergence = times;
    }

    /// Traces each milestone that begins to hold at this host, even if the run has reached it
    /// before. A page can then name the second election too.
    #[cold]
    fn trace_onsets(&mut self, host: NodeId, nodes: &dyn NodeTable<N>, core: &mut Core) {
        for (index, entry) in self.entries.iter_mut().enumerate() {
            let Rule::Anywhere(holds) = &self.milestones[index].rule else { continue };
            let world = core.view(nodes);
            if !world.node(host).is_some_and(|node| holds(&world, host, node)) {
                entry.holders.remove(&host);
            } else if entry.holders.insert(host) {
                // A condition on the whole cluster now holds at the other hosts too. Their next
                // steps must not report it again.
                let others = world.nodes().take(COMPARED_HOSTS_MAX);
                let satisfied = others.filter(|(other, node)| holds(&world, *other, node));
                entry.holders.extend(satisfied.map(|(other, _)| other));
                core.trace_occurrence(index);
            }
        }
    }

    /// The first position in `pending`, from `start` on, whose milestone holds.
    #[inline(always)]
    fn find_reached(
        &mut self,
        start: usize,
        host: NodeId,
        world: &View<'_, N>,
        up: usize,
    ) -> Option<usize> {
        let node = world.node(host);
        let holds = |index: &usize| match &self.milestones[*index].rule {
            Rule::Anywhere(holds) => node.is_some_and(|node| holds(world, host, node)),
            rule => self.entries[*index].digests.holds_after(rule, world, host, up),
        };
        Some(start + self.pending[start..].iter().position(holds)?)
    }

    /// Reaches the milestone at `position`, and all later pending ones that hold.
    #[cold]
    fn reach_from(
        &mut self,
        position: usize,
        host: NodeId,
        nodes: &dyn NodeTable<N>,
        core: &mut Core,
    ) {
        let mut next = Some(position);
        while let Some(position) = next {
            self.reach(position, core);
            next = self.find_reached(position, host, &core.view(nodes), core.up);
        }
    }

    /// A reached milestone is not evaluated again.
    fn reach(&mut self, position: usize, core: &mut Core) {
        let index = self.pending.remove(position);
        let milestone = &self.milestones[index];
        core.reach(index);
        core.note_step_milestone(milestone.name);
        if !matches!(milestone.rule, Rule::Anywhere(_)) && core.healed_at != Some(core.now) {
            core.trace_occurrence(index);
        }
        // A milestone that already holds at the heal took no further work.
        if milestone.is_convergence() && core.healed_at != Some(core.now) {
            core.record_activity();
            core.milestones.reached[index].after_heal = core.healed_at.and(Some(core.now));
        }
    }

    #[cold]
    fn evaluate_by_host(&mut self, host: NodeId, nodes: &dyn NodeTable<N>, core: &mut Core) {
        let mut pending = std::mem::take(&mut self.pending_by_host);
        pending.retain(|index| !self.evaluate_for_host(*index, host, nodes, core));
        self.pending_by_host = pending;
    }

    /// Evaluates a per-host milestone for one host. Returns true once all hosts have reached it.
    fn evaluate_for_host(
        &self,
        index: usize,
        host: NodeId,
        nodes: &dyn NodeTable<N>,
        core: &mut Core,
    ) -> bool {
        let rule = &self.milestones[self.by_host[index]].rule;
        let (Rule::Everywhere(holds) | Rule::EachHost(holds)) = rule else {
            return false;
        };
        if core.milestones.host_times[index].first[host.index()].is_some() {
            return false;
        }
        let world = core.view(nodes);
        let is_reached = world.node(host).is_some_and(|node| holds(&world, host, node));
        let times = &mut core.milestones.host_times[index];
        if is_reached {
            times.first[host.index()] = Some(core.now);
            times.missing -= 1;
        }
        times.is_complete()
    }
}

impl DigestCounts {
    /// Whether the rule holds, now that the state of `host` may have changed. `up` counts the
    /// members that are up.
    #[inline(never)]
    pub(crate) fn holds_after<N: Node>(
        &mut self,
        rule: &Rule<N>,
        world: &View<'_, N>,
        host: NodeId,
        up: usize,
    ) -> bool {
        let node = world.node(host);
        match rule {
            Rule::Reported | Rule::EachHost(_) => false,
            Rule::Anywhere(holds) => node.is_some_and(|node| holds(world, host, node)),
            Rule::Everywhere(holds) => {
                let now = node.is_some_and(|node| holds(world, host, node));
                self.set(host, if now { HostValue::Digest(0) } else { HostValue::Nothing });
                // Spare hosts do not count.
                host.index() < self.of.len() && self.common(up).is_some()
            }
            Rule::Converged { value_of, holds } => {
                self.set(host, node.map(value_of).unwrap_or_default());
                self.common(up).is_some_and(|common| holds(world, common))
            }
        }
    }
}

impl Core {
    /// Tells the tracer that the milestone with this index has just occurred.
    pub(super) fn trace_occurrence(&mut self, index: usize) {
        if let Some(tracer) = self.tracer.as_mut().filter(|_| self.shared.tracing) {
            let milestone = &self.milestones.reached[index];
            tracer.milestone_occurs(milestone.name, milestone.about, self.now);
        }
    }
}
