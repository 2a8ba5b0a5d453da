//! Reads and writes at a tablet server (section 5.3).
//!
//! A request first reads the cells that it needs, which may take several calls to GFS. The server
//! then executes it in a single step. That makes each operation on a row atomic.

use std::rc::Rc;

use seedbed_common::planted;
use seedbed_services::kv::{Keys, KvOp, KvRet, VersionedValue};
use seedbed_sim::{NodeId, OpId, codec};

use super::Tablet;
use super::commit_log::HeldReply;
use crate::bigtable::cell::{Cells, Change, ClientResult, KeyChange, StoredCell};
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::{KeyRange, Level, TableKey};
use crate::bigtable::message::{TabletReply, TabletRequest};
use crate::bigtable::metadata::TabletRow;
use crate::bigtable::sstable::MergedRead;
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage, Bug};

/// The number of rows in the reply to a lookup. Section 5.1: the router *prefetches* the locations
/// of the following tablets.
const PREFETCHED_ROWS: usize = 8;

/// A request from a router.
pub(crate) struct IncomingRequest {
    pub router: NodeId,
    /// The router's number for the request.
    pub route: u64,
    pub key: TableKey,
    pub request: TabletRequest,
}

impl IncomingRequest {
    /// Makes the router look the tablet up again.
    fn refuse(self, ctx: &mut BigtableCtx<'_>) {
        let IncomingRequest { router, route, key, .. } = self;
        ctx.send(router, BigtableMessage::Reply { route, key, reply: TabletReply::NotServing });
    }

    /// The keys whose cells the request must read. A put or delete needs none, and neither does a
    /// request to METADATA, which is in memory.
    fn keys_to_read(&self, tablet: &TabletRow) -> Option<KeyRange> {
        let last = match &self.request {
            TabletRequest::Row {
                op: KvOp::Get(_) | KvOp::Append(..) | KvOp::CompareAndSet(..),
                ..
            } => &self.key,
            TabletRequest::Scan { to } => to.min(&tablet.end).max(&self.key),
            _ => return None,
        };
        Some(KeyRange { first: self.key.clone(), last: last.clone() })
    }
}

/// A request that waits for its cells.
struct PendingRead {
    incoming: IncomingRequest,
    keys: KeyRange,
    /// The version of the tablet's row when the read began.
    row_version: u64,
}

/// The outcome of a request, before the server has changed anything.
struct Execution {
    reply: TabletReply,
    /// Empty if the request changes nothing.
    mutation: Vec<KeyChange>,
}

impl Execution {
    fn without_mutation(reply: TabletReply) -> Execution {
        Execution { reply, mutation: Vec::new() }
    }
}

impl Bigtable {
    /// Starts a request by reading the cells that it needs.
    pub(crate) fn serve(&mut self, ctx: &mut BigtableCtx<'_>, incoming: IncomingRequest) {
        let tablet = self.server.as_mut().and_then(|server| server.serving_tablet(&incoming.key));
        let Some(tablet) = tablet else { return incoming.refuse(ctx) };
        let Some(keys) = incoming.keys_to_read(&tablet.row) else {
            return self.execute_with_lease(ctx, incoming, Cells::new());
        };

        // Section 5.3: a read sees the merged view of the memtable and all SSTables.
        let mut found = Cells::new();
        tablet.add_cells_in_memory(&keys, &mut found);
        let read = MergedRead { keys: keys.clone(), found, unread: tablet.sstables.clone() };
        let pending = PendingRead { incoming, keys, row_version: tablet.row.version };
        self.read_merged(ctx, read, |node, ctx, cells| node.on_cells_read(ctx, pending, cells));
    }

    fn on_cells_read(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        PendingRead { incoming, keys, row_version }: PendingRead,
        cells: Option<Cells>,
    ) {
        // A compaction during the read may have moved newer cells into an SSTable that the read has
        // not seen. The tablet may also have split or left. The request then starts again.
        let tablet = self.running_server().serving_tablet(&incoming.key);
        let Some(tablet) = tablet.filter(|tablet| tablet.row.version == row_version) else {
            return self.serve(ctx, incoming);
        };
        // An SSTable is missing only if another server has loaded and compacted the tablet. The
        // router will find that server after its timeout.
        let Some(mut cells) = cells else { return };
        // Other requests may have written these keys during the read.
        tablet.add_cells_in_memory(&keys, &mut cells);
        self.execute_with_lease(ctx, incoming, cells);
    }

    /// Section 5.2: a server stops serving as soon as its lock is in doubt, without being told to.
    /// Once its lease has ended, the master may take the lock and give the tablet to another
    /// server. A read from this server could then miss newer writes.
    fn execute_with_lease(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        incoming: IncomingRequest,
        cells: Cells,
    ) {
        planted!(self, ServesWithoutLease => return self.execute(ctx, incoming, cells));
        if !self.has_lease(ctx) {
            ctx.reached("lock-in-doubt");
            return incoming.refuse(ctx);
        }
        self.execute(ctx, incoming, cells);
    }

