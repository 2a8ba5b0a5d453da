//! Runs clients: sends requests, handles timeouts and retries, and records the history.

use std::time::Duration;

use crate::kernel::clients::final_operations::FinalStep;
use crate::kernel::clients::{
    Attempts, Client, ClientEvent, ClientPool, ClientState, Occasion, PendingOperation,
};
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::InternalEvent;
use crate::kernel::history::{History, RecordKey};
use crate::kernel::membership::Membership;
use crate::kernel::messages::{Body, ClientMessage, InFlight};
use crate::node::client::{
    AnyWorkload, ClientConfig, ClientView, HistoryEvent, Next, Outcome, Target,
};
use crate::node::{Answer, Retry};
use crate::util::distribution::Distribution;
use crate::util::id::{NodeId, OpId};
use crate::util::rng::{Purpose, Rng};
use crate::util::time::SimTime;
use crate::util::value::Value;

/// The maximum number of hosts listed in the report about an unfinished client.
const HOSTS_NAMED: usize = 9;
/// After this many refusals of one operation, the client also tries all hosts in turn.
const REFUSALS_MAX: u64 = 256;
/// It then tries the next host once in this many refusals.
const DETOUR_PERIOD: u64 = 16;

/// A wait of this length before the first operation is part of any start-up.
const SHORT_INTERVAL_NS: u64 = 1_000_000_000;

/// Runs the clients. It calls no handler, and returns each request to the kernel, which sends it.
pub struct ClientDriver<'a> {
    pub(crate) pool: &'a mut ClientPool,
    pub(crate) history: &'a mut History,
    pub(crate) core: &'a mut Core,
    pub(crate) nodes: &'a dyn Nodes,
    pub(crate) membership: &'a Membership,
}

