//! Steps: the order and timing of a handler's effects.

use seedbed_sim::Distribution;
use seedbed_sim::control::{Condition, Stop};

use crate::kernel::puppet::{Event, N1, N2, N3, World, at, ms, obey, spread, word};

#[test]
fn effects_are_applied_in_program_order() {
    let mut world = World::obeying(3, |ctx, _, _| {
        ctx.send(N2, word(1));
        ctx.set_timer(1, ms(1));
        ctx.broadcast(word(2));
        ctx.send(N2, word(3));
    });
    world.order_at(5, N1, 0);
    assert_eq!(
        world.seen(20),
        [
            "6ms n2 has 1 of n1",
            "6ms n1 timer 1",
            "6ms n2 has 2 of n1",
            "6ms n3 has 2 of n1",
            "6ms n2 has 3 of n1",
        ]
    );
}

#[test]
fn read_sees_an_unsynced_write() {
    let mut world = World::new(1, |state, ctx, event| {
        if let Event::Asked { .. } = event {
            ctx.disk().append("log", b"ab").unwrap();
            *state = ctx.disk().read("log").unwrap().len() as u64;
        }
    });
    world.order_at(1, N1, 0).until(2);
    assert_eq!(world.sim.view().node(N1).unwrap().state, 2);
    assert_eq!(world.sim.view().disk(N1).len("log"), Some(2));
    assert_eq!(world.sim.view().durable(N1).len("log"), None);
}

/// Outputs leave when the busy time ends. The host handles no event until then.
#[test]
fn busy_time_delays_outputs_and_incoming_messages() {
    let mut world = World::new(2, |_, ctx, event| match event {
        Event::Asked { op: 0, .. } => {
            ctx.send(N2, word(1));
            ctx.busy(ms(3));
            ctx.busy(ms(2));
            ctx.set_timer(1, ms(1));
        }
        Event::Asked { op, .. } => ctx.send(N1, word(op)),
        Event::Boot | Event::Word { .. } | Event::Timer(_) => {}
    });
    world.order_at(10, N1, 0).order_at(11, N2, 2).order_at(12, N2, 3);
    assert_eq!(
        world.seen(50),
        ["15ms n1 has 2 of n2", "15ms n1 has 3 of n2", "16ms n2 has 1 of n1", "16ms n1 timer 1",]
    );
}

/// The step's outputs leave first, even if the arriving message was sent before the step began.
#[test]
fn step_ends_before_a_simultaneous_arrival_is_handled() {
    let mut world = World::new(2, |_, ctx, event| match event {
        Event::Asked { op: 0, .. } => {
            ctx.busy(ms(1));
            ctx.send(N1, word(7));
            ctx.send(N2, word(8));
        }
        Event::Asked { .. } => ctx.send(N1, word(1)),
        Event::Word { value: 1, .. } => ctx.send(N2, word(9)),
        Event::Boot | Event::Word { .. } | Event::Timer(_) => {}
    });
    world.order_at(10, N2, 1).order_at(10, N1, 0);
    assert_eq!(
        world.seen(50),
        [
            "11ms n1 has 1 of n2",
            "11ms n1 has 7 of n1",
            "12ms n2 has 8 of n1",
            "12ms n2 has 9 of n1",
        ]
    );
    assert_eq!(world.sim.messages().delivered, 3);
}

#[test]
fn each_busy_step_delays_the_rest_of_the_inbox() {
    let mut world = World::new(2, |_, ctx, event| match event {
        Event::Asked { .. } => (1..=3).for_each(|value| ctx.send(N2, word(value))),
        Event::Word { .. } => ctx.busy(ms(5)),
        Event::Boot | Event::Timer(_) => {}
    });
    world.order_at(0, N1, 0);
    assert_eq!(world.seen(50), ["1ms n2 has 1 of n1", "6ms n2 has 2 of n1", "11ms n2 has 3 of n1"]);
}

#[test]
fn read_latency_counts_as_busy_time() {
    let mut world = World::tuned(
        2,
        |config| config.hosts[0].disk.read = Distribution::Constant(2_000_000),
        obey(|ctx, _, order| match order {
            0 => ctx.disk().append("log", b"x").unwrap(),
            _ => {
                ctx.disk().read("log").unwrap();
                ctx.disk().read("log").unwrap();
                ctx.send(N2, word(1));
            }
        }),
    );
    world.order_at(1, N1, 0).order_at(10, N1, 1);
    assert_eq!(world.seen(30), ["15ms n2 has 1 of n1"]);
}

#[test]
fn simultaneous_events_run_in_creation_order() {
    let mut world = World::obeying(3, |ctx, me, _| {
        let others: Vec<_> = ctx.peers().collect();
        for peer in others.into_iter().rev() {
            ctx.send(peer, word(me.index() as u64));
        }
    });
    world.order_at(1, N3, 0).order_at(1, N1, 0).order_at(1, N2, 0);
    assert_eq!(
        world.seen(9),
        [
            "2ms n2 has 2 of n3",
            "2ms n1 has 2 of n3",
            "2ms n3 has 0 of n1",
            "2ms n2 has 0 of n1",
            "2ms n3 has 1 of n2",
            "2ms n1 has 1 of n2",
        ]
    );
}

#[test]
fn idle_time_produces_no_events() {
    let mut world = World::obeying(2, |ctx, _, _| ctx.set_timer(1, ms(3_600_000)));
    world.order_at(1, N1, 0).until(2);
    let before = world.sim.events();
    assert_eq!(world.sim.run(at(3_600_000)), Stop::Until);
    assert_eq!(world.sim.events(), before);
    assert_eq!(world.seen(3_700_000), ["3600001ms n1 timer 1"]);
    assert_eq!(world.sim.run(at(u64::MAX / 1_000_000)), Stop::Idle);
}

/// The message has no latency, is not counted and draws no random word. It does change the digest.
#[test]
fn message_to_self_bypasses_the_network() {
    let play = |own: Option<u64>| {
        let mut world = World::tuned(
            2,
            |config| config.network.everywhere.latency = spread(),
            obey(move |ctx, _, _| {
                if let Some(value) = own {
                    ctx.send(N1, word(value));
                }
                ctx.send(N2, word(1));
            }),
        );
        let sent = world.sim.watch(Condition::Sent { kind: Some(0), count: 2 });
        world.order_at(5, N1, 0);
        let seen = world.seen(100);
        world.sim.unwatch(sent);
        (seen, world.sim.messages(), world.sim.digest())
    };
    let (seen, messages, digest) = play(Some(5));
    let (seen_without, messages_without, _) = play(None);
    assert_eq!(seen[0], "5ms n1 has 5 of n1");
    assert_eq!(seen[1..], seen_without, "the other message must keep its latency");
    assert_eq!(messages, messages_without);
    assert_eq!((messages.sent, messages.delivered), (1, 1));
    assert_ne!(digest, play(Some(6)).2);
}

#[test]
fn sending_to_a_client_or_unknown_host_is_a_violation() {
    for to in [crate::kernel::puppet::C1, seedbed_sim::NodeId::host(2)] {
        let mut world = World::obeying(2, move |ctx, _, _| ctx.send(to, word(1)));
        world.order_at(1, N1, 0);
        assert_eq!(world.sim.run(at(9)), Stop::Violation);
        let message = &world.sim.violations()[0].message;
        assert!(message.contains(&format!("n1 sends to {to}")), "{message}");
    }
}
