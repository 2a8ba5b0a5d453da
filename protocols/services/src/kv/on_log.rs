//! A key/value store on top of any replicated log.

use std::fmt;

use seedbed_common::generate::Declaration;
use seedbed_common::parts::leader;
use seedbed_common::{
    Backlog, Contract, FileRange, Guarantee, OptionsError, Picture, Properties, Protocol,
    ProtocolInfo, Status, TestableService,
};
use seedbed_sim::{
    Answer, Context, DiskError, DiskResult, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId,
    Rng, SyncToken, TransportNeeds, VecMap, VecSet, View, codec,
};
use serde::{Deserialize, Serialize};

use super::{Applied, Keys, Kv, KvOp, Sessions};
use crate::log::{Command, Log, LogOp, LogRet};

/// The directory of the log's files.
const LOG: &str = "log";
const NAME_PREFIX: &str = "kv-on-";
const NAME_MAX: usize = 64;

/// A linearizable store with sessions (Ongaro's thesis, section 6.3) on the log `L`.
///
/// Its name is `kv-on-` and the name of the log. It has the log's options, planted bugs, invariants
/// and contract. It uses only `Append`, `Read` and the delivered items.
///
/// ```
/// # use {seedbed_common::*, seedbed_services::{kv::KvOnLog, log::Log}};
/// fn store_on<MyRaft: Protocol<Service = Log>>() -> &'static dyn AnyProtocol {
///     entry::<KvOnLog<MyRaft>>()
/// }
/// ```
#[derive(Serialize)]
#[serde(bound = "")]
pub struct KvOnLog<L: Node> {
    log: Embedded<L>,
    keys: Keys,
    sessions: Sessions,
    /// The index of the last entry that `keys` reflects.
    applied: u64,
    /// The writes that this host answers when it applies them.
    writes: VecSet<OpId>,
    /// The reads that wait for the committed log.
    reads: VecMap<OpId, KvOp>,
}

/// The content of a log entry.
#[derive(Serialize, Deserialize)]
struct LoggedWrite {
    id: OpId,
    op: KvOp,
}

impl<L: Node> fmt::Debug for KvOnLog<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KvOnLog").field("applied", &self.applied).finish_non_exhaustive()
    }
}

impl<L: Node<Service = Log>> Embeds<L> for KvOnLog<L> {
    fn message(message: L::Message) -> L::Message {
        message
    }

    fn timer(timer: L::Timer) -> L::Timer {
        timer
    }

    fn inner(message: &L::Message) -> Option<&L::Message> {
        Some(message)
    }
}

impl<L: Node<Service = Log>> Node for KvOnLog<L> {
    type Service = Kv;
    type Message = L::Message;
    type Timer = L::Timer;
    type Params = L::Params;

    const STOP_TIMER: Option<L::Timer> = L::STOP_TIMER;
    const TRANSPORT: TransportNeeds = L::TRANSPORT;

    fn boot(ctx: &mut Context<'_, Self>, params: &L::Params) -> Self {
        // The store is volatile. The log delivers its entries again, from index 1.
        let (log, outputs) = Embedded::boot(ctx, LOG, params);
        let mut store = KvOnLog {
            log,
            keys: Keys::default(),
            sessions: Sessions::default(),
            applied: 0,
            writes: VecSet::new(),
            reads: VecMap::new(),
        };
        store.process(ctx, outputs);
        store
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        if let Some(reply) = self.sessions.cached_reply(id) {
            return ctx.reply(id, reply.clone());
        }
        let request = if op.is_read() {
            self.reads.insert(id, op);
            LogOp::Read
        } else {
            self.writes.insert(id);
            LogOp::Append(Command::Bytes(codec::encode(&LoggedWrite { id, op }).into()))
        };
        self.run_log(ctx, |log, ctx| log.on_request(ctx, id, request));
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: L::Message) {
        self.run_log(ctx, |log, ctx| log.on_message(ctx, from, message));
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: L::Timer) {
        self.run_log(ctx, |log, ctx| log.on_timer(ctx, timer));
    }

    fn describe_timer(timer: L::Timer) -> String {
        L::describe_timer(timer)
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        self.run_log(ctx, |log, ctx| log.on_disconnect(ctx, peer));
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        match self.log.disk_error(ctx, &error) {
            Some(outputs) => self.process(ctx, outputs),
            None => ctx.reboot(),
        }
    }

    fn on_synced(&mut self, ctx: &mut Context<'_, Self>, token: SyncToken, result: DiskResult) {
        self.run_log(ctx, |log, ctx| log.on_synced(ctx, token, result));
    }
}

impl<L: Node<Service = Log>> KvOnLog<L> {
    /// The embedded log.
    pub fn log(&self) -> &L {
        &self.log
    }

