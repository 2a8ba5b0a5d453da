//! A primary and its backups, without a majority.
//!
//! The primary orders what clients ask for, hands it to the others, and answers when all of them
//! have it that it has heard of lately. A backup that is asked for a read waits until the primary
//! says that what it has is everywhere. When nobody has heard of the primary for a while, the first
//! host of those that are left takes over. Everything is in memory: a host that restarts gets a
//! copy.
//!
//! That survives crashes, one at a time, and needs two hosts where a majority needs three. But a
//! host that is not heard is not dead. Cut off from the others, a primary goes on, and so does
//! whoever takes its place; when they meet again the later reign wins, and what the earlier one has
//! acknowledged meanwhile is lost. Viewstamped replication and Raft ask a majority for exactly that
//! reason.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{Answer, Context, Invariant, Milestone, Node, NodeId, OpId, VecMap, View};
use serde::{Deserialize, Serialize};

use super::store::Store;
use seedbed_services::options::options;
use seedbed_services::protocol::{Protocol, Schema, Selector};
use seedbed_services::units::Nanos;
use seedbed_services::{Kv, KvOp, KvRet};
use seedbed_services::{Strain, Tolerance};

/// A host: the primary, a backup, or one that waits for a copy.
#[derive(Debug, Serialize)]
pub struct PrimaryBackup {
    #[serde(skip)]
    params: Params,
    /// The latest reign that it knows of.
    reign: Reign,
    /// What it keeps; none until it has a copy of this reign.
    store: Option<Store>,
    /// When it has heard of each other host, and whether that had a store then.
    heard: VecMap<NodeId, (Duration, bool)>,
    /// As the primary: how many changes each backup has.
    held: VecMap<NodeId, u64>,
    /// As the primary: who waits until all backups have so many changes.
    waiting: VecDeque<(u64, OpId, Waiter)>,
    /// As a backup: answers to reads that wait for the primary's word.
    reads: VecMap<OpId, KvRet>,
}

/// Who waits until something is everywhere.
#[derive(Clone, Debug, Serialize)]
enum Waiter {
    /// A client, for this answer.
    Client(Answer<KvRet>),
    /// A backup that was asked for a read.
    Backup(NodeId),
}

options! {
    /// The options of the protocol.
    pub struct Params {
        /// How often hosts say that they are alive.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// After how long a silent host is taken for dead.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_millis(250),
        /// Whether the answer to each client's latest operation is remembered, so that asking again
        /// does no harm. Without that only puts with versions are safe to repeat.
        pub sessions: bool = true,
    }
}

/// A host's time as the primary. The later reign counts; of two that began at once, the one of the
/// host that comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reign {
    number: u64,
    primary: Reverse<NodeId>,
}

/// What hosts say to each other.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum Message {
    /// I am here, and have a store of this reign, or none.
    Alive(Option<Reign>),
    /// This is the change of that number.
    Change(Reign, u64, OpId, KvOp),
    /// I have so many changes; none if I need a copy.
    Have(Reign, Option<u64>),
    /// Everything.
    Copy(Reign, Box<Store>),
    /// May I answer this read?
    MayRead(Reign, OpId),
    /// What you had when you asked is everywhere.
    Read(Reign, OpId),
}

/// The only timer: say that you are alive, and see who else is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Heartbeat;

