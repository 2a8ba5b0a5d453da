//! A server of the store. It applies the committed entries of a Raft node to a state machine.

use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_services::kv::{Applied, Kv as KvService, KvOp, KvRet};
use seedbed_services::log::{Committed, LogOp, LogRet};
use seedbed_sim::digest::Digest;
use seedbed_sim::{
    Answer, Context, DiskError, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId, VecMap,
};
use serde::Serialize;

use crate::bugs::{self, Bug};
use crate::machine::{ENTRIES_UNTIL_EXPIRY, Machine, Request};
use crate::message::KvMessage;
use crate::params::{KvParams, ReadPath};
use seedbed_raft::{self as raft, Raft};

/// The directory of Raft's files.
pub(crate) const RAFT: &str = "raft";

/// A server of the key/value store.
#[derive(Debug, Serialize)]
pub struct Kv {
    #[serde(skip)]
    pub(crate) params: KvParams,
    pub(crate) raft: Embedded<Raft>,
    pub(crate) machine: Machine,
    /// Reads that wait until Raft confirms that this server is up to date.
    reads: VecMap<OpId, KvOp>,
}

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
        let (raft, outputs) = Embedded::boot(ctx, RAFT, &params.for_raft());
        // The state machine is volatile. Raft's snapshot and log rebuild it after a restart.
        let params = params.clone();
        let mut server = Kv { params, raft, machine: Machine::default(), reads: VecMap::new() };
        server.process_outputs(ctx, outputs);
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
        if op.is_read() && self.params.reads != ReadPath::Log {
            // Thesis, section 6.4: this server's state may be stale. Raft answers the barrier once
            // the server has applied all that was committed before now.
            self.reads.insert(id, op);
            return self.run_raft(ctx, |raft, ctx| raft.on_request(ctx, id, LogOp::Barrier));
        }
        planted!(self, NoSessions => return self.append_request(ctx, id, op));
        // A retry of an applied request gets the stored reply. Any server may send it, because the
        // result of a committed entry never changes.
        match self.machine.sessions().cached_reply(id) {
            Some(reply) => ctx.reply(id, reply.clone()),
            None => self.append_request(ctx, id, op),
        }
    }

    fn describe_timer(timer: raft::Timer) -> String {
        timer.to_string()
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
            Some(outputs) => self.process_outputs(ctx, outputs),
            None => ctx.reboot(),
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
    pub(crate) fn run_raft(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handle: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) {
        let ((), outputs) = self.raft.run(ctx, handle);
        self.process_outputs(ctx, outputs);
    }

    /// Passes a request to Raft, which appends it or redirects the client to the leader. An earlier
    /// attempt may be in the log too, so the state machine checks for duplicates.
    fn append_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        let at_ns = ctx.wall_clock().nanos().max(0) as u64;
        let request = Request { id, at_ns, op };
        planted!(self, AnswersOnAppend => bugs::reply_early(self, ctx, &request));
        let append = LogOp::Append(request.to_command());
        self.run_raft(ctx, |raft, ctx| raft.on_request(ctx, id, append));
    }

    /// Applies committed entries and replies to clients.
    fn process_outputs(&mut self, ctx: &mut Context<'_, Self>, outputs: Vec<EmbeddedOutput<Raft>>) {
        // The snapshot comes first, because Raft delivers only the entries after it.
        self.load_snapshot(ctx);
        if !outputs.is_empty() {
            self.apply_and_answer(ctx, outputs);
        }
        self.take_snapshot_if_due(ctx);
    }

    /// Raft delivers an entry before it answers the entry's request or a barrier behind it. The
    /// state machine is therefore current at each answer.
    #[inline(never)]
    fn apply_and_answer(
        &mut self,
        ctx: &mut Context<'_, Self>,
        mut outputs: Vec<EmbeddedOutput<Raft>>,
    ) {
        // Under load, a later entry of the same batch may expire a reply before it has been sent.
        if outputs.iter().any(expires_sessions) {
            outputs.sort_by_key(position_in_log);
        }
        for output in outputs {
            match output {
                EmbeddedOutput::Delivered(entry) => self.apply(ctx, entry),
                EmbeddedOutput::Replied(id, answer) => self.on_answer(ctx, id, answer),
                EmbeddedOutput::Accepted(id, index) => ctx.accepted(id, index),
            }
        }
    }

    fn apply(&mut self, ctx: &mut Context<'_, Self>, entry: Committed) {
        let Committed { index, command, .. } = entry;
        // A snapshot that was loaded in this step may already include the entry.
        if index <= self.machine.applied() {
            return;
        }
        // A no-op or a configuration has no command.
        let request = command
            .map(|command| Request::from_command(&command).expect("entries hold encoded requests"));
        let timeout = self.params.session_timeout.0;
        planted!(self, ExpiryByOwnClock => let timeout = bugs::subtract_uptime(ctx, timeout));
        if index.is_multiple_of(ENTRIES_UNTIL_EXPIRY) {
            ctx.note(|| {
                let age = words::duration(Duration::from_nanos(timeout));
                format!("expires sessions older than {age} at index {index}")
            });
        }
        let is_executed =
            self.machine.apply_with(index, request.as_ref(), timeout, self.params.bug);
        let Some(Request { id, op, .. }) = request else { return };
        if is_executed {
            ctx.deliver(Applied { index, op: Some(op) });
        } else {
            ctx.note(|| format!("detects a duplicate of {id} at index {index}"));
        }
    }

    /// Turns Raft's answer into an answer to the client.
    fn on_answer(&mut self, ctx: &mut Context<'_, Self>, id: OpId, answer: Answer<LogRet>) {
        let read = self.reads.remove(&id);
        let answer = match answer {
            Answer::Done(result) | Answer::DoneWithoutDedup(result) => match (read, result) {
                // The barrier has passed, so the local state is recent enough.
                (Some(read), _) => Answer::Done(self.machine.read(&read)),
                // The client retried a read, and the server has already answered the first attempt.
                (None, LogRet::Done) => return,
                (None, LogRet::Index(_) | LogRet::Log(_)) => self.result_of_applied(id),
            },
            Answer::TryElsewhere { hint } => Answer::TryElsewhere { hint },
            Answer::Rejected => Answer::Rejected,
            Answer::Unknown => Answer::Unknown,
        };
        ctx.answer(id, answer);
    }

    /// The result comes from the session, so a duplicate gets the result of the first execution.
    fn result_of_applied(&self, id: OpId) -> Answer<KvRet> {
        match self.machine.sessions().cached_reply(id) {
            Some(reply) => Answer::Done(reply.clone()),
            // The client has since sent a later request, or the reply has expired.
            None => Answer::Unknown,
        }
    }
}

fn expires_sessions(output: &EmbeddedOutput<Raft>) -> bool {
    let EmbeddedOutput::Delivered(entry) = output else { return false };
    entry.index.is_multiple_of(ENTRIES_UNTIL_EXPIRY)
}

/// Sorts the answer to a write directly behind its entry, and all other answers last.
fn position_in_log(output: &EmbeddedOutput<Raft>) -> raft::Index {
    match output {
        EmbeddedOutput::Accepted(..) => 0,
        EmbeddedOutput::Delivered(entry) => entry.index,
        EmbeddedOutput::Replied(_, Answer::Done(LogRet::Index(index))) => *index,
        EmbeddedOutput::Replied(..) => raft::Index::MAX,
    }
}
