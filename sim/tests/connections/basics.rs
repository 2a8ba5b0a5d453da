//! Opening, closing and flow control, without faults.

use seedbed_sim::control::{KernelFault, Transport};
use seedbed_sim::runtime::net::{CONNECTION_WINDOW, ConnectionCalls};

use crate::connections::world::{N1, N2, PORT, SILENCE, Word, World, word};

#[test]
fn messages_wait_for_the_handshake() {
    let mut world = World::new();
    world.at(10, N1, |ctx| {
        let connection = ConnectionCalls::of(ctx).connect(N2, PORT);
        ConnectionCalls::of(ctx).send_on(connection, word(1));
        ConnectionCalls::of(ctx).send_on(connection, word(2));
    });
    let expected = ["12ms n1 connected", "13ms n2 accepts", "13ms n2 reads 1", "13ms n2 reads 2"];
    assert_eq!(world.log(100), expected);
    let counts = world.sim.messages();
    assert_eq!((counts.sent, counts.delivered, counts.bytes), (2, 2, 20));
}

#[test]
fn a_port_without_a_listener_refuses() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(10, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT + 1));
    world.at(20, N2, |ctx| ConnectionCalls::of(ctx).stop_listening(PORT));
    world.at(20, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
    world.send(30, N1, ends.client, 1);
    assert_eq!(world.log(100), ["12ms n1 Refused", "22ms n1 Refused", "31ms n2 reads 1"]);
    assert_eq!(world.sim.network().connection_count(), 1);
}

#[test]
fn closing_a_listener_resets_a_handshake_in_progress() {
    let mut world = World::new();
    world.at(10, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
    world.at(12, N2, |ctx| ConnectionCalls::of(ctx).stop_listening(PORT));
    assert_eq!(world.log(100), ["12ms n1 connected", "14ms n1 Reset"]);
    assert_eq!(world.sim.network().connection_count(), 0);
}

#[test]
fn the_machine_completes_a_handshake_while_its_process_is_paused() {
    let mut world = World::tuned(|config| config.inbox = 0);
    let pause = world.inject(5, KernelFault::Pause(N2));
    let client = world.at(10, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
    world.send(20, N1, client, 1);
    world.release(50_000, pause);
    assert_eq!(
        world.log(60_000),
        ["12ms n1 connected", "50000ms n2 accepts", "50000ms n2 reads 1"]
    );
}

#[test]
fn a_half_closed_connection_carries_the_other_direction() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(10, N1, move |ctx| {
        ConnectionCalls::of(ctx).send_on(ends.client, word(1));
        ConnectionCalls::of(ctx).shutdown(ends.client);
        ConnectionCalls::of(ctx).send_on(ends.client, word(2));
        assert_eq!(ConnectionCalls::of(ctx).room(ends.client), 0);
    });
    world.send(20, N2, ends.server, 3);
    world.at(30, N2, move |ctx| ConnectionCalls::of(ctx).close(ends.server));
    let expected = ["11ms n2 reads 1", "11ms n2 end", "21ms n1 reads 3", "31ms n1 end"];
    assert_eq!(world.log(60_000), expected);
    assert_eq!(world.sim.network().connection_count(), 1);
    world.at(60_000, N1, move |ctx| ConnectionCalls::of(ctx).close(ends.client));
    assert_eq!(world.sim.network().connection_count(), 0);
}

#[test]
fn a_message_to_a_closed_end_gets_a_reset() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(10, N1, move |ctx| ConnectionCalls::of(ctx).close(ends.client));
    world.send(20, N2, ends.server, 1);
    assert_eq!(world.log(100), ["11ms n2 end", "22ms n2 Reset"]);
    assert_eq!(world.sim.network().connection_count(), 0);
}

#[test]
fn a_close_with_unread_messages_resets_the_peer() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(5, N2, move |ctx| ConnectionCalls::of(ctx).set_reading(ends.server, false));
    world.send(10, N1, ends.client, 1);
    world.at(20, N2, move |ctx| ConnectionCalls::of(ctx).close(ends.server));
    assert_eq!(world.log(100), ["21ms n1 Reset"]);
}

