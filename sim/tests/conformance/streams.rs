//! Ordered streams: delivery guarantees, breaks and disconnect notifications.

use std::rc::Rc;

use seedbed_sim::control::{
    Capacity, HoldId, KernelFault, LinkConfig, MessageAction, MessageRule, STREAM_BROKEN, Shaping,
    Transport,
};
use seedbed_sim::{CrashModel, Distribution, NodeId, Probability};

use crate::conformance::talker::{
    Heard, MILLISECOND, N1, N2, N3, Order, TalkerParams, World, at, ms,
};

const LINK: (NodeId, NodeId) = (N1, N2);

fn both_ways() -> Vec<(NodeId, NodeId)> {
    vec![(N1, N2), (N2, N1)]
}

/// The stream retransmits the message when the loss fault ends.
#[test]
fn a_lost_message_is_retransmitted_and_blocks_later_messages() {
    let mut world = World::of_streams(3, |_| {});
    let always = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let hold = world.inject(0, KernelFault::Shape(vec![LINK].into(), always));
    world.say(10, LINK, 1, 1, 10).say(11, (N2, N1), 7, 1, 10).say(11, (N1, N3), 8, 1, 10);
    // The transmissions at 10, 210 and 610 ms are lost.
    world.say(500, LINK, 2, 1, 10).release(700, hold);
    world.say(800, LINK, 3, 1, 10);
    let expected =
        ["12ms n1 has 7", "12ms n3 has 8", "701ms n2 has 1", "701ms n2 has 2", "801ms n2 has 3"];
    assert_eq!(world.log_lines(5_000), expected);
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.delivered, messages.lost), (5, 5, 0));
}

#[test]
fn the_retransmission_timeout_doubles_after_each_loss() {
    let mut world = World::of_streams(2, |config| {
        config.network.everywhere.loss = Probability::from_ratio(1, 2);
    });
    for value in 0..40 {
        world.say(value * 20_000, LINK, value, 1, 10);
    }
    let mut late = std::collections::BTreeSet::new();
    for (nanos, _, heard) in world.heard(1_000_000) {
        if matches!(heard, Heard::Word { .. }) {
            late.insert(nanos / MILLISECOND % 20_000);
        }
    }
    let expected = [1, 201, 601, 1_401, 3_001, 6_201, 10_001];
    let late: Vec<u64> = late.into_iter().collect();
    assert!(late.len() >= 4 && expected.starts_with(&late), "{late:?}");
}

/// When a `CutKinds` or `Shape` fault ends, the stream retransmits at once.
#[test]
fn a_heal_ends_the_retransmission_backoff() {
    let always = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let told = |fault: &KernelFault, heal: fn(&mut World, HoldId)| {
        let mut world = World::of_streams(2, |_| {});
        let hold = world.inject(0, fault.clone());
        world.say(5, LINK, 1, 2, 10);
        world.stop_at(6_500);
        heal(&mut world, hold);
        world.log_lines(60_000)
    };
    for fault in [
        KernelFault::CutKinds(both_ways().into(), vec![0]),
        KernelFault::Shape(both_ways().into(), always),
    ] {
        let expected = ["6501ms n2 has 1", "6501ms n2 has 2"];
        assert_eq!(told(&fault, |world, hold| world.sim.release(hold)), expected);
        assert_eq!(told(&fault, |world, _| world.sim.heal_core(&[N1, N2])), expected);
    }
}

#[test]
fn ending_one_of_two_faults_does_not_postpone_the_break() {
    let always = || Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let mut world = World::of_streams(2, |_| {});
    world.inject(0, KernelFault::Shape(vec![LINK].into(), always()));
    let other = world.inject(0, KernelFault::Shape(vec![LINK].into(), always()));
    world.say(5, LINK, 1, 1, 10);
    world.release(6_500, other);
    assert_eq!(world.log_lines(60_000), ["10005ms n1 loses n2", "10005ms n2 loses n1"]);
}

/// The link may have recovered since the last attempt.
#[test]
fn a_stream_tries_once_more_before_it_breaks() {
    let mut world = World::of_streams(2, |config| {
        config.network.timeouts.dead_link = ms(100);
    });
    let rule =
        MessageRule { from: vec![], to: vec![], kind: None, nth: 1, action: MessageAction::Lose };
    world.inject(0, KernelFault::Message(rule));
    world.say(10, LINK, 1, 1, 10);
    assert_eq!(world.log_lines(1_000), ["111ms n2 has 1"]);
    assert_eq!(reached(&world), None);
}