    /// Executes a request on the current content of its keys.
    fn execute(&mut self, ctx: &mut BigtableCtx<'_>, incoming: IncomingRequest, cells: Cells) {
        let server = self.server.as_mut().expect("the caller has found the server");
        // Retries pile up while GFS is slow. Their replies would all leave at the next commit, and
        // fill the links that the commit after it needs.
        if server.log.holds_reply_to(&incoming) {
            return;
        }
        let IncomingRequest { router, route, key, request } = incoming;
        let sequence = server.log.next_sequence();
        let tablet = server.serving_tablet(&key).expect("the caller has found the tablet");
        let end = tablet.row.end.clone();

        let Execution { reply, mutation } = match request {
            TabletRequest::Row { id, op } => {
                tablet.execute_row(id, &op, user_values(cells), self.params.mutation_bytes_max())
            }
            TabletRequest::Scan { to } => tablet.execute_scan(cells, &to),
            TabletRequest::Locate => tablet.execute_locate(&key),
            TabletRequest::Update { expected_version, rows } => {
                self.events.push(TabletEvent::MetadataUpdated { end: end.clone() });
                tablet.execute_update(ctx, &key, expected_version, rows)
            }
        };

        // Section 5.3: a mutation goes to the commit log and to the memtable. The paper fills the
        // memtable after the commit. This server fills it now, so the next request sees the result.
        for KeyChange { key, change } in &mutation {
            tablet.apply(key, change.clone());
            tablet.last_mutation = Some(sequence);
        }
        // The memtable may therefore be ahead of the log. Every reply, even to a read, waits until
        // the tablet's last mutation is durable. No client sees a value that a crash could undo.
        let waits_for = tablet.last_mutation;
        server.log.add(sequence, mutation);
        server.log.hold_reply(HeldReply { waits_for, router, route, key: key.clone(), reply });

        self.events.push(TabletEvent::Executed { server: server.id, key });
        self.flush_log(ctx);
        self.compact_if_due(ctx, &end);
    }
}

impl Tablet {
    /// Executes a client's operation on `values`, which has the keys that the operation reads.
    fn execute_row(&self, id: OpId, op: &KvOp, mut values: Keys, bytes_max: u64) -> Execution {
        if op.is_read() {
            return Execution::without_mutation(TabletReply::Done(Some(values.read(op))));
        }
        // A retry must not take effect again. It gets the result of the first attempt.
        let is_retry = self.sessions.latest(id.client).is_some_and(|latest| latest >= id.number);
        if is_retry {
            let first_result = self.sessions.cached_reply(id).cloned();
            return Execution::without_mutation(TabletReply::Done(first_result));
        }

        let ret = values.apply(op);
        let mut mutation = Vec::new();
        for key in op.changes() {
            // A deleted key has the empty value, which is its deletion entry. A refused
            // compare-and-set changes no cell, but the log must still keep its result.
            let cell = (ret == KvRet::Done).then(|| StoredCell::Value(values.value(key).into()));
            let change = Change { cell, result: Some(ClientResult { id, ret: ret.clone() }) };
            mutation.push(KeyChange { key: Level::User.key(key), change });
        }
        // A mutation is atomic only if it fits into one record of the log.
        if codec::size_of(&mutation) > bytes_max {
            return Execution::without_mutation(TabletReply::Done(None));
        }
        Execution { reply: TabletReply::Done(Some(ret)), mutation }
    }

    fn execute_scan(&self, mut cells: Cells, to: &TableKey) -> Execution {
        cells.retain(|key, _| key < to);
        let found = user_values(cells);
        Execution::without_mutation(TabletReply::Scanned {
            found,
            tablet_end: self.row.end.clone(),
        })
    }

    /// Section 5.1: each row is stored under its tablet's last key. The first row at or after a key
    /// therefore describes the tablet that has the key.
    fn execute_locate(&self, key: &TableKey) -> Execution {
        let rows = self.rows_from(key).take(PREFETCHED_ROWS).cloned().collect();
        Execution::without_mutation(TabletReply::Locations(rows))
    }

    /// The compare-and-set of a row in METADATA. If two servers start from the same row, only one
    /// of them succeeds. Even two masters can therefore not assign a tablet twice.
    fn execute_update(
        &self,
        ctx: &mut BigtableCtx<'_>,
        key: &TableKey,
        expected_version: u64,
        rows: Vec<TabletRow>,
    ) -> Execution {
        let current = self.rows_from(key).next().map(Rc::as_ref);
        if current.is_some_and(|current| current.version == expected_version) {
            let mutation = rows.into_iter().filter_map(KeyChange::storing).collect();
            return Execution { reply: TabletReply::Updated(true), mutation };
        }

        // Section 5.2: the master has missed a split, and has assigned the whole old tablet. The
        // row at the same last key now describes only the upper half.
        if let (Some(current), [requested]) = (current, rows.as_slice())
            && current.start > requested.start
        {
            ctx.reached("split-discovered");
        }
        // A retry of a successful update finds its own row.
        let is_retry = current == rows.last();
        Execution::without_mutation(TabletReply::Updated(is_retry))
    }
}

/// The values that a client sees in these cells. A key with a deletion entry is missing.
fn user_values(cells: Cells) -> Keys {
    let mut values = Keys::default();
    for (key, cell) in cells {
        if !cell.is_deletion_entry()
            && let StoredCell::Value(value) = cell
        {
            values.replace(key.without_level().into(), Some(VersionedValue { value, version: 1 }));
        }
    }
    values
}
