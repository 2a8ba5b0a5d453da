//! `Node::TRANSPORT` in a simulation, in an enclosing node and in the harness.

use seedbed_sim::control::Simulation;
use seedbed_sim::runtime::net::{
    CONNECTION_WINDOW, ConnectionCalls, ConnectionError, ConnectionEvent, ConnectionId,
};
use seedbed_sim::testing::{Effect, NetworkCall, NodeHarness};
use seedbed_sim::{
    Context, Embedded, Embeds, Message, Never, Node, NodeId, Probability, SimTime, TransportNeeds,
};
use serde::{Deserialize, Serialize};

use crate::connections::world::{N1, N2, PORT, Word, World, config, word};

const NOTHING: u8 = 0;
const STREAMS: u8 = TransportNeeds::STREAMS.bits();
const CONNECTIONS: u8 = TransportNeeds::CONNECTIONS.bits();

/// n1 sends 20 messages, on a connection if its params say so.
#[derive(Serialize)]
struct Counter<const NEEDS: u8> {
    received: Vec<u64>,
    connection: Option<ConnectionId>,
}

impl<const NEEDS: u8> Node for Counter<NEEDS> {
    type Service = ();
    type Message = Word;
    type Timer = Never;
    type Params = bool;
    const TRANSPORT: TransportNeeds = TransportNeeds::from_bits_retain(NEEDS);

    fn boot(ctx: &mut Context<'_, Self>, &connects: &bool) -> Self {
        let connection =
            (connects && ctx.me() == N1).then(|| ConnectionCalls::of(ctx).connect(N2, PORT));
        for value in 0..20 {
            match connection {
                Some(connection) => ConnectionCalls::of(ctx).send_on(connection, word(value)),
                None if ctx.me() == N1 => ctx.send(N2, word(value)),
                None => {}
            }
        }
        if connects {
            ConnectionCalls::of(ctx).listen(PORT);
        }
        Counter { received: Vec::new(), connection }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, word: Word) {
        self.received.push(word.value);
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        id: ConnectionId,
        event: ConnectionEvent<Word>,
    ) {
        match event {
            ConnectionEvent::Message(word) => self.received.push(word.value),
            ConnectionEvent::EndOfStream => ConnectionCalls::of(ctx).close(id),
            _ => {}
        }
    }
}

/// Adds 90 bytes to each message.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Envelope(Word);

impl Message for Envelope {
    fn kinds() -> Vec<std::borrow::Cow<'static, str>> {
        Word::kinds()
    }

    fn kind(&self) -> usize {
        0
    }

    fn size(&self) -> u64 {
        self.0.bytes + 90
    }
}

/// Embeds a [`Counter`], and has a connection of its own.
#[derive(Serialize)]
struct Outer<const NEEDS: u8> {
    inner: Embedded<Counter<CONNECTIONS>>,
    own_events: usize,
    room_after_boot: Option<u64>,
}

impl<const NEEDS: u8> Embeds<Counter<CONNECTIONS>> for Outer<NEEDS> {
    fn message(word: Word) -> Envelope {
        Envelope(word)
    }

    fn timer(timer: Never) -> Never {
        timer
    }

    fn inner(envelope: &Envelope) -> Option<&Word> {
        Some(&envelope.0)
    }
}

impl<const NEEDS: u8> Node for Outer<NEEDS> {
    type Service = ();
    type Message = Envelope;
    type Timer = Never;
    type Params = ();
    const TRANSPORT: TransportNeeds = TransportNeeds::from_bits_retain(NEEDS);

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        let (inner, _) = Embedded::<Counter<CONNECTIONS>>::boot(ctx, "counter", &true);
        ConnectionCalls::of(ctx).listen(PORT + 1);
        let me = ctx.me();
        let own = ConnectionCalls::of(ctx).connect(me, PORT + 1);
        ConnectionCalls::of(ctx).send_on(own, Envelope(word(99)));
        let room_after_boot =
            inner.connection.map(|connection| ConnectionCalls::of(ctx).room(connection));
        Outer { inner, own_events: 0, room_after_boot }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Envelope) {}

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        id: ConnectionId,
        event: ConnectionEvent<Envelope>,
    ) {
        if self.inner.connection_event(ctx, id, &event).is_none() {
            self.own_events += 1;
        }
    }
}

fn run_lossy<N: Node>(params: N::Params) -> Simulation<N> {
    let mut config = config();
    config.network.everywhere.loss = Probability::from_ratio(1, 4);
    let mut sim = Simulation::new(config, params);
    sim.run(SimTime::MAX);
    sim
}

#[test]
fn a_node_that_needs_streams_gets_them_on_a_datagram_network() {
    let all: Vec<u64> = (0..20).collect();
    assert_eq!(run_lossy::<Counter<STREAMS>>(false).view().node(N2).unwrap().received, all);
    assert_ne!(run_lossy::<Counter<NOTHING>>(false).view().node(N2).unwrap().received, all);
}

#[test]
fn an_undeclared_need_is_explained() {
    let sim = run_lossy::<Counter<NOTHING>>(true);
    assert!(sim.violations()[0].message.contains("= TransportNeeds::CONNECTIONS;"));
    let sim = run_lossy::<Outer<NOTHING>>(());
    assert!(sim.violations()[0].message.contains("the embedded protocol `counter` needs"));
}

#[test]
fn an_embedded_protocol_gets_only_the_events_of_its_own_connections() {
    let sim = run_lossy::<Outer<CONNECTIONS>>(());
    let view = sim.view();
    let [client, server] = [N1, N2].map(|host| view.node(host).unwrap());
    assert_eq!(server.inner.received, (0..20).collect::<Vec<u64>>());
    assert_eq!([client.own_events, server.own_events], [3, 3]);
    assert_eq!(client.room_after_boot, Some(CONNECTION_WINDOW - 20 * 100));
}

#[test]
#[should_panic(expected = "it supports only datagrams")]
fn a_scheduled_run_refuses_connections() {
    World::new().sim.schedule_mut().begin();
}

#[test]
fn the_harness_returns_calls_and_delivers_events() {
    let mut harness = NodeHarness::<Counter<CONNECTIONS>>::new(N1, 2, true, 0);
    let effects = harness.boot();
    let connection = harness.node().connection.unwrap();
    assert!(matches!(effects[0], Effect::Network(NetworkCall::Connect { .. })));
    assert_eq!(effects[1], Effect::Network(NetworkCall::Send { connection, message: word(0) }));
    harness.connection(connection, ConnectionEvent::Failed(ConnectionError::Refused));
    assert_eq!(harness.step(|_, ctx| ConnectionCalls::of(ctx).send_on(connection, word(1))), []);

    assert!(harness.accept(N2, PORT + 1).is_none());
    let (accepted, _) = harness.accept(N2, PORT).unwrap();
    let effects = harness.connection(accepted, ConnectionEvent::EndOfStream);
    assert_eq!(effects, [Effect::Network(NetworkCall::Close(accepted))]);
}
