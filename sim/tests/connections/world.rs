//! A simulation whose nodes run closures from the test, and log their events.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::control::{Config, HoldId, KernelFault, Simulation, Stop};
use seedbed_sim::runtime::net::{ConnectionCalls, ConnectionEvent, ConnectionId};
use seedbed_sim::{
    Context, DiskError, Distribution, Message, Never, Node, NodeId, OpId, Service, SimTime,
    TransportNeeds,
};
use serde::{Deserialize, Serialize};

pub const N1: NodeId = NodeId::host(0);
pub const N2: NodeId = NodeId::host(1);

/// Every node listens on this port.
pub const PORT: u16 = 80;

pub const SILENCE: [&str; 0] = [];

pub const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// A numbered message with a declared size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Word {
    pub value: u64,
    pub bytes: u64,
}

pub fn word(value: u64) -> Word {
    Word { value, bytes: 10 }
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

/// A service whose only operation starts a step.
pub struct Poke;

impl Service for Poke {
    const NAME: &'static str = "poke";
    type Op = ();
    type Ret = ();
    type Item = Never;
}

type Handler = Box<dyn FnOnce(&mut Context<'_, Peer>)>;

/// The state that the test shares with all nodes.
#[derive(Default)]
pub struct Script {
    step: Cell<Option<Handler>>,
    log: RefCell<Vec<String>>,
    accepted: Cell<Option<ConnectionId>>,
}

#[derive(Serialize)]
pub struct Peer {
    #[serde(skip)]
    script: Rc<Script>,
}

impl Peer {
    fn log(&self, ctx: &Context<'_, Self>, text: &str) {
        let line = format!("{}ms {} {text}", ctx.monotonic_clock().as_millis(), ctx.me());
        self.script.log.borrow_mut().push(line);
    }
}

impl Node for Peer {
    type Service = Poke;
    type Message = Word;
    type Timer = Never;
    type Params = Rc<Script>;
    const TRANSPORT: TransportNeeds = TransportNeeds::CONNECTIONS.union(TransportNeeds::DATAGRAMS);

    fn boot(ctx: &mut Context<'_, Self>, script: &Rc<Script>) -> Self {
        ConnectionCalls::of(ctx).listen(PORT);
        Peer { script: script.clone() }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, _: OpId, (): ()) {
        self.script.step.take().expect("a step")(ctx);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, word: Word) {
        self.log(ctx, &format!("receives {}", word.value));
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        id: ConnectionId,
        event: ConnectionEvent<Word>,
    ) {
        let text = match event {
            ConnectionEvent::Accepted { from, port } => {
                assert_eq!((ConnectionCalls::of(ctx).peer_of(id), port), (Some(from), PORT));
                self.script.accepted.set(Some(id));
                "accepts".to_owned()
            }
            ConnectionEvent::Connected => "connected".to_owned(),
            ConnectionEvent::Message(word) => format!("reads {}", word.value),
            ConnectionEvent::Writable => "writable".to_owned(),
            ConnectionEvent::EndOfStream => "end".to_owned(),
            ConnectionEvent::Failed(error) => format!("{error:?}"),
        };
        self.log(ctx, &text);
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, _: NodeId) {
        self.log(ctx, "disconnected");
    }

    fn on_disk_error(&mut self, _: &mut Context<'_, Self>, _: DiskError) {}
}

/// The two ends of a connection from n1 to n2.
#[derive(Clone, Copy)]
pub struct Ends {
    pub client: ConnectionId,
    pub server: ConnectionId,
}

/// Two hosts that boot together. A message takes 1 ms, and a sync 10 ms.
pub fn config() -> Config {
    let mut config = Config::new(3, 2);
    config.boot_spread = Duration::ZERO;
    config.network.everywhere.latency = Distribution::Constant(1_000_000);
    for host in &mut config.hosts {
        host.disk.sync = Distribution::Constant(10_000_000);
    }
    config
}

/// Handles all events up to `millis`.
pub fn run_until<N: Node>(sim: &mut Simulation<N>, millis: u64) {
    let until = SimTime::ZERO + ms(millis);
    assert!(until >= sim.now(), "the test goes back in time");
    // The wake-up moves the clock even if no other event is left.
    sim.wake_at(until, 0);
    loop {
        match sim.run(until) {
            Stop::Until | Stop::Idle => return,
            Stop::Wake(_) | Stop::TookEffect(_) => {}
            other => panic!("{other:?}: {:?}", sim.violations()),
        }
    }
}

pub struct World {
    pub sim: Simulation<Peer>,
    script: Rc<Script>,
}

impl World {
    pub fn new() -> World {
        World::tuned(|_| {})
    }

    pub fn tuned(tune: impl FnOnce(&mut Config)) -> World {
        let (mut config, script) = (config(), Rc::<Script>::default());
        tune(&mut config);
        World { sim: Simulation::new(config, script.clone()), script }
    }

    /// Runs `step` as a handler of `host`, and returns its result.
    pub fn at<T: 'static>(
        &mut self,
        millis: u64,
        host: NodeId,
        step: impl FnOnce(&mut Context<'_, Peer>) -> T + 'static,
    ) -> T {
        run_until(&mut self.sim, millis);
        let result = Rc::new(Cell::new(None));
        let slot = result.clone();
        self.script.step.set(Some(Box::new(move |ctx| slot.set(Some(step(ctx))))));
        self.sim.submit(host, ()).expect("a host that is up");
        run_until(&mut self.sim, millis);
        result.take().expect("a host that is ready")
    }

    pub fn send(&mut self, millis: u64, host: NodeId, connection: ConnectionId, value: u64) {
        self.at(millis, host, move |ctx| ConnectionCalls::of(ctx).send_on(connection, word(value)));
    }

    /// Connects n1 to n2, which takes until `millis + 3`. Clears the log.
    pub fn connect(&mut self, millis: u64) -> Ends {
        let client = self.at(millis, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
        self.log(millis + 3);
        Ends { client, server: self.script.accepted.take().expect("an accepted connection") }
    }

    pub fn inject(&mut self, millis: u64, fault: KernelFault) -> HoldId {
        run_until(&mut self.sim, millis);
        self.sim.inject(fault).expect("the fault must take effect")
    }

    pub fn release(&mut self, millis: u64, hold: HoldId) {
        run_until(&mut self.sim, millis);
        self.sim.release(hold);
    }

    /// Runs until `millis` and drains the log.
    pub fn log(&mut self, millis: u64) -> Vec<String> {
        run_until(&mut self.sim, millis);
        self.script.log.take()
    }
}