/// A stream message has the same latency as a datagram, unless it waits for an earlier message.
#[test]
fn a_stream_keeps_order_with_the_same_sampled_latencies() {
    let run = |transport: Transport| {
        let mut world = World::new(2, |config| {
            config.network.transport = transport;
            config.network.everywhere.latency =
                Distribution::Uniform { min: MILLISECOND, max: 50 * MILLISECOND };
        });
        for value in 0..300 {
            world.say(value * 10, LINK, value, 1, 10);
        }
        let mut heard: Vec<(u64, u64)> = Vec::new();
        for (nanos, _, it) in world.heard(10_000) {
            if let Heard::Word { value, .. } = it {
                heard.push((value, nanos));
            }
        }
        heard
    };
    let mut datagrams = run(Transport::Datagram);
    assert!(!datagrams.is_sorted(), "some datagrams must be reordered");
    datagrams.sort_unstable();
    let streamed = run(Transport::Stream);
    let mut latest = 0;
    let expected = datagrams.into_iter().map(|(value, nanos)| {
        latest = latest.max(nanos);
        (value, latest)
    });
    assert_eq!(streamed, expected.collect::<Vec<_>>());
}

/// A stream masks loss, corruption, misdirection, duplication and reordering. A fault that only
/// duplicates has no effect.
#[test]
fn a_stream_masks_message_faults() {
    let mut world = World::of_streams(3, |config| {
        let it = &mut config.network.everywhere;
        it.loss = Probability::from_ratio(1, 20);
        it.corrupt = Probability::from_ratio(1, 40);
        it.misdirect = Probability::from_ratio(1, 40);
        it.duplicate = Probability::from_ratio(1, 2);
        it.reorder = Probability::from_ratio(1, 2);
        it.jitter = ms(30);
    });
    let double = Shaping { duplicate: Probability::ALWAYS, ..Shaping::default() };
    assert_eq!(world.sim.inject(KernelFault::Shape(both_ways().into(), double)), None);
    let nth = |nth, action| MessageRule { from: vec![], to: vec![], kind: None, nth, action };
    let doubled = world.inject(0, KernelFault::Message(nth(1, MessageAction::Duplicate)));
    let lost = world.inject(0, KernelFault::Message(nth(3, MessageAction::Lose)));
    world.say(0, LINK, 0, 2_000, 10);
    // The rule drops the third message once, regardless of random loss.
    assert!(world.values(150, N2).len() < 3);
    assert_eq!(world.values(600_000, N2).last(), Some(&1_999));
    assert!(world.sim.network().rule_met(lost) && !world.sim.network().rule_met(doubled));
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.duplicated, messages.delivered), (2_000, 0, 2_000));
    assert_eq!((messages.corrupted, messages.misdirected), (0, 0));
}

/// If a cut link recovers in time, its queued messages are sent and no error is reported.
#[test]
fn a_short_cut_only_delays() {
    let mut world = World::of_streams(2, |_| {});
    world.say(0, LINK, 0, 1, 10);
    let hold = world.inject(10, KernelFault::Cut(both_ways().into()));
    world.say(20, LINK, 1, 3, 10);
    let second = world.inject(5_000, KernelFault::Cut(vec![LINK].into()));
    assert_eq!(world.log_lines(10_000), ["1ms n2 has 0"]);
    world.release(10_001, hold);
    world.release(10_009, second);
    let expected = ["10010ms n2 has 1", "10010ms n2 has 2", "10010ms n2 has 3"];
    assert_eq!(world.log_lines(60_000), expected);
    assert_eq!(world.sim.messages().cut, 0);
    assert_eq!(reached(&world), None);
}

fn reached(world: &World) -> Option<u64> {
    let broken = world.sim.milestones().times().find(|times| times.name == STREAM_BROKEN);
    broken.unwrap().first.map(|time| time.nanos() / MILLISECOND)
}

