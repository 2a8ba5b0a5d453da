//! Checks Raft's invariants in each group.

use seedbed_sim::Observation::{self, Booted, Crashed, Durable, Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Node, NodeId, VecMap, VecSet, View, Watch,
    invariant,
};

use super::{GroupHost, GroupId, directory};
use crate::Raft;

struct GroupChecks {
    group: GroupId,
    directory: String,
    invariants: Vec<(Watch, Box<dyn Invariant<Raft>>)>,
    /// The fingerprint of each replica at its last check. Most heartbeats do not change it.
    fingerprints: VecMap<NodeId, Option<u64>>,
}

#[derive(Default)]
struct RaftSafety {
    groups: Vec<GroupChecks>,
    /// The groups of each host that has booted.
    placement: VecMap<NodeId, Vec<GroupId>>,
    /// The groups that may have unsynced writes on each host. A sync concerns only them.
    unsynced: VecMap<NodeId, VecSet<GroupId>>,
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
            }
            Handled { host, node } => {
                for &group in &node.groups().active {
                    let node = &*node.groups().replicas[&group].raft;
                    if self.of(group).fingerprints.insert(host, node.state_fingerprint())
                        != Some(node.state_fingerprint())
                    {
                        self.unsynced.entry(host).or_default().insert(group);
                        self.of(group).show(Watch::HANDLED, &Handled { host, node }, world)?;
                    }
                }
            }
            Crashed { host } => {
                for group in self.placement.get(&host).cloned().unwrap_or_default() {
                    self.of(group).fingerprints.remove(&host);
                    self.of(group).show(Watch::CRASHED, &Crashed { host }, world)?;
                }
            }
            Durable { host } => {
                let mut groups = self.unsynced.remove(&host).unwrap_or_default();
                // A disk without latency completes a sync before its step is observed.
                groups.extend(world.node(host).iter().flat_map(|it| &it.groups().active).copied());
                for &group in &groups {
                    self.of(group).show(Watch::DURABLE, &Durable { host }, world)?;
                }
                self.unsynced
                    .extend(world.disk_has_unsynced_writes(host).then_some((host, groups)));
            }
            Sent { from, to, message } => {
                if let Some((group, message)) = N::group_of(message).zip(N::inner(message)) {
                    self.of(group).show(Watch::SENT, &Sent { from, to, message }, world)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn of(&mut self, group: GroupId) -> &mut GroupChecks {
        self.groups.extend((self.groups.len() as GroupId..=group).map(GroupChecks::new));
        &mut self.groups[group as usize]
    }
}

impl GroupChecks {
    fn new(group: GroupId) -> GroupChecks {
        let invariants =
            crate::invariants::all().into_iter().map(|it| (it.watches(), it)).collect();
        GroupChecks { group, directory: directory(group), invariants, fingerprints: VecMap::new() }
    }

    fn show<N: GroupHost>(
        &mut self,
        watch: Watch,
        seen: &Observation<'_, Raft>,
        world: &View<'_, N>,
    ) -> InvariantResult {
        let group = self.group;
        let watching = self.invariants.iter_mut().filter(|(watches, _)| watches.contains(watch));
        world.project_instance(
            &self.directory,
            &|node| node.groups().replicas.get(&group).map(|replica| &*replica.raft),
            |view| {
                for (_, invariant) in watching {
                    invariant.observe(seen, view).map_err(|mut error: Box<InvariantError>| {
                        let name = invariant.name();
                        error.message = format!("group {group}, {name}: {}", error.message);
                        error
                    })?;
                }
                Ok(())
            },
        )
    }
}
