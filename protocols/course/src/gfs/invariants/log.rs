//! The invariants of the operation log (section 2.6.3).

use std::collections::BTreeMap;

use seedbed_common::parts::journal;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{
    Cursor, DiskView, Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap,
    VecSet, Watch, ensure, invariant,
};

use crate::gfs::master::Master;
use crate::gfs::master::log::{CHECKPOINT_PREFIX, LOG_PREFIX, LogFiles, position_in};
use crate::gfs::message::{CallId, GfsMessage, Reply, Request};
use crate::gfs::namespace::Namespace;
use crate::gfs::node::Gfs;

/// Section 2.6.3: an acknowledged namespace change survives a crash of the master.
pub(super) fn names_durable() -> Box<dyn Invariant<Gfs>> {
    let mut requested: BTreeMap<CallId, FileOp> = BTreeMap::new();
    let mut durable = DurableNamespace::default();
    let about = "an acknowledged namespace change is durable on the master";
    invariant::<Gfs>("names-durable", about, Watch::SENT | Watch::RECEIVED, move |seen, world| {
        match *seen {
            Observation::Received {
                message: GfsMessage::MetadataRequest { call, request: Request::Namespace(op) },
                ..
            } => {
                requested.insert(*call, op.clone());
                Ok(())
            }
            Observation::Sent {
                from,
                message: GfsMessage::MetadataReply { call, reply: Reply::Done(FileRet::Done) },
                ..
            } => {
                let Some(op) = requested.remove(call) else { return Ok(()) };
                let Some(master) = world.node(from).and_then(Gfs::master) else { return Ok(()) };
                let on_disk = durable.refresh(&world.durable(from));
                ensure(is_durable(&op, &master.namespace, on_disk), || {
                    let message = format!("`{op}` was acknowledged, but is not durable on {from}");
                    InvariantError::new(message).hosts(&[from]).item(op.to_string())
                })
            }
            _ => Ok(()),
        }
    })
}

/// Whether the disk reflects `op`. A later operation may have changed the same name again, so a
/// name counts only while the master's memory still shows the effect of `op`.
fn is_durable(op: &FileOp, in_memory: &Namespace, on_disk: &Namespace) -> bool {
    let creation_is_durable = |name| on_disk.has_file(name) || !in_memory.has_file(name);
    let removal_is_durable = |name| !on_disk.has_file(name) || in_memory.has_file(name);
    match op {
        FileOp::Create(name) | FileOp::Snapshot(_, name) => creation_is_durable(name),
        FileOp::Rename(from, to) => creation_is_durable(to) && removal_is_durable(from),
        FileOp::Remove(name) => removal_is_durable(name),
        _ => true,
    }
}

/// The namespace that the master would recover if it crashed now.
#[derive(Debug, Default)]
struct DurableNamespace {
    namespace: Namespace,
    /// The path of the newest log. `cursor` and `bytes_read` record how much of it is applied.
    log_path: String,
    cursor: Cursor,
    bytes_read: u64,
}

impl DurableNamespace {
    fn refresh(&mut self, disk: &DiskView<'_>) -> &Namespace {
        let newest = disk.list(LOG_PREFIX).max_by_key(|path| position_in(path, LOG_PREFIX));
        let newest = newest.unwrap_or_default();

        // Usually the same log has only grown by whole records. Without a log, only the checkpoint
        // tells what has changed.
        if !newest.is_empty() && self.log_path == newest {
            let changes = disk.changed_since(newest, &mut self.cursor);
            let (records, valid_len) = journal::read(&changes.new);
            if changes.keep == self.bytes_read && valid_len == changes.new.len() {
                self.bytes_read += valid_len as u64;
                for record in &records {
                    self.namespace.apply(record);
                }
                return &self.namespace;
            }
        }

        self.namespace = inspect_log_files(disk).recover();
        self.log_path = newest.to_owned();
        self.cursor = Cursor::default();
        self.bytes_read = disk.changed_since(newest, &mut self.cursor).new.len() as u64;
        &self.namespace
    }
}

fn inspect_log_files(disk: &DiskView<'_>) -> LogFiles {
    let checkpoint =
        |path| Some((position_in(path, CHECKPOINT_PREFIX)?, journal::inspect(disk, path).pop()?));
    let log = |path| Some((position_in(path, LOG_PREFIX)?, journal::inspect(disk, path)));
    LogFiles {
        checkpoints: disk.list(CHECKPOINT_PREFIX).filter_map(checkpoint).collect(),
        logs: disk.list(LOG_PREFIX).filter_map(log).collect(),
    }
}

