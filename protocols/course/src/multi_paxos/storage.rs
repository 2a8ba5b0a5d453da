//! The files of a host, and snapshots (Paxos Made Live, section 5.5).
//!
//! Each *generation* of files has a snapshot and a log. The log holds records in the order of their
//! writing, not in slot order. A new log starts with all state that the snapshot lacks. The host
//! deletes older generations only when the new one is durable.
//!
//! A restart loads the newest complete snapshot, and replays all logs in order.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, codec};
use serde::{Deserialize, Serialize};

use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::Compacted;
use crate::multi_paxos::message::{Command, Image, Slot};
use crate::multi_paxos::node::{Ctx, MultiPaxos};
use crate::paxos::{Ballot, Vote};

pub(crate) const LOG_PREFIX: &str = "log-";
const SNAPSHOT_PREFIX: &str = "snapshot-";

/// A record in a log file.
#[derive(Serialize, Deserialize)]
pub(crate) enum Record<O> {
    /// The acceptor's promise, synced before `p1b`. A disk without any such record is blank.
    Promised(Ballot),
    /// The round of this host's own ballot, synced before `p1a`.
    Round(u64),
    /// The acceptor's vote, synced before `p2b`.
    Vote { slot: Slot, vote: Vote<Command<O>> },
    /// A chosen command. Without `command`, it equals the preceding vote in that slot. The host
    /// announces and applies a decision without a sync (see `learn`).
    Decision { slot: Slot, command: Option<Command<O>> },
}

/// The current generation of files.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Files {
    generation: u64,
    /// The last slot in the newest snapshot.
    snapshot_slot: Slot,
    /// The size of the records since that snapshot.
    log_bytes: u64,
}

/// The zeros make the names sort by generation.
fn file_name(prefix: &str, generation: u64) -> String {
    format!("{prefix}{generation:08}")
}

fn generation_of(name: &str) -> u64 {
    name.rsplit('-').next().and_then(|digits| digits.parse().ok()).unwrap_or_default()
}

impl<M: StateMachine> MultiPaxos<M> {
    /// Appends a record to the log, without a sync.
    pub(crate) fn write(&mut self, ctx: &mut Ctx<'_, M>, record: &Record<Op<M>>) -> DiskResult {
        let name = file_name(LOG_PREFIX, self.files.generation);
        let mut disk = ctx.disk();
        planted!(self, VotesNotCounted if matches!(record, Record::Vote { .. }) =>
            return journal::append(&mut disk, &name, record));
        let size_before = disk.len(&name).unwrap_or(0);
        journal::append(&mut disk, &name, record)?;
        self.files.log_bytes += disk.len(&name).unwrap_or(0) - size_before;
        Ok(())
    }

