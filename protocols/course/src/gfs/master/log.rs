//! The operation log. A change is durable on the master and its shadows before it is acknowledged
//! (section 2.6.3).
//!
//! A *position* is a number of records, counted from the creation of the file system.
//!
//! | file | holds |
//! |---|---|
//! | `image-<n>` | a checkpoint of the namespace at position `n` |
//! | `log-<n>` | the records after that checkpoint |
//!
//! When the log is full, the master writes a checkpoint and starts a new log. It deletes the old
//! files only once the checkpoint is durable, so a crash at any point is safe.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, codec};
use serde::Serialize;

use crate::gfs::bugs::Bug;
use crate::gfs::message::{GfsMessage, LogUpdate};
use crate::gfs::namespace::{LogRecord, Namespace};
use crate::gfs::node::Ctx;
use crate::gfs::params::GfsParams;

pub(crate) const CHECKPOINT_PREFIX: &str = "image-";
pub(crate) const LOG_PREFIX: &str = "log-";

const RECORDS_PER_CHECKPOINT: usize = 10_000;

/// A batch for a shadow takes no further record once it has this size.
const BATCH_BYTES: u64 = 16 << 10;

/// The longest time between two resends of a batch, in heartbeat intervals.
const RESEND_ROUNDS_MAX: u32 = 64;

/// The log of a master or of a shadow.
#[derive(Debug, Serialize)]
pub(crate) struct OperationLog {
    /// The position of the last checkpoint.
    checkpoint: u64,
    /// The records after the last checkpoint.
    #[serde(skip)]
    records: Vec<LogRecord>,
    /// The shadows that have responded recently.
    shadows: VecMap<NodeId, ShadowProgress>,
    /// Invariant: ordered by position.
    #[serde(skip)]
    held_messages: VecDeque<HeldMessage>,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// How much of the log a shadow has. A batch is in flight while `acknowledged < sent`.
#[derive(Clone, Copy, Debug, Serialize)]
struct ShadowProgress {
    acknowledged: u64,
    sent: u64,
    last_heard: Duration,
    /// The number of heartbeat intervals for which the batch in flight has been unacknowledged.
    #[serde(skip)]
    rounds_waited: u32,
}

impl ShadowProgress {
    /// Counts one more heartbeat interval, and returns whether to send the missing records now.
    ///
    /// The time between resends doubles. At a fixed rate, the copies of a large batch would fill a
    /// slow link, and every reply to a client would wait for them.
    fn start_round(&mut self) -> bool {
        if self.acknowledged == self.sent {
            return true;
        }
        self.rounds_waited += 1;
        self.rounds_waited.is_power_of_two() || self.rounds_waited.is_multiple_of(RESEND_ROUNDS_MAX)
    }
}

/// A message that waits until all shadows have reached `position`.
#[derive(Debug)]
struct HeldMessage {
    position: u64,
    to: NodeId,
    message: GfsMessage,
}

/// The position in the name of a checkpoint or log file.
pub(crate) fn position_in(path: &str, prefix: &str) -> Option<u64> {
    path.strip_prefix(prefix)?.parse().ok()
}

/// The readable content of the checkpoint and log files on a disk, by the position in their names.
#[derive(Default)]
pub(crate) struct LogFiles {
    pub(crate) checkpoints: VecMap<u64, Namespace>,
    pub(crate) logs: VecMap<u64, Vec<LogRecord>>,
}

impl LogFiles {
    /// Section 2.6.3: recovery loads the latest complete checkpoint, and replays the records after
    /// it. A checkpoint that a crash has interrupted is unreadable, so the one before it is used.
    pub(crate) fn recover(self) -> Namespace {
        let mut namespace = self.checkpoints.into_values().last().unwrap_or_default();
        for (start, records) in self.logs {
            for (position, record) in (start..).zip(records) {
                if position == namespace.position() {
                    namespace.apply(&record);
                }
            }
        }
        namespace
    }
}

/// Deletes the files that a durable checkpoint at this position has made obsolete.
pub(super) fn delete_files_before(ctx: &mut Ctx<'_>, checkpoint: u64) -> DiskResult {
    let mut disk = ctx.disk();
    for prefix in [CHECKPOINT_PREFIX, LOG_PREFIX] {
        for path in disk.list(prefix) {
            if position_in(&path, prefix).is_some_and(|position| position < checkpoint) {
                disk.remove(&path)?;
            }
        }
    }
    Ok(())
}

/// The local files.
impl OperationLog {
    /// Recovers the namespace and starts a new log from it.
    pub(super) fn open(
        ctx: &mut Ctx<'_>,
        bug: Option<Bug>,
    ) -> DiskResult<(OperationLog, Namespace)> {
        let mut disk = ctx.disk();
        let mut files = LogFiles::default();
        for path in disk.list(CHECKPOINT_PREFIX) {
            let checkpoint = journal::open::<Namespace>(&mut disk, &path)?.into_iter().next();
            if let Some(namespace) = checkpoint
                && let Some(position) = position_in(&path, CHECKPOINT_PREFIX)
            {
                files.checkpoints.insert(position, namespace);
            }
        }
        for path in disk.list(LOG_PREFIX) {
            let records = journal::open(&mut disk, &path)?;
            if let Some(position) = position_in(&path, LOG_PREFIX) {
                files.logs.insert(position, records);
            }
        }
        let namespace = files.recover();

        // A crash can keep the start of a new log, but lose its checkpoint and the end of the old
        // log. The records after that gap were never acknowledged, and must never be replayed.
        for path in disk.list(LOG_PREFIX) {
            if position_in(&path, LOG_PREFIX).is_some_and(|start| start > namespace.position()) {
                disk.remove(&path)?;
            }
        }

        let mut log = OperationLog {
            checkpoint: namespace.position(),
            records: Vec::new(),
            shadows: VecMap::new(),
            held_messages: VecDeque::new(),
            bug,
        };
        log.write_checkpoint(ctx, &namespace)?;
        Ok((log, namespace))
    }