#[test]
fn an_abort_follows_the_messages_in_flight() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(5, N2, move |ctx| ConnectionCalls::of(ctx).set_reading(ends.server, false));
    world.at(10, N1, move |ctx| {
        ConnectionCalls::of(ctx).send_on(ends.client, Word { value: 1, bytes: CONNECTION_WINDOW });
        ConnectionCalls::of(ctx).send_on(ends.client, word(2));
        ConnectionCalls::of(ctx).abort(ends.client);
    });
    assert_eq!(world.log(100), ["11ms n2 reads 1", "11ms n2 Reset"], "a failure ends the pause");
    assert_eq!(world.sim.messages().lost, 1);
}

#[test]
fn a_reader_that_pauses_blocks_only_its_own_connection() {
    let mut world = World::new();
    let (slow, other) = (world.connect(0), world.connect(5));
    world.at(9, N2, move |ctx| ConnectionCalls::of(ctx).set_reading(slow.server, false));
    let rooms = world.at(10, N1, move |ctx| {
        let send = |value| {
            ConnectionCalls::of(ctx)
                .send_on(slow.client, Word { value, bytes: CONNECTION_WINDOW / 2 });
            ConnectionCalls::of(ctx).room(slow.client)
        };
        [1, 2, 3].map(send)
    });
    assert_eq!(rooms, [CONNECTION_WINDOW / 2, 0, 0]);
    world.send(20, N1, other.client, 9);
    assert_eq!(world.log(50_000), ["21ms n2 reads 9"]);
    world.at(50_000, N2, move |ctx| ConnectionCalls::of(ctx).set_reading(slow.server, true));
    let mut log = world.log(60_000);
    log.dedup();
    // The third message has waited on the sender, so it needs a round trip.
    let expected = [
        "50000ms n2 reads 1",
        "50000ms n2 reads 2",
        "50001ms n1 writable",
        "50002ms n2 reads 3",
        "50003ms n1 writable",
    ];
    assert_eq!(log, expected);
    assert_eq!(
        world.at(60_000, N1, move |ctx| ConnectionCalls::of(ctx).room(slow.client)),
        CONNECTION_WINDOW
    );
}

#[test]
fn a_host_connects_to_itself_without_the_network() {
    let mut world = World::new();
    world.inject(5, KernelFault::Cut(vec![(N1, N1), (N1, N2)].into()));
    world.at(10, N1, |ctx| {
        let connection = ConnectionCalls::of(ctx).connect(N1, PORT);
        ConnectionCalls::of(ctx).send_on(connection, word(1));
        ConnectionCalls::of(ctx).close(connection);
    });
    assert_eq!(world.log(60_000), ["10ms n1 accepts", "10ms n1 reads 1", "10ms n1 end"]);
    assert_eq!(world.sim.messages().sent, 0);
}

#[test]
fn a_datagram_ignores_the_streams_of_the_run() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    let cut = world.inject(5, KernelFault::Cut(vec![(N1, N2)].into()));
    world.at(10, N1, |ctx| {
        ctx.send(N2, word(1));
        ctx.send_datagram(N2, word(2));
    });
    assert_eq!(world.log(20), SILENCE);
    world.release(20, cut);
    world.at(30, N1, |ctx| ctx.send_datagram(N2, word(3)));
    assert_eq!(world.log(100), ["21ms n2 receives 1", "31ms n2 receives 3"]);
    assert_eq!(world.sim.messages().cut, 1);
}

/// Opens 5,000 connections, of which 1 MiB holds about 1,000.
fn connect_often(port: u16) -> World {
    let mut world = World::tuned(|config| config.limits.memory = 1 << 20);
    for round in 0..100 {
        world.at(round * 20_000, N1, move |ctx| {
            [port; 50].map(|port| ConnectionCalls::of(ctx).connect(N2, port))
        });
    }
    world.log(2_000_000);
    world
}

#[test]
#[should_panic(expected = "Limit(Memory)")]
fn the_memory_limit_counts_open_connections() {
    connect_often(PORT);
}

#[test]
fn failed_connections_free_their_memory() {
    assert_eq!(connect_often(PORT + 1).sim.network().connection_count(), 0);
}
