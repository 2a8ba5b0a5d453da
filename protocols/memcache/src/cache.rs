//! A cache server: entries, leases and remote markers. It keeps nothing on disk.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::Bug;
use crate::node::{Ctx, Invalidation, Memcache, MemcacheMessage, Row, Tag, Version, server_of};

#[derive(Debug, Serialize)]
struct CacheEntry {
    row: Row,
    /// A deleted entry is only a stale value for readers that get no lease.
    is_deleted: bool,
    /// Set if this server only stands in for the key's server.
    expires: Option<Duration>,
    used: Duration,
}

#[derive(Debug, Serialize)]
struct Lease {
    /// `None` once the lease is used or void.
    token: Option<u64>,
    granted: Duration,
}

#[derive(Debug, Default, Serialize)]
pub struct Cache {
    entries: VecMap<Text, CacheEntry>,
    /// The last lease of each key. Leases and markers are not cached data, so they are not evicted.
    leases: VecMap<Text, Lease>,
    /// The writes that the region's database may lack.
    markers: VecSet<(Text, OpId)>,
    /// In a cold cluster: the time of each key's last delete.
    deleted: VecMap<Text, Duration>,
    /// The region's database has at least this version.
    invalidated: Version,
}

impl Cache {
    /// The values that only a delete or an eviction will remove.
    pub fn lasting(&self) -> impl Iterator<Item = (&Text, &Text)> {
        let entries = self.entries.iter().filter(|(_, it)| !it.is_deleted && it.expires.is_none());
        entries.map(|(key, entry)| (key, &entry.row.value))
    }
}

impl Memcache {
    pub(crate) fn owns(&self, host: NodeId, key: &str) -> bool {
        server_of(key, &self.cluster.caches, None) == Some(host)
    }

    pub(crate) fn serve_cache(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: MemcacheMessage,
    ) {
        let reply = match message {
            MemcacheMessage::Get { tag, key, wants_lease } => self.get(ctx, tag, key, wants_lease),
            MemcacheMessage::Set { key, row, lease } => return self.set(ctx, key, row, lease),
            MemcacheMessage::Add { tag, key, row, lease } => {
                let (deleted, hold_off) = (self.cache.deleted.get(&key), self.params.hold_off);
                if deleted.is_some_and(|at| ctx.monotonic_clock() - *at < hold_off.duration()) {
                    ctx.reached("held-off");
                    MemcacheMessage::NotStored(tag)
                } else {
                    self.set(ctx, key, row, lease);
                    MemcacheMessage::Done(tag)
                }
            }
            MemcacheMessage::SetMarker { tag, key, writer } => {
                self.cache.markers.insert((key, writer));
                MemcacheMessage::Done(tag)
            }
            MemcacheMessage::Delete(tag, change) => {
                self.delete(ctx, change);
                MemcacheMessage::Done(tag)
            }
            MemcacheMessage::Invalidate(version, changes) => {
                self.cache.invalidated = version.max(self.cache.invalidated);
                changes.into_iter().for_each(|change| self.delete(ctx, change));
                MemcacheMessage::Applied(version)
            }
            _ => return,
        };
        ctx.send(from, reply);
    }

    fn get(
        &mut self,
        ctx: &mut Ctx<'_>,
        tag: Tag,
        key: Text,
        wants_lease: bool,
    ) -> MemcacheMessage {
        let (cache, now, mut stale) = (&mut self.cache, ctx.monotonic_clock(), None);
        if let Some(entry) = cache.entries.get_mut(&key) {
            entry.used = now;
            if !entry.is_deleted && entry.expires.is_none_or(|expires| now < expires) {
                return MemcacheMessage::Hit { tag, key, row: entry.row.clone() };
            }
            stale = self.params.stale_values.then(|| entry.row.value.clone());
        }
        let is_marked = cache.markers.iter().any(|(marked, _)| *marked == key);
        if !self.params.leases || !wants_lease {
            return MemcacheMessage::Miss { tag, key, lease: None, is_marked };
        }
        let interval = self.params.lease_interval.duration();
        if cache.leases.get(&key).is_some_and(|lease| now - lease.granted < interval) {
            ctx.reached("lease-withheld");
            return MemcacheMessage::Wait { tag, stale };
        }
        self.counter += 1;
        let lease = Some(self.counter);
        cache.leases.insert(key.clone(), Lease { token: lease, granted: now });
        MemcacheMessage::Miss { tag, key, lease, is_marked }
    }

    fn set(&mut self, ctx: &mut Ctx<'_>, key: Text, row: Row, token: Option<u64>) {
        let (is_own, now) = (self.owns(ctx.me(), &key), ctx.monotonic_clock());
        let (cache, needs_lease) = (&mut self.cache, self.params.leases);
        planted!(self, UnconditionalSet => let needs_lease = false);
        let held =
            cache.leases.get_mut(&key).and_then(|it| it.token.take_if(|it| Some(*it) == token));
        let is_deleted = needs_lease && held.is_none();
        if is_deleted {
            ctx.reached("set-refused");
            // Writes may void every lease of a hot key. Its readers still need a stale value.
            let is_better = |it: &CacheEntry| !it.is_deleted || it.row.version >= row.version;
            if cache.entries.get(&key).is_some_and(is_better) {
                return;
            }
        } else if !is_own {
            // The entry may expire before the lease interval ends.
            cache.leases.remove(&key);
        }
        let expires = (!is_own).then(|| now + self.params.gutter_ttl.duration());
        cache.entries.insert(key, CacheEntry { row, is_deleted, expires, used: now });
        if cache.entries.len() > self.params.capacity as usize {
            planted!(self, MarkerEvicted => cache.markers.pop_first());
            let oldest = cache.entries.iter().min_by_key(|(_, it)| it.used).map(|it| it.0.clone());
            cache.entries.remove(&oldest.unwrap_or_default());
        }
    }

    fn delete(&mut self, ctx: &Ctx<'_>, Invalidation { key, version, writer }: Invalidation) {
        let cache = &mut self.cache;
        if version <= cache.invalidated {
            cache.markers.remove(&(key.clone(), writer));
        }
        if self.params.cold {
            cache.deleted.insert(key.clone(), ctx.monotonic_clock());
        }
        planted!(self, AbsentDeleteIgnored if !cache.entries.contains_key(&key) => return);
        if let Some(entry) = cache.entries.get_mut(&key) {
            entry.is_deleted = true;
        }
        planted!(self, DeleteKeepsLease => return);
        planted!(self, DeleteResetsLimit => cache.leases.remove(&key));
        if let Some(lease) = cache.leases.get_mut(&key) {
            lease.token = None;
        }
    }
}
