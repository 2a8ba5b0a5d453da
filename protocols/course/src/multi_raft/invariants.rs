//! Checks Raft's invariants in each group.

use std::mem::take;

use seedbed_common::parts::host_map::HostMap;
use seedbed_raft::{Raft, invariants};
use seedbed_sim::Observation::{self, Booted, Crashed, Durable, Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantResult, Node, NodeId, VecMap, VecSet, View, Watch, invariant,
};

use crate::multi_raft::{GroupHost, GroupId, directory};

/// Raft's invariants for one group.
struct GroupChecks {
    group: GroupId,
    directory: String,
    invariants: Vec<Box<dyn Invariant<Raft>>>,
    /// The observations that each of them receives.
    watches: Vec<Watch>,
    /// The fingerprint of each replica at its last check. Most heartbeats do not change it.
    fingerprints: HostMap<Option<u64>>,
}

#[derive(Default)]
struct RaftSafety {
    groups: Vec<GroupChecks>,
    /// The groups of each host that has booted.
    placement: VecMap<NodeId, Vec<GroupId>>,
    /// The groups that may have unsynced writes on each host. A sync concerns only them.
    unsynced: HostMap<VecSet<GroupId>>,
}

/// The invariant `raft-safety`. Its message names the group and Raft's violated invariant.
/// `state-machine-safety` is not checked, but `committed-prefix` implies it for the log.
pub fn raft_safety<N: GroupHost>() -> Box<dyn Invariant<N>> {
    let mut safety = RaftSafety::default();
    let steps = Watch::HANDLED | Watch::BOOTED | Watch::CRASHED;
    let watches = steps | Watch::DURABLE | Watch::SENT;
    let about = "every group satisfies the invariants of Raft";
    invariant("raft-safety", about, watches, move |seen, world| safety.observe(seen, world))
}

impl RaftSafety {
    fn observe<N: GroupHost>(
        &mut self,
        seen: &Observation<'_, N>,
        world: &View<'_, N>,
    ) -> InvariantResult {
        match *seen {
            Booted { host, node } => {
                self.placement.insert(host, node.groups().replicas.keys().copied().collect());
                Ok(())
            }
            Handled { host, node } => self.on_step(host, node, world),
            Crashed { host } => self.on_crash(host, world),
            Durable { host } => self.on_sync(host, world),
            Sent { from, to, message } => {
                let (Some(group), Some(message)) = (N::group_of(message), N::inner(message)) else {
                    return Ok(());
                };
                self.checks_of(group).observe(Watch::SENT, &Sent { from, to, message }, world)
            }
            _ => Ok(()),
        }
    }

    /// Checks the replicas that the step has changed.
    fn on_step<N: GroupHost>(
        &mut self,
        host: NodeId,
        node: &N,
        world: &View<'_, N>,
    ) -> InvariantResult {
        for &group in &node.groups().active {
            let raft = &*node.groups().replicas[&group].raft;
            let fingerprint = raft.state_fingerprint();
            let previous = self.checks_of(group).fingerprints.insert(host, fingerprint);
            if previous != Some(fingerprint) {
                self.unsynced.get_or_insert_with(host, VecSet::new).insert(group);
                let step = Handled { host, node: raft };
                self.checks_of(group).observe(Watch::HANDLED, &step, world)?;
            }
        }
        Ok(())
    }

    fn on_crash<N: GroupHost>(&mut self, host: NodeId, world: &View<'_, N>) -> InvariantResult {
        for group in self.placement.get(&host).cloned().unwrap_or_default() {
            let checks = self.checks_of(group);
            checks.fingerprints.remove(host);
            checks.observe(Watch::CRASHED, &Crashed { host }, world)?;
        }
        Ok(())
    }

    fn on_sync<N: GroupHost>(&mut self, host: NodeId, world: &View<'_, N>) -> InvariantResult {
        let mut groups = take(self.unsynced.get_or_insert_with(host, VecSet::new));
        // A disk without latency completes a sync before its step is observed.
        if let Some(node) = world.node(host) {
            groups.extend(node.groups().active.iter().copied());
        }
        for &group in &groups {
            self.checks_of(group).observe(Watch::DURABLE, &Durable { host }, world)?;
        }
        if !world.disk_has_unsynced_writes(host) {
            groups.clear();
        }
        self.unsynced.insert(host, groups);
        Ok(())
    }

    fn checks_of(&mut self, group: GroupId) -> &mut GroupChecks {
        while self.groups.len() <= group as usize {
            self.groups.push(GroupChecks::new(self.groups.len() as GroupId));
        }
        &mut self.groups[group as usize]
    }
}

impl GroupChecks {
    fn new(group: GroupId) -> GroupChecks {
        let invariants = invariants::all();
        let watches = invariants.iter().map(|invariant| invariant.watches()).collect();
        let directory = directory(group);
        GroupChecks { group, directory, invariants, watches, fingerprints: HostMap::default() }
    }

    /// Shows an observation to the group's invariants. They see only the replicas and the directory
    /// of this group.
    fn observe<N: GroupHost>(
        &mut self,
        kind: Watch,
        seen: &Observation<'_, Raft>,
        world: &View<'_, N>,
    ) -> InvariantResult {
        let group = self.group;
        world.project_instance(
            &self.directory,
            &|node| node.groups().replicas.get(&group).map(|replica| &*replica.raft),
            |view| {
                for (invariant, watches) in self.invariants.iter_mut().zip(&self.watches) {
                    if watches.contains(kind)
                        && let Err(mut error) = invariant.observe(seen, view)
                    {
                        let name = invariant.name();
                        error.message = format!("group {group}, {name}: {}", error.message);
                        return Err(error);
                    }
                }
                Ok(())
            },
        )
    }
}