/// A cut breaks the stream after the `dead_link` timeout. Pending messages are lost, each end
/// receives one disconnect, and the next message opens a new stream.
#[test]
fn a_long_cut_breaks_the_stream() {
    let mut world = World::of_streams(3, |_| {});
    world.say(0, LINK, 0, 1, 10).say(0, (N1, N3), 5, 1, 10);
    let hold = world.inject(10, KernelFault::Cut(vec![LINK].into()));
    world.say(20, LINK, 1, 3, 10).say(20, (N2, N1), 9, 1, 10);
    let expected = ["1ms n2 has 0", "1ms n3 has 5", "21ms n1 has 9"];
    assert_eq!(world.log_lines(10_009), expected);
    assert_eq!(reached(&world), None);
    assert_eq!(world.log_lines(10_020), ["10010ms n1 loses n2", "10010ms n2 loses n1"]);
    assert_eq!(reached(&world), Some(10_010));
    assert_eq!(world.sim.messages().cut, 3);
    world.release(11_000, hold);
    world.say(12_000, LINK, 4, 1, 10).say(12_000, (N2, N1), 6, 1, 10);
    assert_eq!(world.log_lines(60_000), ["12001ms n2 has 4", "12001ms n1 has 6"]);
    world.assert_fates();
}

/// A break drops messages in both directions, even if only one direction is cut.
#[test]
fn a_break_drops_messages_in_flight() {
    let slow = Distribution::Constant(20_000 * MILLISECOND);
    let mut world = World::of_streams(2, |config| {
        let link = LinkConfig { latency: slow, ..config.network.everywhere.clone() };
        config.network.links = vec![(vec![(N2, N1)].into(), link)];
    });
    world.say(0, (N2, N1), 0, 5, 10);
    let hold = world.inject(10, KernelFault::Cut(vec![LINK].into()));
    world.say(12_000, (N2, N1), 5, 1, 10).release(12_000, hold);
    assert_eq!(world.log_lines(20_000), ["10010ms n1 loses n2", "10010ms n2 loses n1"]);
    assert_eq!(world.log_lines(40_000), ["32000ms n1 has 5"], "old messages must not arrive");
    let messages = world.sim.messages();
    assert_eq!((messages.lost, messages.cut, messages.delivered), (5, 0, 1));
}

/// The `dead_link` timeout starts when the stream opens, not when the cut starts.
#[test]
fn a_stream_opened_during_a_cut_gets_the_full_timeout() {
    let mut world = World::of_streams(2, |config| {
        config.network.timeouts.dead_link = ms(500);
    });
    let hold = world.inject(0, KernelFault::Cut(vec![(N2, N1)].into()));
    world.say(300, LINK, 0, 1, 10);
    assert_eq!(world.log_lines(799), ["301ms n2 has 0"]);
    assert_eq!(world.log_lines(810), ["800ms n1 loses n2", "800ms n2 loses n1"]);
    // The new stream is cut for only 100 ms, so it survives.
    world.say(1_000, LINK, 2, 1, 10).release(1_100, hold);
    assert_eq!(world.log_lines(5_000), ["1001ms n2 has 2"]);
}

/// The stream breaks when retransmissions keep failing until the `dead_link` timeout.
#[test]
fn a_link_that_loses_everything_breaks_the_stream() {
    let mut world = World::of_streams(2, |_| {});
    let always = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    world.inject(0, KernelFault::Shape(vec![LINK].into(), always));
    world.say(5, LINK, 0, 2, 10);
    assert_eq!(world.log_lines(30_000), ["10005ms n1 loses n2", "10005ms n2 loses n1"]);
    assert_eq!(world.sim.messages().lost, 2);
    world.assert_fates();
}

/// The clog and the pause both last much longer than `dead_link`.
#[test]
fn clogs_and_pauses_do_not_break_a_stream() {
    let mut world = World::of_streams(2, |config| config.inbox = 2);
    let clog = world.inject(0, KernelFault::Clog(both_ways().into()));
    let pause = world.inject(0, KernelFault::Pause(N2));
    world.say(5, LINK, 0, 5, 10).release(50_000, clog);
    world.release(90_000, pause);
    let expected: Vec<_> = (0..5).map(|value| format!("90000ms n2 has {value}")).collect();
    assert_eq!(world.log_lines(100_000), expected, "a full inbox must not drop stream messages");
}

