//! `replicas-known`. Locations are not logged, so a master or a shadow learns them only from
//! heartbeats (section 2.6.2). A gap in those reports shows only after its next restart.

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_sim::{InvariantResult, NodeId, VecMap, View};

use super::{GfsHost, RoundWatch};
use crate::chunkserver::{Chunkserver, REPORTS_PER_HEARTBEAT};
use crate::master::Master;
use crate::master::chunks::Activity;
use crate::message::{ChunkVersion, GfsMessage, Heartbeat, HeartbeatId};
use crate::namespace::{ChunkId, NO_VERSION};
use crate::node::Gfs;

/// Beyond one turn through all replicas, this many heartbeats may omit a durable one. They may have
/// been due before the chunkserver heard of the sync.
const SPARE_HEARTBEATS: usize = 2;

#[derive(Default)]
pub(super) struct Locations {
    /// On a master: the newest heartbeat of each chunkserver.
    newest: VecMap<NodeId, HeartbeatId>,
    /// On a master: the heartbeat of the current step, unless a newer one has overtaken it.
    current: Option<(NodeId, Heartbeat)>,
    /// On a chunkserver: the durable replicas that its latest heartbeats have omitted.
    omitted: VecMap<ChunkId, Omission>,
    /// On a chunkserver: the highest number of replicas so far.
    most_replicas: usize,
    rounds: RoundWatch,
}

#[derive(Clone, Copy)]
struct Omission {
    /// Only the heartbeats after this time count.
    counted_until: Duration,
    heartbeats: usize,
}

impl HostRule<Gfs> for Locations {
    fn on_received(&mut self, _: &GfsHost<'_>, from: NodeId, message: &GfsMessage) {
        if let GfsMessage::Beat(heartbeat) = message
            && self.newest.get(&from).is_none_or(|newest| *newest <= heartbeat.id())
        {
            self.newest.insert(from, heartbeat.id());
            self.current = Some((from, (**heartbeat).clone()));
        }
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        let Some(master) = host.node.master_or_shadow() else { return Ok(()) };
        if let Some((from, heartbeat)) = self.current.take() {
            check_heartbeat_counted(host, master, from, &heartbeat)?;
        }
        if self.rounds.has_ended_round(master) {
            // The chunk would seem to have enough replicas, and would not be repaired.
            for (chunk, state) in &master.chunks {
                for holder in &state.replicas {
                    host.ensure(master.chunkservers.contains_key(holder), || {
                        format!("has declared {holder} dead, but lists it for chunk {chunk}")
                    })?;
                }
            }
        }
        Ok(())
    }

    fn on_sent(&mut self, host: &GfsHost<'_>, _: NodeId, message: &GfsMessage) -> InvariantResult {
        let GfsMessage::Beat(heartbeat) = message else { return Ok(()) };
        let Some(chunkserver) = host.node.chunkserver() else { return Ok(()) };
        self.most_replicas = self.most_replicas.max(chunkserver.replicas.len());
        let allowed = self.most_replicas.div_ceil(REPORTS_PER_HEARTBEAT) + SPARE_HEARTBEATS;
        let earlier = std::mem::take(&mut self.omitted);
        if host.world.disk_has_unsynced_writes(host.id) {
            return Ok(());
        }
        for &chunk in chunkserver.replicas.keys() {
            if heartbeat.reports.iter().any(|report| report.chunk == chunk) {
                continue;
            }
            let first = Omission { counted_until: host.now, heartbeats: 0 };
            let mut omission = earlier.get(&chunk).copied().unwrap_or(first);
            if heartbeat.clock > omission.counted_until {
                omission.counted_until = heartbeat.clock;
                omission.heartbeats += 1;
            }
            host.ensure(omission.heartbeats <= allowed, || {
                format!("has omitted chunk {chunk} from more than {allowed} heartbeats in a row")
            })?;
            self.omitted.insert(chunk, omission);
        }
        Ok(())
    }
}

fn check_heartbeat_counted(
    host: &GfsHost<'_>,
    master: &Master,
    from: NodeId,
    heartbeat: &Heartbeat,
) -> InvariantResult {
    let is_counted = master.chunkservers.get(&from).is_some_and(|known| {
        known.last_heartbeat == host.now && known.incarnation == heartbeat.incarnation
    });
    host.ensure(is_counted, || format!("has ignored the newest heartbeat of {from}"))?;

    for &ChunkVersion { chunk, version } in &heartbeat.reports {
        let Some(state) = master.chunks.get(&chunk) else { continue };
        let logged = master.namespace.version_of(chunk);
        let is_current = logged != NO_VERSION && version >= logged;
        let is_changing = matches!(state.activity, Activity::Preparing { .. });
        // A replica that was in excess is needed again if it is the only one.
        let is_excess = state.trimmed.get(&from).is_some_and(|trimmed| *trimmed >= logged)
            && !state.replicas.is_empty();
        host.ensure(
            !is_current || is_changing || is_excess || state.replicas.contains(&from),
            || format!("does not list {from}, which has reported the current chunk {chunk}"),
        )?;
    }
    if heartbeat.is_full_report {
        for (chunk, state) in &master.chunks {
            let is_reported = || heartbeat.reports.iter().any(|report| report.chunk == *chunk);
            host.ensure(!state.replicas.contains(&from) || is_reported(), || {
                format!("lists {from} for chunk {chunk}, which its full report omits")
            })?;
        }
    }
    Ok(())
}

/// Whether all hosts are up, the shadows have the whole log, and each stored replica is listed by
/// the master and the shadows. No orphaned, stale or discarded replica is then left (section 4.4).
pub(crate) fn is_garbage_collected(world: &View<'_, Gfs>, master: &Master) -> bool {
    let lists_all = |other: &Master, holder: NodeId, chunkserver: &Chunkserver| {
        chunkserver.replicas.keys().all(|&chunk| {
            let is_new = other.namespace.chunk(chunk).is_some_and(|own| own.version == NO_VERSION);
            is_new || other.replicas_of(chunk).contains(&holder)
        })
    };
    let is_informed = |other: &Master| {
        other.namespace.position() == master.namespace.position()
            && world.nodes().all(|(holder, node)| {
                node.chunkserver().is_none_or(|chunkserver| lists_all(other, holder, chunkserver))
            })
    };
    world.nodes().count() == world.members().len()
        && world.nodes().filter_map(|(_, node)| node.master_or_shadow()).all(is_informed)
}
