//! Invariants: their observations, and how the kernel reports violations.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{KernelFault, NODE_PANICKED, Stop};
use seedbed_sim::{Answer, CrashModel, Cursor, Observation, View, Watch, violation};

use crate::kernel::puppet::{Event, FINGERPRINTED, N1, N2, Puppet, World, at, ms, obey, word};
use crate::kernel::spy::spy;

fn all() -> Watch {
    Watch::HANDLED
        | Watch::SENT
        | Watch::REPLIED
        | Watch::DELIVERED
        | Watch::DURABLE
        | Watch::BOOTED
        | Watch::CRASHED
}

fn describe(seen: &Observation<'_, Puppet>, world: &View<'_, Puppet>) -> String {
    let what = match seen {
        Observation::Handled { host, node } => format!("{host} handled: {}", node.state),
        Observation::Sent { from, to, message } => format!("{from} to {to}: {}", message.value),
        Observation::Replied { host, answer: Answer::Done(ret), .. } => {
            format!("{host} replied {ret}")
        }
        Observation::Delivered { host, item } => format!("{host} delivered {item}"),
        Observation::Durable { host } => {
            format!("{host} durable: {:?}", world.durable(*host).len("log"))
        }
        Observation::Booted { host, node } => format!("{host} booted: {}", node.state),
        Observation::Crashed { host } => {
            assert!(world.node(*host).is_none());
            format!("{host} crashed: {:?}", world.disk(*host).len("log"))
        }
        _ => "something else".to_owned(),
    };
    format!("{}ms {what}", world.now().nanos() / 1_000_000)
}

/// Invariants observe the node right after the handler returns. They observe deliveries when the
/// busy time ends, and outputs when the preceding sync completes.
#[test]
fn each_observation_is_reported_at_its_time() {
    let mut world = World::new(2, |state, ctx, event| {
        if let Event::Asked { id, op } = event {
            *state = op;
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
            ctx.send(N2, word(1));
            ctx.send(N1, word(2));
            ctx.deliver(3);
            ctx.reply(id, 4);
            ctx.busy(ms(2));
        }
    });
    let observed = Rc::new(RefCell::new(Vec::new()));
    let out = observed.clone();
    let watcher = spy("watcher", all(), move |seen, world| {
        out.borrow_mut().push(describe(seen, world));
        Ok(())
    });
    world.sim.set_invariants(vec![watcher]);
    world.until(1);
    let booted = ["0ms n1 booted: 0", "0ms n1 handled: 0", "0ms n2 booted: 0", "0ms n2 handled: 0"];
    assert_eq!(observed.take(), booted);
    world.order_at(5, N1, 9).until(40);
    assert_eq!(
        observed.take(),
        [
            "5ms n1 handled: 9",
            "7ms n1 delivered 3",
            "17ms n1 durable: Some(1)",
            "17ms n1 to n2: 1",
            "17ms n1 to n1: 2",
            "17ms n1 replied 4",
            "17ms n1 handled: 9",
            "18ms n2 handled: 0",
        ]
    );
    world.order_at(50, N1, 8);
    world.stop_at(55).inject(KernelFault::Crash(N1, Some(CrashModel::Strict))).unwrap();
    world.sim.restart(N1);
    world.until(60);
    assert_eq!(
        observed.take(),
        [
            "50ms n1 handled: 8",
            "52ms n1 delivered 3",
            "55ms n1 crashed: Some(1)",
            "55ms n1 booted: 0",
            "55ms n1 handled: 0",
        ]
    );
}

/// Fingerprints are compared per host, and the first step after a boot is always observed. A node
/// without a fingerprint is observed after every step.
#[test]
fn invariants_skip_steps_with_an_unchanged_fingerprint() {
    let mut world = World::new(2, |state, _, event| match event {
        Event::Asked { op, .. } => *state = op,
        _ => *state = FINGERPRINTED,
    });
    let observed = Rc::new(RefCell::new(Vec::new()));
    let out = observed.clone();
    world.sim.set_invariants(vec![spy::<Puppet>("watcher", Watch::HANDLED, move |seen, world| {
        if let Observation::Handled { host, node } = seen {
            let millis = world.now().nanos() / 1_000_000;
            out.borrow_mut().push(format!("{millis}ms {host} {}", node.state & !FINGERPRINTED));
        }
        Ok(())
    })]);
    world.until(1);
    assert_eq!(observed.take(), ["0ms n1 0", "0ms n2 0"]);
    for (millis, host, state) in
        [(5, N1, 1), (6, N1, 1), (7, N2, 1), (8, N1, 0), (9, N1, 0), (10, N2, 1)]
    {
        world.order_at(millis, host, FINGERPRINTED | state);
    }
    world.until(11);
    assert_eq!(observed.take(), ["5ms n1 1", "7ms n2 1", "8ms n1 0"]);
    world.stop_at(12).inject(KernelFault::Crash(N1, None)).unwrap();
    world.sim.restart(N1);
    world.until(13);
    assert_eq!(
        observed.take(),
        ["12ms n1 0"],
        "a boot must be observed despite an equal fingerprint"
    );
    world.order_at(14, N1, 3).order_at(15, N1, 3).until(16);
    assert_eq!(
        observed.take(),
        ["14ms n1 3", "15ms n1 3"],
        "steps without a fingerprint must be observed"
    );
}