    /// Restores the state from disk. Returns false if the acceptor's state is missing.
    pub(crate) fn load(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult<bool> {
        let names = ctx.disk().list("");
        self.files.generation = names.iter().map(|name| generation_of(name)).max().unwrap_or(0);

        // A crash may have left the newest snapshot incomplete. The previous generation then still
        // exists.
        for name in names.iter().rev().filter(|name| name.starts_with(SNAPSHOT_PREFIX)) {
            if let Some(image) = journal::open(&mut ctx.disk(), name)?.pop() {
                self.restore(ctx, &image);
                break;
            }
        }

        let mut has_promise = false;
        for name in names.iter().filter(|name| name.starts_with(LOG_PREFIX)) {
            for record in journal::open(&mut ctx.disk(), name)? {
                if let Record::Promised(_) = record {
                    has_promise = true;
                }
                self.replay(record);
            }
            self.files.log_bytes += ctx.disk().len(name).unwrap_or(0);
        }
        Ok(has_promise)
    }

    fn replay(&mut self, record: Record<Op<M>>) {
        match record {
            Record::Promised(ballot) => self.promised = self.promised.max(ballot),
            Record::Round(round) => self.round = self.round.max(round),
            // The snapshot covers this slot.
            Record::Vote { slot, .. } | Record::Decision { slot, .. }
                if slot <= self.replica.applied => {}
            Record::Vote { slot, vote } => {
                self.votes.insert(slot, vote);
            }
            Record::Decision { slot, command: Some(command) } => {
                self.decisions.insert(slot, command);
            }
            Record::Decision { slot, command: None } => {
                if let Some(vote) = self.votes.get(&slot) {
                    self.decisions.insert(slot, vote.value.clone());
                }
            }
        }
    }

    /// Encodes the replica for a snapshot. The slot number, the state machine with its sessions and
    /// the membership are one value, so they always belong together.
    pub(crate) fn image(&self) -> Image {
        planted!(self, SessionsNotInSnapshot => return bugs::image_without_sessions(self));
        planted!(self, AppliedIndexApart => return bugs::image_with_previous_slot(self));
        Image(codec::encode(&self.replica).into())
    }

    /// Replaces the replica with a snapshot, and drops all state about the slots that it covers.
    pub(crate) fn restore(&mut self, ctx: &mut Ctx<'_, M>, image: &Image) {
        let applied_before = self.replica.applied;
        self.replica = codec::decode(&image.0).expect("a snapshot holds an encoded replica");
        let applied = self.replica.applied;
        self.files.snapshot_slot = applied;
        self.votes.retain(|slot, _| *slot > applied);
        self.decisions.retain(|slot, _| *slot > applied);
        if let Some(leadership) = &mut self.leadership {
            leadership.end_commanders_up_to(applied);
            let awaits_old_slot = leadership.commanders.range(..=applied).next().is_some();
            assert!(!awaits_old_slot, "a leader awaits no votes in the slots of a snapshot");
        }
        for item in self.replica.machine.skipped(applied_before, applied) {
            ctx.deliver(item);
        }
    }

    pub(crate) fn is_snapshot_due(&self) -> bool {
        let new_slots = self.replica.applied - self.files.snapshot_slot;
        let has_many_slots =
            self.params.snapshot_entries.is_some_and(|limit| new_slots >= u64::from(limit));
        let has_large_log =
            self.params.snapshot_size.is_some_and(|limit| self.files.log_bytes >= limit.0);
        new_slots > 0 && (has_many_slots || has_large_log)
    }

    pub(crate) fn assert_log_is_bounded(&self) {
        let new_slots = self.replica.applied - self.files.snapshot_slot;
        if let Some(limit) = self.params.snapshot_entries {
            assert!(new_slots < u64::from(limit), "the log must respect `snapshot_entries`");
        }
        if let Some(limit) = self.params.snapshot_size
            && new_slots > 0
        {
            assert!(self.files.log_bytes < limit.0, "the log must respect `snapshot_size`");
        }
    }

    /// Starts a new generation of files. Each host does so on its own schedule.
    pub(crate) fn take_snapshot(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let applied = self.replica.applied;
        let previous_snapshot_slot = self.files.snapshot_slot;
        assert!(applied >= previous_snapshot_slot, "a snapshot covers the previous one");

        let generation = self.files.generation + 1;
        journal::append(&mut ctx.disk(), &file_name(SNAPSHOT_PREFIX, generation), &self.image())?;
        // The decisions since the previous snapshot stay in memory. Hosts that lag a little can
        // then catch up without a snapshot.
        self.decisions.retain(|slot, _| *slot > previous_snapshot_slot);
        let kept = self.decisions.range(..=applied).count() as u64;
        assert_eq!(kept, applied - previous_snapshot_slot, "one generation of decisions stays");

        self.files.generation = generation;
        for record in self.records_after_snapshot() {
            self.write(ctx, &record)?;
        }
        // The copied records do not count towards the next snapshot, which could not remove them.
        self.files = Files { generation, snapshot_slot: applied, log_bytes: 0 };

        // The message arrives after the sync. Only then may the host delete the old files.
        ctx.sync();
        ctx.send(ctx.me(), Compacted { generation });
        Ok(())
    }

    /// The state that a snapshot lacks: the host's round, the acceptor's votes and promise, and the
    /// decisions that are not applied yet.
    fn records_after_snapshot(&self) -> Vec<Record<Op<M>>> {
        let mut records = vec![Record::Round(self.round)];
        for (&slot, vote) in &self.votes {
            records.push(Record::Vote { slot, vote: vote.clone() });
        }
        for (&slot, command) in self.decisions.range(self.replica.applied + 1..) {
            records.push(Record::Decision { slot, command: Some(command.clone()) });
        }
        // The promise marks the acceptor's state as complete, so it comes last. A recovering host
        // omits it, and so recovers again after a crash.
        if self.recovery.is_none() {
            records.push(Record::Promised(self.promised));
        }
        records
    }

    /// The files of `generation` are durable, so the older ones are no longer needed.
    pub(crate) fn delete_generations_before(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        generation: u64,
    ) -> DiskResult {
        ctx.reached("snapshot-taken");
        for name in ctx.disk().list("") {
            if generation_of(&name) < generation {
                ctx.disk().remove(&name)?;
            }
        }
        let oldest = ctx.disk().list("").iter().map(|name| generation_of(name)).min();
        assert!(oldest >= Some(generation), "only the older generations must go");
        ctx.sync();
        Ok(())
    }
}
