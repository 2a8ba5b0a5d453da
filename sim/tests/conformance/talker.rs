//! A test node that sends messages of a given size on request, and logs the events it receives.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::control::{Config, HoldId, KernelFault, LinkConfig, Simulation, Stop, Transport};
use seedbed_sim::{
    ClientView, Context, Distribution, Message, Next, Node, NodeId, OpId, Outcome, Rng, Service,
    SimTime, Target, Workload,
};
use serde::{Deserialize, Serialize};

pub const N1: NodeId = NodeId::host(0);
pub const N2: NodeId = NodeId::host(1);
pub const N3: NodeId = NodeId::host(2);

pub const MILLISECOND: u64 = 1_000_000;

pub const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub const fn at(millis: u64) -> SimTime {
    SimTime::from_nanos(millis * MILLISECOND)
}

/// A numbered message with a declared size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Word {
    pub value: u64,
    pub bytes: u64,
}

impl Message for Word {
    fn kinds() -> Vec<Cow<'static, str>> {
        vec!["word".into()]
    }

    fn kind(&self) -> usize {
        0
    }

    fn size(&self) -> u64 {
        self.bytes
    }
}

/// A request to a [`Talker`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Order {
    /// Send `count` messages with consecutive values, starting at `first`.
    Say { to: NodeId, first: u64, count: u64, bytes: u64 },
    /// Block for this many milliseconds, then send a message.
    WorkAndSay(u64, NodeId),
    /// Reply to the client.
    Answer,
}

/// The service that accepts an [`Order`].
pub struct Orders;

impl Service for Orders {
    const NAME: &'static str = "orders";
    type Op = Order;
    type Ret = u64;
    type Item = u64;
}

/// An event that a [`Talker`] logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Heard {
    Word { from: NodeId, value: u64 },
    Disconnect { peer: NodeId },
}

/// Entries of (time in nanoseconds, receiver, event).
pub type Log = Rc<RefCell<Vec<(u64, NodeId, Heard)>>>;

/// The params of a [`Talker`]. They can make it echo messages, or send a value after a disconnect.
#[derive(Default)]
pub struct TalkerParams {
    pub log: Log,
    pub echo: bool,
    pub reconnect: Option<u64>,
}

#[derive(Serialize)]
pub struct Talker {
    #[serde(skip)]
    params: Rc<TalkerParams>,
}

impl Talker {
    fn note(&self, ctx: &Context<'_, Self>, heard: Heard) {
        let now = ctx.monotonic_clock().as_nanos() as u64;
        self.params.log.borrow_mut().push((now, ctx.me(), heard));
    }
}

impl Node for Talker {
    type Service = Orders;
    type Message = Word;
    type Timer = ();
    type Params = Rc<TalkerParams>;

    fn boot(_: &mut Context<'_, Self>, params: &Rc<TalkerParams>) -> Self {
        Talker { params: params.clone() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, word: Word) {
        self.note(ctx, Heard::Word { from, value: word.value });
        if self.params.echo && word.value < 1_000_000 {
            ctx.send(from, Word { value: word.value + 1_000_000, bytes: word.bytes });
        }
    }

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, order: Order) {
        match order {
            Order::Say { to, first, count, bytes } => {
                for value in first..first + count {
                    ctx.send(to, Word { value, bytes });
                }
            }
            Order::WorkAndSay(millis, to) => {
                ctx.busy(ms(millis));
                ctx.send(to, Word { value: 0, bytes: 10 });
            }
            Order::Answer => ctx.reply(id, 0),
        }
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        self.note(ctx, Heard::Disconnect { peer });
        if let Some(value) = self.params.reconnect {
            ctx.send(peer, Word { value, bytes: 10 });
        }
    }
}

/// A client that sends one request.
pub struct Asker;

impl Workload<Orders> for Asker {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<(&Order, &Outcome<u64>)>,
        _: &mut Rng,
    ) -> Next<Order> {
        match last {
            None => Next::Invoke(Order::Answer, Target::Host(client.members[0])),
            Some(_) => Next::Done,
        }
    }
}

