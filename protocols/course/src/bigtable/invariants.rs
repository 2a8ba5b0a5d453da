//! The invariants of Bigtable. They follow the events that each step reports.

use std::rc::Rc;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecMap, ensure, state_invariant,
};

use crate::bigtable::Bigtable;
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{Locations, ServerId, TabletRow};
use crate::bigtable::server::Tablet;

/// An event of the current step, for invariants and measures. It has no effect on the protocol.
#[derive(Debug)]
pub(crate) enum TabletEvent {
    /// METADATA has accepted this row from this host.
    RowCommitted(Rc<TabletRow>),
    /// The server has executed a read or write of this key.
    Executed { server: ServerId, key: TableKey },
    /// The server has stopped serving the tablet with this last key, to move it.
    StoppedForMove { end: TableKey },
    /// The server considers its mutations up to this one committed.
    LogCommitted { server: ServerId, sequence: u64 },
    /// The master has read the server's log, and has found it to end at this mutation.
    LogRead { server: ServerId, last_sequence: u64 },
    /// The METADATA tablet with this last key has executed an update.
    MetadataUpdated { end: TableKey },
    /// A client's operation has ended after this many extra round trips.
    Routed { trips: u32 },
    /// The server has read a block of an SSTable from GFS.
    BlockRead,
}

pub(crate) fn all() -> Vec<Box<dyn Invariant<Bigtable>>> {
    vec![one_server(), log_fenced(), no_gaps()]
}

/// Section 5.2: each tablet is assigned to one tablet server at a time.
fn one_server() -> Box<dyn Invariant<Bigtable>> {
    let mut committed_rows = Locations::default();
    let about = "a server executes no request after another one has loaded the tablet";
    state_invariant("one-server", about, move |host, node: &Bigtable, _| {
        for event in &node.events {
            match event {
                TabletEvent::RowCommitted(row) => committed_rows.learn(row.clone()),
                TabletEvent::Executed { server, key } => {
                    let owner = committed_rows.find(key).and_then(|row| row.server);
                    let Some(owner) = owner else { continue };
                    ensure(owner == *server, || {
                        let other = owner.host();
                        let text = format!(
                            "{host} serves {key}, although {other} has taken over its tablet"
                        );
                        InvariantError::new(text).hosts(&[host, other])
                    })?;
                }
                _ => {}
            }
        }
        Ok(())
    })
}

/// The end of one server's log, as the server and the masters have seen it.
#[derive(Default)]
struct LogEnds {
    /// The last mutation that the server may acknowledge.
    committed: u64,
    /// The end of the shortest log that a master has read, if any has.
    recovered: Option<u64>,
}

fn log_fenced() -> Box<dyn Invariant<Bigtable>> {
    let mut logs = VecMap::<ServerId, LogEnds>::new();
    let about = "recovery finds every log entry that the server ever acknowledges";
    state_invariant("log-fenced", about, move |host, node: &Bigtable, _| {
        for event in &node.events {
            match *event {
                TabletEvent::LogCommitted { server, sequence } => {
                    let log = logs.entry(server).or_default();
                    log.committed = log.committed.max(sequence);
                    log.check(host, server)?;
                }
                TabletEvent::LogRead { server, last_sequence } => {
                    let log = logs.entry(server).or_default();
                    if log.recovered.is_none_or(|recovered| last_sequence < recovered) {
                        log.recovered = Some(last_sequence);
                    }
                    log.check(host, server)?;
                }
                _ => {}
            }
        }
        Ok(())
    })
}

impl LogEnds {
    fn check(&self, host: NodeId, server: ServerId) -> InvariantResult {
        let LogEnds { committed, recovered: Some(recovered) } = *self else { return Ok(()) };
        ensure(committed <= recovered, || {
            let writer = server.host();
            let text = format!(
                "{writer} acknowledges entry {committed}, but recovery ends at {recovered}"
            );
            InvariantError::new(text).hosts(&[host, writer])
        })
    }
}

/// `no-gaps` reads about this many rows for each update. It therefore checks a larger METADATA
/// tablet only after several updates. Otherwise assigning all tablets would take quadratic time.
const ROWS_PER_UPDATE: usize = 1000;

fn no_gaps() -> Box<dyn Invariant<Bigtable>> {
    let about = "the rows of each METADATA tablet cover its keys without gaps or overlaps";
    let mut updates_skipped = 0;
    state_invariant("no-gaps", about, move |host, node: &Bigtable, _| {
        for event in &node.events {
            if let TabletEvent::MetadataUpdated { end } = event
                && let Some(server) = &node.server
                && let Some(tablet) = server.tablets.get(end)
            {
                if updates_skipped < tablet.metadata_cells.len() / ROWS_PER_UPDATE {
                    updates_skipped += 1;
                    continue;
                }
                updates_skipped = 0;
                check_coverage(host, tablet)?;
            }
        }
        Ok(())
    })
}

/// The rows in a METADATA tablet must start where it starts, follow each other, and end where it
/// ends. Their keys are one level below those of the METADATA tablet.
fn check_coverage(host: NodeId, metadata: &Tablet) -> InvariantResult {
    let before_all_keys = TableKey::default();
    let mut covered = &metadata.row.start;
    if let Some(first) = metadata.rows_from(&before_all_keys).next() {
        // The first tablet of a level starts at the end of the level above.
        let begins_level = first.start.level() != first.end.level();
        if begins_level || first.start.parent().as_ref() == Some(&metadata.row.start) {
            covered = &first.start;
        }
    }

    for row in metadata.rows_from(&before_all_keys) {
        ensure(row.start == *covered, || {
            let next = &row.start;
            let text =
                format!("no tablet has the keys after {covered}: the next starts after {next}");
            InvariantError::new(text).hosts(&[host])
        })?;
        covered = &row.end;
    }
    ensure(covered.parent().as_ref() == Some(&metadata.row.end), || {
        InvariantError::new(format!("no tablet has the keys after {covered}")).hosts(&[host])
    })
}
