//! A harness for unit tests of one node, without a simulator.
//!
//! Handlers only append effects, so a test needs no network, queue or other hosts. Call a handler
//! and check the effects that it returns.
//!
//! ```
//! use seedbed_sim::testing::{Effect, NodeHarness};
//! use seedbed_sim::{Context, Message, Never, Node, NodeId, OpId};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Message)]
//! struct Token(u32);
//!
//! /// Returns each token with its counter incremented.
//! #[derive(Serialize)]
//! struct Returner;
//!
//! impl Node for Returner {
//!     type Service = ();
//!     type Message = Token;
//!     type Timer = ();
//!     type Params = ();
//!
//!     fn boot(_: &mut Context<'_, Self>, _: &()) -> Self {
//!         Returner
//!     }
//!
//!     fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, Token(age): Token) {
//!         ctx.send(from, Token(age + 1));
//!     }
//!
//!     fn on_timer(&mut self, _: &mut Context<'_, Self>, _: ()) {}
//!
//!     fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
//!         match op {}
//!     }
//! }
//!
//! let [me, other] = [NodeId::host(0), NodeId::host(1)];
//! let mut harness = NodeHarness::<Returner>::new(me, 2, (), 0);
//! assert_eq!(harness.boot(), []);
//! let effects = harness.message(other, Token(6));
//! assert_eq!(effects, [Effect::Send { to: other, message: Token(7) }]);
//! ```

use std::fmt::{self, Debug};
use std::time::Duration;

use crate::clock::Clocks;
use crate::disk::{CrashLoss, CrashModel, Disk, DiskResult, SyncId, SyncRequest};
use crate::node::config::{Config, HostConfig};
pub use crate::node::connections::NetworkCall;
use crate::node::context::Context;
use crate::node::effects::{Effects, RawEffect};
use crate::node::files::SyncToken;
use crate::node::logs::LogLevel;
use crate::node::machine::{Machine, Reads};
use crate::node::shared::{Buggify, Shared};
use crate::node::{Answer, Item, Node, Op, Ret};
use crate::util::id::{NodeId, OpId};
use crate::util::time::SimTime;

/// An effect of a handler of the node `N`.
pub type EffectOf<N> = Effect<<N as Node>::Message, <N as Node>::Timer, Ret<N>, Item<N>>;

/// An effect of a handler; see [`EffectOf`].
#[derive(PartialEq)]
pub enum Effect<M, T, R, I> {
    /// Send a message.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// Send a message to every peer.
    Broadcast(M),
    /// Use a connection, or send a datagram whatever the transport.
    Network(NetworkCall<M>),
    /// Set or reset a timer.
    SetTimer {
        /// The timer's tag.
        timer: T,
        /// The delay on the monotonic clock.
        after: Duration,
    },
    /// Add a timer that no later effect replaces or cancels.
    AddTimer {
        /// The timer's tag.
        timer: T,
        /// The delay on the monotonic clock.
        after: Duration,
    },
    /// Cancel a timer.
    CancelTimer(T),
    /// Answer a client's operation.
    Reply {
        /// The operation's id.
        id: OpId,
        /// The answer.
        answer: Answer<R>,
    },
    /// Tell an operator the position at which its operation was accepted.
    Accepted {
        /// The operation's id.
        id: OpId,
        /// The position.
        position: u64,
    },
    /// Deliver an item to the layer above.
    Deliver(I),
    /// Delay later outputs until earlier writes are durable.
    Sync {
        /// Whether any writes were not yet durable.
        waits: bool,
    },
    /// Delay the rest of the handler call until a sync completes; see [`crate::File::sync`].
    Block,
    /// Start a sync that delays nothing. [`NodeHarness::synced`] reports its end.
    StartSync(SyncToken),
    /// Report a milestone.
    Reached(&'static str),
    /// Add a note to the trace.
    Note(String),
    /// Add a log line to the trace.
    Log(LogLevel, String),
    /// End the process.
    Crash,
    /// Reset the machine.
    Reboot,
    /// Let a graceful stop go on.
    ReadyToStop,
    /// The duration of the handler call. Always the last effect.
    Busy(Duration),
}

impl<M: Debug, T: Debug, R: Debug, I: Debug> Debug for Effect<M, T, R, I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Effect::Send { to, message } => write!(f, "send {message:?} to {to}"),
            Effect::Broadcast(message) => write!(f, "broadcast {message:?}"),
            Effect::Network(call) => call.fmt(f),
            Effect::SetTimer { timer, after } => write!(f, "set {timer:?} in {after:?}"),
            Effect::AddTimer { timer, after } => write!(f, "add {timer:?} in {after:?}"),
            Effect::CancelTimer(timer) => write!(f, "cancel {timer:?}"),
            Effect::Reply { id, answer } => write!(f, "answer {id} with {answer:?}"),
            Effect::Accepted { id, position } => write!(f, "accepted {id} at {position}"),
            Effect::Deliver(item) => write!(f, "deliver {item:?}"),
            Effect::Sync { waits: true } => write!(f, "sync"),
            Effect::Sync { waits: false } => write!(f, "sync nothing"),
            Effect::Block => write!(f, "block"),
            Effect::StartSync(token) => write!(f, "start {token:?}"),
            Effect::Log(level, text) => write!(f, "log {level} {text:?}"),
            Effect::Reached(milestone) => write!(f, "reached {milestone}"),
            Effect::Note(text) => write!(f, "note {text:?}"),
            Effect::Crash => write!(f, "crash"),
            Effect::Reboot => write!(f, "reboot"),
            Effect::ReadyToStop => write!(f, "ready to stop"),
            Effect::Busy(time) => write!(f, "busy for {time:?}"),
        }
    }
}

