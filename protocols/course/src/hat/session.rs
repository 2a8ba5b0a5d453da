//! The coordinator: it executes the steps of a transaction one after another.
//!
//! It takes no locks and never aborts a transaction. The isolation levels differ only in what it
//! buffers and remembers.

use std::collections::VecDeque;
use std::mem;

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{
    Access, ReadValues, TransactionRequest, is_next_request,
};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::hat::message::{StepId, WriteId, WriteSet};
use crate::hat::{Bug, Hat, HatCtx, HatMessage, HatParams, Isolation, Stamp};

/// A coordinator stops repeating a message after this many periods.
const RETRIES_MAX: u32 = 10;

/// The latest transaction of one client.
#[derive(Debug, Serialize)]
pub(crate) struct Session {
    /// The client's latest request.
    request: OpId,
    /// False once the client has asked to commit or abort.
    is_open: bool,
    /// Under read uncommitted: the transaction's stamp, and the number of its writes so far.
    last_write: WriteId,
    /// The steps of the request that are not complete. The first one is in progress.
    steps: VecDeque<SessionStep>,
    results: ReadValues,
    /// The values that a read returns without asking a replica: the transaction's own writes and,
    /// with `item_cut`, its earlier reads.
    known: VecMap<Text, Option<u64>>,
    /// The writes that wait for the commit.
    buffer: VecMap<Text, u64>,
    /// For each key, the newest write whose sibling the transaction has read (appendix B).
    required: VecMap<Text, WriteId>,
    in_flight: Option<InFlight>,
}

#[derive(Clone, Debug, Serialize)]
enum SessionStep {
    Access(Access),
    Commit,
}

/// The message of the current step.
#[derive(Debug, Serialize)]
struct InFlight {
    message: HatMessage,
    /// The replicas that have not replied.
    unanswered: VecSet<NodeId>,
    /// How often the retry timer has fired since the message was first sent.
    age: u32,
}

impl InFlight {
    fn send(&self, ctx: &mut HatCtx<'_>) {
        for &host in &self.unanswered {
            ctx.send(host, self.message.clone());
        }
    }
}

impl Session {
    fn new(request: OpId, stamp: Stamp) -> Session {
        Session {
            request,
            is_open: true,
            last_write: WriteId { stamp, number: 0 },
            steps: VecDeque::new(),
            results: Vec::new(),
            known: VecMap::new(),
            buffer: VecMap::new(),
            required: VecMap::new(),
            in_flight: None,
        }
    }

    fn current_step(&self) -> StepId {
        StepId { request: self.request, steps_left: self.steps.len() as u32 }
    }

    fn send(&mut self, ctx: &mut HatCtx<'_>, message: HatMessage, hosts: VecSet<NodeId>) {
        assert!(self.in_flight.is_none(), "a transaction executes one step at a time");
        let in_flight = InFlight { message, unanswered: hosts, age: 0 };
        in_flight.send(ctx);
        self.in_flight = Some(in_flight);
    }

    /// Repeats the current message once it has been unanswered for a whole period.
    pub(crate) fn retry(&mut self, ctx: &mut HatCtx<'_>) {
        let Some(in_flight) = &mut self.in_flight else { return };
        if (1..=RETRIES_MAX).contains(&in_flight.age) {
            in_flight.send(ctx);
        }
        in_flight.age = in_flight.age.saturating_add(1);
    }
}

impl Hat {
    pub(crate) fn on_client_request(
        &mut self,
        ctx: &mut HatCtx<'_>,
        id: OpId,
        request: TransactionRequest,
    ) {
        use TransactionRequest::{Abort, Begin, Commit, Run};
        // The network has delayed this request, and the client has moved on.
        if self.sessions.get(&id.client).is_some_and(|session| session.request.number >= id.number)
        {
            return;
        }
        if matches!(request, Begin | Run(_)) {
            self.sessions.insert(id.client, Session::new(id, self.clock.next(ctx)));
        }
        // A crash may have ended the transaction, or its previous request is still in progress.
        let session = self.sessions.get_mut(&id.client);
        let session = session.filter(|session| is_next_request(session.request, id));
        let Some(session) = session.filter(|session| session.is_open && session.steps.is_empty())
        else {
            ctx.reject(id);
            return;
        };

        session.request = id;
        session.steps = request.accesses().iter().cloned().map(SessionStep::Access).collect();
        if matches!(request, Commit | Run(_)) {
            session.steps.push_back(SessionStep::Commit);
        }
        // An abort needs no message: the buffered writes are simply never sent.
        session.is_open = !matches!(request, Commit | Run(_) | Abort);
        self.run_steps(ctx, id.client);
    }

