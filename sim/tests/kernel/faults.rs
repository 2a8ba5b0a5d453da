//! Injecting, releasing and healing faults.

use seedbed_sim::control::{
    HoldId, KernelFault, LinkFilter, MessageAction, MessageRule, Shaping, UNSYNCED_DATA_LOST,
};
use seedbed_sim::{CrashModel, Distribution, NodeId, Probability};

use crate::kernel::puppet::{N1, N2, N3, Word, World, obey, word};

/// Creates three hosts that forward each submitted number. n1 sends to n2, and the others send to
/// n1.
fn senders() -> World {
    World::obeying(3, |ctx, me, order| ctx.send(if me == N1 { N2 } else { N1 }, word(order)))
}

fn inject(world: &mut World, millis: u64, fault: KernelFault) -> HoldId {
    world.stop_at(millis).inject(fault).expect("the fault takes effect")
}

#[test]
fn cut_drops_messages_in_one_direction() {
    let mut world = senders();
    world.order_at(5, N1, 1);
    let hold = inject(&mut world, 5, KernelFault::Cut(vec![(N1, N2)].into()));
    assert!(world.sim.network().is_cut(N1, N2) && !world.sim.network().is_cut(N2, N1));
    world.order_at(10, N1, 2).order_at(10, N2, 3);
    assert_eq!(world.seen(20), ["6ms n2 has 1 of n1", "11ms n1 has 3 of n2"]);
    world.sim.release(hold);
    world.order_at(30, N1, 4);
    assert_eq!(world.seen(40), ["31ms n2 has 4 of n1"]);
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.cut, messages.delivered), (4, 1, 3));
}

/// The state of the link when the handler calls `send` does not matter.
#[test]
fn gated_message_uses_the_link_state_at_departure() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.disk().append("log", b"x").unwrap();
        ctx.sync();
        ctx.send(N2, word(1));
    });
    world.order_at(5, N1, 0);
    inject(&mut world, 10, KernelFault::Cut(vec![(N1, N2)].into()));
    assert_eq!(world.seen(40), Vec::<String>::new());
    assert_eq!(world.sim.messages().cut, 1);
}

/// On release, the messages leave in order, each with its own latency.
#[test]
fn clog_queues_messages_until_released() {
    let mut world = World::tuned(
        3,
        |config| {
            let slow = seedbed_sim::control::LinkConfig {
                latency: Distribution::Constant(7_000_000),
                ..config.network.everywhere.clone()
            };
            config.network.links = vec![(vec![(N3, N1)].into(), slow)];
        },
        obey(|ctx, me, order| ctx.send(if me == N1 { N2 } else { N1 }, word(order))),
    );
    let first = inject(&mut world, 5, KernelFault::Clog(vec![(N1, N2), (N3, N1)].into()));
    let second = inject(&mut world, 5, KernelFault::Clog(vec![(N1, N2)].into()));
    world.order_at(10, N1, 1).order_at(11, N3, 2).order_at(12, N1, 3).order_at(13, N2, 4);
    assert_eq!(world.seen(20), ["14ms n1 has 4 of n2"]);
    assert_eq!(world.sim.messages().in_flight_at_end, 3);
    world.stop_at(30).release(first);
    assert_eq!(world.seen(49), ["37ms n1 has 2 of n3"]);
    world.stop_at(50).release(second);
    assert_eq!(world.seen(60), ["51ms n2 has 1 of n1", "51ms n2 has 3 of n1"]);
    let messages = world.sim.messages();
    assert_eq!((messages.in_flight_at_end, messages.delivered), (0, 4));
}

#[test]
fn link_recovers_when_its_last_cut_is_released() {
    let mut world = senders();
    let first = inject(&mut world, 5, KernelFault::Cut(vec![(N1, N2), (N2, N1)].into()));
    let second = inject(&mut world, 6, KernelFault::Cut(vec![(N1, N2)].into()));
    world.sim.release(first);
    world.sim.release(first);
    assert!(world.sim.network().is_cut(N1, N2) && !world.sim.network().is_cut(N2, N1));
    world.sim.release(second);
    assert!(!world.sim.network().is_cut(N1, N2));
    world.order_at(10, N1, 1);
    assert_eq!(world.seen(20), ["11ms n2 has 1 of n1"]);
}

