//! A write: change the master database, and then delete the key from the cache (section 2).
//!
//! The functions are in the order of these steps. Reads other than `get` take the same path. They
//! change no keys, so they only visit the master.

use seedbed_common::planted;
use seedbed_services::kv::{KvRet, Text, VersionedValue};
use seedbed_sim::NodeId;
use serde::Serialize;

use super::{Stage, WebCall};
use crate::memcache::Bug;
use crate::memcache::cluster::server_of;
use crate::memcache::message::{Invalidation, MemcacheMessage, Version};
use crate::memcache::node::{Memcache, MemcacheCtx};

/// The master's answer to a write.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct CommittedWrite {
    result: KvRet,
    version: Version,
}

impl Memcache {
    pub(super) fn start_write(&mut self, ctx: &mut MemcacheCtx<'_>, call: WebCall) {
        planted!(self, DeleteBeforeCommit => self.delete_before_commit(ctx, &call));
        // Section 5: the database of a replica region gets the write late. Until then, a reader
        // would cache the old value again. A marker on each key sends such readers to the master.
        if self.params.remote_markers && !self.is_in_master_region() {
            self.set_next_marker(ctx, call, 0);
        } else {
            self.execute_at_master(ctx, call);
        }
    }

    /// Sets the marker of one changed key. After the last key, the write goes to the master.
    pub(super) fn set_next_marker(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        mut call: WebCall,
        key_index: usize,
    ) {
        let Some((key, server)) = self.changed_key(&call, key_index) else {
            return self.execute_at_master(ctx, call);
        };
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::SetMarker { tag, key, writer: call.id };
        self.send_request(ctx, call, Some(server), request, Stage::Marking { key_index });
    }

    fn execute_at_master(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall) {
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::Execute { tag, id: call.id, op: call.op.clone() };
        self.send_request(ctx, call, self.master, request, Stage::Executing);
    }

    pub(super) fn on_execute_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        reply: Option<MemcacheMessage>,
    ) {
        let Some(MemcacheMessage::ExecuteReply { result, version, .. }) = reply else { return };
        planted!(self, DeleteBeforeCommit => return self.answer_client(ctx, &call, result));
        // Section 2: the writer deletes its keys instead of setting them. The sets of two writers
        // could arrive in the wrong order, but the order of deletes does not matter.
        self.delete_next_key(ctx, call, 0, CommittedWrite { result, version });
    }

    /// Deletes one changed key in this cluster. After the last key, the client gets its answer.
    ///
    /// Section 4.1: the database sends the same deletes to all clusters, but later. The writer's
    /// own delete lets its client read its own write.
    pub(super) fn delete_next_key(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        mut call: WebCall,
        key_index: usize,
        write: CommittedWrite,
    ) {
        let Some((key, server)) = self.changed_key(&call, key_index) else {
            return self.answer_client(ctx, &call, write.result);
        };
        let tag = self.next_tag(&mut call);
        let change = Invalidation { key, version: write.version, writer: call.id };
        let request = MemcacheMessage::Delete { tag, change };
        self.send_request(ctx, call, Some(server), request, Stage::Deleting { key_index, write });
    }

    fn answer_client(&self, ctx: &mut MemcacheCtx<'_>, call: &WebCall, mut result: KvRet) {
        // A cache server answers `read-all` with its own entries in place of the database's. The
        // final reads of a run therefore find a stale entry.
        if let KvRet::All(keys) = &mut result {
            for (key, value) in self.cache.lasting_entries() {
                let version = keys.get(key).map_or(0, |stored| stored.version);
                let cached = VersionedValue { value: value.clone(), version };
                // An empty value stands for a missing key.
                keys.replace(key.clone(), (!value.is_empty()).then_some(cached));
            }
        }
        ctx.reply(call.id, result);
    }

    /// One of the keys that the call changes, and its cache server. `None` after the last key.
    fn changed_key(&self, call: &WebCall, key_index: usize) -> Option<(Text, NodeId)> {
        let key = *call.op.changes().get(key_index)?;
        let server = server_of(key, &self.cluster.caches)?;
        Some((key.clone(), server))
    }
}