impl Node for PrimaryBackup {
    type Service = Kv;
    type Message = Message;
    type Timer = Heartbeat;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        // In the beginning nobody has anything, and the first host reigns.
        let is_new = ctx.incarnation() == 1;
        let host = PrimaryBackup {
            params: params.clone(),
            reign: Reign { number: 0, primary: Reverse(ctx.members()[0]) },
            store: is_new.then(Store::default),
            // The others are alive and have everything, unless they say otherwise.
            heard: ctx.peers().map(|peer| (peer, (ctx.elapsed(), true))).collect(),
            held: VecMap::new(),
            waiting: VecDeque::new(),
            reads: VecMap::new(),
        };
        host.rest(ctx);
        host
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message) {
        let reign = match &message {
            Message::Alive(reign) => *reign,
            Message::Change(reign, ..)
            | Message::Have(reign, _)
            | Message::Copy(reign, _)
            | Message::MayRead(reign, _)
            | Message::Read(reign, _) => Some(*reign),
        };
        // Bits may have flipped on the way.
        if reign.is_some_and(|reign| !ctx.members().contains(&reign.primary.0)) {
            return;
        }
        let has_store = !matches!(message, Message::Alive(None) | Message::Have(_, None));
        self.heard.insert(from, (ctx.elapsed(), has_store));
        if let Some(reign) = reign.filter(|reign| *reign > self.reign) {
            self.follow(ctx, reign);
        }
        match message {
            Message::Change(reign, number, id, op) if reign == self.reign => {
                if let Some(store) = self.store.as_mut().filter(|it| it.applied + 1 == number) {
                    store.carry_out(id, &op, self.params.sessions);
                }
                self.tell_what_i_have(ctx);
            }
            Message::Have(reign, Some(number)) if reign == self.reign => {
                self.held.insert(from, number);
                self.answer_clients(ctx);
            }
            Message::Have(reign, None) if reign == self.reign => self.send_copy(ctx, from),
            Message::Copy(reign, store) if reign == self.reign => {
                if self.store.as_ref().is_none_or(|own| own.applied < store.applied) {
                    self.store = Some(*store);
                }
                self.tell_what_i_have(ctx);
            }
            Message::MayRead(reign, id) if reign == self.reign && self.is_primary(ctx.me()) => {
                let has = self.store.as_ref().map_or(0, |store| store.applied);
                self.waiting.push_back((has, id, Waiter::Backup(from)));
                self.answer_clients(ctx);
            }
            Message::Read(reign, id) if reign == self.reign => {
                if let Some(answer) = self.reads.remove(&id) {
                    ctx.reply(id, answer);
                }
            }
            // Of an earlier reign.
            Message::Alive(_)
            | Message::Change(..)
            | Message::Have(..)
            | Message::Copy(..)
            | Message::MayRead(..)
            | Message::Read(..) => {}
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Heartbeat) {
        if self.is_primary(ctx.me()) {
            let has = self.store.as_ref().map_or(0, |store| store.applied);
            let lags = |host: &NodeId| self.held.get(host).is_none_or(|held| *held < has);
            let behind: Vec<NodeId> = self.living(ctx).filter(lags).collect();
            behind.into_iter().for_each(|host| self.send_copy(ctx, host));
            self.answer_clients(ctx);
        } else if !self.lives(ctx, self.reign.primary.0) {
            self.take_over(ctx);
        } else if self.store.is_none() {
            self.tell_what_i_have(ctx);
        }
        ctx.broadcast(Message::Alive(self.store.is_some().then_some(self.reign)));
        self.rest(ctx);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        let (reign, remembers) = (self.reign, self.params.sessions);
        let is_primary = self.is_primary(ctx.me());
        if let Some(store) = self.store.as_ref().filter(|_| op.is_read() && !is_primary) {
            // What it has now, and not what comes before the answer: that may be nowhere else.
            self.reads.insert(id, store.keys.read(&op));
            return ctx.send(reign.primary.0, Message::MayRead(reign, id));
        }
        let Some(store) = self.store.as_mut().filter(|_| is_primary) else {
            return ctx.refuse(id, Some(reign.primary.0));
        };
        let answer = if op.is_read() {
            Answer::Done(store.keys.read(&op))
        } else if let Some(answer) = store.sessions.answer_to(id) {
            Answer::Done(answer.clone())
        } else if store.sessions.latest(id.client) >= Some(id.number) {
            return; // A late copy: its client has gone on.
        } else {
            let answer = store.carry_out(id, &op, remembers);
            ctx.broadcast(Message::Change(reign, store.applied, id, op));
            match answer {
                // Perhaps it was itself that has changed the version, when it came the first time.
                KvRet::Refused | KvRet::NoKey if !remembers => Answer::Once(answer),
                answer => Answer::Done(answer),
            }
        };
        self.waiting.push_back((store.applied, id, Waiter::Client(answer)));
        self.answer_clients(ctx);
    }
}

impl PrimaryBackup {
    fn is_primary(&self, me: NodeId) -> bool {
        self.reign.primary.0 == me && self.store.is_some()
    }

    fn rest(&self, ctx: &mut Context<'_, Self>) {
        ctx.set_timer(Heartbeat, self.params.heartbeat.duration());
    }