/// A simulation of [`Talker`] nodes.
pub struct World {
    pub sim: Simulation<Talker>,
    pub log: Log,
}

impl World {
    /// Creates `count` hosts that boot together, with reliable links and a latency of 1 ms.
    pub fn new(count: u32, tune: impl FnOnce(&mut Config)) -> World {
        World::with_params(count, TalkerParams::default(), tune)
    }

    pub fn with_params(count: u32, params: TalkerParams, tune: impl FnOnce(&mut Config)) -> World {
        let log = params.log.clone();
        let mut config = Config::new(5, count);
        config.boot_spread = Duration::ZERO;
        config.network.everywhere =
            LinkConfig { latency: Distribution::Constant(MILLISECOND), ..LinkConfig::default() };
        tune(&mut config);
        World { sim: Simulation::new(config, Rc::new(params)), log }
    }

    /// Like [`World::new`], with the stream transport.
    pub fn of_streams(count: u32, tune: impl FnOnce(&mut Config)) -> World {
        World::new(count, |config| {
            config.network.transport = Transport::Stream;
            tune(config);
        })
    }

    /// Runs until `millis`.
    pub fn stop_at(&mut self, millis: u64) -> &mut Simulation<Talker> {
        self.sim.wake_at(at(millis), 0);
        assert_eq!(self.sim.run(at(millis)), Stop::Wake(0), "{:?}", self.sim.violations());
        &mut self.sim
    }

    /// Submits an [`Order::Say`] to `from` at `millis`.
    pub fn say(
        &mut self,
        millis: u64,
        (from, to): (NodeId, NodeId),
        first: u64,
        count: u64,
        bytes: u64,
    ) -> &mut Self {
        let order = Order::Say { to, first, count, bytes };
        assert!(self.stop_at(millis).submit(from, order).is_some(), "{from} is down");
        self
    }

    pub fn inject(&mut self, millis: u64, fault: KernelFault) -> HoldId {
        self.stop_at(millis).inject(fault).expect("the fault must take effect")
    }

    pub fn release(&mut self, millis: u64, hold: HoldId) {
        self.stop_at(millis).release(hold);
    }

    /// Runs until `millis` and drains the log.
    pub fn heard(&mut self, millis: u64) -> Vec<(u64, NodeId, Heard)> {
        self.stop_at(millis);
        self.log.take()
    }

    /// Like [`World::heard`], as text: `6ms n2 has 1` for a message, `7ms n2 loses n1` for a
    /// disconnect. Fractional milliseconds are shown as microseconds.
    pub fn log_lines(&mut self, millis: u64) -> Vec<String> {
        let lines = self.heard(millis).into_iter().map(|(nanos, host, heard)| {
            let when = match nanos % MILLISECOND {
                0 => format!("{}ms", nanos / MILLISECOND),
                _ => format!("{}us", nanos / 1_000),
            };
            match heard {
                Heard::Word { value, .. } => format!("{when} {host} has {value}"),
                Heard::Disconnect { peer } => format!("{when} {host} loses {peer}"),
            }
        });
        lines.collect()
    }

    /// Like [`World::heard`], but returns only the values that `host` received.
    pub fn values(&mut self, millis: u64, host: NodeId) -> Vec<u64> {
        let heard = self.heard(millis).into_iter().filter(|(_, who, _)| *who == host);
        let words = heard.filter_map(|(_, _, heard)| match heard {
            Heard::Word { value, .. } => Some(value),
            Heard::Disconnect { .. } => None,
        });
        words.collect()
    }

    /// Asserts that the outcome counters add up to the number of messages.
    pub fn assert_fates(&self) {
        let messages = self.sim.messages();
        let fates = messages.delivered
            + messages.lost
            + messages.cut
            + messages.queue_dropped
            + messages.undecodable
            + messages.host_down
            + messages.in_flight_at_end;
        assert_eq!(messages.sent + messages.duplicated, fates, "{messages:?}");
    }
}