    fn run_log(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handle: impl FnOnce(&mut L, &mut Context<'_, L>),
    ) {
        let ((), outputs) = self.log.run(ctx, handle);
        self.process(ctx, outputs);
    }

    fn process(&mut self, ctx: &mut Context<'_, Self>, outputs: Vec<EmbeddedOutput<L>>) {
        for output in outputs {
            match output {
                EmbeddedOutput::Delivered(entry) => self.apply(ctx, entry.index, entry.command),
                EmbeddedOutput::Replied(id, answer) => self.on_answer(ctx, id, answer),
                EmbeddedOutput::Accepted(id, index) => ctx.accepted(id, index),
            }
        }
    }

    fn apply(&mut self, ctx: &mut Context<'_, Self>, index: u64, command: Option<Command>) {
        // The result of a read may have had this entry already.
        if index <= self.applied {
            return;
        }
        self.applied = index;
        let Some(Command::Bytes(bytes)) = command else { return };
        let LoggedWrite { id, op } = codec::decode(&bytes).expect("an entry that a store appended");

        // Each attempt of a client may be in the log. Only the first takes effect.
        if self.sessions.latest(id.client).is_none_or(|latest| latest < id.number) {
            let result = self.keys.apply(&op);
            self.sessions.record(id, 0, result);
            ctx.deliver(Applied { index, op: Some(op) });
        }
        if self.writes.remove(&id)
            && let Some(reply) = self.sessions.cached_reply(id)
        {
            ctx.reply(id, reply.clone());
        }
    }

    fn on_answer(&mut self, ctx: &mut Context<'_, Self>, id: OpId, answer: Answer<LogRet>) {
        let read = self.reads.remove(&id);
        match answer {
            // These entries include all that were committed before the read began.
            Answer::Done(LogRet::Log(entries)) | Answer::DoneWithoutDedup(LogRet::Log(entries)) => {
                for (index, command) in (1..).zip(entries) {
                    self.apply(ctx, index, command);
                }
                if let Some(read) = read {
                    ctx.reply(id, self.keys.read(&read));
                }
            }
            // A write gets its reply when this host applies it.
            Answer::Done(_) | Answer::DoneWithoutDedup(_) => {}
            Answer::TryElsewhere { hint } => ctx.try_elsewhere(id, hint),
            Answer::Rejected => ctx.reject(id),
            Answer::Unknown => ctx.answer(id, Answer::Unknown),
        }
    }
}

/// [`NAME_PREFIX`] and `name`, padded with zeros.
const fn prefixed(name: &str) -> [u8; NAME_MAX] {
    let mut bytes = [0; NAME_MAX];
    let (prefix, rest) = bytes.split_at_mut(NAME_PREFIX.len());
    prefix.copy_from_slice(NAME_PREFIX.as_bytes());
    rest.split_at_mut(name.len()).0.copy_from_slice(name.as_bytes());
    bytes
}

impl<L: Protocol<Service = Log>> KvOnLog<L> {
    const NAME_BYTES: &'static [u8] = &prefixed(L::INFO.name);
    const NAME: &'static str = {
        let (name, _) = Self::NAME_BYTES.split_at(NAME_PREFIX.len() + L::INFO.name.len());
        match std::str::from_utf8(name) {
            Ok(name) => name,
            Err(_) => unreachable!(),
        }
    };
}

impl<L: Protocol<Service = Log>> Protocol for KvOnLog<L> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: L::INFO.options,
        bugs: L::INFO.bugs,
        roles: L::INFO.roles,
        ..ProtocolInfo::new(Self::NAME, "a key/value store with sessions, on a replicated log")
    };

    fn properties(params: &L::Params) -> Properties<Self> {
        Properties {
            // These include the invariants of the service `log`.
            invariants: Properties::<L>::of_protocol(params).lift(LOG, Self::log).invariants,
            selectors: leader::selectors(),
            ..L::properties(params).lift(LOG, Self::log)
        }
    }

    fn contract(params: &L::Params, hosts: usize) -> Contract {
        Contract { guarantees: Guarantee::all(Kv::guarantees()), ..L::contract(params, hosts) }
    }

    fn status(&self) -> Status {
        self.log.status()
    }

    fn view(&self, picture: &mut Picture) {
        self.log.view(picture);
        self.keys.draw(picture);
    }

    fn liveness_core(
        params: &L::Params,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        L::liveness_core(params, hosts, rng)
    }

    fn check_params(params: &L::Params) -> Result<(), OptionsError> {
        L::check_params(params)
    }

    fn check_roles(params: &L::Params, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        L::check_roles(params, count)
    }

    fn generated_fields(params: &L::Params) -> Declaration {
        L::generated_fields(params).without_workloads_and_checks()
    }

    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let ranges = world.project(LOG, Self::log, |log| L::checked_ranges(log, host))?;
        Some(ranges.into_iter().map(|(file, range)| (format!("{LOG}/{file}"), range)).collect())
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.project(LOG, Self::log, L::backlogs)
    }
}
