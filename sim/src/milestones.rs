//! The conditions of a run's milestones, asked after each step of a host.

use std::collections::BTreeMap;

use crate::id::NodeId;
use crate::kernel::Core;
use crate::milestone::{Held, Milestone, Rule};
use crate::node::Node;
use crate::view::{NodeTable, View};

/// The milestones of a run that are still awaited. The kernel knows when each was reached, by its
/// place in this list.
pub(crate) struct Milestones<N: Node> {
    entries: Vec<Entry<N>>,
    /// Those to be asked after each step; from `entries.len()` on, the places in `by_host`.
    asked: Vec<u16>,
    /// The milestones for which the time of each host is kept, in the order of
    /// [`Core::host_times`].
    by_host: Vec<usize>,
}

struct Entry<N: Node> {
    milestone: Milestone<N>,
    /// For a milestone that concerns all hosts: what each has.
    alike: Alike,
}

/// The digest of each host, and how many share each digest.
#[derive(Clone, Debug, Default)]
struct Alike {
    of: Vec<Held>,
    groups: BTreeMap<u64, usize>,
    absent: usize,
}

impl Alike {
    fn new(hosts: usize) -> Alike {
        Alike { of: vec![Held::Nothing; hosts], ..Alike::default() }
    }

    /// Notes what a host has now; spare hosts do not count.
    fn set(&mut self, host: NodeId, has: Held) {
        let Some(held) = self.of.get_mut(host.index()) else {
            return;
        };
        if *held == has {
            return;
        }
        match std::mem::replace(held, has) {
            Held::Nothing => {}
            Held::Digest(before) => {
                let count = self.groups.get_mut(&before).expect("counted when it was set");
                *count -= 1;
                if *count == 0 {
                    self.groups.remove(&before);
                }
            }
            Held::Absent => self.absent -= 1,
        }
        match has {
            Held::Nothing => {}
            Held::Digest(digest) => *self.groups.entry(digest).or_default() += 1,
            Held::Absent => self.absent += 1,
        }
    }

    /// The digest of all `hosts`, if they agree.
    fn common(&self, hosts: usize) -> Option<u64> {
        // Most of the time they differ, which costs no look into the map.
        if self.groups.len() != 1 {
            return None;
        }
        let (has, count) = self.groups.first_key_value()?;
        (*count + self.absent == hosts).then_some(*has)
    }
}

impl<N: Node> Milestones<N> {
    /// `hosts` counts those that are not spare.
    pub(crate) fn new(list: Vec<Milestone<N>>, hosts: usize) -> Self {
        let entry = |milestone: Milestone<N>| {
            let concerns_all = matches!(milestone.rule, Rule::Everywhere(_) | Rule::Alike { .. });
            Entry { milestone, alike: Alike::new(if concerns_all { hosts } else { 0 }) }
        };
        let entries = list.into_iter().map(entry).collect();
        let mut milestones = Milestones { entries, asked: Vec::new(), by_host: Vec::new() };
        milestones.ask_all(&[]);
        milestones
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.entries.iter().map(|entry| entry.milestone.name)
    }

    fn ask_all(&mut self, complete: &[bool]) {
        let is_asked =
            |entry: &Entry<N>| !matches!(entry.milestone.rule, Rule::Reported | Rule::EachHost(_));
        let count = self.entries.len();
        let of_the_run = (0..count).filter(|index| is_asked(&self.entries[*index]));
        let is_complete = |index: &usize| complete.get(*index).copied().unwrap_or_default();
        let of_hosts = (0..self.by_host.len()).filter(|index| !is_complete(index));
        let asked = of_the_run.chain(of_hosts.map(|index| count + index));
        self.asked = asked.map(|index| index as u16).collect();
    }

    /// From now on notes when each host satisfies a milestone that single hosts can satisfy.
    /// Returns the names of those.
    pub(crate) fn keep_host_times(&mut self) -> Vec<&'static str> {
        let is_of_hosts = |rule: &Rule<N>| match rule {
            Rule::Everywhere(_) | Rule::EachHost(_) => true,
            Rule::Reported | Rule::Anywhere(_) | Rule::Alike { .. } => false,
        };
        let entries = self.entries.iter().enumerate();
        let by_host = entries.filter(|(_, entry)| is_of_hosts(&entry.milestone.rule));
        self.by_host = by_host.map(|(index, _)| index).collect();
        self.ask_all(&[]);
        self.by_host.iter().map(|index| self.entries[*index].milestone.name).collect()
    }

    /// Asks again for all milestones, after heal.
    pub(crate) fn restart(&mut self, complete: &[bool]) {
        self.ask_all(complete);
        for entry in &mut self.entries {
            entry.alike = Alike::new(entry.alike.of.len());
        }
    }

    /// Asks what holds now that the state of `host` may have changed.
    #[inline]
    pub(crate) fn ask(&mut self, host: NodeId, nodes: &dyn NodeTable<N>, core: &mut Core) {
        if !self.asked.is_empty() {
            self.ask_each(host, nodes, core);
        }
    }

    fn ask_each(&mut self, host: NodeId, nodes: &dyn NodeTable<N>, core: &mut Core) {
        let mut position = 0;
        let node = nodes.node(host);
        while let Some(&index) = self.asked.get(position) {
            let index = usize::from(index);
            let is_done = match self.entries.get_mut(index) {
                Some(entry) => {
                    let world = View { nodes, core: &*core, directory: "" };
                    entry.holds_after(&world, (host, node), core.up)
                }
                None => self.ask_host(index - self.entries.len(), host, nodes, core),
            };
            if !is_done {
                position += 1;
                continue;
            }
            // Removed first: a milestone that is reached is not asked again.
            self.asked.remove(position);
            if index < self.entries.len() {
                core.reach(index);
            }
        }
    }

    /// Asks one host about a milestone for which the times of hosts are kept. True once every host
    /// has its time.
    #[cold]
    #[inline(never)]
    fn ask_host(
        &self,
        index: usize,
        host: NodeId,
        nodes: &dyn NodeTable<N>,
        core: &mut Core,
    ) -> bool {
        let rule = &self.entries[self.by_host[index]].milestone.rule;
        let (Rule::Everywhere(holds) | Rule::EachHost(holds)) = rule else {
            return false;
        };
        if core.host_times[index].first[host.index()].is_some() {
            return false;
        }
        let world = View { nodes, core: &*core, directory: "" };
        let is_reached = world.node(host).is_some_and(|node| holds(&world, host, node));
        let times = &mut core.host_times[index];
        if is_reached {
            times.first[host.index()] = Some(core.now);
            times.missing -= 1;
        }
        times.is_complete()
    }
}

impl<N: Node> Entry<N> {
    /// Whether the milestone holds, now that the state of `host` may have changed. `up` counts the
    /// members that are up.
    #[inline]
    fn holds_after(
        &mut self,
        world: &View<'_, N>,
        (host, node): (NodeId, Option<&N>),
        up: usize,
    ) -> bool {
        match &self.milestone.rule {
            Rule::Reported | Rule::EachHost(_) => false,
            Rule::Anywhere(holds) => node.is_some_and(|node| holds(world, host, node)),
            Rule::Everywhere(holds) => {
                let now = node.is_some_and(|node| holds(world, host, node));
                self.alike.set(host, if now { Held::Digest(0) } else { Held::Nothing });
                // Spare hosts do not count.
                host.index() < self.alike.of.len() && self.alike.common(up).is_some()
            }
            Rule::Alike { has, holds } => {
                self.alike.set(host, node.map(has).unwrap_or_default());
                self.alike.common(up).is_some_and(|common| holds(world, common))
            }
        }
    }
}