impl ClientDriver<'_> {
    /// Adds a client that runs `program`, beginning at `start`.
    pub fn add(&mut self, program: Box<dyn AnyWorkload>, config: ClientConfig, start: SimTime) {
        let number = self.pool.clients.len() as u32;
        assert!(number < self.pool.capacity, "too many clients: increase `Config::clients`");
        let is_open_loop = config.interval.is_some();
        self.pool.clients.push(Client::new(program, config));
        self.core.shared.clients = self.pool.clients.len();
        if is_open_loop {
            self.schedule_first_arrival(number, start);
        } else {
            self.wake_client_at(number, start);
        }
    }

    /// Returns the message slot of the request that the client sends, if it sends one.
    #[inline]
    pub(crate) fn on_event(&mut self, event: ClientEvent) -> Option<u32> {
        match event {
            ClientEvent::Wake { client, wake } => self.on_wake(client, wake),
            ClientEvent::Arrival { client } => self.on_arrival(client),
            ClientEvent::Retry { client, op, attempt } => self.on_retry(client, op, attempt),
            ClientEvent::Timeout { client, op } => self.on_timeout(client, op),
        }
        self.pool.outgoing.take()
    }

    pub(super) fn client_rng(&mut self, number: u32) -> &mut Rng {
        let streams = &self.core.shared.streams;
        let client = &mut self.pool.clients[number as usize];
        client
            .rng
            .get_or_insert_with(|| Box::new(streams.open(Purpose::Workload, u64::from(number))))
    }

    /// Clients with long and even intervals begin anywhere in their first one. The load would
    /// otherwise start late, and come in waves.
    fn schedule_first_arrival(&mut self, number: u32, start: SimTime) {
        let interval = self.pool.clients[number as usize].config.interval.as_ref();
        let even = interval.filter(|interval| matches!(interval, Distribution::Uniform { .. }));
        let Some(mean) = even.map(Distribution::mean_ns).filter(|mean| *mean > SHORT_INTERVAL_NS)
        else {
            return self.schedule_arrival(number, start);
        };
        let at = start + Duration::from_nanos(self.client_rng(number).below(mean));
        self.core.push_internal(at, InternalEvent::Client(ClientEvent::Arrival { client: number }));
    }

    fn schedule_arrival(&mut self, number: u32, from: SimTime) {
        let word = self.client_rng(number).next();
        let client = &self.pool.clients[number as usize];
        let Some(interval) = &client.config.interval else {
            return;
        };
        let at = from + Duration::from_nanos(interval.sample(word));
        self.core.push_internal(at, InternalEvent::Client(ClientEvent::Arrival { client: number }));
    }

    pub(super) fn wake_client_at(&mut self, number: u32, at: SimTime) {
        let client = &mut self.pool.clients[number as usize];
        client.wake += 1;
        let wake = client.wake;
        self.core
            .push_internal(at, InternalEvent::Client(ClientEvent::Wake { client: number, wake }));
    }

    /// Handles a start time that the open loop scheduled.
    fn on_arrival(&mut self, number: u32) {
        if !matches!(self.pool.clients[number as usize].state, ClientState::Working) {
            return;
        }
        self.core.event(tag::ARRIVAL, u64::from(number));
        let now = self.core.now;
        self.pool.clients[number as usize].due.push_back(now);
        self.schedule_arrival(number, now);
        if !self.pool.clients[number as usize].waits {
            self.advance(number);
        }
    }

    fn on_wake(&mut self, number: u32, wake: u32) {
        let client = &mut self.pool.clients[number as usize];
        if client.wake == wake {
            client.waits = false;
            self.core.event(tag::WAKE, u64::from(number));
            self.advance(number);
        }
    }

    /// Starts the client's next action if it is idle.
    pub(super) fn advance(&mut self, number: u32) {
        let client = &self.pool.clients[number as usize];
        if client.current.is_some() {
            return;
        }
        if client.needs_answer_since.is_some() {
            self.await_later_answer(number);
        }
        let client = &mut self.pool.clients[number as usize];
        match &mut client.state {
            ClientState::Working => self.ask_program(number),
            ClientState::Finishing(progress) => match client.finals.get(progress.step) {
                Some(FinalStep::Ask(op, target)) => {
                    let (op, target) = (op.clone(), *target);
                    self.invoke(number, op, target, Occasion::Final);
                }
                Some(FinalStep::AwaitOwnRequests) => self.await_own_requests(number),
                Some(FinalStep::ReleaseReaders) => {
                    progress.step += 1;
                    self.release_readers(number);
                    self.advance(number);
                }
                Some(FinalStep::AwaitOthers) if self.pool.awaited > 0 => {}
                Some(&FinalStep::Wait(until)) if self.core.now < until => {
                    self.wake_client_at(number, until);
                }
                Some(FinalStep::AwaitOthers | FinalStep::Wait(_)) => {
                    progress.step += 1;
                    self.advance(number);
                }
                None => match self.own_final_operation(number) {
                    Some((op, target)) => self.invoke(number, op, target, Occasion::Final),
                    None => self.pool.clients[number as usize].state = ClientState::Finished,
                },
            },
            ClientState::Finished => self.advance_resumed(number),
            ClientState::Done => {}
        }
    }

    pub(super) fn next_of_program(&mut self, number: u32) -> Next<Value> {
        self.client_rng(number);
        let members = &self.core.shared.members;
        let client = &mut self.pool.clients[number as usize];
        let view = ClientView { number, generation: client.generation, members };
        let rng = client.rng.as_mut().expect("made above");
        let next = client.program.next(&view, client.last.as_ref(), rng);
        client.has_program_ended = matches!(next, Next::Done);
        next
    }

    fn ask_program(&mut self, number: u32) {
        let (client, now) = (&self.pool.clients[number as usize], self.core.now);
        let is_next_step = client.is_between_steps();
        let due = match client.due.front() {
            _ if is_next_step => now,
            Some(due) => *due,
            None if client.config.interval.is_some() => return,
            None => now,
        };
        let intended = due.max(self.silence_end());
        let next =
            if now < intended { Next::Wait(intended - now) } else { self.next_of_program(number) };
        let client = &mut self.pool.clients[number as usize];
        match next {
            Next::Invoke(op, target) => {
                if !is_next_step {
                    client.due.pop_front();
                }
                self.invoke(number, op, target, Occasion::Due(intended));
            }
            Next::Wait(time) => {
                client.waits = true;
                self.wake_client_at(number, now + time);
            }
            Next::Done => {
                client.due.clear();
                client.needs_answer_since = None;
                client.has_run_out = true;
                client.state = ClientState::Done;
            }
        }
    }

    pub(super) fn invoke(&mut self, number: u32, op: Value, target: Target, occasion: Occasion) {
        let (now, last) = (self.core.now, matches!(occasion, Occasion::Final));
        let client = &mut self.pool.clients[number as usize];
        client.begun += 1;
        if last {
            // The final operations must come after every result of the client's workload.
            client.replaced.clear();
        }
        if !client.is_repeating() && client.needs_answer_since.is_none() {
            client.attempts.clear();
        }
        let id = OpId { client: NodeId::client(number), number: client.begun };
        let least = client.resumption.map_or(Duration::ZERO, |resumption| resumption.timeout);
        let (timeout, attempt_timeout) = match &client.state {
            ClientState::Finishing(progress) => (progress.timeout, progress.timeout),
            _ => (client.config.timeout.max(least), client.config.attempt_timeout.max(least / 2)),
        };
        let key = RecordKey { op: id, generation: client.generation, last };
        self.note_quiet_period(number);
        let usual_deadline = now + self.adapt_timeout(number, timeout);
        let (due, deadline, is_retry) = match occasion {
            Occasion::Due(due) => (due, usual_deadline, false),
            Occasion::Retry { due, deadline } => (due, deadline.unwrap_or(usual_deadline), true),
            Occasion::Final => (now, usual_deadline, false),
        };
        let event = HistoryEvent::Invoke { op: op.clone(), intended: due, is_retry };
        self.history.record(self.core, self.nodes, key, event);
        let client = &mut self.pool.clients[number as usize];
        client.current = Some(PendingOperation {
            id,
            op,
            due,
            invoked: now,
            deadline,
            attempt_timeout,
            target,
            asked: id.client,
            asked_at: now,
            doubtful: false,
            waiting: false,
            attempt: 0,
            last,
        });
        let timeout = InternalEvent::Client(ClientEvent::Timeout { client: number, op: id.number });
        self.core.push_internal(deadline, timeout);
        if last && matches!(target, Target::Preferred(_)) {
            // Only a redirect may take a final read away from its host, and silence must not.
            self.pool.clients[number as usize].believed_leader = None;
        }
        let first = self.first_target(number, target);
        self.attempt(number, first);
    }

    fn first_target(&mut self, number: u32, target: Target) -> NodeId {
        if let Some(host) = self.detour(number, target) {
            return host;
        }
        let believed = self.pool.clients[number as usize].believed_leader;
        match (target, believed) {
            (Target::Host(host) | Target::Preferred(host), _) => host,
            (Target::Leader, Some(host)) => host,
            (Target::Leader, None) | (Target::Any, _) => {
                let count = self.asked().len() as u64;
                let pick = self.client_rng(number).below(count);
                self.asked()[pick as usize]
            }
        }
    }

    /// Sends one attempt of the current operation to `host`.
    fn attempt(&mut self, number: u32, host: NodeId) {
        let client = &mut self.pool.clients[number as usize];
        let Some(current) = &mut client.current else { return };
        current.asked = host;
        current.asked_at = self.core.now;
        current.waiting = true;
        current.attempt += 1;
        let Attempts { hosts, sent, .. } = &mut client.attempts;
        *sent += 1;
        if hosts.len() < HOSTS_NAMED && !hosts.contains(&host) {
            hosts.push(host);
        }
        let (id, op, attempt) = (current.id, current.op.clone(), current.attempt);
        let pause = match self.pool.retry {
            Retry::SameOperation => Some(current.attempt_timeout),
            Retry::Never => client.time_until_retry(),
        };
        if let Some(pause) = pause {
            let retry = InternalEvent::Client(ClientEvent::Retry {
                client: number,
                op: id.number,
                attempt,
            });
            self.core.push_internal(self.core.now + self.adapt_timeout(number, pause), retry);
        }
        let streams = &self.core.shared.streams;
        let network = &mut self.pool.clients[number as usize].network;
        let network = network.get_or_insert_with(|| {
            Box::new(streams.open(Purpose::Network, u64::from(id.client.number())))
        });
        let word = network.next();
        let slot = self.core.insert_request(id, host, op, word);
        assert!(self.pool.outgoing.is_none(), "one event causes at most one request");
        self.pool.outgoing = Some(slot);
    }

    pub(crate) fn on_reply(&mut self, slot: u32) {
        let InFlight { from, to, digest, payload, .. } = self.core.messages.remove(slot);
        let ClientMessage { id, body, .. } = self.core.client_messages.remove(payload);
        let Body::Reply(answer) = body else {
            unreachable!("clients get replies only");
        };
        let number = to.index() as u32;
        self.core.counts.delivered += 1;
        self.core.event(tag::REPLY | u64::from(number), digest);
        let current = self.pool.clients[number as usize].current.as_ref();
        let current = current.filter(|current| current.id == id);
        let Some(&PendingOperation { doubtful, last, asked_at, .. }) = current else {
            return self.on_late_reply(number, id, answer);
        };
        let attempts = &mut self.pool.clients[number as usize].attempts;
        match answer {
            Answer::TryElsewhere { .. } | Answer::Rejected => attempts.refused += 1,
            Answer::Unknown | Answer::DoneWithoutDedup(_) => attempts.undecided += 1,
            Answer::Done(_) => {}
        }
        match answer {
            Answer::DoneWithoutDedup(_) if doubtful => self.end_with_answer(number, Outcome::Info),
            Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                let client = &mut self.pool.clients[number as usize];
                client.believed_leader = Some(from);
                client.patience.note_success(self.core.now - asked_at, &client.config);
                self.note_result(from, last);
                self.end_with_answer(number, Outcome::Ok(ret));
            }
            Answer::TryElsewhere { hint } => self.refused(number, from, hint),
            Answer::Rejected => self.end_with_answer(number, Outcome::Fail),
            Answer::Unknown => self.on_unknown_outcome(number, from),
        }
    }

    /// Handles a refusal: schedules a retry, unless the operation targets only this host.
    fn refused(&mut self, number: u32, host: NodeId, hint: Option<NodeId>) {
        let client = &mut self.pool.clients[number as usize];
        // The hint may come from a corrupted message.
        let hosts = self.core.hosts.len();
        let exists = |hint: NodeId| !hint.is_client() && hint.index() < hosts;
        client.believed_leader = hint.filter(|hint| *hint != host && exists(*hint));
        let Some(current) = client.current.as_mut().filter(|current| current.asked == host) else {
            return;
        };
        if !std::mem::take(&mut current.waiting) {
            return;
        }
        if let (Target::Host(_), doubtful) = (current.target, current.doubtful) {
            let outcome = if doubtful { Outcome::Info } else { Outcome::Fail };
            return self.end_with_answer(number, outcome);
        }
        // The pause may outlast the timeout of a final read, whose repetition would forget the
        // hint. The read therefore follows the redirect of its first host at once.
        let is_first_stop = match current.target {
            Target::Preferred(first) => first == host,
            Target::Any => current.attempt == 1,
            Target::Host(_) | Target::Leader => false,
        };
        let is_urgent = current.last && is_first_stop && client.believed_leader.is_some();
        let pause = if is_urgent { Duration::ZERO } else { self.pause_of(number) };
        self.retry_after(number, pause);
    }

    /// Handles [`Answer::Unknown`].
    fn on_unknown_outcome(&mut self, number: u32, host: NodeId) {
        let client = &mut self.pool.clients[number as usize];
        let Some(current) = client.current.as_mut().filter(|current| current.asked == host) else {
            return;
        };
        current.doubtful = true;
        current.waiting = false;
        if self.pool.retry == Retry::Never && client.needs_answer_since.is_none() {
            self.end(number, Outcome::Info);
        } else {
            self.retry_after(number, self.pause_of(number));
        }
    }

    fn retry_after(&mut self, number: u32, pause: Duration) {
        let client = &self.pool.clients[number as usize];
        let Some(current) = &client.current else { return };
        let (op, attempt) = (current.id.number, current.attempt);
        let at = self.core.now + pause;
        let retry = InternalEvent::Client(ClientEvent::Retry { client: number, op, attempt });
        self.core.push_internal(at, retry);
    }

    /// Retries after a refusal or an attempt timeout.
    fn on_retry(&mut self, number: u32, op: u64, attempt: u32) {
        let client = &mut self.pool.clients[number as usize];
        let is_wanted =
            |pending: &&mut PendingOperation| (pending.id.number, pending.attempt) == (op, attempt);
        let Some(current) = client.current.as_mut().filter(is_wanted) else {
            return;
        };
        if (current.waiting || current.doubtful) && self.pool.retry == Retry::Never {
            // Without a repetition, only a request that may still get its answer is worth a wait.
            let is_waiting = current.waiting;
            if !self.replace_operation(number, Outcome::Info) && !is_waiting {
                self.end(number, Outcome::Info);
            }
            return;
        }
        current.doubtful |= current.waiting;
        // If the client kept a silent leader, it would return to it after every other host. It
        // would then never get past a second silent host.
        if current.waiting && client.believed_leader == Some(current.asked) {
            client.believed_leader = None;
        }
        let (asked, target, believed) = (current.asked, current.target, client.believed_leader);
        self.core.event(tag::RETRY | u64::from(number), op);
        if let Some(host) = self.detour(number, target) {
            return self.attempt(number, host);
        }
        let next = match (target, believed) {
            (Target::Host(host), _) => host,
            (_, Some(host)) if host != asked => host,
            (Target::Preferred(host), _) => host,
            (Target::Leader | Target::Any, _) => self.member_after(asked),
        };
        self.attempt(number, next);
    }

    /// Stale hints can lead a client in a circle that omits the leader. After many refusals, it
    /// therefore tries all hosts in turn. Returns the next of those hosts, if one is due.
    fn detour(&mut self, number: u32, target: Target) -> Option<NodeId> {
        let attempts = &mut self.pool.clients[number as usize].attempts;
        let period = attempts.refused / DETOUR_PERIOD;
        let is_due = attempts.refused >= REFUSALS_MAX && period > attempts.detour;
        if !is_due || !matches!(target, Target::Leader) {
            return None;
        }
        attempts.detour = period;
        let members = self.asked();
        Some(members[period as usize % members.len()])
    }

    fn member_after(&self, host: NodeId) -> NodeId {
        let members = self.asked();
        let position = members.binary_search(&host).ok();
        // `heal_core` may supply an unsorted list, so fall back to a linear search.
        let position =
            position.or_else(|| members.iter().position(|member| *member == host)).unwrap_or(0);
        members[(position + 1) % members.len()]
    }

    /// The hosts that clients choose from when an operation has no fixed target.
    pub(super) fn asked(&self) -> &[NodeId] {
        self.pool.targets.as_deref().unwrap_or(&self.core.shared.members)
    }

    fn on_timeout(&mut self, number: u32, op: u64) {
        let current = self.pool.clients[number as usize].current.as_ref();
        let Some(current) = current.filter(|current| current.id.number == op) else {
            return;
        };
        let undecided = current.waiting || current.doubtful;
        // If hosts have refused the operation, a longer timeout would not have helped.
        let is_unanswered_final = current.last && current.waiting;
        self.core.event(tag::TIMEOUT | u64::from(number), op);
        if self.extend_timeout(number, op) {
            return;
        }
        let outcome = if undecided { Outcome::Info } else { Outcome::Fail };
        let needs_answer = self.pool.clients[number as usize].needs_answer_since.is_some();
        if needs_answer && self.replace_operation(number, outcome.clone()) {
            return;
        }
        self.end_without_answer(number, outcome);
        let client = &mut self.pool.clients[number as usize];
        if let ClientState::Finishing(progress) = &mut client.state
            && is_unanswered_final
        {
            progress.back_off(&client.config);
        }
    }

    /// The client has stopped waiting for the current operation.
    pub(super) fn end_without_answer(&mut self, number: u32, outcome: Outcome<Value>) {
        self.end(number, outcome);
        if let Some(completion) = self.history.records.last_mut() {
            completion.timed_out = true;
        }
    }

    /// A host has said how the current operation has ended.
    fn end_with_answer(&mut self, number: u32, outcome: Outcome<Value>) {
        self.pool.clients[number as usize].needs_answer_since = None;
        self.end(number, outcome);
    }

    /// Completes the current operation and schedules the client's next action.
    fn end(&mut self, number: u32, outcome: Outcome<Value>) {
        let client = &mut self.pool.clients[number as usize];
        let Some(current) = client.current.take() else {
            return;
        };
        let key = RecordKey { op: current.id, generation: client.generation, last: current.last };
        self.history.record_end(self.core, self.nodes, key, outcome.clone());
        let client = &mut self.pool.clients[number as usize];
        let will_repeat = client.needs_answer_since.is_some();
        let mut pauses = will_repeat;
        if !will_repeat && let ClientState::Finishing(progress) = &mut client.state {
            let (now, is_ok) = (self.core.now, matches!(outcome, Outcome::Ok(_)));
            if !current.last {
                progress.since = now;
            } else if is_ok {
                progress.complete(now, now - current.invoked, &client.config);
            } else {
                progress.is_repeating = true;
            }
            pauses = !is_ok;
        }
        if let Outcome::Info = outcome {
            client.generation += 1;
            client.believed_leader = None;
        }
        let is_final = current.last && client.resumption.is_none();
        let latest = if is_final { &mut client.last_final } else { &mut client.last };
        *latest = Some((current.op, outcome));
        self.core.watches.on_operation(self.history.counts.ok, &mut self.core.pending_stops);
        let pause = if pauses { self.pause_of(number) } else { Duration::ZERO };
        self.wake_client_at(number, self.core.now + pause);
    }
}

/// Digest tags for client events.
pub(super) mod tag {
    pub(super) const ARRIVAL: u64 = 16 << 56;
    pub(super) const WAKE: u64 = 17 << 56;
    pub(super) const REPLY: u64 = 19 << 56;
    pub(crate) const RETRY: u64 = 20 << 56;
    pub(super) const TIMEOUT: u64 = 21 << 56;
}