/// The heal ends cuts, clogs, shaping, message rules and pauses, and restarts crashed hosts.
/// Releasing a hold afterwards has no effect.
#[test]
fn heal_ends_every_hold() {
    let mut world = senders();
    let always = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let rule =
        MessageRule { from: vec![], to: vec![], kind: None, nth: 1, action: MessageAction::Lose };
    let holds = [
        inject(&mut world, 5, KernelFault::Cut(vec![(N1, N2)].into())),
        inject(&mut world, 5, KernelFault::Clog(vec![(N1, N2), (N2, N1)].into())),
        inject(&mut world, 5, KernelFault::Shape(vec![(N3, N1)].into(), always)),
        inject(&mut world, 5, KernelFault::Pause(N1)),
        inject(&mut world, 5, KernelFault::Crash(N3, Some(CrashModel::Strict))),
    ];
    world.order_at(10, N2, 1);
    inject(&mut world, 11, KernelFault::Message(rule));
    world.stop_at(20).heal();
    world.order_at(30, N1, 2).order_at(30, N2, 3).order_at(30, N3, 4);
    let expected = [
        "21ms n1 has 1 of n2",
        "31ms n2 has 2 of n1",
        "31ms n1 has 3 of n2",
        "31ms n1 has 4 of n3",
    ];
    assert_eq!(world.seen(40), expected);
    let before = world.sim.digest();
    for hold in holds {
        world.sim.release(hold);
    }
    assert_eq!(world.sim.digest(), before);
}

#[test]
fn release_frees_only_the_targets_of_that_hold() {
    let mut world = senders();
    let lossy = || Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let cut = inject(&mut world, 5, KernelFault::Cut(vec![(N1, N2), (N3, N1)].into()));
    let shape = inject(&mut world, 5, KernelFault::Shape(vec![(N3, N1)].into(), lossy()));
    let other = inject(&mut world, 5, KernelFault::Shape(vec![(N2, N1)].into(), lossy()));
    let pause = inject(&mut world, 5, KernelFault::Pause(N3));
    inject(&mut world, 5, KernelFault::Crash(N2, Some(CrashModel::Strict)));
    assert!(world.sim.free_links_of(cut, &mut LinkFilter::new(vec![(N3, N1), (N1, N3)].into())));
    assert!(
        !world.sim.free_links_of(cut, &mut LinkFilter::new(vec![(N3, N1), (N1, N3)].into())),
        "the link is already free"
    );
    world.sim.release(shape);
    world.sim.release(pause);
    assert!(
        !world.sim.is_paused(N3)
            && !world.sim.network().is_cut(N3, N1)
            && world.sim.network().is_cut(N1, N2)
    );
    world.order_at(10, N3, 1);
    assert_eq!(world.seen(15), ["11ms n1 has 1 of n3"]);
    assert!(!world.sim.is_up(N2));
    assert!(world.sim.restart(N2));
    world.order_at(20, N2, 2);
    assert_eq!(world.seen(30), Vec::<String>::new(), "n2's link must still lose every message");
    assert_eq!(world.sim.messages().lost, 1);
    world.sim.release(other);
    world.sim.release(cut);
    world.order_at(40, N2, 3).order_at(40, N1, 4);
    assert_eq!(world.seen(50), ["41ms n1 has 3 of n2", "41ms n2 has 4 of n1"]);
}

#[test]
fn single_links_of_a_cut_or_clog_can_be_freed() {
    let mut world = senders();
    let cut = inject(&mut world, 5, KernelFault::Cut(vec![(N1, N2), (N3, N1)].into()));
    let clog = inject(&mut world, 5, KernelFault::Clog(vec![(N2, N1)].into()));
    world.order_at(6, N2, 1);
    assert!(world.sim.free_links_of(clog, &mut LinkFilter::new(vec![(N2, N1)].into())));
    assert!(world.sim.free_links_of(cut, &mut LinkFilter::new(vec![(N3, N1)].into())));
    assert!(!world.sim.free_links_of(cut, &mut LinkFilter::new(vec![(N3, N1)].into())));
    assert!(world.sim.network().is_cut(N1, N2) && !world.sim.network().is_cut(N3, N1));
    assert_eq!(world.seen(20), ["7ms n1 has 1 of n2"]);
}