    /// Executes steps until one waits for a replica. Replies to the client after the last one.
    fn run_steps(&mut self, ctx: &mut HatCtx<'_>, client: NodeId) {
        let mut session = self.sessions.remove(&client).expect("the client has a session");
        while let Some(step) = session.steps.front().cloned() {
            match step {
                SessionStep::Access(Access::Read(key)) => self.start_read(ctx, &mut session, key),
                SessionStep::Access(Access::Write(key, value)) => {
                    self.start_write(ctx, &mut session, key, value);
                }
                SessionStep::Commit => self.start_commit(ctx, &mut session),
            }
            if session.in_flight.is_some() {
                break;
            }
            session.steps.pop_front();
        }
        if session.steps.is_empty() {
            ctx.reply(session.request, mem::take(&mut session.results));
        }
        self.sessions.insert(client, session);
    }

    fn start_read(&self, ctx: &mut HatCtx<'_>, session: &mut Session, key: Text) {
        if let Some(value) = session.known.get(&key) {
            session.results.push(*value);
            return;
        }
        // Section 5.1.2: if the transaction has seen a sibling of a write of this key, it must see
        // that write too, or a newer one.
        let at_least = session.required.get(&key).copied();
        planted!(self, NoLowerBound => let at_least = None);
        let replica = self.route(ctx.me(), &key);
        let get = HatMessage::Get { step: session.current_step(), key, at_least };
        session.send(ctx, get, VecSet::from([replica]));
    }

    fn start_write(&self, ctx: &mut HatCtx<'_>, session: &mut Session, key: Text, value: u64) {
        session.known.insert(key.clone(), Some(value));
        planted!(self, WritesNotBuffered => return self.write_at_once(ctx, session, key, value));
        match self.params.isolation {
            Isolation::ReadUncommitted => self.write_at_once(ctx, session, key, value),
            // Section 5.1.1: no replica gets a write before the commit. Other transactions thus
            // cannot read a value that this one later overwrites or aborts.
            Isolation::ReadCommitted | Isolation::MonotonicAtomicView => {
                session.buffer.insert(key, value);
            }
        }
    }

    /// Section 5.1.1: all writes of a transaction carry its one stamp. If two transactions write
    /// the same keys, the same one therefore wins on each of them.
    fn write_at_once(&self, ctx: &mut HatCtx<'_>, session: &mut Session, key: Text, value: u64) {
        session.last_write.number += 1;
        let writes = WriteSet { id: session.last_write, values: VecMap::from([(key, value)]) };
        self.put(ctx, session, writes);
    }

    /// Sends the buffered writes as one set. There is no vote: a replica accepts every write, which
    /// is why updates can be lost (section 5.2).
    fn start_commit(&mut self, ctx: &mut HatCtx<'_>, session: &mut Session) {
        if session.buffer.is_empty() {
            return;
        }
        // A new stamp is above those of all writes that the transaction has read.
        let id = WriteId { stamp: self.clock.next(ctx), number: 0 };
        planted!(self, StampFromBegin => let id = session.last_write);
        let writes = WriteSet { id, values: session.buffer.clone() };
        self.put(ctx, session, writes);
    }

    /// Sends writes to one replica of each key. The replicas pass them on to the other regions.
    fn put(&self, ctx: &mut HatCtx<'_>, session: &mut Session, writes: WriteSet) {
        let replicas = writes.values.keys().map(|key| self.route(ctx.me(), key)).collect();
        session.send(ctx, HatMessage::Put { step: session.current_step(), writes }, replicas);
    }

    /// A replica has replied to `get` or `put`. `found` is the write that a `get` has returned.
    pub(crate) fn on_reply(
        &mut self,
        ctx: &mut HatCtx<'_>,
        from: NodeId,
        step: StepId,
        found: Option<WriteSet>,
    ) {
        let client = step.request.client;
        let Some(session) = self.sessions.get_mut(&client) else { return };
        if session.current_step() != step {
            return;
        }
        let Some(in_flight) = &mut session.in_flight else { return };
        in_flight.unanswered.remove(&from);
        if !in_flight.unanswered.is_empty() {
            return;
        }
        session.in_flight = None;

        if let Some(SessionStep::Access(Access::Read(key))) = session.steps.pop_front() {
            if let Some(set) = &found {
                self.clock.observe(set.id.stamp);
            }
            session.finish_read(key, found, &self.params);
        }
        self.run_steps(ctx, client);
    }
}

impl Session {
    fn finish_read(&mut self, key: Text, found: Option<WriteSet>, params: &HatParams) {
        let value = found.as_ref().map(|set| set.values[&key]);
        self.results.push(value);

        // Section 5.1.2: the transaction has now seen one write of the set. Its later reads of the
        // other keys must not return anything older.
        if params.isolation == Isolation::MonotonicAtomicView
            && let Some(set) = &found
        {
            for sibling in set.values.keys() {
                let required = self.required.entry(sibling.clone()).or_insert(set.id);
                *required = set.id.max(*required);
            }
        }
        // Item cut isolation (section 5.1.1): a second read of the key gets the same result, even
        // if that result was "no value".
        if params.item_cut {
            planted!(in params.bug, CutOnlyForValues if value.is_none() => return);
            self.known.insert(key, value);
        }
    }
}
