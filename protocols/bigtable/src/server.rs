//! The tablet server: requests, memtables and the commit log.

use std::rc::Rc;

use seedbed_chubby::locks::LocksOp;
use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::files::{FileOp, FileRet};
use seedbed_common::services::kv::{Keys, KvOp, Sessions, Text, VersionedValue};
use seedbed_sim::{NodeId, OpId, VecMap, codec};
use serde::Serialize;

use super::metadata::{ServerId, TabletRow, USER, parent_key, user_key};
use super::node::{TabletEvent, TabletReply, TabletRequest};
use super::storage::{CachedBlock, Cells, LogEntry, OpenTable, RangeRead, StoredCell};
use super::{Bigtable, BigtableCtx, BigtableMessage, Bug};

/// The prefix of the servers' lock files in Chubby.
pub(super) const SERVERS: &str = "servers/";

/// The number of rows in the reply to a lookup. The router caches all of them.
const PREFETCHED_ROWS: usize = 8;

/// A record of the commit log: entries with their table keys and sequence numbers.
pub(super) type LogBatch = Vec<(Text, u64, LogEntry)>;

/// The router that has sent a request, and its number for the request.
type Caller = (NodeId, u64);

#[derive(Debug, Serialize)]
pub(super) struct TabletServer {
    pub(super) id: ServerId,
    /// The tablets by their last key.
    pub(super) tablets: VecMap<Text, Tablet>,
    /// The sequence number of the last mutation. Invariant: `durable <= sequence`.
    pub(super) sequence: u64,
    durable: u64,
    /// The mutations that wait for the append in flight. They then share one append.
    unlogged: LogBatch,
    is_appending: bool,
    /// Replies that wait until the log is durable up to a sequence number.
    held: Vec<(u64, NodeId, BigtableMessage)>,
    /// The master that has polled last.
    pub(super) master: Option<NodeId>,
    /// Newest first.
    #[serde(skip)]
    pub(super) cache: Vec<CachedBlock>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) enum TabletState {
    #[default]
    Loading,
    Serving,
    /// Still serving, with the first compaction of a move ahead or in progress.
    Leaving,
    /// No longer serving, during the second compaction of a move.
    Stopped,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Tablet {
    /// The row in METADATA.
    pub(super) row: TabletRow,
    pub(super) state: TabletState,
    /// Whether a load, compaction or split is in progress.
    pub(super) is_busy: bool,
    pub(super) memtable: Cells,
    /// The previous memtable, while a compaction writes it.
    pub(super) frozen: Cells,
    /// The number of mutations since the last compaction began.
    pub(super) changes: u32,
    /// The tables of `row.sstables`.
    #[serde(skip)]
    pub(super) tables: Vec<Rc<OpenTable>>,
    pub(super) sessions: Sessions,
    /// All cells of a METADATA tablet. Lookups never read GFS.
    pub(super) resident: Cells,
    /// The sequence number of this tablet's last mutation.
    sequence: u64,
}

pub(super) fn lock_of(server: ServerId) -> String {
    format!("{SERVERS}{}-{}", server.client.index(), server.number)
}

/// The inverse of [`lock_of`].
pub(super) fn server_of(lock: &str) -> Option<ServerId> {
    let (host, number) = lock.strip_prefix(SERVERS)?.split_once('-')?;
    Some(OpId { client: NodeId::host(host.parse().ok()?), number: number.parse().ok()? })
}

pub(super) fn log_of(server: ServerId) -> String {
    format!("log/{server}")
}

impl TabletServer {
    /// The rows of the tablets that it serves or is giving up.
    pub(super) fn rows(&self) -> impl Iterator<Item = &TabletRow> {
        self.tablets.values().filter(|it| it.state != TabletState::Loading).map(|it| &it.row)
    }

    fn serving(&mut self, key: &Text) -> Option<&mut Tablet> {
        let (_, tablet) = self.tablets.range_mut(key.clone()..).next()?;
        let is_open = matches!(tablet.state, TabletState::Serving | TabletState::Leaving);
        (is_open && tablet.row.has(key)).then_some(tablet)
    }
}

impl Tablet {
    pub(super) fn apply(&mut self, key: &Text, LogEntry { cell, reply }: LogEntry) {
        self.changes += 1;
        if let Some(cell) = cell {
            self.resident.extend(self.row.is_metadata().then(|| (key.clone(), cell.clone())));
            self.memtable.insert(key.clone(), cell);
        }
        if let Some((id, ret)) =
            reply.filter(|it| self.sessions.latest(it.0.client) < Some(it.0.number))
        {
            self.sessions.record(id, 0, ret);
        }
    }

    /// The cells in memory from `first` to `last`, older ones first.
    fn recent(&self, (first, last): &(Text, Text)) -> impl Iterator<Item = (Text, StoredCell)> {
        let within = |cells| Cells::range(cells, first.clone()..=last.clone());
        within(&self.frozen)
            .chain(within(&self.memtable))
            .map(|(key, it)| (key.clone(), it.clone()))
    }

    /// The METADATA rows at and after a key.
    pub(super) fn rows_from(&self, key: &Text) -> impl Iterator<Item = &TabletRow> {
        let cells = self.resident.range(key.clone()..);
        cells.filter_map(
            |(_, it)| if let StoredCell::Tablet(row) = it { Some(&**row) } else { None },
        )
    }

    /// The keys whose cells a request needs, if any.
    fn needs(&self, key: &Text, request: &TabletRequest) -> Option<(Text, Text)> {
        match request {
            TabletRequest::Row(_, KvOp::Get(_) | KvOp::Append(..) | KvOp::CompareAndSet(..)) => {
                Some((key.clone(), key.clone()))
            }
            TabletRequest::Scan(to) => Some((key.clone(), to.min(&self.row.end).max(key).clone())),
            _ => None,
        }
    }

    /// Returns the reply, and the entries to log.
    fn execute_row(
        &self,
        id: OpId,
        op: &KvOp,
        mut keys: Keys,
    ) -> (TabletReply, Vec<(Text, LogEntry)>) {
        if op.is_read() {
            return (TabletReply::Done(Some(keys.read(op))), Vec::new());
        }
        if self.sessions.latest(id.client) >= Some(id.number) {
            return (TabletReply::Done(self.sessions.cached_reply(id).cloned()), Vec::new());
        }
        let ret = keys.apply(op);
        let entry = |key: &Text| {
            let cell = (ret == seedbed_common::services::kv::KvRet::Done)
                .then(|| StoredCell::Value(keys.value(key).into()));
            (user_key(key), LogEntry { cell, reply: Some((id, ret.clone())) })
        };
        let entries = op.changes().into_iter().map(entry).collect();
        (TabletReply::Done(Some(ret)), entries)
    }

    fn execute_update(
        &self,
        ctx: &mut BigtableCtx<'_>,
        (key, version): (&Text, u64),
        rows: Vec<TabletRow>,
    ) -> (TabletReply, Vec<(Text, LogEntry)>) {
        let current = self.rows_from(key).next();
        if current.is_none_or(|current| current.version != version) {
            if current.is_some_and(|it| it.start > rows[0].start) && rows.len() == 1 {
                ctx.reached("split-discovered");
            }
            // The request may be a retry.
            return (TabletReply::Updated(current == rows.last()), Vec::new());
        }
        (TabletReply::Updated(true), rows.into_iter().filter_map(entry_of).collect())
    }
}

/// The mutation that stores a tablet's row.
pub(super) fn entry_of(row: TabletRow) -> Option<(Text, LogEntry)> {
    let key = parent_key(&row.end)?;
    Some((key, LogEntry { cell: Some(StoredCell::Tablet(Box::new(row))), reply: None }))
}

/// The user's keys and values among the cells, without those at or after the table key `to`.
fn user_keys(cells: Cells, to: Option<&Text>) -> Keys {
    let mut keys = Keys::default();
    for (key, cell) in cells.into_iter().filter(|(key, _)| to.is_none_or(|to| key < to)) {
        if let StoredCell::Value(value) = cell {
            let held = (!value.is_empty()).then_some(VersionedValue { value, version: 1 });
            keys.replace(key[USER.len()..].into(), held);
        }
    }
    keys
}

impl Bigtable {
    /// The encoded size of the memtables and SSTable indexes of the user's tablets on this host.
    pub fn tablet_bytes(&self) -> u64 {
        let tablets = self.server.iter().flat_map(|server| server.tablets.values());
        let size = |tablet: &Tablet| {
            let indexes = tablet.tables.iter().map(|table| codec::size_of(&**table));
            indexes.sum::<u64>() + codec::size_of(&tablet.memtable) + codec::size_of(&tablet.frozen)
        };
        tablets.filter(|tablet| !tablet.row.is_metadata()).map(size).sum()
    }

    /// Starts a tablet server under a new name.
    pub(super) fn register(&mut self, ctx: &mut BigtableCtx<'_>) {
        let id = self.next_id(ctx);
        // The master sees the file only once it is locked, so no other session competes.
        self.lock(ctx, LocksOp::Acquire(lock_of(id)), move |node, _, _| {
            let (tablets, sequence, durable, unlogged, is_appending, held, master, cache) =
                <_>::default();
            node.server = Some(TabletServer {
                id,
                tablets,
                sequence,
                durable,
                unlogged,
                is_appending,
                held,
                master,
                cache,
            });
        });
    }

    /// Sends the list of its tablets to the master.
    pub(super) fn report(&mut self, ctx: &mut BigtableCtx<'_>, polled_by: Option<NodeId>) {
        let has_lease = self.has_lease(ctx);
        let Some(server) = self.server.as_mut().filter(|_| has_lease) else { return };
        server.master = polled_by.or(server.master);
        if let Some(master) = server.master {
            ctx.send(master, BigtableMessage::Status(server.id, server.rows().cloned().collect()));
        }
    }

    /// Reads the cells that a request needs, and then executes it.
    pub(super) fn serve(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        caller: Caller,
        key: Text,
        request: TabletRequest,
    ) {
        let tablet = self.server.as_mut().and_then(|server| server.serving(&key));
        let Some((keys, tablet)) = tablet.and_then(|it| Some((it.needs(&key, &request)?, it)))
        else {
            return self.execute(ctx, caller, (key, request), Cells::new());
        };
        let (version, found) = (tablet.row.version, tablet.recent(&keys).collect());
        let read = RangeRead { tables: tablet.tables.clone(), keys: keys.clone(), found };
        self.read_range(
            ctx,
            read,
            Box::new(move |node, ctx, cells| {
                let tablet = node.server.as_mut().and_then(|server| server.serving(&key));
                // A compaction or a split may have changed the tablet during the read.
                let Some(tablet) = tablet.filter(|tablet| tablet.row.version == version) else {
                    return node.serve(ctx, caller, key, request);
                };
                // A file is missing only if another server has compacted the tablet.
                if let Some(mut cells) = cells {
                    cells.extend(tablet.recent(&keys));
                    node.execute(ctx, caller, (key, request), cells);
                }
            }),
        );
    }

    fn execute(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        (router, number): Caller,
        (key, request): (Text, TabletRequest),
        cells: Cells,
    ) {
        let has_lease = self.has_lease(ctx);
        planted!(self, ServesWithoutLease => let has_lease = true);
        let refusal = BigtableMessage::Reply(number, key.clone(), TabletReply::NotServing);
        let Some(server) = &mut self.server else { return ctx.send(router, refusal) };
        let (id, next) = (server.id, server.sequence + 1);
        let Some(tablet) = server.serving(&key) else { return ctx.send(router, refusal) };
        if !has_lease {
            ctx.reached("lock-in-doubt");
            return ctx.send(router, refusal);
        }
        let (reply, entries) = match request {
            TabletRequest::Row(id, op) => {
                let result = tablet.execute_row(id, &op, user_keys(cells, None));
                let fits = codec::size_of(&result.1) <= self.params.batch_bytes();
                if fits { result } else { (TabletReply::Done(None), Vec::new()) }
            }
            TabletRequest::Scan(to) => {
                (TabletReply::Rows(user_keys(cells, Some(&to)), tablet.row.end.clone()), Vec::new())
            }
            TabletRequest::Locate => {
                let rows = tablet.rows_from(&key).take(PREFETCHED_ROWS).cloned();
                (TabletReply::Locations(rows.collect()), Vec::new())
            }
            TabletRequest::Update(version, rows) => {
                self.events.push(TabletEvent::Updated(tablet.row.end.clone()));
                tablet.execute_update(ctx, (&key, version), rows)
            }
        };
        for (key, entry) in &entries {
            tablet.sequence = next;
            tablet.apply(key, entry.clone());
        }
        // The reply may reveal any earlier mutation of this tablet.
        let (needed, end) = (tablet.sequence, tablet.row.end.clone());
        server.sequence = server.sequence.max(needed);
        server.unlogged.extend(entries.into_iter().map(|(key, entry)| (key, next, entry)));
        server.held.push((needed, router, BigtableMessage::Reply(number, key.clone(), reply)));
        self.events.push(TabletEvent::Executed(id, key));
        self.append_log(ctx);
        self.maintain(ctx, &end);
    }

    /// Sends the replies that are durable, and appends the waiting entries as one record.
    fn append_log(&mut self, ctx: &mut BigtableCtx<'_>) {
        let Some(server) = &mut self.server else { return };
        for (_, to, reply) in server.held.extract_if(.., |it| it.0 <= server.durable) {
            ctx.send(to, reply);
        }
        if server.unlogged.is_empty() || std::mem::replace(&mut server.is_appending, true) {
            return;
        }
        let mut bytes = 0;
        let fitting = server.unlogged.iter().take_while(|entry| {
            let has_room = bytes < self.params.batch_bytes() / 2;
            bytes += codec::size_of(entry);
            has_room
        });
        // The entries of one mutation stay together.
        let sequence = fitting.last().map_or(server.sequence, |entry| entry.1);
        let batch: LogBatch = server.unlogged.extract_if(.., |entry| entry.1 <= sequence).collect();
        let append = FileOp::Append(log_of(server.id), journal::encoded(&batch).into());
        self.file(ctx, append, move |node, ctx, ret| {
            let Some(server) = node.server.as_mut().filter(|_| ret != FileRet::Sealed) else {
                // The session has expired. The server starts again when its library learns that.
                ctx.reached("append-fenced");
                return node.stop();
            };
            (server.durable, server.is_appending) = (sequence, false);
            node.events.push(TabletEvent::Logged(server.id, sequence));
            node.append_log(ctx);
        });
    }
}
