//! A cache server: entries, leases and remote markers. It keeps nothing on disk.
//!
//! A gutter server runs the same code. It stands in for another server, so it gets no deletes.

use std::time::Duration;

use seedbed_common::{Picture, Tile, planted};
use seedbed_services::kv::Text;
use seedbed_sim::{OpId, VecMap, VecSet};
use serde::Serialize;

use crate::memcache::Bug;
use crate::memcache::message::{
    Invalidation, LeaseToken, MemcacheMessage, RequestTag, Row, Version,
};
use crate::memcache::node::{Memcache, MemcacheCtx};

/// The state of a cache server. Times are on its monotonic clock.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Cache {
    entries: VecMap<Text, CacheEntry>,
    /// The last lease of each key. Leases and markers are not cached data, so they are not evicted.
    leases: VecMap<Text, Lease>,
    markers: VecSet<RemoteMarker>,
    /// In a cold cluster: the time of each key's last delete.
    deleted_at: VecMap<Text, Duration>,
    /// The region's database is known to have at least this version.
    database_version: Version,
}

#[derive(Debug, Serialize)]
struct CacheEntry {
    row: Row,
    /// A stale entry is never a hit. Only a reader that gets no lease may receive its value.
    is_stale: bool,
    /// Set if this server only stands in for the key's regular server.
    expires: Option<Duration>,
    last_used: Duration,
}

#[derive(Debug, Serialize)]
struct Lease {
    /// `None` once a set has used the lease, or a delete has voided it.
    token: Option<LeaseToken>,
    granted: Duration,
}

/// A write that the region's database may still lack (section 5).
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct RemoteMarker {
    key: Text,
    writer: OpId,
}

impl Cache {
    /// The keys and values that stay until a delete or an eviction removes them.
    pub fn lasting_entries(&self) -> impl Iterator<Item = (&Text, &Text)> {
        self.entries
            .iter()
            .filter(|(_, entry)| !entry.is_stale && entry.expires.is_none())
            .map(|(key, entry)| (key, &entry.row.value))
    }

    /// Uses up the key's lease, if it is still valid and has this token. Returns whether it did.
    fn use_lease(&mut self, key: &Text, token: Option<LeaseToken>) -> bool {
        let Some(lease) = self.leases.get_mut(key) else { return false };
        let is_valid = token.is_some() && lease.token == token;
        if is_valid {
            lease.token = None;
        }
        is_valid
    }

    pub fn draw(&self, picture: &mut Picture) {
        let tiles = self.entries.iter().map(|(key, entry)| {
            let tile = Tile::new(&entry.row.value);
            (key, if entry.is_stale { tile.note("deleted").failed() } else { tile })
        });
        if !self.entries.is_empty() {
            picture.table("cached values", tiles);
        }
    }
}

impl Memcache {
    /// Looks up a key, and returns the reply.
    pub(crate) fn get(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        tag: RequestTag,
        key: Text,
        wants_lease: bool,
    ) -> MemcacheMessage {
        let now = ctx.monotonic_clock();
        let mut stale = None;
        if let Some(entry) = self.cache.entries.get_mut(&key) {
            entry.last_used = now;
            let has_expired = entry.expires.is_some_and(|expires| now >= expires);
            if !entry.is_stale && !has_expired {
                return MemcacheMessage::Hit { tag, key, row: entry.row.clone() };
            }
            if self.params.stale_values {
                stale = Some(entry.row.value.clone());
            }
        }

        // Section 5: a marker tells the reader that its region's database may have an old value.
        let is_marked = self.cache.markers.iter().any(|marker| marker.key == key);
        if !self.params.leases || !wants_lease {
            return MemcacheMessage::Miss { tag, key, lease: None, is_marked };
        }

        // Section 3.2.1, thundering herds: a key gets one lease in each interval, so only one
        // reader queries the database. The others take the stale value, or try again soon.
        let interval = self.params.lease_interval.duration();
        if self.cache.leases.get(&key).is_some_and(|lease| now - lease.granted < interval) {
            ctx.reached("lease-withheld");
            return MemcacheMessage::Wait { tag, stale };
        }

        // Section 3.2.1, stale sets: the reader gets its lease before it queries the database. Any
        // write that the query misses deletes the key later, and so voids this lease.
        let token = self.next_number();
        let lease = Lease { token: Some(token), granted: now };
        if let Some(earlier) = self.cache.leases.insert(key.clone(), lease) {
            assert!(earlier.token != Some(token), "each lease has a new token");
        }
        MemcacheMessage::Miss { tag, key, lease: Some(token), is_marked }
    }

    /// Stores the result of a reader's query, unless a write may have outdated it.
    pub(crate) fn set(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        key: Text,
        row: Row,
        token: Option<LeaseToken>,
    ) {
        let has_valid_lease = self.cache.use_lease(&key, token);
        planted!(self, UnconditionalSet => return self.accept_set(ctx, key, row));
        // Section 3.2.1: if the lease is void, a delete may have overtaken this set. The old value
        // would then stay in the cache until the next write.
        if self.params.leases && !has_valid_lease {
            return self.refuse_set(ctx, key, row);
        }
        self.accept_set(ctx, key, row);
    }

