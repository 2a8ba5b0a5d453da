//! `tablet-rule`: compactions, splits, replays and Bloom filters (sections 5.3, 5.4 and 6). Reads
//! stay correct without most of them, but need more and more memory and blocks.

use std::rc::Rc;

use seedbed_common::parts::step_events::event_invariant;
use seedbed_sim::{Invariant, InvariantResult, VecMap};

use super::{Tablet, TabletState};
use crate::Bigtable;
use crate::invariants::{BigtableHost, TabletEvent};
use crate::key::{KeyRange, Level, TableKey};
use crate::metadata::{ServerId, SsTableFile, TabletRow};

/// A Bloom filter must reject at least half of this many missing keys. Even a full filter passes
/// only 3 % of them, so a correct one fails less than once in a billion tests.
const PROBES: usize = 16;

/// A committed compaction.
#[derive(Debug)]
pub(crate) struct RowChange {
    pub started_in: TabletState,
    pub old: Rc<TabletRow>,
    pub new: Rc<TabletRow>,
}

/// The keys that a compaction writes, and the split that it has chosen.
#[derive(Debug)]
pub(crate) struct SplitChoice {
    pub end: TableKey,
    pub keys: Vec<TableKey>,
    pub split_key: Option<TableKey>,
}

pub(crate) fn tablet_rule() -> Box<dyn Invariant<Bigtable>> {
    // For each server, the last sequence number of each key in its log.
    let mut logs = VecMap::<ServerId, VecMap<TableKey, u64>>::new();
    let about =
        "a server compacts and splits a tablet when that is due, and replays no entry twice";
    event_invariant("tablet-rule", about, Bigtable::events, move |id, node, event, world| {
        let Some(server) = &node.server else { return Ok(()) };
        let host = &BigtableHost::new(id, node, world);
        match event {
            TabletEvent::Logged { key, sequence } => {
                logs.entry(server.id).or_default().insert(key.clone(), *sequence);
                if let Some((_, tablet)) = server.tablets.range(key..).next() {
                    check_memtable(host, tablet)?;
                }
            }
            TabletEvent::RetryFired => {
                for tablet in server.tablets.values() {
                    check_move_proceeds(host, tablet)?;
                }
            }
            TabletEvent::SplitConsidered(choice) => choice.check(host)?,
            TabletEvent::Compacted(change) => {
                change.check_sstables(host)?;
                if let Some(log) = change.old.server.and_then(|server| logs.get(&server)) {
                    change.check_replay(host, log)?;
                }
                if let Some(tablet) = server.tablets.get(&change.new.end)
                    && change.has_written()
                {
                    check_bloom_filter(host, tablet)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

fn check_memtable(host: &BigtableHost<'_>, tablet: &Tablet) -> InvariantResult {
    let has_room = tablet.memtable.len() < host.node.params.memtable as usize;
    host.ensure(has_room || tablet.is_busy, || {
        format!("does not compact the full memtable of the {}", tablet.row.end.tablet_name())
    })
}

fn check_move_proceeds(host: &BigtableHost<'_>, tablet: &Tablet) -> InvariantResult {
    host.ensure(tablet.state == TabletState::Serving || tablet.is_busy, || {
        format!("does not go on with the move of the {}", tablet.row.end.tablet_name())
    })
}

/// Asks the tablet's newest SSTable for keys that follow all keys of clients.
fn check_bloom_filter(host: &BigtableHost<'_>, tablet: &Tablet) -> InvariantResult {
    let Some(sstable) = tablet.sstables.last().filter(|_| host.node.params.bloom_filter) else {
        return Ok(());
    };
    let missing = std::iter::successors(Some(Level::User.end()), |key| Some(key.successor()));
    let ranges = missing.take(PROBES).map(|key| KeyRange { first: key.clone(), last: key });
    let passed = ranges.filter(|keys| sstable.blocks_of(keys).is_some()).count();
    host.ensure(passed <= PROBES / 2, || {
        format!("has written a Bloom filter that passes {passed} of {PROBES} missing keys")
    })
}

impl RowChange {
    fn has_written(&self) -> bool {
        self.new.sstables.last() != self.old.sstables.last()
    }

    /// Only a serving tablet with too many SSTables merges them. It spares an oldest one that has
    /// more than half of the data.
    fn check_sstables(&self, host: &BigtableHost<'_>) -> InvariantResult {
        let params = &host.node.params;
        let name = || self.new.end.tablet_name();
        let is_serving = self.started_in == TabletState::Serving;
        host.ensure(!is_serving || self.has_written(), || {
            format!("has compacted the {}, which had no changes", name())
        })?;

        let old = &self.old.sstables;
        let bytes = |file: &SsTableFile| file.index_at.unwrap_or(params.block.0);
        let total: u64 = old.iter().map(bytes).sum();
        let to_keep = match old.as_slice() {
            _ if !is_serving || old.len() < params.sstables as usize => old.as_slice(),
            [oldest, _, ..] if 2 * bytes(oldest) > total => &old[..1],
            _ => &[],
        };
        let kept = old.iter().filter(|file| self.new.sstables.contains(file));
        host.ensure(kept.eq(to_keep), || {
            format!("must keep {} of the {} SSTables of the {}", to_keep.len(), old.len(), name())
        })
    }

    /// A load writes an SSTable only if the dead server's `log` has a mutation that the old
    /// SSTables lack. An entry that is replayed twice can undo a write of another server.
    fn check_replay(
        &self,
        host: &BigtableHost<'_>,
        log: &VecMap<TableKey, u64>,
    ) -> InvariantResult {
        if self.started_in != TabletState::Loading || !self.has_written() {
            return Ok(());
        }
        let TabletRow { end, redo_point, .. } = &*self.old;
        let has_news = log.iter().any(|(key, last)| self.old.contains(key) && last > redo_point);
        host.ensure(has_news, || {
            format!("has replayed an entry that the SSTables of the {} had", end.tablet_name())
        })
    }
}

impl SplitChoice {
    /// A large tablet splits into halves. Only the columns of one row may make them unequal.
    fn check(&self, host: &BigtableHost<'_>) -> InvariantResult {
        let name = || self.end.tablet_name();
        let count = self.keys.len();
        let is_due =
            count > host.node.params.split_keys as usize && self.end.level() != Level::Root;
        let row_of = |key: &TableKey| Some(key.without_level().split_once('/')?.0.to_owned());
        let has_columns = self.keys.iter().any(|key| row_of(key).is_some());
        let Some(split_key) = &self.split_key else {
            return host.ensure(!is_due || has_columns, || {
                format!("does not split the {}, which has {count} keys", name())
            });
        };
        let (lower, upper) = self.keys.split_at(self.keys.partition_point(|key| key <= split_key));
        let is_even = lower.len().abs_diff(upper.len()) <= 1;
        host.ensure(is_due && (is_even || has_columns), || {
            format!("splits the {} after {} of {count} keys", name(), lower.len())
        })?;
        let last_row = lower.last().and_then(row_of).filter(|_| self.end.level() == Level::User);
        host.ensure(last_row.is_none() || last_row != upper.first().and_then(row_of), || {
            format!("splits the {} in the middle of a row", name())
        })
    }
}
