//! The coordinator of plain reads: digest reads and blocking read repair.

use seedbed_common::words;
use seedbed_services::kv::{Consistency, Text};
use seedbed_sim::{Answer, NodeId, VecMap, VecSet};
use serde::Serialize;

use super::node::{CassandraCtx, Quorum};
use super::write::WaitingClient;
use super::{Cassandra, CassandraMessage, Columns};
use crate::dynamo::replica::{ClientRequest, RingMessage, StoreTimer, digest};

/// A read that waits for replicas.
#[derive(Debug, Serialize)]
pub(super) struct PendingRead {
    pub(super) client: ClientRequest,
    pub(super) quorum: Quorum,
    /// The replicas that have sent their row.
    rows: VecMap<NodeId, Columns>,
    /// The replicas that have sent only a digest.
    digests: VecMap<NodeId, u64>,
    /// Whether the first timeout has passed, after which all replicas were asked.
    is_retry: bool,
}

impl Cassandra {
    /// Replicas usually agree. The coordinator therefore asks only the nearest one for the row. It
    /// asks as many others for a digest as the level needs.
    pub(super) fn start_read(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        client: ClientRequest,
        quorum: Quorum,
    ) {
        let request = self.new_request(ctx);
        if self.params().speculate {
            ask_for_rows(ctx, request, &quorum.key, &quorum.hosts);
        } else {
            let (nearest, others) = quorum.hosts[..quorum.needed].split_at(1);
            ask_for_rows(ctx, request, &quorum.key, nearest);
            for &host in others {
                ctx.send(host, CassandraMessage::DigestRead { request, key: quorum.key.clone() });
            }
        }
        let read = PendingRead {
            client,
            quorum,
            rows: VecMap::new(),
            digests: VecMap::new(),
            is_retry: false,
        };
        self.reads.insert(request, read);
    }

    pub(super) fn on_row(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        row: Columns,
    ) {
        let Some(read) = self.reads.get_mut(&request) else { return };
        read.rows.insert(from, row);
        self.compare_replies(ctx, request);
    }

    pub(super) fn on_digest(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        digest: u64,
    ) {
        let Some(read) = self.reads.get_mut(&request) else { return };
        read.digests.insert(from, digest);
        self.compare_replies(ctx, request);
    }

    /// A row or a digest has arrived. The read is complete if enough replicas agree, or if enough
    /// have sent their rows.
    fn compare_replies(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(read) = self.reads.get_mut(&request) else { return };

        // A replica that has sent both a digest and a row counts once.
        read.digests.retain(|host, _| !read.rows.contains_key(host));
        let replies = read.rows.len() + read.digests.len();
        if read.rows.is_empty() || replies < read.quorum.needed {
            return;
        }

        // A *digest mismatch*: a digest does not tell which replica is newer, so fetch the rows.
        let has_enough_rows = read.rows.len() >= read.quorum.needed;
        if !has_enough_rows && !read.replicas_agree() {
            ctx.note(|| format!("finds a digest mismatch for {}", read.quorum.key));
            let hosts: Vec<NodeId> = read.digests.keys().copied().collect();
            read.digests.clear();
            return ask_for_rows(ctx, request, &read.quorum.key, &hosts);
        }

        ctx.cancel_timer(StoreTimer::Request(request));
        if let Some(read) = self.reads.remove(&request) {
            self.finish_read(ctx, read);
        }
    }

    /// The result has the latest timestamp that any of the replicas has for the column.
    fn finish_read(&mut self, ctx: &mut CassandraCtx<'_>, read: PendingRead) {
        let mut merged = Columns::default();
        for row in read.rows.values() {
            merged.merge(row, self.params().bug);
        }
        assert!(
            read.rows.len() >= read.quorum.needed
                || read.digests.values().all(|theirs| *theirs == digest(&merged)),
            "a digest counts toward the quorum only if it matches the result"
        );
        let id = read.client.id;
        let result = merged.result_of_read(&read.client.op);

        let stale_rows = read.rows.iter().filter(|(_, row)| **row != merged);
        let stale_hosts: Vec<NodeId> = stale_rows.map(|(host, _)| *host).collect();
        if stale_hosts.is_empty() || !self.params().read_repair {
            assert!(
                !self.params().read_repair || read.rows.values().all(|row| *row == merged),
                "a read must repair the stale replicas before it replies"
            );
            return ctx.answer(id, Answer::Done(result));
        }

        // *Blocking read repair*: the reply waits until the stale replicas have the merged row. The
        // value is then on a whole quorum, so a later `quorum` read cannot return an older one.
        ctx.reached("read-repaired");
        let key = read.quorum.key;
        ctx.note(|| format!("repairs {key} on {}", words::list(&stale_hosts)));
        let quorum = Quorum {
            key,
            level: Consistency::All,
            replicas: stale_hosts.clone(),
            needed: stale_hosts.len(),
            hosts: stale_hosts.clone(),
        };
        self.replicate(ctx, WaitingClient::Reader { id, result }, quorum, merged, stale_hosts);
    }

    /// A replica has not answered in time. The coordinator asks all replicas for their rows, which
    /// Cassandra calls a *speculative retry*. At the second timeout it gives up.
    pub(super) fn on_read_timeout(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(mut read) = self.reads.remove(&request) else { return };
        if read.is_retry {
            return ctx.try_elsewhere(read.client.id, None);
        }
        read.is_retry = true;
        ask_for_rows(ctx, request, &read.quorum.key, &read.quorum.hosts);
        ctx.set_timer(StoreTimer::Request(request), self.params().timeout.duration());
        self.reads.insert(request, read);
    }
}

impl PendingRead {
    fn replicas_agree(&self) -> bool {
        let row_digests = self.rows.values().map(digest);
        let distinct: VecSet<u64> = row_digests.chain(self.digests.values().copied()).collect();
        distinct.len() == 1
    }
}

fn ask_for_rows(ctx: &mut CassandraCtx<'_>, request: u64, key: &Text, hosts: &[NodeId]) {
    for &host in hosts {
        let read = RingMessage::ReplicaRead { request, key: key.clone() };
        ctx.send(host, CassandraMessage::Ring(read));
    }
}