    fn accept_set(&mut self, ctx: &MemcacheCtx<'_>, key: Text, row: Row) {
        let entry = self.new_entry(ctx, &key, row);
        // An entry that expires may do so before the lease interval ends. The next reader must then
        // get a lease.
        if entry.expires.is_some() {
            self.cache.leases.remove(&key);
        }
        self.insert(key, entry);
    }

    /// Keeps the refused value as a stale one, unless the cache has a better one. Writes may void
    /// every lease of a hot key, and its readers would otherwise never get any value.
    fn refuse_set(&mut self, ctx: &mut MemcacheCtx<'_>, key: Text, row: Row) {
        ctx.reached("set-refused");
        ctx.note(|| format!("refuses to set key {key}, because the lease is not valid"));
        let is_better = |entry: &CacheEntry| !entry.is_stale || entry.row.version >= row.version;
        if self.cache.entries.get(&key).is_some_and(is_better) {
            return;
        }
        let entry = CacheEntry { is_stale: true, ..self.new_entry(ctx, &key, row) };
        self.insert(key, entry);
    }

    fn new_entry(&self, ctx: &MemcacheCtx<'_>, key: &Text, row: Row) -> CacheEntry {
        let now = ctx.monotonic_clock();
        // Section 3.3: a gutter server gets no deletes, so its entries must expire quickly.
        let expires = if self.cluster.is_server_of(ctx.me(), key) {
            None
        } else {
            Some(now + self.params.gutter_ttl.duration())
        };
        planted!(self, GutterNeverExpires => let expires = None);
        CacheEntry { row, is_stale: false, expires, last_used: now }
    }

    /// Adds an entry. A full cache then evicts the least recently used one.
    fn insert(&mut self, key: Text, entry: CacheEntry) {
        let cache = &mut self.cache;
        cache.entries.insert(key, entry);
        if cache.entries.len() <= self.params.capacity as usize {
            return;
        }
        planted!(self, MarkerEvicted => cache.markers.pop_first());
        let oldest = cache.entries.iter().min_by_key(|(_, entry)| entry.last_used);
        if let Some(key) = oldest.map(|(key, _)| key.clone()) {
            cache.entries.remove(&key);
        }
        assert!(cache.entries.len() <= self.params.capacity as usize, "one eviction makes room");
    }

    /// Stores a value that a reader has copied from the warm cluster, and returns the reply.
    pub(crate) fn add(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        tag: RequestTag,
        key: Text,
        row: Row,
        token: Option<LeaseToken>,
    ) -> MemcacheMessage {
        // Section 4.3: a recent delete may not have reached the warm cluster yet, so the copy may
        // be older than that delete. The lease cannot detect this: it was granted after the delete.
        let now = ctx.monotonic_clock();
        let hold_off = self.params.hold_off.duration();
        if self.cache.deleted_at.get(&key).is_some_and(|deleted| now - *deleted < hold_off) {
            ctx.reached("held-off");
            return MemcacheMessage::NotStored { tag };
        }
        self.set(ctx, key, row, token);
        MemcacheMessage::Done { tag }
    }

    /// Sends the key's misses to the master, until the region's database has this write.
    pub(crate) fn set_marker(&mut self, key: Text, writer: OpId) {
        self.cache.markers.insert(RemoteMarker { key, writer });
    }

    /// Handles the deletes that the region's database has taken from its log (section 4.1).
    pub(crate) fn invalidate(
        &mut self,
        ctx: &MemcacheCtx<'_>,
        until: Version,
        changes: Vec<Invalidation>,
    ) {
        self.cache.database_version = self.cache.database_version.max(until);
        for change in changes {
            self.delete(ctx, change);
        }
    }

    /// Handles a delete, from the writer itself or from the database's log.
    pub(crate) fn delete(&mut self, ctx: &MemcacheCtx<'_>, change: Invalidation) {
        let Invalidation { key, version, writer } = change;
        let cache = &mut self.cache;

        // Section 5: once the region's database has the write, readers can query it again.
        if version <= cache.database_version {
            cache.markers.remove(&RemoteMarker { key: key.clone(), writer });
        }
        // Section 4.3: the hold-off starts.
        if self.params.cold {
            cache.deleted_at.insert(key.clone(), ctx.monotonic_clock());
        }

        planted!(self, AbsentDeleteIgnored if !cache.entries.contains_key(&key) => return);
        // Section 3.2.1, stale values: the deleted value stays, for readers that get no lease.
        if let Some(entry) = cache.entries.get_mut(&key) {
            entry.is_stale = true;
        }

        planted!(self, DeleteKeepsLease => return);
        planted!(self, DeleteResetsLimit => cache.leases.remove(&key));
        // Section 3.2.1: the lease's holder may have read the old value, so its token becomes void.
        // The time of the grant stays, because it limits the rate of leases.
        if let Some(lease) = cache.leases.get_mut(&key) {
            lease.token = None;
        }
    }
}