    /// The position after the last record.
    fn end(&self) -> u64 {
        self.checkpoint + self.records.len() as u64
    }

    /// Appends a record without syncing it, and applies it to the namespace.
    pub(super) fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        namespace: &mut Namespace,
        record: LogRecord,
    ) -> DiskResult {
        assert_eq!(self.end(), namespace.position(), "the namespace must match the log");
        journal::append(&mut ctx.disk(), &format!("{LOG_PREFIX}{}", self.checkpoint), &record)?;
        namespace.apply(&record);
        self.records.push(record);
        // Section 2.6.3: checkpoints keep the log short, and so the recovery fast.
        if self.records.len() >= RECORDS_PER_CHECKPOINT {
            self.write_checkpoint(ctx, namespace)?;
        }
        Ok(())
    }

    /// Writes a checkpoint and starts a new log file.
    fn write_checkpoint(&mut self, ctx: &mut Ctx<'_>, namespace: &Namespace) -> DiskResult {
        assert!(namespace.position() >= self.end(), "a checkpoint must cover the whole log");
        self.checkpoint = namespace.position();
        self.records.clear();
        let path = format!("{CHECKPOINT_PREFIX}{}", self.checkpoint);
        let mut disk = ctx.disk();

        // An earlier boot may have written this checkpoint. The file's existence does not prove
        // that: a crash may have interrupted the write, and `open` has then emptied the file.
        let is_complete = disk.len(&path).is_some_and(|len| len > 0);
        planted!(in self.bug, TornCheckpointTrusted => let is_complete = disk.exists(&path));
        if !is_complete {
            journal::append(&mut disk, &path, namespace)?;
        }
        // This message arrives after the sync, and triggers `delete_files_before`.
        ctx.sync();
        ctx.send(ctx.me(), GfsMessage::LogReply { position: self.checkpoint });
        Ok(())
    }