/// A process crash closes the stream at once. The disconnect follows the messages in flight.
#[test]
fn a_process_crash_is_reported_one_latency_later() {
    let mut world = World::of_streams(3, |config| {
        let slow = Distribution::Constant(30 * MILLISECOND);
        let link = LinkConfig { latency: slow, ..config.network.everywhere.clone() };
        config.network.links =
            vec![(vec![(N2, N1)].into(), link.clone()), (vec![(N1, N2)].into(), link)];
    });
    world.say(0, LINK, 0, 1, 10).say(20, (N2, N1), 1, 1, 10).say(20, LINK, 2, 1, 10);
    assert_eq!(world.log_lines(35), ["30ms n2 has 0"]);
    let hold = world.inject(40, KernelFault::Crash(N2, Some(CrashModel::Process)));
    assert_eq!(reached(&world), Some(40));
    // n1 has not received the disconnect yet. n3 has no stream to n2, so it receives none.
    world.say(60, LINK, 3, 1, 10).release(65, hold);
    world.say(68, (N2, N1), 4, 1, 10).say(75, LINK, 5, 1, 10);
    let expected = ["50ms n1 has 1", "70ms n1 loses n2", "98ms n1 has 4", "105ms n2 has 5"];
    assert_eq!(world.log_lines(1_000), expected);
    let messages = world.sim.messages();
    assert_eq!((messages.lost, messages.host_down, messages.delivered), (1, 1, 4));
    world.assert_fates();
}

/// The disconnect waits until the cut ends or `dead_link` expires.
#[test]
fn a_cut_delays_the_disconnect_after_a_crash() {
    let told = |cut_end: u64| {
        let mut world = World::of_streams(2, |_| {});
        world.say(0, LINK, 0, 1, 10);
        let cut = world.inject(10, KernelFault::Cut(both_ways().into()));
        let crash = world.inject(20, KernelFault::Crash(N2, Some(CrashModel::Process)));
        world.release(30, crash);
        world.release(cut_end, cut);
        world.log_lines(60_000)
    };
    assert_eq!(told(9_000), ["1ms n2 has 0", "9001ms n1 loses n2"]);
    assert_eq!(told(11_000), ["1ms n2 has 0", "10010ms n1 loses n2"]);
}

/// After a power failure, the peer needs a timeout or a message from the rebooted host.
#[test]
fn a_power_failure_is_not_reported_at_once() {
    let told = |speaks: bool| {
        let mut world = World::of_streams(2, |_| {});
        world.say(0, LINK, 0, 1, 10);
        assert_eq!(world.log_lines(10), ["1ms n2 has 0"]);
        let crash = world.inject(20, KernelFault::Crash(N2, None));
        world.release(30, crash);
        world.say(500, (N2, N1), 1, u64::from(speaks), 10);
        world.log_lines(60_000)
    };
    assert_eq!(told(false), ["10020ms n1 loses n2"]);
    assert_eq!(told(true), ["501ms n1 loses n2", "501ms n1 has 1"]);
}

/// Sending to a host whose process is down reports an error one round trip later.
#[test]
fn a_host_that_is_down_refuses_connections() {
    let mut world = World::of_streams(2, |_| {});
    world.inject(0, KernelFault::Crash(N2, Some(CrashModel::Process)));
    world.say(10, LINK, 0, 2, 10);
    assert_eq!(world.log_lines(100), ["12ms n1 loses n2"]);
    let messages = world.sim.messages();
    assert_eq!((messages.host_down, messages.lost), (2, 0));
    assert_eq!(reached(&world), None, "a refused connection must not count as a break");
}

#[test]
fn a_node_can_reconnect_from_on_disconnect() {
    let params = TalkerParams { reconnect: Some(77), ..TalkerParams::default() };
    let mut world = World::with_params(2, params, |config| {
        config.network.transport = Transport::Stream;
    });
    world.say(0, LINK, 0, 1, 10);
    let cut = world.inject(10, KernelFault::Cut(both_ways().into()));
    world.release(10_009, cut);
    world.say(10_020, LINK, 1, 1, 10);
    let cut = world.inject(20_000, KernelFault::Cut(both_ways().into()));
    world.stop_at(30_005);
    world.sim.release(cut);
    let expected = [
        "1ms n2 has 0",
        "10021ms n2 has 1",
        "30000ms n1 loses n2",
        "30000ms n2 loses n1",
        "30006ms n2 has 77",
        "30006ms n1 has 77",
    ];
    assert_eq!(world.log_lines(60_000), expected);
}

