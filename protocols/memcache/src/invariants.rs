//! The invariants of leases. They read messages, and start again when a cache server crashes.

use std::time::Duration;

use seedbed_common::services::kv::Text;
use seedbed_sim::Observation::{Crashed, Received, Sent};
use seedbed_sim::{
    Invariant, InvariantError, NodeId, OpId, VecMap, VecSet, Watch, ensure, invariant,
};

use crate::MemcacheParams;
use crate::node::{Invalidation, Memcache, MemcacheMessage, Version};

pub fn all(params: &MemcacheParams) -> Vec<Box<dyn Invariant<Memcache>>> {
    vec![no_stale_set(), one_lease_per_interval(params.lease_interval.duration())]
}

/// A cold cluster is exempt, because its hold-off only makes a stale copy unlikely.
fn no_stale_set() -> Box<dyn Invariant<Memcache>> {
    let mut deleted = VecMap::<(NodeId, Text), Version>::new();
    let mut marked = VecSet::<(NodeId, Text, OpId)>::new();
    let about = "after a delete, a cache server has no hit on an older value";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::CRASHED;
    invariant::<Memcache>("no-stale-set", about, watches, move |seen, world| {
        let mut note = |host, change: &Invalidation| {
            let version = deleted.entry((host, change.key.clone())).or_default();
            *version = change.version.max(*version);
        };
        match *seen {
            Received { to, message: MemcacheMessage::Invalidate(_, changes), .. } => {
                changes.iter().for_each(|change| note(to, change));
            }
            Received { to, message: MemcacheMessage::SetMarker { key, writer, .. }, .. } => {
                marked.insert((to, key.clone(), *writer));
            }
            // In a replica region, a writer's delete is safe only together with its marker.
            Received { to, message: MemcacheMessage::Delete(_, change), .. } => {
                let is_master = world.node(to).is_some_and(|it| it.cluster.database == it.master);
                if is_master || marked.remove(&(to, change.key.clone(), change.writer)) {
                    note(to, change);
                }
            }
            Sent { from, message: MemcacheMessage::Hit { key, row, .. }, .. } => {
                let version = deleted.get(&(from, key.clone())).copied().unwrap_or(0);
                let is_cold = world.node(from).is_some_and(|node| node.params.cold);
                return ensure(row.version >= version || is_cold, || {
                    let old = row.version;
                    let text = format!(
                        "{from} serves {key} from version {old} after its delete for \
                         version {version}"
                    );
                    InvariantError::new(text).hosts(&[from]).item(key)
                });
            }
            Crashed { host } => {
                deleted.retain(|(server, _), _| *server != host);
                marked.retain(|(server, ..)| *server != host);
            }
            _ => {}
        }
        Ok(())
    })
}

fn one_lease_per_interval(interval: Duration) -> Box<dyn Invariant<Memcache>> {
    let mut granted = VecMap::<(NodeId, Text), Duration>::new();
    let about = "a cache server grants at most one lease for a key in `lease_interval`";
    // A slow host replies later than it decides.
    let mut asked = VecMap::<NodeId, Duration>::new();
    let watches = Watch::RECEIVED | Watch::SENT | Watch::CRASHED;
    invariant::<Memcache>("one-lease-per-interval", about, watches, move |seen, world| {
        if let Crashed { host } = *seen {
            granted.retain(|(server, _), _| *server != host);
        } else if let Received { to, message: MemcacheMessage::Get { .. }, .. } = *seen {
            asked.insert(to, world.monotonic_clock(to));
        }
        let Sent { from, message: MemcacheMessage::Miss { key, lease: Some(_), .. }, .. } = *seen
        else {
            return Ok(());
        };
        let now = asked[&from];
        let Some(before) = granted.insert((from, key.clone()), now) else { return Ok(()) };
        let is_own = world.node(from).is_some_and(|node| node.owns(from, key));
        ensure(now - before >= interval || !is_own, || {
            let text = format!("{from} grants two leases for {key} within {:?}", now - before);
            InvariantError::new(text).hosts(&[from]).item(key)
        })
    })
}
