//! The coordinator: it executes the steps of a transaction one after another.

use std::collections::VecDeque;

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{Access, ReadValues, TransactionRequest};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::replica::{WriteId, WriteSet};
use super::{Bug, CallId, Hat, HatCtx, HatMessage, Isolation};
use crate::Stamp;

/// A coordinator stops repeating a message after this many periods.
const RETRIES_MAX: u32 = 10;

#[derive(Debug, Serialize)]
pub(super) struct Session {
    /// The client's latest request.
    request: OpId,
    is_open: bool,
    /// The stamp of unbuffered writes, and their number so far.
    next_write: WriteId,
    /// The remaining steps of the request. `None` is the commit.
    steps: VecDeque<Option<Access>>,
    results: ReadValues,
    /// The transaction's own writes. With `item_cut`, also its reads.
    known: VecMap<Text, Option<u64>>,
    buffer: VecMap<Text, u64>,
    /// For each key, the newest write whose sibling the transaction has read.
    required: VecMap<Text, WriteId>,
    /// The message of the current step, and the hosts that have yet to answer it.
    waiting: Option<(HatMessage, VecSet<NodeId>)>,
    retries: u32,
}

impl Session {
    fn new(request: OpId, stamp: Stamp) -> Session {
        let (steps, results, known, buffer, required, waiting, retries) = Default::default();
        let (is_open, next_write) = (true, (stamp, 0));
        Session {
            request,
            is_open,
            next_write,
            steps,
            results,
            known,
            buffer,
            required,
            waiting,
            retries,
        }
    }

    fn call(&self) -> CallId {
        (self.request, self.steps.len() as u32)
    }

    fn send(&mut self, ctx: &mut HatCtx<'_>, message: HatMessage, hosts: VecSet<NodeId>) {
        hosts.iter().for_each(|host| ctx.send(*host, message.clone()));
        (self.waiting, self.retries) = (Some((message, hosts)), 0);
    }

    /// Repeats the current message once it has been unanswered for a whole period.
    pub(super) fn retry(&mut self, ctx: &mut HatCtx<'_>) {
        let Some((message, hosts)) = &self.waiting else { return };
        if (1..=RETRIES_MAX).contains(&self.retries) {
            hosts.iter().for_each(|host| ctx.send(*host, message.clone()));
        }
        self.retries = self.retries.saturating_add(1);
    }
}

impl Hat {
    pub(super) fn execute(&mut self, ctx: &mut HatCtx<'_>, id: OpId, request: TransactionRequest) {
        use TransactionRequest::{Abort, Begin, Commit, Run};
        if self.sessions.get(&id.client).is_some_and(|it| it.request.number >= id.number) {
            return;
        }
        if matches!(request, Begin | Run(_)) {
            self.sessions.insert(id.client, Session::new(id, self.clock.next(ctx)));
        }
        // A crash ends all transactions of this coordinator.
        let open = self.sessions.get_mut(&id.client).filter(|it| it.is_open && it.steps.is_empty());
        let Some(session) = open else { return ctx.reject(id) };
        let commits = matches!(request, Commit | Run(_));
        (session.request, session.is_open) = (id, !commits && request != Abort);
        session.steps = request.accesses().iter().cloned().map(Some).collect();
        session.steps.extend(commits.then_some(None));
        self.advance(ctx, id.client);
    }

    /// Executes steps until one needs a replica. Replies after the last one.
    fn advance(&mut self, ctx: &mut HatCtx<'_>, client: NodeId) {
        let Some(mut session) = self.sessions.remove(&client) else { return };
        while let Some(step) = session.steps.front().cloned() {
            self.start_step(ctx, &mut session, step);
            if session.waiting.is_some() {
                break;
            }
            session.steps.pop_front();
        }
        if session.steps.is_empty() {
            ctx.reply(session.request, std::mem::take(&mut session.results));
        }
        self.sessions.insert(client, session);
    }

    fn start_step(&mut self, ctx: &mut HatCtx<'_>, session: &mut Session, step: Option<Access>) {
        let buffers = self.params.isolation != Isolation::ReadUncommitted;
        planted!(self, WritesNotBuffered => let buffers = false);
        let (me, call) = (ctx.me(), session.call());
        let writes = match step {
            Some(Access::Read(key)) => {
                if let Some(value) = session.known.get(&key) {
                    return session.results.push(*value);
                }
                let (host, at_least) = (self.route(me, &key), session.required.get(&key).copied());
                planted!(self, NoLowerBound => let at_least = None);
                return session.send(ctx, HatMessage::Get { call, key, at_least }, [host].into());
            }
            Some(Access::Write(key, value)) => {
                session.known.insert(key.clone(), Some(value));
                if buffers {
                    session.buffer.insert(key, value);
                    return;
                }
                session.next_write.1 += 1;
                WriteSet { id: session.next_write, values: VecMap::from([(key, value)]) }
            }
            None if session.buffer.is_empty() => return,
            // The stamp is above those of all writes that the transaction has read.
            None => WriteSet { id: (self.clock.next(ctx), 0), values: session.buffer.clone() },
        };
        let hosts = writes.values.keys().map(|key| self.route(me, key)).collect();
        session.send(ctx, HatMessage::Put { call, writes }, hosts);
    }

    pub(super) fn on_answer(
        &mut self,
        ctx: &mut HatCtx<'_>,
        from: NodeId,
        call: CallId,
        found: Option<WriteSet>,
    ) {
        let client = call.0.client;
        let Some(session) = self.sessions.get_mut(&client).filter(|it| it.call() == call) else {
            return;
        };
        let Some((_, hosts)) = &mut session.waiting else { return };
        hosts.remove(&from);
        if !hosts.is_empty() {
            return;
        }
        session.waiting = None;
        if let Some(Some(Access::Read(key))) = session.steps.pop_front() {
            let value = found.as_ref().map(|set| set.values[&key]);
            session.results.push(value);
            let remembers = self.params.item_cut;
            planted!(self, CutOnlyForValues if value.is_none() => let remembers = false);
            session.known.extend(remembers.then_some((key, value)));
        }
        if let Some(set) = found {
            self.clock.observe(set.id.0);
            let is_atomic = self.params.isolation == Isolation::MonotonicAtomicView;
            for key in set.values.keys().filter(|_| is_atomic) {
                let required = session.required.entry(key.clone()).or_insert(set.id);
                *required = set.id.max(*required);
            }
        }
        self.advance(ctx, client);
    }
}
