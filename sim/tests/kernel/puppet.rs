//! A scriptable test node (a puppet) that logs every event and passes it to one closure.
//!
//! Tests drive puppets with orders: numbers that they submit through `Simulation::submit`.

use std::borrow::Cow;
use std::cell::RefCell;
use std::fmt;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::control::{Config, DiskConfig, LinkConfig, Simulation, Stop};
use seedbed_sim::{
    Context, DiskResult, Distribution, Message, Node, NodeId, OpId, Retry, Service, SimTime,
    SyncToken,
};
use serde::{Deserialize, Serialize};

/// The message that puppets exchange.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Word {
    pub kind: u8,
    pub value: u64,
}

pub const fn word(value: u64) -> Word {
    Word { kind: 0, value }
}

impl Message for Word {
    fn kinds() -> Vec<Cow<'static, str>> {
        vec!["alpha".into(), "beta".into(), "gamma".into()]
    }

    fn kind(&self) -> usize {
        usize::from(self.kind)
    }
}

/// A service whose clients do not retry an operation with an unknown outcome.
pub struct Once;
/// A service whose clients retry with the same operation id.
pub struct Again;

impl Service for Once {
    const NAME: &'static str = "once";
    type Op = u64;
    type Ret = u64;
    type Item = u64;
}

impl Service for Again {
    const NAME: &'static str = "again";
    type Op = u64;
    type Ret = u64;
    type Item = u64;
    const RETRY: Retry = Retry::SameOperation;
}

pub trait Numbers: Service<Op = u64, Ret = u64, Item = u64> {}
impl<S: Service<Op = u64, Ret = u64, Item = u64>> Numbers for S {}

/// One handler call and its arguments.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Event {
    Boot,
    Word { from: NodeId, value: u64 },
    Timer(u8),
    Asked { id: OpId, op: u64 },
}

/// An entry of the log. The closure does not see the end of a sync.
#[derive(Clone, Copy, PartialEq)]
enum Logged {
    Event(Event),
    Synced { is_ok: bool },
}

