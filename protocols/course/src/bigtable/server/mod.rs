//! The tablet server. It keeps nothing on its own disk, so any other server can replace it.
//!
//! | file | content | section |
//! |---|---|---|
//! | this one | the server's lock, and its reports to the master | 5.2 |
//! | `tablet.rs` | a tablet in memory | 5.3 |
//! | `requests.rs` | reads and writes | 5.3 |
//! | `commit_log.rs` | group commit, and the moment at which a reply may leave | 5.3, 6 |
//! | `load.rs` | the load of a tablet, with the replay of a dead server's log | 5.3 |
//! | `compaction.rs` | minor, merging and major compactions, and moves | 5.4, 6 |
//! | `split.rs` | the split of a large tablet | 5.2, 6 |
//!
//! The last three are the procedures that change a tablet's row in METADATA. A tablet runs one of
//! them at a time, and each ends with a compare-and-set of the row.
//!
//! # One server for each tablet
//!
//! The servers do not vote. These four rules keep two of them from serving the same tablet:
//!
//! 1. A server serves a tablet only after its compare-and-set has put its name into the tablet's
//!    row. Of two loads that start from the same row, one fails (`execute_update`).
//! 2. A server executes requests only while it has a lease on its lock (`execute_with_lease`).
//! 3. The master reassigns a tablet only if its server has given it up, or if the master has
//!    acquired that server's lock. The server's lease has ended by then (`master/recovery.rs`).
//! 4. The master then seals the server's log, so a write in flight cannot commit after recovery.

mod commit_log;
mod compaction;
mod load;
mod requests;
mod split;
mod tablet;

use std::rc::Rc;

use commit_log::CommitLog;
pub(crate) use requests::IncomingRequest;
use seedbed_sim::{NodeId, VecMap, codec};
use serde::Serialize;
pub(crate) use tablet::Tablet;
use tablet::TabletState;

use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{ServerId, TabletRow};
use crate::bigtable::sstable::BlockCache;
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage};
use crate::chubby::locks::LocksOp;

#[derive(Debug, Serialize)]
pub(crate) struct TabletServer {
    pub id: ServerId,
    /// The tablets by their last key. Invariant: no two of them overlap.
    pub tablets: VecMap<TableKey, Tablet>,
    log: CommitLog,
    /// The master that has polled last.
    master: Option<NodeId>,
    #[serde(skip)]
    pub block_cache: BlockCache,
}

impl TabletServer {
    /// The rows of the tablets that it serves or is giving up.
    pub fn loaded_rows(&self) -> impl Iterator<Item = &Rc<TabletRow>> {
        let loaded = self.tablets.values().filter(|tablet| tablet.state != TabletState::Loading);
        loaded.map(|tablet| &tablet.row)
    }

    /// The tablet that has this key, if it accepts requests.
    fn serving_tablet(&mut self, key: &TableKey) -> Option<&mut Tablet> {
        let (_, tablet) = self.tablets.range_mut(key..).next()?;
        (tablet.accepts_requests() && tablet.row.contains(key)).then_some(tablet)
    }
}

impl Bigtable {
    /// Section 5.2: a new tablet server locks a file with a unique name in the servers' directory.
    /// The master watches that directory, and so discovers the server.
    pub(crate) fn register_server(&mut self, ctx: &mut BigtableCtx<'_>) {
        let id = ServerId(self.next_id(ctx));
        // The call creates and locks the file in one step, so it cannot be refused.
        let acquire = LocksOp::Acquire(id.lock_file());
        self.call_chubby(ctx, acquire, move |node, ctx, _| node.become_server(ctx, id));
    }

    fn become_server(&mut self, ctx: &mut BigtableCtx<'_>, id: ServerId) {
        assert!(self.server.is_none(), "a host registers one tablet server in each session");
        ctx.note(|| format!("becomes the tablet server {id}"));
        self.server = Some(TabletServer {
            id,
            tablets: VecMap::new(),
            log: CommitLog::default(),
            master: None,
            block_cache: BlockCache::default(),
        });
    }

    /// Section 5.2: a server without a lease does not answer. The master then tries its lock.
    pub(crate) fn on_poll(&mut self, ctx: &mut BigtableCtx<'_>, master: NodeId) {
        if self.has_lease(ctx)
            && let Some(server) = &mut self.server
        {
            server.master = Some(master);
            self.report_to_master(ctx);
        }
    }

    /// Sends the list of its tablets to the master. The next poll makes up for a lost message.
    fn report_to_master(&self, ctx: &mut BigtableCtx<'_>) {
        if self.has_lease(ctx)
            && let Some(server) = &self.server
            && let Some(master) = server.master
        {
            let tablets = server.loaded_rows().cloned().collect();
            ctx.send(master, BigtableMessage::Status { server: server.id, tablets });
        }
    }

    /// The server, in a step of one of its own procedures.
    fn running_server(&mut self) -> &mut TabletServer {
        self.server.as_mut().expect("all procedures of a server end with the server")
    }

    /// The tablet of a load, compaction or split. The procedure may call this just before it sets
    /// `is_busy`, or just after it has cleared it.
    fn busy_tablet(&mut self, end: &TableKey) -> &mut Tablet {
        let tablet = self.running_server().tablets.get_mut(end);
        tablet.expect("only its own procedure removes a busy tablet")
    }

    /// Drops a tablet whose row has turned out to be outdated: another server has changed the row,
    /// or has deleted one of its SSTables. The master then reads the current row from METADATA.
    fn abandon_tablet(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        ctx.note(|| format!("drops the {}, whose row is outdated", end.tablet_name()));
        let server = self.running_server();
        server.tablets.remove(end);
        if let Some(master) = server.master {
            ctx.send(master, BigtableMessage::LoadFailed { end: end.clone() });
        }
    }

    /// The encoded size of the memtables and SSTable indexes of the user's tablets on this host.
    pub fn tablet_bytes(&self) -> u64 {
        let Some(server) = &self.server else { return 0 };
        let mut bytes = 0;
        for tablet in server.tablets.values().filter(|tablet| !tablet.row.is_metadata()) {
            bytes += codec::size_of(&tablet.memtable) + codec::size_of(&tablet.frozen_memtable);
            for sstable in &tablet.sstables {
                bytes += codec::size_of(&**sstable);
            }
        }
        bytes
    }
}
