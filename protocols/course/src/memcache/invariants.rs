//! The invariants of leases. They read messages, and start again when a cache server crashes.

use std::time::Duration;

use seedbed_common::words::duration;
use seedbed_services::kv::Text;
use seedbed_sim::Observation::{Crashed, Received, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, OpId, Premise, VecMap, VecSet, View, Watch,
    ensure, invariant,
};

use crate::memcache::MemcacheParams;
use crate::memcache::message::{Invalidation, MemcacheMessage, Row, Version};
use crate::memcache::node::Memcache;

pub(crate) fn all(params: &MemcacheParams) -> Vec<Box<dyn Invariant<Memcache>>> {
    if !params.leases {
        return Vec::new();
    }
    vec![
        no_stale_set().given(Premise::Message("hit")),
        one_lease_per_interval(params.lease_interval.duration()).given(Premise::Message("miss")),
    ]
}

/// The deletes and markers that one cache server has received since its start.
#[derive(Default)]
struct ReceivedDeletes {
    /// The highest version for which each key was deleted.
    versions: VecMap<Text, Version>,
    /// The writes that have set a marker on each key, and have not yet deleted the key.
    markers: VecMap<Text, VecSet<OpId>>,
}

impl ReceivedDeletes {
    fn record(&mut self, change: &Invalidation) {
        let version = self.versions.entry(change.key.clone()).or_default();
        *version = change.version.max(*version);
    }

    /// In a replica region, a writer's delete counts only together with its marker. Without the
    /// marker, a reader may correctly fill the cache from the lagging database.
    fn record_from_writer(&mut self, change: &Invalidation, is_in_master_region: bool) {
        let writers = self.markers.get_mut(&change.key);
        if is_in_master_region || writers.is_some_and(|writers| writers.remove(&change.writer)) {
            self.record(change);
        }
    }

    fn check_hit(&self, server: NodeId, key: &Text, row: &Row) -> InvariantResult {
        let Some(&deleted_for) = self.versions.get(key) else { return Ok(()) };
        ensure(row.version >= deleted_for, || {
            let text = format!(
                "{server} serves {key} from version {} after its delete for version {deleted_for}",
                row.version
            );
            InvariantError::new(text).hosts(&[server]).item(key)
        })
    }
}

/// A cold cluster is exempt, because its hold-off only makes a stale copy unlikely.
fn no_stale_set() -> Box<dyn Invariant<Memcache>> {
    let mut servers = VecMap::<NodeId, ReceivedDeletes>::new();
    let about = "after a delete, a cache server has no hit on an older value";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::CRASHED;
    invariant::<Memcache>("no-stale-set", about, watches, move |seen, world| {
        match *seen {
            Received { to, message: MemcacheMessage::Invalidate { changes, .. }, .. } => {
                for change in changes {
                    servers.entry(to).or_default().record(change);
                }
            }
            Received { to, message: MemcacheMessage::SetMarker { key, writer, .. }, .. } => {
                let markers = &mut servers.entry(to).or_default().markers;
                markers.entry(key.clone()).or_default().insert(*writer);
            }
            Received { to, message: MemcacheMessage::Delete { change, .. }, .. } => {
                let is_in_master_region = world.node(to).is_some_and(Memcache::is_in_master_region);
                servers.entry(to).or_default().record_from_writer(change, is_in_master_region);
            }
            Sent { from, message: MemcacheMessage::Hit { key, row, .. }, .. } => {
                let is_cold = world.node(from).is_some_and(|node| node.params.cold);
                if !is_cold && let Some(deletes) = servers.get(&from) {
                    deletes.check_hit(from, key, row)?;
                }
            }
            Crashed { host } => {
                servers.remove(&host);
            }
            _ => {}
        }
        Ok(())
    })
}

/// The leases of one cache server. Times are on its monotonic clock.
#[derive(Default)]
struct GrantedLeases {
    /// The arrival of the last get. A slow host sends its reply later than it decides.
    last_get: Duration,
    /// The time of each key's last lease.
    granted: VecMap<Text, Duration>,
}

fn one_lease_per_interval(interval: Duration) -> Box<dyn Invariant<Memcache>> {
    let mut servers = VecMap::<NodeId, GrantedLeases>::new();
    let about = "a cache server grants at most one lease for a key in `lease_interval`";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::CRASHED;
    invariant::<Memcache>("one-lease-per-interval", about, watches, move |seen, world| {
        match *seen {
            Received { to, message: MemcacheMessage::Get { .. }, .. } => {
                servers.entry(to).or_default().last_get = world.monotonic_clock(to);
            }
            Sent { from, message: MemcacheMessage::Miss { key, lease: Some(_), .. }, .. } => {
                let leases = servers.entry(from).or_default();
                if let Some(previous) = leases.granted.insert(key.clone(), leases.last_get) {
                    check_lease_gap(world, from, key, leases.last_get - previous, interval)?;
                }
            }
            Crashed { host } => {
                if let Some(leases) = servers.get_mut(&host) {
                    leases.granted.clear();
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// A server that stands in for another is exempt, because its entries may expire sooner.
fn check_lease_gap(
    world: &View<'_, Memcache>,
    server: NodeId,
    key: &Text,
    gap: Duration,
    interval: Duration,
) -> InvariantResult {
    let is_regular = world.node(server).is_some_and(|node| node.cluster.is_server_of(server, key));
    ensure(gap >= interval || !is_regular, || {
        let text = format!("{server} grants two leases for {key} within {}", duration(gap));
        InvariantError::new(text).hosts(&[server]).item(key)
    })
}