/// Messages that the host sends before it handles the disconnect are lost.
#[test]
fn a_disconnect_waits_for_a_busy_or_paused_host() {
    let mut world = World::of_streams(2, |_| {});
    world.say(0, LINK, 0, 1, 10);
    world.inject(10, KernelFault::Cut(vec![LINK].into()));
    world.stop_at(10_005).submit(N1, Order::WorkAndSay(50, N2)).unwrap();
    let pause = world.inject(10_008, KernelFault::Pause(N2));
    world.release(11_000, pause);
    let expected = ["1ms n2 has 0", "10055ms n1 loses n2", "11000ms n2 loses n1"];
    assert_eq!(world.log_lines(60_000), expected);
    assert_eq!(world.sim.messages().lost, 1);
}

#[test]
fn a_datagram_is_never_reported_lost() {
    let mut world = World::new(2, |_| {});
    world.say(0, LINK, 0, 1, 10);
    world.inject(10, KernelFault::Cut(both_ways().into()));
    world.say(11, LINK, 1, 1, 10);
    world.inject(20_000, KernelFault::Crash(N2, None));
    assert_eq!(world.log_lines(60_000), ["1ms n2 has 0"]);
    assert!(world.sim.milestones().times().all(|times| times.name != STREAM_BROKEN));
}

/// A full queue causes backpressure instead of loss.
#[test]
fn a_stream_waits_for_queue_space() {
    let mut world = World::of_streams(2, |config| {
        config.network.everywhere.capacity =
            Capacity { bandwidth: Some(1_000_000), queue: Some(500), ..Capacity::default() };
    });
    world.say(0, LINK, 0, 1_000, 125);
    let seen = world.heard(10_000);
    let expected =
        (0..1_000).map(|value| ((value + 2) * MILLISECOND, N2, Heard::Word { from: N1, value }));
    assert_eq!(seen, expected.collect::<Vec<_>>());
    // A power failure drops the messages that wait for queue space. The link's queue survives.
    world.say(10_000, LINK, 0, 100, 125);
    world.inject(10_002, KernelFault::Crash(N1, None));
    let seen = world.log_lines(30_000);
    assert_eq!(seen[5..], ["10007ms n2 has 5", "20002ms n2 loses n1"]);
    world.assert_fates();
}

/// The digest is reproducible and depends on `dead_link`. Each disconnect counts as an event.
#[test]
fn breaks_are_in_the_digest() {
    let run = |dead_link: u64| {
        let mut world = World::of_streams(2, |config| {
            config.network.timeouts.dead_link = ms(dead_link);
        });
        world.say(0, LINK, 0, 1, 10);
        world.inject(10, KernelFault::Cut(vec![LINK].into()));
        world.stop_at(5_000);
        (world.sim.events(), world.sim.digest())
    };
    assert_eq!(run(100), run(100));
    assert_ne!(run(100).1, run(101).1);
    assert_eq!(run(100).0, run(6_000).0 + 2);
}

#[test]
fn the_node_harness_delivers_disconnects() {
    let params = Rc::new(TalkerParams { reconnect: Some(3), ..TalkerParams::default() });
    let mut harness = seedbed_sim::testing::NodeHarness::<crate::conformance::talker::Talker>::new(
        N1, 2, params, 0,
    );
    harness.boot();
    assert_eq!(harness.disconnect(N2).len(), 1);
    assert_eq!(at(0), harness.now());
}

/// When a clog ends, the stream retransmits the lost message. Message rules must not count it
/// again.
#[test]
fn a_retransmission_after_a_clog_is_not_a_new_message() {
    let mut world = World::of_streams(2, |_| {});
    let rule = |nth| MessageRule {
        from: vec![],
        to: vec![],
        kind: None,
        nth,
        action: MessageAction::Lose,
    };
    world.inject(0, KernelFault::Message(rule(1)));
    let second = world.inject(0, KernelFault::Message(rule(2)));
    world.say(10, LINK, 1, 1, 10);
    let clog = world.inject(50, KernelFault::Clog(vec![LINK].into()));
    world.release(100, clog);
    assert_eq!(world.log_lines(150), ["101ms n2 has 1"]);
    assert!(!world.sim.network().rule_met(second));
    world.say(200, LINK, 2, 1, 10);
    assert_eq!(world.log_lines(1_000), ["401ms n2 has 2"]);
    assert!(world.sim.network().rule_met(second));
}