/// A cursor returns only the changes since its last use.
#[test]
fn view_exposes_current_and_durable_disk_contents() {
    let mut world = World::obeying(2, |ctx, _, order| match order {
        0 => {
            ctx.disk().append("log", b"abcd").unwrap();
            ctx.sync();
        }
        1 => ctx.disk().append("log", b"ef").unwrap(),
        _ => ctx.disk().truncate("log", 3).unwrap(),
    });
    let mut cursor = Cursor::default();
    let mut changed = |world: &World| {
        let changes = world.sim.view().durable(N1).changed_since("log", &mut cursor);
        (changes.keep, changes.new.to_vec())
    };
    world.order_at(5, N1, 0).until(20);
    assert_eq!(changed(&world), (0, b"abcd".to_vec()));
    assert_eq!(changed(&world).1, b"");
    world.order_at(21, N1, 1).until(22);
    let view = world.sim.view();
    assert_eq!(view.disk(N1).read("log").unwrap(), &b"abcdef"[..]);
    assert_eq!(view.durable(N1).read("log").unwrap(), &b"abcd"[..]);
    world.order_at(30, N1, 2).until(31);
    assert_eq!(changed(&world).1, b"");
}

/// The run stops after the first event that violates an invariant. It reports all violations of
/// that event.
#[test]
fn violations_of_one_event_are_reported_in_declaration_order() {
    let mut world = World::obeying(2, |ctx, _, order| {
        ctx.send(N2, word(order));
        ctx.set_timer(1, ms(1));
    });
    let on = |name, watch, number: u64| {
        spy::<Puppet>(name, watch, move |seen, world| match seen {
            Observation::Handled { host: N1, .. } if world.now() >= at(5) => violation("handled"),
            Observation::Sent { message, .. } if message.value == number => violation("sent"),
            _ => Ok(()),
        })
    };
    world.sim.set_invariants(vec![
        on("late", Watch::SENT, 1),
        on("never", Watch::SENT, 2),
        on("early", Watch::HANDLED, 0),
        on("early-too", Watch::HANDLED | Watch::SENT, 1),
    ]);
    world.order_at(5, N1, 1);
    assert_eq!(world.sim.run(at(50)), Stop::Violation);
    let found = world.sim.violations();
    let names: Vec<_> = found.iter().map(|found| &*found.property).collect();
    assert_eq!(names, ["late", "early", "early-too"]);
    assert!(found.iter().all(|found| found.time == at(5) && found.event == world.sim.events()));
    assert_eq!(found[0].message, "sent");
    assert_eq!(world.log.take(), Vec::<String>::new(), "the run must stop at the violation");
}

#[test]
fn keep_going_reports_each_property_once() {
    let mut world = World::obeying(2, |ctx, _, order| ctx.send(N2, word(order)));
    world.sim.set_invariants(vec![
        spy::<Puppet>("odd", Watch::SENT, |seen, _| match seen {
            Observation::Sent { message, .. } if message.value % 2 == 1 => violation("odd"),
            _ => Ok(()),
        }),
        spy::<Puppet>("large", Watch::SENT, |seen, _| match seen {
            Observation::Sent { message, .. } if message.value > 2 => violation("large"),
            _ => Ok(()),
        }),
    ]);
    world.sim.keep_going();
    for order in 1..=4 {
        world.sim.run(at(order));
        world.sim.submit(N1, order).unwrap();
        let stop = world.sim.run(at(order));
        let is_new = order == 1 || order == 3;
        assert_eq!(stop == Stop::Violation, is_new, "{order}: {stop:?}");
    }
    let names: Vec<_> = world.sim.violations().iter().map(|found| &*found.property).collect();
    assert_eq!(names, ["odd", "large"]);
}

