//! A web host: it runs each client operation as a sequence of requests.
//!
//! The cache is best effort, so the host gives up on a silent cache server. It never gives up on
//! the database: if that is silent, the client repeats its operation.

mod read;
mod write;

use seedbed_services::kv::{KvOp, Text};
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

use crate::memcache::message::{LeaseToken, MemcacheMessage, RequestTag, Row};
use crate::memcache::node::{Memcache, MemcacheCtx, MemcacheTimer};
use write::CommittedWrite;

/// A client's operation in progress.
#[derive(Debug, Serialize)]
pub(crate) struct WebCall {
    pub id: OpId,
    pub op: KvOp,
    /// The number of the request in flight. A reply with another number is late.
    pub request: Option<u64>,
    pub stage: Stage,
    /// The cache server that a read uses, or `None` if the read bypasses the cache.
    pub server: Option<NodeId>,
    /// The lease that a read has received with its miss.
    pub lease: Option<LeaseToken>,
}

/// The event for which a call waits.
#[derive(Clone, Debug, Serialize)]
pub(crate) enum Stage {
    /// A read waits for its cache server.
    Getting,
    /// A read has missed without getting a lease, and pauses before its next attempt.
    Pausing,
    /// A read in a cold cluster waits for the warm cluster's cache server.
    GettingWarm,
    /// A read has its value, and waits for its cache server to store it.
    Adding { row: Row },
    /// A read waits for a database.
    Querying,
    /// A write waits for the remote marker of one of its keys.
    Marking { key_index: usize },
    /// A write waits for the master database.
    Executing,
    /// A write waits for the delete of one of its keys.
    Deleting { key_index: usize, write: CommittedWrite },
}

impl Stage {
    fn waits_for_database(&self) -> bool {
        matches!(self, Stage::Querying | Stage::Executing)
    }
}

impl WebCall {
    /// The key of a read.
    pub fn key(&self) -> Text {
        self.op.read_key().cloned().unwrap_or_default()
    }
}

impl Memcache {
    /// Starts a client's operation. A retry starts from the beginning.
    pub(crate) fn start_call(&mut self, ctx: &mut MemcacheCtx<'_>, id: OpId, op: KvOp) {
        let is_outdated = self.calls.get(&id.client).is_some_and(|call| call.id > id);
        if is_outdated {
            return;
        }
        let op = op.plain().clone();
        let call =
            WebCall { id, op, request: None, stage: Stage::Getting, server: None, lease: None };
        if matches!(call.op, KvOp::Get(_)) {
            self.start_read(ctx, call);
        } else {
            self.start_write(ctx, call);
        }
    }

    /// Returns the tag for the call's next request. Replies to earlier requests no longer count.
    pub(crate) fn next_tag(&mut self, call: &mut WebCall) -> RequestTag {
        let number = self.next_number();
        call.request = Some(number);
        RequestTag { client: call.id.client, number }
    }

    /// Sends a request, and keeps the call in the given stage until the reply arrives.
    pub(crate) fn send_request(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        host: Option<NodeId>,
        request: MemcacheMessage,
        stage: Stage,
    ) {
        let Some(host) = host else { return ctx.reject(call.id) };
        if !stage.waits_for_database() {
            ctx.set_timer(MemcacheTimer::Cache(call.id.client), self.params.timeout.duration());
        }
        ctx.send(host, request);
        self.calls.insert(call.id.client, WebCall { stage, ..call });
    }

    /// Continues the call that waits for this reply.
    pub(crate) fn on_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        tag: RequestTag,
        reply: MemcacheMessage,
    ) {
        let is_awaited =
            self.calls.get(&tag.client).is_some_and(|call| call.request == Some(tag.number));
        if is_awaited && let Some(call) = self.calls.remove(&tag.client) {
            self.continue_call(ctx, call, Some(reply));
        }
    }

    /// Continues a call whose pause has ended, or whose cache server is silent.
    pub(crate) fn on_cache_timeout(&mut self, ctx: &mut MemcacheCtx<'_>, client: NodeId) {
        // If the call waits for a database, the timer belongs to the client's previous operation.
        if self.calls.get(&client).is_some_and(|call| call.stage.waits_for_database()) {
            return;
        }
        let Some(call) = self.calls.remove(&client) else { return };
        match call.stage {
            Stage::Pausing => self.get_from_cache(ctx, call),
            Stage::Getting => self.fail_over(ctx, call),
            _ => self.continue_call(ctx, call, None),
        }
    }

    /// Takes the step that follows the call's stage. `reply` is `None` after a timeout.
    fn continue_call(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        reply: Option<MemcacheMessage>,
    ) {
        ctx.cancel_timer(MemcacheTimer::Cache(call.id.client));
        match call.stage.clone() {
            Stage::Getting => self.on_cache_reply(ctx, call, reply),
            Stage::Pausing => unreachable!("a call that pauses has no request in flight"),
            Stage::GettingWarm => self.on_warm_reply(ctx, call, reply),
            Stage::Adding { row } => self.on_add_reply(ctx, call, row, reply),
            Stage::Querying => self.on_query_reply(ctx, call, reply),
            Stage::Marking { key_index } => self.set_next_marker(ctx, call, key_index + 1),
            Stage::Executing => self.on_execute_reply(ctx, call, reply),
            Stage::Deleting { key_index, write } => {
                self.delete_next_key(ctx, call, key_index + 1, write);
            }
        }
    }
}