/// One isolated host with its node, disk, clocks and random stream.
///
/// Each handler call returns its effects in program order without applying them. The test delivers
/// messages and fires timers itself. Disk writes do reach the cache, and
/// [`NodeHarness::complete_syncs`] makes synced writes durable.
pub struct NodeHarness<N: Node> {
    me: NodeId,
    now: SimTime,
    shared: Shared,
    machine: Machine,
    effects: Effects<N>,
    params: N::Params,
    node: Option<N>,
    /// The last sync that a handler call asked for.
    sync: Option<SyncId>,
}

impl<N: Node> Debug for NodeHarness<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let incarnation = self.machine.incarnation;
        f.debug_struct("NodeHarness")
            .field("me", &self.me)
            .field("incarnation", &incarnation)
            .finish()
    }
}

impl<N: Node> NodeHarness<N> {
    /// Creates host `me` in a cluster of `count` hosts with the role `node`. Panics if `me` is out
    /// of range.
    pub fn new(me: NodeId, count: u32, params: N::Params, seed: u64) -> Self {
        NodeHarness::with_roles(me, &vec!["node"; count as usize], params, seed)
    }

    /// Creates host `me` in a cluster with these roles. Panics if `me` is out of range.
    pub fn with_roles(me: NodeId, roles: &[&str], params: N::Params, seed: u64) -> Self {
        let hosts = roles.iter().map(|role| HostConfig::new(*role)).collect();
        NodeHarness::with_config(me, &Config { hosts, ..Config::new(seed, 0) }, params)
    }

    /// Creates host `me` with the seed, members, roles and zones of `config`. Its own clocks and
    /// disk have no faults. Panics if `me` is out of range.
    pub fn with_config(me: NodeId, config: &Config, params: N::Params) -> Self {
        let count = config.hosts.len();
        assert!((me.number() as usize) < count, "{me} is not one of the {count} hosts");
        let mut shared = Shared::new(config.seed, Buggify::OFF);
        shared.set_tracing(true);
        shared.zones.clone_from(&config.network.zones.hosts);
        let mut machine = Machine::new(&shared.streams, me);
        machine.side_channels = Some(Box::default());
        for (id, host) in (0..).map(NodeId::host).zip(&config.hosts) {
            shared.add_host(id, &host.role, host.clock_error, host.is_member());
        }
        NodeHarness {
            me,
            now: SimTime::ZERO,
            shared,
            machine,
            effects: Effects::default(),
            params,
            node: None,
            sync: None,
        }
    }

    /// Boots the node with fresh memory and the existing disk. Panics if it is already up.
    pub fn boot(&mut self) -> Vec<EffectOf<N>> {
        self.boot_as(self.machine.incarnation + 1)
    }

    /// Like [`NodeHarness::boot`], with this value of [`Context::incarnation`].
    pub fn boot_as(&mut self, incarnation: u32) -> Vec<EffectOf<N>> {
        assert!(self.node.is_none(), "{} is up: crash it first", self.me);
        self.machine.incarnation = incarnation;
        let NodeHarness { me, now, shared, machine, effects, params, .. } = self;
        let (me, time) = (*me, *now);
        let ctx = Context { me, time, shared, machine, effects, directory: "", nest: 0 };
        self.node = Some(ctx.run(|ctx| N::boot(ctx, params)));
        self.take_effects()
    }