/// The violation names the host, and the run cannot continue.
#[test]
fn handler_panic_is_a_violation() {
    let mut world = World::obeying(3, |ctx, _, order| {
        ctx.send(N1, word(1));
        assert!(order != 1, "order {order} is invalid");
    });
    world.order_at(5, N2, 0).order_at(6, N2, 1);
    assert_eq!(world.sim.run(at(50)), Stop::Violation);
    let found = &world.sim.violations()[0];
    assert_eq!(found.property, NODE_PANICKED);
    assert_eq!(found.message, "a handler of n2 panicked: order 1 is invalid");
    assert_eq!(found.time, at(6));
    assert_eq!(world.sim.run(at(50)), Stop::Idle);
    assert_eq!(world.sim.violations().len(), 1);
}

#[test]
fn boot_panic_is_a_violation() {
    let mut world = World::new(2, |_, ctx, _| assert!(ctx.me() != N2, "boot failed"));
    assert_eq!(world.sim.run(at(50)), Stop::Violation);
    assert_eq!(world.sim.violations()[0].message, "a handler of n2 panicked: boot failed");
}

#[test]
fn invariants_do_not_change_the_digest() {
    let play = |watched: bool| {
        let mut world = World::tuned(
            3,
            |_| {},
            obey(|ctx, _, order| {
                ctx.broadcast(word(order));
                ctx.deliver(order);
            }),
        );
        if watched {
            world.sim.set_invariants(vec![spy("all", all(), |_, _| Ok(()))]);
        }
        world.order_at(5, N1, 1).order_at(6, N2, 2).until(50);
        world.print()
    };
    assert_eq!(play(true), play(false));
}

/// Arrivals include messages to self, but not dropped messages.
#[test]
fn arrivals_are_observed_before_the_handler_runs() {
    let mut world = World::new(2, |state, ctx, event| match event {
        Event::Asked { op, .. } => {
            ctx.send(N2, word(op));
            ctx.send(N1, word(op + 1));
        }
        Event::Word { .. } => *state += 1,
        _ => {}
    });
    let observed = Rc::new(RefCell::new(Vec::new()));
    let out = observed.clone();
    let watcher = spy::<Puppet>("watcher", Watch::RECEIVED, move |seen, world| {
        if let Observation::Received { from, to, message } = seen {
            let before = world.node(*to).unwrap().state;
            out.borrow_mut().push((*from, *to, message.value, before));
        }
        Ok(())
    });
    world.sim.set_invariants(vec![watcher]);
    world.order_at(5, N1, 7).until(50);
    world.stop_at(60).inject(KernelFault::Cut(vec![(N1, N2)].into())).unwrap();
    world.order_at(61, N1, 8).until(100);
    let mut observed = observed.take();
    observed.sort_unstable();
    assert_eq!(observed, [(N1, N1, 8, 0), (N1, N1, 9, 1), (N1, N2, 7, 0)]);
}

/// A fault disturbs a host if it targets the host or at least half of its links.
#[test]
fn fault_marks_only_affected_hosts_as_disturbed() {
    let disturbed = |fault: KernelFault| {
        let mut world = World::new(4, |_, _, _| {});
        world.stop_at(5).inject(fault).unwrap();
        world.until(10);
        let view = world.sim.view();
        let hosts = view.members().iter().copied();
        hosts.filter(|host| view.was_disturbed(*host)).collect::<Vec<_>>()
    };
    let [n3, n4] = [2, 3].map(seedbed_sim::NodeId::host);
    assert_eq!(disturbed(KernelFault::Pause(N2)), [N2]);
    assert_eq!(disturbed(KernelFault::Crash(n3, None)), [n3]);
    let to_and_from = |host| {
        let others = [N1, N2, n3, n4].into_iter().filter(move |other| *other != host);
        others.flat_map(move |other| [(host, other), (other, host)]).collect::<Vec<_>>()
    };
    assert_eq!(disturbed(KernelFault::Clog(to_and_from(n4).into())), [n4]);
    let halves = [N1, N2].into_iter().flat_map(|one| [(one, n3), (n3, one), (one, n4), (n4, one)]);
    assert_eq!(disturbed(KernelFault::Cut(halves.collect::<Vec<_>>().into())), [N1, N2, n3, n4]);
}