type Act<S> = dyn Fn(&mut u64, &mut Context<'_, Puppet<S>>, Event);

/// The handler closure and the log that all puppets share.
pub struct PuppetParams<S: Numbers> {
    act: Box<Act<S>>,
    log: Log,
}

/// If this bit is set in a puppet's state, `Node::state_fingerprint` returns that state. Invariants
/// then skip steps that leave the state unchanged.
pub const FINGERPRINTED: u64 = 1 << 63;

/// The node. Its state is a number that the closure may change.
pub struct Puppet<S: Numbers = Once> {
    pub state: u64,
    params: Rc<PuppetParams<S>>,
    service: PhantomData<S>,
}

impl<S: Numbers> Serialize for Puppet<S> {
    fn serialize<Z: serde::Serializer>(&self, serializer: Z) -> Result<Z::Ok, Z::Error> {
        serializer.serialize_u64(self.state)
    }
}

impl<S: Numbers> Puppet<S> {
    fn act(&mut self, ctx: &mut Context<'_, Self>, event: Event) {
        let params = self.params.clone();
        params.log.add(ctx.monotonic_clock(), ctx.me(), Logged::Event(event));
        (params.act)(&mut self.state, ctx, event);
    }
}

impl<S: Numbers> Node for Puppet<S> {
    type Service = S;
    type Message = Word;
    type Timer = u8;
    type Params = Rc<PuppetParams<S>>;

    fn boot(ctx: &mut Context<'_, Self>, params: &Self::Params) -> Self {
        let mut puppet = Puppet { state: 0, params: params.clone(), service: PhantomData };
        puppet.act(ctx, Event::Boot);
        puppet
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Word) {
        self.act(ctx, Event::Word { from, value: message.value });
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: u8) {
        self.act(ctx, Event::Timer(timer));
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: u64) {
        self.act(ctx, Event::Asked { id, op });
    }

    fn on_synced(&mut self, ctx: &mut Context<'_, Self>, _: SyncToken, result: DiskResult) {
        let synced = Logged::Synced { is_ok: result.is_ok() };
        self.params.log.add(ctx.monotonic_clock(), ctx.me(), synced);
    }

    fn state_fingerprint(&self) -> Option<u64> {
        (self.state & FINGERPRINTED != 0).then_some(self.state)
    }
}

/// The handler calls of all puppets, timed by each host's monotonic clock.
#[derive(Clone, Default)]
pub struct Log(Rc<RefCell<Vec<(Duration, NodeId, Logged)>>>);

impl Log {
    fn add(&self, at: Duration, host: NodeId, event: Logged) {
        self.0.borrow_mut().push((at, host, event));
    }

    /// Drains the log and returns one line per event, without boots and orders.
    pub fn take(&self) -> Vec<String> {
        let entries: Vec<_> = self.0.borrow_mut().drain(..).collect();
        let lines = entries.into_iter().filter_map(|(at, host, event)| {
            let at = ExactTime(at);
            let event = match event {
                Logged::Event(event) => event,
                Logged::Synced { is_ok: true } => return Some(format!("{at} {host} synced")),
                Logged::Synced { .. } => return Some(format!("{at} {host} failed to sync")),
            };
            match event {
                Event::Boot => None,
                Event::Asked { id, .. } if id.client.is_operator() => None,
                Event::Word { from, value } => Some(format!("{at} {host} has {value} of {from}")),
                Event::Timer(timer) => Some(format!("{at} {host} timer {timer}")),
                Event::Asked { id, op } => Some(format!("{at} {host} asked {op} by {id}")),
            }
        });
        lines.collect()
    }

    /// Drains the log and returns only the boots.
    pub fn take_boots(&self) -> Vec<(Duration, NodeId)> {
        let entries = self.0.borrow_mut().drain(..).collect::<Vec<_>>();
        let boots =
            entries.into_iter().filter(|(_, _, event)| *event == Logged::Event(Event::Boot));
        boots.map(|(at, host, _)| (at, host)).collect()
    }
}

/// Displays a time in the largest exact unit: ms, us or ns.
struct ExactTime(Duration);

impl fmt::Display for ExactTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0.as_nanos();
        match (nanos % 1_000_000, nanos % 1_000) {
            (0, _) => write!(f, "{}ms", nanos / 1_000_000),
            (_, 0) => write!(f, "{}us", nanos / 1_000),
            _ => write!(f, "{nanos}ns"),
        }
    }
}

pub const N1: NodeId = NodeId::host(0);
pub const N2: NodeId = NodeId::host(1);
pub const N3: NodeId = NodeId::host(2);
pub const C1: NodeId = NodeId::client(0);

pub const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub const fn at(count: u64) -> SimTime {
    SimTime::from_nanos(count * 1_000_000)
}

/// A latency range so wide that different random words almost always give different latencies.
pub fn spread() -> Distribution {
    Distribution::Uniform { min: 1_000_000, max: 50_000_000 }
}

/// A configuration, and the params of all hosts.
pub type Setup<S> = (Config, Rc<PuppetParams<S>>);