/// Releasing the hold of the first crash does not end a second crash.
#[test]
fn restart_ends_the_hold_of_a_crash() {
    let mut world = senders();
    let hold = inject(&mut world, 5, KernelFault::Crash(N1, Some(CrashModel::Strict)));
    assert!(world.sim.restart(N1));
    world.until(6);
    inject(&mut world, 7, KernelFault::Crash(N1, Some(CrashModel::Strict)));
    world.sim.release(hold);
    world.until(10);
    assert!(!world.sim.is_up(N1));
    assert_eq!(world.sim.milestones().index_of(UNSYNCED_DATA_LOST), Some(1));
}

fn run_with_rule(
    from: &[NodeId],
    to: &[NodeId],
    kind: Option<u16>,
    nth: u64,
    action: MessageAction,
) -> Vec<String> {
    let mut world = World::obeying(3, |ctx, me, order| {
        let to = if me == N1 { N2 } else { N1 };
        ctx.send(to, Word { kind: (order % 2) as u8, value: order });
    });
    let rule = MessageRule { from: from.to_vec(), to: to.to_vec(), kind, nth, action };
    let hold = inject(&mut world, 1, KernelFault::Message(rule));
    for order in 0..4 {
        assert_eq!(world.sim.network().rule_met(hold), order > 2, "before order {order}");
        world.order_at(10 * (order + 1), N1, order);
        world.order_at(10 * (order + 1), N3, 10 + order).until(10 * (order + 1));
    }
    world.until(100);
    assert!(world.sim.network().rule_met(hold));
    world.log.take().into_iter().filter(|line| !line.contains("n1 has")).collect()
}

/// A rule selects the nth message that matches its sender, receiver and kind.
#[test]
fn rule_loses_delays_or_duplicates_one_message() {
    let lose = MessageAction::Lose;
    let usual = ["11ms n2 has 0 of n1", "21ms n2 has 1 of n1"];
    for lost in [
        run_with_rule(&[N1], &[N2], None, 3, lose),
        run_with_rule(&[N1], &[], Some(0), 2, lose),
        run_with_rule(&[], &[N2, N3], None, 3, lose),
    ] {
        assert_eq!(lost, [usual[0], usual[1], "41ms n2 has 3 of n1"]);
    }
    let late = MessageAction::Delay(15_000_000);
    assert_eq!(
        run_with_rule(&[N1], &[N2], None, 3, late),
        [usual[0], usual[1], "41ms n2 has 3 of n1", "46ms n2 has 2 of n1"]
    );
    let twice = run_with_rule(&[N1], &[N2], None, 3, MessageAction::Duplicate);
    assert_eq!(twice.iter().filter(|line| line.ends_with("has 2 of n1")).count(), 2);
    assert_eq!(twice.len(), 5);
}

/// The duplicates count as in flight and arrive after the release.
#[test]
fn clog_queues_duplicates() {
    let mut world = senders();
    let double = Shaping { duplicate: Probability::ALWAYS, ..Shaping::default() };
    inject(&mut world, 5, KernelFault::Shape(vec![(N1, N2)].into(), double));
    let hold = inject(&mut world, 5, KernelFault::Clog(vec![(N1, N2)].into()));
    world.order_at(10, N1, 1);
    assert_eq!(world.seen(20), Vec::<String>::new());
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.duplicated, messages.in_flight_at_end), (1, 1, 2));
    world.sim.release(hold);
    let seen = world.seen(30);
    assert_eq!(seen.len(), 2, "{seen:?}");
    assert!(seen.iter().all(|line| line.ends_with("n2 has 1 of n1")), "{seen:?}");
    assert_eq!(world.sim.messages().delivered, 2);
}

/// Two rules that select the same message both apply.
#[test]
fn delay_rule_also_delays_the_duplicate() {
    let mut world = senders();
    let rule = |action| {
        KernelFault::Message(MessageRule { from: vec![], to: vec![], kind: None, nth: 1, action })
    };
    inject(&mut world, 5, rule(MessageAction::Duplicate));
    inject(&mut world, 5, rule(MessageAction::Delay(20_000_000)));
    world.order_at(10, N1, 1);
    assert_eq!(world.seen(29), Vec::<String>::new());
    let seen = world.seen(40);
    assert_eq!(seen.len(), 2, "{seen:?}");
    assert!(seen.contains(&"31ms n2 has 1 of n1".to_owned()), "{seen:?}");
}

