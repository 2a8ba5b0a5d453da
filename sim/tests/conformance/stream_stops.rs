//! Streams of a host that stops gracefully: its sent messages still arrive.

use seedbed_sim::control::{Capacity, KernelFault, MessageAction, MessageRule, Transport};

use crate::conformance::talker::{N1, N2, World};
use crate::kernel::puppet::{self, obey, word};

/// The peer receives all messages and then the disconnect. Messages in flight to the stopped host
/// are lost.
#[test]
fn messages_sent_before_a_stop_arrive() {
    for end in [KernelFault::Stop(N1), KernelFault::Leave(N1)] {
        let mut world = World::of_streams(2, |_| {});
        world.say(10, (N1, N2), 1, 2, 10).say(10, (N2, N1), 7, 1, 10);
        world.stop_at(10).inject(end);
        assert!(!world.sim.is_up(N1));
        let expected = ["11ms n2 has 1", "11ms n2 has 2", "11ms n2 loses n1"];
        assert_eq!(world.log_lines(50), expected);
        assert_eq!(world.sim.messages().host_down, 1);
        // n1 is down, so it refuses the new connection.
        world.say(60, (N2, N1), 8, 1, 10);
        assert_eq!(world.log_lines(1_000), ["62ms n2 loses n1"]);
        world.assert_fates();
    }
}

/// The message waits for a sync. It leaves when the sync completes, just as the host goes down.
#[test]
fn messages_drained_by_a_stop_arrive() {
    let streams = Transport::Stream;
    let mut world = puppet::World::tuned(
        2,
        |config| config.network.transport = streams,
        obey(|ctx, _, order| {
            ctx.disk().append("log", b"it").unwrap();
            ctx.sync();
            ctx.send(N2, word(order));
        }),
    );
    world.order_at(10, N1, 1);
    world.stop_at(11).inject(KernelFault::Leave(N1));
    assert_eq!(world.seen(100), ["21ms n2 has 1 of n1"]);
    assert!(!world.sim.is_up(N1));
}

/// As in TCP, retransmission continues after the process exits.
#[test]
fn lost_messages_are_retransmitted_after_a_stop() {
    let mut world = World::of_streams(2, |_| {});
    let (from, to, action) = (vec![], vec![], MessageAction::Lose);
    world.inject(0, KernelFault::Message(MessageRule { from, to, kind: None, nth: 1, action }));
    world.say(10, (N1, N2), 1, 2, 10);
    world.inject(11, KernelFault::Stop(N1));
    assert_eq!(world.log_lines(1_000), ["211ms n2 has 1", "211ms n2 has 2", "211ms n2 loses n1"]);
    world.assert_fates();
}

/// The disconnect arrives after all messages, including those that still wait for queue space.
#[test]
fn buffered_messages_are_sent_after_a_stop() {
    let mut world = World::of_streams(2, |config| {
        config.network.everywhere.capacity =
            Capacity { bandwidth: Some(1_000_000), queue: Some(250), ..Capacity::default() };
    });
    world.say(10, (N1, N2), 0, 5, 125);
    world.inject(10, KernelFault::Stop(N1));
    let mut expected: Vec<_> =
        (0..5).map(|value| format!("{}ms n2 has {value}", 12 + value)).collect();
    expected.push("16ms n2 loses n1".into());
    assert_eq!(world.log_lines(1_000), expected);
    world.assert_fates();
}

/// A restarted host opens a new stream. The peer receives one disconnect for each closed stream.
#[test]
fn messages_after_a_restart_arrive_after_those_of_the_old_stream() {
    let mut world = World::of_streams(2, |_| {});
    let clog = world.inject(5, KernelFault::Clog(vec![(N1, N2)].into()));
    for value in 0..2 {
        let then = 10 + 50 * value;
        world.say(then, (N1, N2), value, 1, 10);
        let stop = world.inject(then, KernelFault::Stop(N1));
        world.release(then + 10, stop);
        // This message uses the closed stream and is lost.
        world.say(then + 20, (N2, N1), 7, 1, 10);
    }
    world.say(110, (N1, N2), 2, 1, 10).release(200, clog);
    let expected = [
        "201ms n2 has 0",
        "201ms n2 loses n1",
        "201ms n2 has 1",
        "201ms n2 loses n1",
        "201ms n2 has 2",
    ];
    assert_eq!(world.log_lines(1_000), expected);
    world.say(1_000, (N2, N1), 8, 1, 10);
    assert_eq!(world.log_lines(2_000), ["1001ms n1 has 8"]);
    assert_eq!(world.sim.messages().lost, 2);
    world.assert_fates();
}

/// A stopped host's stream loses its pending messages if a cut reaches the `dead_link` timeout. It
/// also loses them if the host restarts and then loses power.
#[test]
fn a_long_cut_or_a_power_failure_ends_a_lingering_stream() {
    let cut = || KernelFault::Cut(vec![(N1, N2)].into());
    let mut world = World::of_streams(2, |_| {});
    world.inject(5, cut());
    world.say(10, (N1, N2), 1, 1, 10);
    world.inject(10, KernelFault::Stop(N1));
    assert_eq!(world.log_lines(60_000), ["10010ms n2 loses n1"]);
    assert_eq!(world.sim.messages().cut, 1);
    world.assert_fates();

    let mut world = World::of_streams(2, |_| {});
    let hold = world.inject(5, cut());
    world.say(10, (N1, N2), 1, 1, 10);
    let stop = world.inject(10, KernelFault::Stop(N1));
    world.release(20, stop);
    world.inject(30, KernelFault::Crash(N1, None));
    world.release(40, hold);
    assert_eq!(world.log_lines(60_000), ["10010ms n2 loses n1"]);
    world.assert_fates();
}