/// Section 2.6.3: the master replies only after it has flushed a change both locally and remotely.
/// It may give up on a shadow at any time, but must wait for those that it considers alive.
pub(super) fn shadows_current() -> Box<dyn Invariant<Gfs>> {
    let mut tracker = ShadowTracker::default();
    let about = "each live shadow has confirmed a namespace change before it is acknowledged";
    invariant::<Gfs>("shadows-current", about, Watch::SENT | Watch::RECEIVED, move |seen, world| {
        let master_on = |host| world.node(host).and_then(Gfs::master);
        match *seen {
            Observation::Received {
                to,
                message: GfsMessage::MetadataRequest { call, request: Request::Namespace(op) },
                ..
            } => {
                if let Some(master) = master_on(to) {
                    tracker.on_request(master, *call, op);
                }
            }
            Observation::Received { from, to, message: &GfsMessage::LogReply { position } } => {
                if let Some(master) = master_on(to) {
                    tracker.on_report(master, from, position);
                }
            }
            Observation::Sent { from, message: GfsMessage::MetadataReply { call, .. }, .. } => {
                if let Some(change) = tracker.changes.remove(call)
                    && let Some(master) = master_on(from)
                {
                    tracker.check_reply(from, master, &change)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

#[derive(Default)]
struct ShadowTracker {
    /// The highest log position that each shadow has confirmed.
    confirmed: VecMap<NodeId, u64>,
    changes: BTreeMap<CallId, UnansweredChange>,
}

struct UnansweredChange {
    /// A log with this position or a lower one lacks the change.
    position_before: u64,
    /// The shadows that were alive at the request, without those that have rejoined since.
    shadows: VecSet<NodeId>,
}

impl ShadowTracker {
    fn on_request(&mut self, master: &Master, call: CallId, op: &FileOp) {
        let namespace = &master.namespace;
        let is_change = match op {
            FileOp::Create(name) => !namespace.has_file(name),
            FileOp::Remove(name) | FileOp::Rename(name, _) => namespace.has_file(name),
            FileOp::Snapshot(from, to) => namespace.has_file(from) && !namespace.has_file(to),
            _ => false,
        };
        let is_duplicate = namespace.result_of(call.client, call.operation).is_some();
        let shadows: VecSet<NodeId> = master.log.live_shadows().collect();
        if is_change && !is_duplicate && !shadows.is_empty() {
            let position_before = namespace.position();
            self.changes.insert(call, UnansweredChange { position_before, shadows });
        } else {
            self.changes.remove(&call);
        }
    }

    fn on_report(&mut self, master: &Master, shadow: NodeId, position: u64) {
        let confirmed = self.confirmed.entry(shadow).or_default();
        *confirmed = position.max(*confirmed);
        // A reply that the master has released without this shadow may still wait for the disk.
        if master.log.live_shadows().all(|live| live != shadow) {
            for change in self.changes.values_mut() {
                change.shadows.remove(&shadow);
            }
        }
    }

    fn check_reply(
        &self,
        host: NodeId,
        master: &Master,
        change: &UnansweredChange,
    ) -> InvariantResult {
        for shadow in master.log.live_shadows().filter(|live| change.shadows.contains(live)) {
            let confirmed = self.confirmed.get(&shadow).copied().unwrap_or(0);
            ensure(confirmed > change.position_before, || {
                let message =
                    format!("{host} acknowledges a change that the shadow {shadow} lacks");
                InvariantError::new(message).hosts(&[host, shadow])
            })?;
        }
        Ok(())
    }
}

/// Section 2.6.3: old checkpoints and logs may be deleted only after a complete newer checkpoint.
pub(super) fn checkpoint_durable() -> Box<dyn Invariant<Gfs>> {
    let about = "a master deletes old log files only when a later checkpoint is durable";
    invariant::<Gfs>("checkpoint-durable", about, Watch::RECEIVED, |seen, world| {
        let Observation::Received { from, to, message: GfsMessage::LogReply { position }, .. } =
            *seen
        else {
            return Ok(());
        };
        // Only a master's message to itself starts the deletion.
        if from != to || world.disk_has_lost_writes(to) {
            return Ok(());
        }
        let checkpoints = inspect_log_files(&world.durable(to)).checkpoints;
        ensure(checkpoints.keys().any(|checkpoint| checkpoint >= position), || {
            let message = format!(
                "{to} deletes the log before position {position}, but its checkpoint at that \
                 position is incomplete"
            );
            InvariantError::new(message).hosts(&[to])
        })
    })
}