/// Sets up `count` identical puppets with fixed timing. They boot together, every message takes 1
/// ms, and every sync takes 10 ms.
pub fn puppets<S: Numbers>(
    count: u32,
    act: impl Fn(&mut u64, &mut Context<'_, Puppet<S>>, Event) + 'static,
) -> Setup<S> {
    let params = PuppetParams { act: Box::new(act), log: Log::default() };
    let mut config = Config::new(7, count);
    config.boot_spread = Duration::ZERO;
    config.network.everywhere =
        LinkConfig { latency: Distribution::Constant(1_000_000), ..LinkConfig::default() };
    for host in &mut config.hosts {
        host.disk =
            DiskConfig { sync: Distribution::Constant(10_000_000), ..DiskConfig::default() };
    }
    (config, Rc::new(params))
}

/// A simulation of puppets with their log.
pub struct World<S: Numbers = Once> {
    pub sim: Simulation<Puppet<S>>,
    pub log: Log,
}

impl World {
    /// Creates a world with the settings of [`puppets`].
    pub fn new(
        count: u32,
        act: impl Fn(&mut u64, &mut Context<'_, Puppet>, Event) + 'static,
    ) -> World {
        World::tuned(count, |_| {}, act)
    }

    /// Like [`World::new`], but `tune` adjusts the configuration.
    pub fn tuned(
        count: u32,
        tune: impl FnOnce(&mut Config),
        act: impl Fn(&mut u64, &mut Context<'_, Puppet>, Event) + 'static,
    ) -> World {
        let (mut config, params) = puppets(count, act);
        tune(&mut config);
        World::of((config, params))
    }

    /// Like [`World::new`], but the puppets react only to orders.
    pub fn obeying(
        count: u32,
        act: impl Fn(&mut Context<'_, Puppet>, NodeId, u64) + 'static,
    ) -> World {
        World::new(count, obey(act))
    }
}

/// Returns a handler that ignores everything but orders. `act` receives the host and the order.
pub fn obey(
    act: impl Fn(&mut Context<'_, Puppet>, NodeId, u64) + 'static,
) -> impl Fn(&mut u64, &mut Context<'_, Puppet>, Event) + 'static {
    move |_, ctx, event| {
        if let Event::Asked { op, .. } = event {
            let me = ctx.me();
            act(ctx, me, op);
        }
    }
}

impl<S: Numbers> World<S> {
    pub fn of((config, params): Setup<S>) -> World<S> {
        let log = params.log.clone();
        World { sim: Simulation::new(config, params), log }
    }

    /// Runs up to and including `millis`. Panics on a wake-up, condition, violation or limit.
    pub fn until(&mut self, millis: u64) -> &mut Self {
        match self.run_to_next_stop(millis) {
            Stop::Until => self,
            // An idle simulation does not advance its time without a wake-up.
            Stop::Idle => {
                self.stop_at(millis);
                self
            }
            stop @ (Stop::Wake(_)
            | Stop::Condition(_)
            | Stop::TookEffect(_)
            | Stop::Command
            | Stop::Violation
            | Stop::Limit(_)) => {
                panic!("{stop:?}: {:?}", self.sim.violations())
            }
        }
    }

    /// Runs to the next stop other than `Stop::TookEffect`.
    fn run_to_next_stop(&mut self, millis: u64) -> Stop {
        loop {
            match self.sim.run(at(millis)) {
                Stop::TookEffect(_) => {}
                stop => return stop,
            }
        }
    }

    /// Runs to `millis` and submits `order` to `host`.
    pub fn order_at(&mut self, millis: u64, host: NodeId, order: u64) -> &mut Self {
        self.sim.wake_at(at(millis), 0);
        let stop = self.run_to_next_stop(millis);
        assert_eq!(stop, Stop::Wake(0), "{:?}", self.sim.violations());
        assert!(self.sim.submit(host, order).is_some(), "{host} is down");
        self
    }

    /// Runs to a wake-up at `millis`, so that the test can inject a fault at that time.
    pub fn stop_at(&mut self, millis: u64) -> &mut Simulation<Puppet<S>> {
        self.sim.wake_at(at(millis), 0);
        assert_eq!(self.run_to_next_stop(millis), Stop::Wake(0), "{:?}", self.sim.violations());
        &mut self.sim
    }

    /// Runs up to and including `millis`, then drains the log.
    pub fn seen(&mut self, millis: u64) -> Vec<String> {
        self.until(millis);
        self.log.take()
    }

    /// Returns the run's fingerprint: its event count and digest.
    pub fn print(&self) -> (u64, u64) {
        (self.sim.events(), self.sim.digest())
    }
}
