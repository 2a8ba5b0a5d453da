//! A server of the store. It applies the committed entries of a Raft node to a state machine.

use std::time::Duration;

use seedbed_sim::VecMap;
use seedbed_sim::digest::Digest;
use seedbed_sim::{
    Answer, Context, DiskError, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId, codec,
};
use serde::{Deserialize, Serialize};

use super::bugs::{self, Bug};
use super::machine::{ENTRIES_UNTIL_EXPIRY, Machine, Request};
use super::params::{KvParams, ReadPath};
use crate::{self as raft, Raft};
use seedbed_common::planted;
use seedbed_common::services::kv::{Applied, Kv as KvService, KvOp};
use seedbed_common::services::log::{Command, Committed, LogOp, LogRet};

/// The directory of Raft's files.
pub(super) const RAFT: &str = "raft";

/// A server of the key/value store.
#[derive(Debug, Serialize)]
pub struct Kv {
    #[serde(skip)]
    pub(super) params: KvParams,
    pub(super) raft: Embedded<Raft>,
    pub(super) machine: Machine,
    /// Reads that wait until Raft confirms that this server is up to date.
    reads: VecMap<OpId, KvOp>,
}

/// A wrapped Raft message. The store has no messages of its own.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub struct KvMessage(#[message(embedded = RAFT)] raft::Message);

impl Embeds<Raft> for Kv {
    fn message(message: raft::Message) -> KvMessage {
        KvMessage(message)
    }

    fn timer(timer: raft::Timer) -> raft::Timer {
        timer
    }

    fn inner(message: &KvMessage) -> Option<&raft::Message> {
        Some(&message.0)
    }
}

impl Node for Kv {
    type Service = KvService;
    type Message = KvMessage;
    type Timer = raft::Timer;
    type Params = KvParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &KvParams) -> Self {
        let options = raft::RaftParams { embedded: true, ..params.raft.clone() };
        let (raft, upward) = Embedded::boot(ctx, RAFT, &options);
        let params = params.clone();
        let mut server = Kv { params, raft, machine: Machine::default(), reads: VecMap::new() };
        server.process_output(ctx, upward);
        server
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: KvMessage) {
        self.run_raft(ctx, |raft, ctx| raft.on_message(ctx, from, message.0));
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: raft::Timer) {
        self.run_raft(ctx, |raft, ctx| raft.on_timer(ctx, timer));
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        planted!(self, ReadsOwnState if op.is_read() => return bugs::read_local(self, ctx, id, op));
        // Only the leader can append, so other servers always use the barrier.
        if op.is_read() && (self.params.reads == ReadPath::Barrier || !self.raft.is_leader()) {
            self.reads.insert(id, op);
            return self.run_raft(ctx, |raft, ctx| raft.on_request(ctx, id, LogOp::Barrier));
        }
        let stored = self.machine.sessions().cached_reply(id);
        planted!(self, NoSessions => let stored = None);
        if let Some(answer) = stored {
            return ctx.reply(id, answer.clone());
        }
        let at_ns = ctx.wall_clock().nanos().max(0) as u64;
        let request = Request { id, at_ns, op };
        planted!(self, AnswersOnAppend => bugs::reply_early(self, ctx, &request));
        let command = Command::Bytes(codec::encode(&request).into());
        self.run_raft(ctx, |raft, ctx| raft.on_request(ctx, id, LogOp::Append(command)));
    }

    /// Hashes the state that invariants read. The applied index stands in for the state machine,
    /// which changes only when that index changes.
    fn state_fingerprint(&self) -> Option<u64> {
        let mut fingerprint = Digest::from_value(self.raft.state_fingerprint()?);
        fingerprint.fold(self.machine.applied());
        Some(fingerprint.value())
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        match self.raft.disk_error(ctx, &error) {
            Some(upward) => self.process_output(ctx, upward),
            None => ctx.crash(),
        }
    }
}

impl Kv {
    /// The embedded Raft node.
    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    /// This server's state machine.
    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    /// Runs a Raft handler and processes its output.
    pub(super) fn run_raft(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handle: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) {
        let ((), upward) = self.raft.run(ctx, handle);
        self.process_output(ctx, upward);
    }

    /// Applies committed entries and replies to clients.
    fn process_output(&mut self, ctx: &mut Context<'_, Self>, upward: Vec<EmbeddedOutput<Raft>>) {
        self.load_snapshot(ctx);
        for up in upward {
            match up {
                EmbeddedOutput::Delivered(item) => self.apply(ctx, item),
                EmbeddedOutput::Replied(id, answer) => self.on_answer(ctx, id, answer),
                EmbeddedOutput::Accepted(id, index) => ctx.accepted(id, index),
            }
        }
        self.take_snapshot(ctx);
    }

    fn apply(&mut self, ctx: &mut Context<'_, Self>, item: Committed) {
        let Committed { index, command, .. } = item;
        if index <= self.machine.applied() {
            return;
        }
        let request: Option<Request> = command.map(|command| match command {
            Command::Bytes(bytes) => codec::decode(&bytes).expect("entries hold encoded requests"),
            Command::Number(_) | Command::Text(_) => unreachable!("the store appends only bytes"),
        });
        let timeout = self.params.session_timeout.0;
        planted!(self, ExpiryByOwnClock => let timeout = bugs::subtract_uptime(ctx, timeout));
        if index.is_multiple_of(ENTRIES_UNTIL_EXPIRY) {
            let idle = Duration::from_nanos(timeout);
            ctx.note(|| format!("expires sessions older than {idle:.1?} at index {index}"));
        }
        let is_new = self.machine.apply_with(index, request.as_ref(), timeout, self.params.bug);
        match request {
            Some(Request { op, .. }) if is_new => ctx.deliver(Applied { index, op: Some(op) }),
            Some(Request { id, .. }) => {
                ctx.note(|| format!("detects a duplicate of {id} at index {index}"))
            }
            None => {}
        }
    }

    /// Turns Raft's reply into a reply to the client.
    fn on_answer(&mut self, ctx: &mut Context<'_, Self>, id: OpId, answer: Answer<LogRet>) {
        let read = self.reads.remove(&id);
        let answer = match (answer, read) {
            (Answer::Done(_) | Answer::DoneWithoutDedup(_), Some(read)) => {
                Answer::Done(self.machine.read(&read))
            }
            // The client retried a read, and the server has already answered the first attempt.
            (Answer::Done(LogRet::Done) | Answer::DoneWithoutDedup(LogRet::Done), None) => return,
            // The entry is applied. Its reply is missing only if the client has since sent a later
            // request.
            (Answer::Done(_) | Answer::DoneWithoutDedup(_), None) => {
                match self.machine.sessions().cached_reply(id) {
                    Some(answer) => Answer::Done(answer.clone()),
                    None => Answer::Unknown,
                }
            }
            (Answer::TryElsewhere { hint }, _) => Answer::TryElsewhere { hint },
            (Answer::Rejected, _) => Answer::Rejected,
            (Answer::Unknown, _) => Answer::Unknown,
        };
        ctx.answer(id, answer);
    }
}
