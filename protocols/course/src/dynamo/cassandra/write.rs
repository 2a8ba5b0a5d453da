//! The coordinator of plain writes (Lakshman and Malik, section 5.2, and hinted handoff).

use seedbed_common::planted;
use seedbed_services::kv::KvRet;
use seedbed_sim::{Answer, DiskResult, NodeId, OpId, VecSet};
use serde::Serialize;

use super::node::{CassandraCtx, Quorum};
use super::{Bug, Cassandra, CassandraMessage, Columns};
use crate::dynamo::replica::{ClientRequest, HintKey, RingMessage, StoreTimer};

/// A write that waits for replicas. It outlives the reply to the client, and ends when all
/// replicas have acknowledged it or the time is up.
#[derive(Debug, Serialize)]
pub(super) struct PendingWrite {
    /// `None` once the client has its reply.
    pub(super) client: Option<WaitingClient>,
    pub(super) quorum: Quorum,
    /// The number of hosts in `quorum` that have acknowledged the write.
    acks: usize,
    columns: Columns,
    /// The replicas that have not acknowledged the write, including those that seem down.
    waiting: VecSet<NodeId>,
}

/// The operation that ends when a write has its quorum.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum WaitingClient {
    Writer {
        id: OpId,
    },
    /// The write is a read repair. The result of the read is held back until it is done.
    Reader {
        id: OpId,
        result: KvRet,
    },
}

impl Cassandra {
    /// A plain write reads nothing first. The coordinator's clock alone decides whether it wins
    /// over other writes, so a write from a slow clock can be acknowledged and have no effect.
    pub(super) fn start_write(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        client: &ClientRequest,
        quorum: Quorum,
    ) {
        let columns = Columns::written_by(client, self.timestamp(ctx));

        // The write is for all home hosts. The level decides only how many the client waits for.
        let homes = self.storage.ring.homes(&quorum.key);
        self.replicate(ctx, WaitingClient::Writer { id: client.id }, quorum, columns, homes);
    }

    /// Sends `columns` to those of the `replicas` that seem up. The others get a hint at the
    /// timeout.
    pub(super) fn replicate(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        client: WaitingClient,
        quorum: Quorum,
        columns: Columns,
        replicas: Vec<NodeId>,
    ) {
        let request = self.new_request(ctx);
        for &host in &replicas {
            if self.storage.is_up(host) {
                let key = quorum.key.clone();
                let write =
                    RingMessage::ReplicaWrite { request, key, row: columns.clone(), hint: None };
                ctx.send(host, CassandraMessage::Ring(write));
            }
        }
        let waiting = replicas.into_iter().collect();
        let write = PendingWrite { client: Some(client), quorum, acks: 0, columns, waiting };
        let earlier = self.writes.insert(request, write);
        assert!(earlier.is_none(), "request number {request} is already in use");
    }

    pub(super) fn on_write_ack(&mut self, ctx: &mut CassandraCtx<'_>, from: NodeId, request: u64) {
        let Some(write) = self.writes.get_mut(&request) else { return };

        // A duplicate does not count. At `local-quorum`, neither does a replica in another zone.
        let is_first_ack = write.waiting.remove(&from);
        if is_first_ack && write.quorum.hosts.contains(&from) {
            write.acks += 1;
        }
        assert!(write.acks <= write.quorum.hosts.len(), "each replica counts once");
        if write.acks >= write.quorum.needed {
            match write.client.take() {
                // Replicas do not recognize a retry. If another coordinator has executed an
                // earlier attempt, the operation has now happened twice.
                Some(WaitingClient::Writer { id }) => {
                    ctx.answer(id, Answer::DoneWithoutDedup(KvRet::Done));
                }
                Some(WaitingClient::Reader { id, result }) => ctx.answer(id, Answer::Done(result)),
                None => {}
            }
        }
        if write.waiting.is_empty() {
            ctx.cancel_timer(StoreTimer::Request(request));
            self.writes.remove(&request);
        }
    }

    /// Some replicas have not acknowledged a write in time.
    pub(super) fn on_write_timeout(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        request: u64,
    ) -> DiskResult {
        let Some(write) = self.writes.remove(&request) else { return Ok(()) };
        match write.client {
            // The write has missed its quorum, but it is not undone. Hints and repair can still
            // spread it, so its outcome is unknown.
            Some(WaitingClient::Writer { id }) => ctx.answer(id, Answer::Unknown),
            Some(WaitingClient::Reader { id, .. }) => ctx.try_elsewhere(id, None),
            None => {}
        }

        // Hinted handoff: the coordinator itself keeps the write for each silent replica. A hint
        // never counts toward the level. After the *hint window*, the coordinator stops collecting
        // hints for a host, and only repair brings that host up to date.
        let now = ctx.monotonic_clock();
        let hint_window = self.params().hint_window.duration();
        for &home in &write.waiting {
            planted!(in self.params().bug,
                NoHintAfterTimeout if self.storage.is_up(home) => continue);
            let down_since = self.storage.down.get(&home).copied().unwrap_or(now);
            if now < down_since + hint_window {
                let hint_key = HintKey { home, key: write.quorum.key.clone() };
                self.storage.store_hint(ctx, hint_key, &write.columns)?;
            }
        }
        Ok(())
    }
}
