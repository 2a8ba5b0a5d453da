//! The files of a host, and snapshots (Paxos Made Live, section 5.5).
//!
//! Each *generation* of files has a snapshot and a log. A new log starts with all state that the
//! snapshot lacks. The host deletes older generations only when the new one is durable. A restart
//! loads the newest complete snapshot, and replays all logs in order.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_paxos::Ballot;
use seedbed_sim::{DiskResult, codec};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::Compacted;
use crate::message::{Command, Image, Slot};
use crate::node::{Ctx, MultiPaxos};

pub(crate) const LOG: &str = "log-";
const SNAPSHOT: &str = "snapshot-";

/// A record in a log file.
#[derive(Serialize, Deserialize)]
pub(crate) enum Record<O> {
    /// A disk without this record has lost its acceptor's state.
    Promised(Ballot),
    Round(u64),
    Vote(Slot, Ballot, Command<O>),
    /// Without a command, the decision equals the latest vote in that slot.
    Decision(Slot, Option<Command<O>>),
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Files {
    generation: u64,
    /// The last slot in the newest snapshot.
    snapshot: Slot,
    /// The size of the records since that snapshot, in bytes.
    written: u64,
}

fn file_name(prefix: &str, generation: u64) -> String {
    format!("{prefix}{generation:08}")
}

fn generation_of(name: &str) -> u64 {
    name.rsplit('-').next().and_then(|digits| digits.parse().ok()).unwrap_or_default()
}

impl<M: StateMachine> MultiPaxos<M> {
    /// Appends a record without a sync.
    pub(crate) fn write(&mut self, ctx: &mut Ctx<'_, M>, record: &Record<Op<M>>) -> DiskResult {
        let (name, disk) = (file_name(LOG, self.files.generation), &mut ctx.disk());
        let before = disk.len(&name).unwrap_or(0);
        journal::append(disk, &name, record)?;
        self.files.written += disk.len(&name).unwrap_or(0) - before;
        Ok(())
    }

    /// Restores the state from disk. Returns false if the acceptor's state is missing.
    pub(crate) fn load(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult<bool> {
        let names = ctx.disk().list("");
        self.files.generation = names.iter().map(|name| generation_of(name)).max().unwrap_or(0);
        for name in names.iter().rev().filter(|name| name.starts_with(SNAPSHOT)) {
            if let Some(image) = journal::open(&mut ctx.disk(), name)?.pop() {
                self.restore(ctx, &image);
                break;
            }
        }
        let mut has_state = false;
        for name in names.iter().filter(|name| name.starts_with(LOG)) {
            for record in journal::open(&mut ctx.disk(), name)? {
                has_state |= matches!(record, Record::Promised(_));
                self.replay(record);
            }
            self.files.written += ctx.disk().len(name).unwrap_or(0);
        }
        Ok(has_state)
    }

    fn replay(&mut self, record: Record<Op<M>>) {
        match record {
            Record::Promised(ballot) => self.promised = self.promised.max(ballot),
            Record::Round(round) => self.round = self.round.max(round),
            Record::Vote(slot, ..) | Record::Decision(slot, _) if slot <= self.replica.applied => {}
            Record::Vote(slot, ballot, command) => _ = self.votes.insert(slot, (ballot, command)),
            Record::Decision(slot, command) => {
                let vote = || self.votes.get(&slot).map(|(_, command)| command.clone());
                command.or_else(vote).map(|command| self.decisions.insert(slot, command));
            }
        }
    }

    pub(crate) fn image(&self) -> Image {
        planted!(self, SessionsNotInSnapshot | AppliedIndexApart =>
            return bugs::damaged_image(self));
        Image(codec::encode(&self.replica).into())
    }

    fn restore(&mut self, ctx: &mut Ctx<'_, M>, image: &Image) {
        let before = self.replica.applied;
        self.replica = codec::decode(&image.0).expect("a snapshot holds an encoded replica");
        let applied = self.replica.applied;
        self.files.snapshot = applied;
        self.votes.retain(|slot, _| *slot > applied);
        self.decisions.retain(|slot, _| *slot > applied);
        self.dismiss_commanders(&|slot| slot <= applied);
        self.replica.machine.skipped(before, applied).into_iter().for_each(|it| ctx.deliver(it));
    }

    /// Replaces the state with another host's snapshot, if that is newer.
    pub(crate) fn install(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        applied: Slot,
        image: &Image,
    ) -> DiskResult {
        if applied <= self.replica.applied {
            return Ok(());
        }
        ctx.reached("snapshot-installed");
        ctx.note(|| format!("installs a snapshot up to slot {applied}"));
        self.restore(ctx, image);
        self.compact(ctx)
    }

    pub(crate) fn is_snapshot_due(&self) -> bool {
        let slots = self.replica.applied - self.files.snapshot;
        let is_large = self.params.snapshot_size.is_some_and(|size| self.files.written >= size.0);
        slots > 0 && (is_large || self.params.snapshot_entries.is_some_and(|it| slots >= it.into()))
    }

    /// Starts a new generation of files.
    pub(crate) fn compact(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let (generation, applied) = (self.files.generation + 1, self.replica.applied);
        journal::append(&mut ctx.disk(), &file_name(SNAPSHOT, generation), &self.image())?;
        // Hosts that lag a little can still catch up without a snapshot.
        self.decisions.retain(|slot, _| *slot > self.files.snapshot);
        let mut records = vec![Record::Round(self.round)];
        let votes = self.votes.clone().into_iter();
        records.extend(votes.map(|(slot, (ballot, it))| Record::Vote(slot, ballot, it)));
        let pending = self.decisions.range(applied + 1..);
        records.extend(pending.map(|(slot, it)| Record::Decision(*slot, Some(it.clone()))));
        records.extend(self.recovery.is_none().then_some(Record::Promised(self.promised)));
        self.files.generation = generation;
        records.iter().try_for_each(|record| self.write(ctx, record))?;
        self.files = Files { generation, snapshot: applied, written: 0 };
        ctx.sync();
        ctx.send(ctx.me(), Compacted { generation });
        Ok(())
    }

    pub(crate) fn delete_before(&mut self, ctx: &mut Ctx<'_, M>, generation: u64) -> DiskResult {
        ctx.reached("snapshot-taken");
        let names = ctx.disk().list("");
        let mut older = names.iter().filter(|name| generation_of(name) < generation);
        older.try_for_each(|name| ctx.disk().remove(name))?;
        ctx.sync();
        Ok(())
    }
}