#[test]
fn shaping_delays_messages_sent_while_it_is_active() {
    let mut world = senders();
    let delay = Distribution::Constant(20_000_000);
    let slow = Shaping { delay, ..Shaping::default() };
    let hold = inject(&mut world, 5, KernelFault::Shape(vec![(N1, N2)].into(), slow));
    world.order_at(10, N1, 1).order_at(10, N2, 2);
    world.stop_at(12).release(hold);
    world.order_at(13, N1, 3);
    let expected = ["11ms n1 has 2 of n2", "14ms n2 has 3 of n1", "31ms n2 has 1 of n1"];
    assert_eq!(world.seen(40), expected);
}

/// Client messages are never duplicated.
#[test]
fn duplication_on_client_links_has_no_effect() {
    let mut world = senders();
    let client = NodeId::client(0);
    let double = Shaping { duplicate: Probability::ALWAYS, ..Shaping::default() };
    let both = Shaping { loss: Probability::ALWAYS, ..double.clone() };
    let sim = world.stop_at(5);
    assert_eq!(
        sim.inject(KernelFault::Shape(vec![(client, N1), (N1, client)].into(), double.clone())),
        None
    );
    assert!(sim.inject(KernelFault::Shape(vec![(client, N1), (N1, N2)].into(), double)).is_some());
    assert!(sim.inject(KernelFault::Shape(vec![(client, N1)].into(), both)).is_some());
}

/// The hosts of the core run and can reach each other. All message rules end.
#[test]
fn heal_core_keeps_faults_outside_the_core() {
    let n4 = NodeId::host(3);
    let n5 = NodeId::host(4);
    let mut world = World::obeying(5, |ctx, _, order| ctx.broadcast(word(order)));
    let all = [N1, N2, N3, n4, n5];
    let every_link = || -> Vec<(NodeId, NodeId)> {
        let pairs = all.iter().flat_map(|from| all.iter().map(move |to| (*from, *to)));
        pairs.filter(|(from, to)| from != to).collect()
    };
    let always = Shaping { loss: Probability::ALWAYS, ..Shaping::default() };
    let rule =
        MessageRule { from: vec![], to: vec![], kind: None, nth: 1, action: MessageAction::Lose };
    inject(&mut world, 5, KernelFault::Cut(every_link().into()));
    inject(&mut world, 5, KernelFault::Clog(every_link().into()));
    inject(&mut world, 5, KernelFault::CutKinds(every_link().into(), vec![0]));
    inject(&mut world, 5, KernelFault::Shape(every_link().into(), always));
    inject(&mut world, 5, KernelFault::Crash(N2, None));
    inject(&mut world, 5, KernelFault::Pause(N3));
    inject(&mut world, 5, KernelFault::Crash(n4, None));
    inject(&mut world, 5, KernelFault::Pause(n5));
    inject(&mut world, 5, KernelFault::Message(rule));
    world.stop_at(20).heal_core(&[N1, N2, N3]);
    world.order_at(30, N1, 1).order_at(31, N2, 2).order_at(32, N3, 3);
    let expected = [
        "31ms n2 has 1 of n1",
        "31ms n3 has 1 of n1",
        "32ms n1 has 2 of n2",
        "32ms n3 has 2 of n2",
        "33ms n1 has 3 of n3",
        "33ms n2 has 3 of n3",
    ];
    assert_eq!(world.seen(100), expected);
    assert!(!world.sim.is_up(n4) && world.sim.is_up(n5) && world.sim.is_paused(n5));
    assert!(
        world.sim.network().is_cut(N1, n4)
            && world.sim.network().is_cut(n5, N1)
            && !world.sim.network().is_cut(N1, N2)
    );
    // A full heal ends the remaining faults.
    world.sim.heal();
    world.order_at(120, n4, 4);
    assert_eq!(world.seen(130).iter().filter(|line| line.contains("has 4 of n4")).count(), 4);
}

/// The choice of core changes the digest even if no fault is active.
#[test]
fn choice_of_core_changes_the_digest() {
    let digest = |core: &[NodeId]| {
        let mut world = senders();
        world.stop_at(20).heal_core(core);
        world.order_at(30, N1, 1).seen(40);
        world.sim.digest()
    };
    assert_eq!(digest(&[N1, N2]), digest(&[N1, N2]));
    assert_ne!(digest(&[N1, N2]), digest(&[N1, N3]));
}
