//! `work-started`. The master must not sit idle while a writer waits, or while replicas are
//! missing, in excess or unevenly spread (sections 3.1 and 4.3).

use std::fmt;
use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_sim::InvariantResult;

use super::{GfsHost, RoundWatch};
use crate::master::Master;
use crate::master::chunks::{Activity, ChunkState};
use crate::master::repair::REBALANCE_THRESHOLD;
use crate::namespace::{ChunkId, NO_VERSION};
use crate::node::Gfs;

/// Work that the master can start now.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Duty {
    ServeWriters { chunk: ChunkId },
    AddReplica { chunk: ChunkId },
    RemoveReplica { chunk: ChunkId, count: usize },
    Rebalance,
}

impl fmt::Display for Duty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Duty::ServeWriters { chunk } => write!(f, "find a primary for chunk {chunk}"),
            Duty::AddReplica { chunk } => write!(f, "re-replicate chunk {chunk}"),
            Duty::RemoveReplica { chunk, count } => {
                write!(f, "delete one of the {count} replicas of chunk {chunk}")
            }
            Duty::Rebalance => f.write_str("rebalance the chunkservers"),
        }
    }
}

#[derive(Default)]
pub(super) struct Duties {
    /// The duties that have been due ever since the end of the last round.
    neglected: Vec<Duty>,
    rounds: RoundWatch,
}

impl HostRule<Gfs> for Duties {
    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        let Some(master) = host.node.master() else { return Ok(()) };
        let has_ended_round = self.rounds.has_ended_round(master);
        if self.neglected.is_empty() && !has_ended_round {
            return Ok(());
        }
        let due = due_duties(master, host.now);
        self.neglected.retain(|duty| due.contains(duty));
        if has_ended_round {
            host.ensure(self.neglected.is_empty(), || {
                format!("has let a whole round pass, and did not start to {}", self.neglected[0])
            })?;
            self.neglected = due;
        }
        Ok(())
    }
}

fn due_duties(master: &Master, now: Duration) -> Vec<Duty> {
    let goal = master.params.replicas as usize;
    let has_waited_for_leases = now >= master.earlier_leases_expire;
    // A round may fill the last slots with other chunks, before timeouts free some again.
    let has_begun_clone = master
        .chunks
        .values()
        .any(|state| matches!(state.activity, Activity::Cloning { since, .. } if since == now));
    let may_clone = !has_begun_clone && master.clones().count() < master.params.clones as usize;
    let mut is_calm = has_waited_for_leases && may_clone;
    let mut duties = Vec::new();
    for (&chunk, state) in &master.chunks {
        if !matches!(state.activity, Activity::Idle | Activity::Leased { .. }) {
            is_calm = false;
            continue;
        }
        let is_new = master.namespace.version_of(chunk) == NO_VERSION;
        let count = state.replicas.len();
        let can_lease = if is_new {
            can_place(master, chunk, state, now)
        } else {
            has_waited_for_leases && count > 0
        };
        if can_lease && !state.waiting_writers.is_empty() {
            duties.push(Duty::ServeWriters { chunk });
        }
        if is_new || count == goal || !has_waited_for_leases {
            continue;
        }
        is_calm = false;
        let has_target = master.chunkservers.keys().any(|host| !state.replicas.contains(host));
        if count > goal && master.unconfirmed_replicas(chunk).next().is_none() {
            duties.push(Duty::RemoveReplica { chunk, count });
        } else if (1..goal).contains(&count) && has_target && may_clone {
            duties.push(Duty::AddReplica { chunk });
        }
    }
    if is_calm && imbalance(master) >= REBALANCE_THRESHOLD {
        duties.push(Duty::Rebalance);
    }
    duties
}

/// A new chunk gets fewer replicas rather than none. Only right after its boot may the master wait
/// for more chunkservers.
fn can_place(master: &Master, chunk: ChunkId, state: &ChunkState, now: Duration) -> bool {
    if !state.planned_replicas.is_empty() {
        return true;
    }
    if let Some(source) = master.namespace.copy_source(chunk) {
        return !master.replicas_of(source).is_empty();
    }
    let is_starting = now < master.params.dead_after.duration();
    let needed = if is_starting { master.params.replicas as usize } else { 1 };
    master.chunkservers.len() >= needed
}

/// The difference between the numbers of replicas on the fullest and the emptiest chunkserver.
pub(super) fn imbalance(master: &Master) -> usize {
    let load = |host| master.chunks.values().filter(|state| state.replicas.contains(host)).count();
    let loads: Vec<usize> = master.chunkservers.keys().map(load).collect();
    loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0)
}