    /// On a shadow: applies an update that starts at `start`. Updates may arrive twice or out of
    /// order, so only those parts count that continue the local log.
    pub(super) fn follow(
        &mut self,
        ctx: &mut Ctx<'_>,
        namespace: &mut Namespace,
        start: u64,
        update: LogUpdate,
    ) -> DiskResult {
        match update {
            LogUpdate::Checkpoint(checkpoint) => {
                if checkpoint.position() > namespace.position() {
                    *namespace = checkpoint;
                    self.write_checkpoint(ctx, namespace)?;
                }
            }
            LogUpdate::Records(records) => {
                for (position, record) in (start..).zip(records) {
                    if position == namespace.position() {
                        self.append(ctx, namespace, record)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Replication to the shadows.
impl OperationLog {
    /// The shadows that the master considers alive.
    pub(crate) fn live_shadows(&self) -> impl Iterator<Item = NodeId> {
        self.shadows.keys().copied()
    }

    /// Section 2.6.3: sends `message` once all records so far are flushed to disk, both locally and
    /// remotely.
    pub(super) fn send_after_flush(&mut self, ctx: &mut Ctx<'_>, to: NodeId, message: GfsMessage) {
        ctx.sync();
        planted!(in self.bug, ShadowsNotAwaited => return ctx.send(to, message));
        if self.shadows.is_empty() {
            return ctx.send(to, message);
        }
        let position = self.end();
        assert!(
            self.held_messages.back().is_none_or(|last| last.position <= position),
            "held messages are ordered by their position in the log"
        );
        self.held_messages.push_back(HeldMessage { position, to, message });

        // Section 2.6.3: records are replicated in batches. While a batch is in flight to a shadow,
        // new records wait for the next one.
        let mut ready_shadows = Vec::new();
        for (shadow, progress) in self.shadows.iter() {
            if progress.acknowledged == progress.sent && progress.acknowledged < position {
                ready_shadows.push(*shadow);
            }
        }
        for shadow in ready_shadows {
            self.send_missing_records(ctx, shadow, None);
        }
        self.release_held_messages(ctx);
    }

    /// A shadow has stored the log up to `acknowledged`.
    pub(super) fn on_shadow_progress(
        &mut self,
        ctx: &mut Ctx<'_>,
        namespace: &Namespace,
        shadow: NodeId,
        acknowledged: u64,
    ) {
        let previous = self.shadows.get(&shadow);
        let has_moved = previous.is_none_or(|progress| progress.acknowledged != acknowledged);
        let needs_next_batch = has_moved && acknowledged < namespace.position();
        let sent = match previous {
            // A periodic report repeats the position. The last batch may still be in flight.
            Some(progress) if !needs_next_batch => progress.sent.max(acknowledged),
            _ => acknowledged,
        };
        let last_heard = ctx.monotonic_clock();
        let rounds_waited = match previous {
            Some(progress) if !has_moved => progress.rounds_waited,
            _ => 0,
        };
        self.shadows
            .insert(shadow, ShadowProgress { acknowledged, sent, last_heard, rounds_waited });
        if needs_next_batch {
            self.send_missing_records(ctx, shadow, Some(namespace));
        }
        self.release_held_messages(ctx);
    }

    /// Runs periodically. Drops silent shadows, so that a dead one does not block the master, and
    /// resends to the others in case a batch was lost.
    pub(super) fn update_shadows(
        &mut self,
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        namespace: &Namespace,
    ) {
        let now = ctx.monotonic_clock();
        self.shadows.retain(|_, progress| now - progress.last_heard < params.dead_after.duration());
        let mut due_shadows = Vec::new();
        for (shadow, progress) in &mut self.shadows {
            if progress.start_round() {
                due_shadows.push(*shadow);
            }
        }
        for shadow in due_shadows {
            self.send_missing_records(ctx, shadow, Some(namespace));
        }
        self.release_held_messages(ctx);
    }

    /// Sends a shadow a batch of the records that it has not acknowledged. If the log no longer has
    /// them, sends `fallback` as a checkpoint.
    fn send_missing_records(
        &mut self,
        ctx: &mut Ctx<'_>,
        shadow: NodeId,
        fallback: Option<&Namespace>,
    ) {
        let end = self.end();
        let Some(progress) = self.shadows.get_mut(&shadow) else { return };
        let position = progress.acknowledged;
        let update = if (self.checkpoint..=end).contains(&position) {
            let first_missing = (position - self.checkpoint) as usize;
            let batch = first_batch(&self.records[first_missing..]);
            progress.sent = position + batch.len() as u64;
            LogUpdate::Records(batch)
        } else if let Some(namespace) = fallback {
            progress.sent = end;
            LogUpdate::Checkpoint(namespace.clone())
        } else {
            return;
        };
        // A shadow must not get a record that a crash can still take from the master. The restarted
        // master would log another record at that position, and the shadow would skip it.
        if position < end {
            ctx.sync();
        }
        ctx.send(shadow, GfsMessage::Log { position, update: Box::new(update) });
    }

    /// Sends the held messages whose records have reached all shadows.
    fn release_held_messages(&mut self, ctx: &mut Ctx<'_>) {
        let slowest = self.shadows.values().map(|progress| progress.acknowledged).min();
        while let Some(held) = self.held_messages.front()
            && slowest.is_none_or(|acknowledged| held.position <= acknowledged)
        {
            let HeldMessage { to, message, .. } =
                self.held_messages.pop_front().expect("not empty");
            // The local disk may still be writing, for example if the last shadow was dropped.
            ctx.sync();
            ctx.send(to, message);
        }
    }
}

/// The first records, until they have [`BATCH_BYTES`].
fn first_batch(records: &[LogRecord]) -> Vec<LogRecord> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    for record in records {
        if bytes >= BATCH_BYTES {
            break;
        }
        bytes += codec::size_of(record);
        batch.push(record.clone());
    }
    batch
}