    /// Whether a host seems to be alive, and remembers this reign if it is its primary.
    fn lives(&self, ctx: &Context<'_, Self>, host: NodeId) -> bool {
        self.heard.get(&host).is_some_and(|(at, has_store)| {
            let forgot = host == self.reign.primary.0 && !has_store;
            ctx.elapsed() - *at < self.params.timeout.duration() && !forgot
        })
    }

    /// The other hosts that seem to be alive.
    fn living(&self, ctx: &Context<'_, Self>) -> impl Iterator<Item = NodeId> {
        ctx.peers().filter(|host| self.lives(ctx, *host))
    }

    /// Somebody else reigns, and has another store.
    fn follow(&mut self, ctx: &mut Context<'_, Self>, reign: Reign) {
        self.reign = reign;
        self.store = None;
        self.held.clear();
        self.reads.clear();
        for (_, id, waiter) in self.waiting.drain(..) {
            if let Waiter::Client(_) = waiter {
                ctx.answer(id, Answer::Unknown);
            }
        }
        self.tell_what_i_have(ctx);
    }

    /// The primary is silent: the first of those with a store takes its place. If nobody has one,
    /// all begin again with nothing.
    fn take_over(&mut self, ctx: &mut Context<'_, Self>) {
        let others: Vec<NodeId> = self.living(ctx).collect();
        let somebody_has = others.iter().any(|host| self.heard[host].1);
        let is_first =
            |host: &NodeId| ctx.me() < *host || (self.store.is_some() && !self.heard[host].1);
        if (self.store.is_some() || !somebody_has) && others.iter().all(is_first) {
            self.reign = Reign { number: self.reign.number + 1, primary: Reverse(ctx.me()) };
            self.store.get_or_insert_default();
            self.held.clear();
        }
    }

    fn tell_what_i_have(&self, ctx: &mut Context<'_, Self>) {
        let has = self.store.as_ref().map(|store| store.applied);
        ctx.send(self.reign.primary.0, Message::Have(self.reign, has));
    }

    fn send_copy(&self, ctx: &mut Context<'_, Self>, to: NodeId) {
        if let Some(store) = self.store.as_ref().filter(|_| self.is_primary(ctx.me())) {
            ctx.send(to, Message::Copy(self.reign, Box::new(store.clone())));
        }
    }

    /// Answers what all living backups have.
    fn answer_clients(&mut self, ctx: &mut Context<'_, Self>) {
        let held = self.living(ctx).map(|host| self.held.get(&host).copied().unwrap_or(0));
        let everywhere = held.min().unwrap_or(u64::MAX);
        while self.waiting.front().is_some_and(|(number, _, _)| *number <= everywhere) {
            match self.waiting.pop_front() {
                Some((_, id, Waiter::Client(answer))) => ctx.answer(id, answer),
                Some((_, id, Waiter::Backup(host))) => {
                    ctx.send(host, Message::Read(self.reign, id));
                }
                None => return,
            }
        }
    }
}

impl Protocol for PrimaryBackup {
    const NAME: &'static str = "primary-backup";
    const ABOUT: &'static str = "a baseline: a primary with backups, and nobody asks a majority";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        self.store.iter().map(|store| store.applied).collect()
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let taken_over = Milestone::anywhere(
            "backup-took-over",
            "a host reigns that was a backup",
            |_, host, node: &Self| node.reign.number > 0 && node.is_primary(host),
        );
        let two = Milestone::anywhere(
            "two-primaries",
            "two hosts take themselves for the primary",
            |world, host, node: &Self| {
                let mut others = world.nodes().filter(|(other, _)| *other != host);
                node.is_primary(host) && others.any(|(other, node)| node.is_primary(other))
            },
        );
        vec![taken_over, two]
    }

    fn selectors() -> Vec<Selector<Self>> {
        let primaries = |world: &View<'_, Self>| {
            let primaries = world.nodes().filter(|(host, node)| node.is_primary(*host));
            let mut primaries: Vec<(Reverse<Reign>, NodeId)> =
                primaries.map(|(host, node)| (Reverse(node.reign), host)).collect();
            primaries.sort();
            primaries.into_iter().map(|(_, host)| host).collect()
        };
        vec![Selector::new("leader", "the primary; of several that of the latest reign", primaries)]
    }

    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, _: Strain, _: &str) -> bool {
        false
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        params.timeout.duration() * 10
    }
}
