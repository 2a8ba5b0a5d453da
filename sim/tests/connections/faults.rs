//! Network faults on connections.

use seedbed_sim::control::{Capacity, KernelFault, MessageAction, MessageRule, Shaping, Transport};
use seedbed_sim::runtime::net::ConnectionCalls;
use seedbed_sim::{NodeId, Probability};

use crate::connections::world::{N1, N2, PORT, SILENCE, Word, World, ms, word};

fn cut(from: NodeId, to: NodeId) -> KernelFault {
    KernelFault::Cut(vec![(from, to)].into())
}

fn first_message(action: MessageAction) -> KernelFault {
    KernelFault::Message(MessageRule { from: vec![], to: vec![], kind: None, nth: 1, action })
}

#[test]
fn a_loss_delays_only_its_own_connection() {
    let mut world = World::new();
    world.inject(0, first_message(MessageAction::Lose));
    let (one, other) = (world.connect(0), world.connect(5));
    world.at(10, N1, move |ctx| {
        ConnectionCalls::of(ctx).send_on(one.client, word(1));
        ConnectionCalls::of(ctx).send_on(one.client, word(2));
        ConnectionCalls::of(ctx).send_on(other.client, word(3));
        ctx.send(N2, word(4));
    });
    let expected =
        ["11ms n2 reads 3", "11ms n2 receives 4", "211ms n2 reads 1", "211ms n2 reads 2"];
    assert_eq!(world.log(1_000), expected);
}

#[test]
fn only_datagrams_are_duplicated() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    let ends = world.connect(0);
    let twice = Shaping { duplicate: Probability::ALWAYS, ..Shaping::default() };
    world.inject(5, KernelFault::Shape(vec![(N1, N2)].into(), twice));
    world.send(10, N1, ends.client, 1);
    world.at(20, N1, |ctx| ctx.send_datagram(N2, word(2)));
    let log = world.log(100);
    let texts: Vec<&str> = log.iter().map(|line| &line[5..]).collect();
    assert_eq!(texts, ["n2 reads 1", "n2 receives 2", "n2 receives 2"]);
}

#[test]
fn a_lost_handshake_is_repeated_until_it_times_out() {
    let connect = |heal_ms| {
        let mut world = World::tuned(|config| config.network.timeouts.dead_link = ms(2_000));
        let lossy = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
        let hold = world.inject(0, KernelFault::Shape(vec![(N2, N1)].into(), lossy));
        world.at(10, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
        world.release(heal_ms, hold);
        (world.log(60_000), world.sim.network().connection_count())
    };
    assert_eq!(connect(1_000), (vec!["1001ms n1 connected".into(), "1002ms n2 accepts".into()], 1));
    assert_eq!(connect(3_000), (vec!["2010ms n1 TimedOut".into()], 0));
}

#[test]
fn an_idle_connection_survives_any_cut_unless_it_has_keepalive() {
    let mut world = World::new();
    let (plain, probing) = (world.connect(0), world.connect(5));
    world.at(9, N2, move |ctx| ConnectionCalls::of(ctx).set_keepalive(probing.server, true));
    let hold = world.inject(10, cut(N1, N2));
    world.release(500_000, hold);
    assert_eq!(world.log(600_000), ["10010ms n2 TimedOut"]);
    world.send(600_000, N1, plain.client, 1);
    world.send(600_010, N1, probing.client, 2);
    assert_eq!(world.log(700_000), ["600001ms n2 reads 1", "600012ms n1 Reset"]);
}

#[test]
fn a_cut_delays_a_message_until_the_sender_times_out() {
    let send = |heal_ms| {
        let mut world = World::new();
        let ends = world.connect(0);
        let hold = world.inject(5, cut(N1, N2));
        world.send(1_000, N1, ends.client, 1);
        world.release(heal_ms, hold);
        world.log(60_000)
    };
    assert_eq!(send(10_999), ["11000ms n2 reads 1"]);
    assert_eq!(send(11_001), ["11000ms n1 TimedOut"]);
}

#[test]
fn a_sender_times_out_if_acknowledgements_cannot_return() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.inject(5, cut(N2, N1));
    world.send(10, N1, ends.client, 1);
    assert_eq!(world.log(60_000), ["11ms n2 reads 1", "10010ms n1 TimedOut"]);
}

#[test]
fn a_cut_loses_a_reset_and_a_clog_delays_it() {
    let abort = |fault| {
        let mut world = World::new();
        let ends = world.connect(0);
        let hold = world.inject(5, fault);
        world.at(10, N1, move |ctx| ConnectionCalls::of(ctx).abort(ends.client));
        world.release(30_000, hold);
        world.log(60_000)
    };
    assert_eq!(abort(cut(N1, N2)), SILENCE);
    assert_eq!(abort(KernelFault::Clog(vec![(N1, N2)].into())), ["30001ms n2 Reset"]);
}

/// Each message takes 1 ms, and the link's queue holds none.
#[test]
fn connections_take_turns_on_a_full_link() {
    let mut world = World::new();
    let (one, other) = (world.connect(0), world.connect(5));
    let capacity = Capacity { bandwidth: Some(1_000_000), queue: Some(0), ..Capacity::default() };
    world.inject(9, KernelFault::Throttle(vec![(N1, N2)].into(), capacity));
    world.at(10, N1, move |ctx| {
        for value in 1..=6 {
            let connection = if value <= 4 { one.client } else { other.client };
            ConnectionCalls::of(ctx).send_on(connection, Word { value, bytes: 125 });
        }
    });
    let order = (12..).zip([1, 2, 5, 3, 6, 4]);
    let expected: Vec<_> = order.map(|(at, value)| format!("{at}ms n2 reads {value}")).collect();
    assert_eq!(world.log(100), expected);
}