    /// Delivers a message from `from`.
    pub fn message(&mut self, from: NodeId, message: N::Message) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| node.on_message(ctx, from, message))
    }

    /// Tells the node that its stream with `peer` has broken.
    pub fn disconnect(&mut self, peer: NodeId) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| node.on_disconnect(ctx, peer))
    }

    /// Fires a timer.
    pub fn timer(&mut self, timer: N::Timer) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| node.on_timer(ctx, timer))
    }

    /// Delivers a client request.
    pub fn request(&mut self, id: OpId, op: Op<N>) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| node.on_request(ctx, id, op))
    }

    /// Tells the node that the sync of an [`Effect::StartSync`] has ended.
    pub fn synced(&mut self, token: SyncToken, result: DiskResult) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| node.on_synced(ctx, token, result))
    }

    /// Runs `handle` like a handler of the node. Panics if the node is down.
    pub fn step(&mut self, handle: impl FnOnce(&mut N, &mut Context<'_, N>)) -> Vec<EffectOf<N>> {
        let NodeHarness { me, now, shared, machine, effects, node, .. } = self;
        let node = node.as_mut().expect("the node is down: boot it first");
        let (me, time) = (*me, *now);
        let ctx = Context { me, time, shared, machine, effects, directory: "", nest: 0 };
        ctx.run(|ctx| handle(node, ctx));
        self.take_effects()
    }

    /// The node. Panics if it is not up.
    pub fn node(&self) -> &N {
        self.node.as_ref().expect("the node is down: boot it first")
    }

    /// The disk.
    pub fn disk(&self) -> &Disk {
        &self.machine.disk
    }

    /// Mutable access to the disk, for test setup.
    pub fn disk_mut(&mut self) -> &mut Disk {
        &mut self.machine.disk
    }

    /// Completes all requested syncs. A blocking sync completes by itself, when its handler call
    /// ends.
    pub fn complete_syncs(&mut self) {
        if let Some(sync) = self.sync.take() {
            self.machine.disk.complete_sync(sync);
        }
    }

    /// Crashes the host. `model` decides which unsynced writes survive.
    pub fn crash(&mut self, model: CrashModel) -> CrashLoss {
        self.node = None;
        self.machine.clear_connections(model == CrashModel::Process, self.now);
        self.sync = None;
        let loss = self.machine.crash_disk(model, None);
        self.machine.end_process();
        loss
    }

    /// Advances simulated time.
    pub fn advance(&mut self, time: Duration) {
        self.now += time;
    }

    /// The time that has passed.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// Mutable access to the host's clocks.
    pub fn clocks_mut(&mut self) -> &mut Clocks {
        &mut self.machine.clocks
    }

    fn take_effects(&mut self) -> Vec<EffectOf<N>> {
        self.machine.reads = Reads::default();
        let list = std::mem::take(&mut self.effects.list);
        let mut taken: Vec<_> =
            list.into_iter().filter_map(|effect| self.take_typed(effect)).collect();
        self.effects.timers.clear();
        let busy = std::mem::take(&mut self.machine.busy);
        if busy > Duration::ZERO {
            taken.push(Effect::Busy(busy));
        }
        taken
    }

    fn take_typed(&mut self, effect: RawEffect) -> Option<EffectOf<N>> {
        let tag = |timer: u32| self.effects.timers[timer as usize].clone();
        Some(match effect {
            RawEffect::Send { to, message } => {
                Effect::Send { to, message: self.effects.payloads.take(message.payload) }
            }
            RawEffect::Broadcast { message } => {
                Effect::Broadcast(self.effects.payloads.take(message.payload))
            }
            RawEffect::Network(call) => {
                Effect::Network(call.map(|message| self.effects.payloads.take(message.payload)))
            }
            RawEffect::SetTimer { timer, after, is_added: true, .. } => {
                Effect::AddTimer { timer: tag(timer), after }
            }
            RawEffect::SetTimer { timer, after, .. } => {
                Effect::SetTimer { timer: tag(timer), after }
            }
            // The harness always runs at full processor speed.
            RawEffect::Work { timer, time, .. } => {
                Effect::SetTimer { timer: tag(timer), after: time }
            }
            RawEffect::CancelTimer { timer } => Effect::CancelTimer(tag(timer)),
            RawEffect::Reply { .. } => {
                let (id, answer) = self.effects.answers.remove(0);
                Effect::Reply { id, answer }
            }
            RawEffect::Accepted { id, position } => Effect::Accepted { id, position },
            RawEffect::WorkReported => return None,
            RawEffect::Deliver { item } => Effect::Deliver(self.effects.items.remove(item)),
            RawEffect::Sync(SyncRequest::Nothing) => Effect::Sync { waits: false },
            RawEffect::Sync(SyncRequest::Joins(sync) | SyncRequest::Starts(sync)) => {
                self.sync = self.sync.max(Some(sync));
                Effect::Sync { waits: true }
            }
            RawEffect::Block { request, .. } => {
                self.machine.disk.complete_sync(request.sync()?);
                Effect::Block
            }
            RawEffect::Notify(started) => {
                self.sync = self.sync.max(started.request.sync());
                Effect::StartSync(started.token)
            }
            RawEffect::Log(line) => Effect::Log(line.level, line.text),
            RawEffect::Reached(milestone) => Effect::Reached(milestone),
            RawEffect::Note(text) => Effect::Note(text),
            RawEffect::Crash if self.machine.is_rebooting => Effect::Reboot,
            RawEffect::Crash => Effect::Crash,
            RawEffect::ReadyToStop => Effect::ReadyToStop,
            // The harness has no lifted invariants, no digest and no mid-step crashes.
            RawEffect::Inner(_)
            | RawEffect::Digest(_)
            | RawEffect::Hosted(_)
            | RawEffect::DiskAt(_)
            | RawEffect::Bookmark(_)
            | RawEffect::Cut { .. }
            | RawEffect::Nothing => {
                return None;
            }
        })
    }
}
