//! Clients: requests, retries, timeouts and the history.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::control::{
    CLIENT_REPLY_KIND, CLIENT_REQUEST_KIND, Condition, KernelFault, MessageAction, MessageRule,
    Stop,
};
use seedbed_sim::{
    Answer, ClientConfig, ClientView, Context, CrashModel, Distribution, HistoryEvent, Next,
    NodeId, OpId, Outcome, Rng, Target, Workload,
};

use crate::kernel::puppet::{
    Again, C1, Event, N1, N2, N3, Numbers, Once, Puppet, World, at, ms, puppets,
};

type NextFn = dyn FnMut(&ClientView<'_>, Option<Outcome<u64>>) -> Next<u64>;

/// A workload defined by a closure.
struct FnWorkload(Box<NextFn>);

impl<S: Numbers> Workload<S> for FnWorkload {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<(&u64, &Outcome<u64>)>,
        _: &mut Rng,
    ) -> Next<u64> {
        (self.0)(client, last.map(|(_, outcome)| outcome.clone()))
    }
}

/// Creates three hosts and one client that starts at 10 ms. The hosts only call `answer`.
fn client_world<S: Numbers>(
    config: ClientConfig,
    workload: impl FnMut(&ClientView<'_>, Option<Outcome<u64>>) -> Next<u64> + 'static,
    answer: impl Fn(&mut Context<'_, Puppet<S>>, OpId, u64) + 'static,
) -> World<S> {
    let (mut settings, params) = puppets::<S>(3, move |_, ctx, event| {
        if let Event::Asked { id, op } = event {
            answer(ctx, id, op);
        }
    });
    settings.clients = 1;
    let mut world = World::of((settings, params));
    world.sim.add_client(Box::new(FnWorkload(Box::new(workload))), config, at(10));
    world
}

/// A workload that sends one operation to `target`.
fn once(target: Target) -> impl FnMut(&ClientView<'_>, Option<Outcome<u64>>) -> Next<u64> {
    let mut asked = false;
    move |_, _| {
        if std::mem::replace(&mut asked, true) { Next::Done } else { Next::Invoke(1, target) }
    }
}

/// Formats the history, one line per record.
fn history<S: Numbers>(world: &World<S>) -> Vec<String> {
    let history = world.sim.history();
    let lines = history.iter().map(|record| {
        let time = record.time.nanos() / 1_000_000;
        let (op, generation) = (record.op, record.generation);
        match &record.event {
            HistoryEvent::Invoke { op: asked, .. } => {
                format!("{time}ms {op} as {generation} asks {asked}")
            }
            HistoryEvent::Ok(ret) => format!("{time}ms {op} as {generation} ok {ret}"),
            HistoryEvent::Fail => format!("{time}ms {op} as {generation} fail"),
            HistoryEvent::Info => format!("{time}ms {op} as {generation} info"),
        }
    });
    lines.collect()
}

/// The request and the reply cross the network and count as client traffic.
#[test]
fn answered_operation_ends_ok() {
    let mut world =
        client_world::<Once>(ClientConfig::default(), once(Target::Host(N2)), |ctx, id, op| {
            ctx.reply(id, op + 1);
        });
    assert_eq!(world.seen(50), ["11ms n2 asked 1 by c1#1"]);
    assert_eq!(history(&world), ["10ms c1#1 as 0 asks 1", "12ms c1#1 as 0 ok 2"]);
    let messages = world.sim.messages();
    assert_eq!((messages.client_requests, messages.client_replies), (1, 1));
    assert_eq!((messages.sent, messages.delivered), (2, 2));
    assert_eq!(messages.by_kind, [0, 0, 0]);
    assert_eq!(world.sim.operations().ok, 1);
}

/// Rules and conditions can match requests and replies. Client messages are never duplicated.
#[test]
fn client_traffic_has_kinds() {
    let fate = |kind, action| {
        let config = ClientConfig { timeout: ms(30), ..ClientConfig::default() };
        let mut world = client_world::<Once>(config, once(Target::Host(N2)), |ctx, id, op| {
            ctx.reply(id, op + 1);
        });
        let (from, to) = (Vec::new(), Vec::new());
        let rule = MessageRule { from, to, kind: Some(kind), nth: 1, action };
        let hold = world.sim.inject(KernelFault::Message(rule)).unwrap();
        let sent = world.sim.watch(Condition::Sent { kind: Some(kind), count: 1 });
        assert_eq!(world.sim.run(at(100)), Stop::Condition(sent));
        assert!(world.sim.network().rule_met(hold));
        world.until(100);
        history(&world).pop().unwrap_or_default()
    };
    let usual = "12ms c1#1 as 0 ok 2";
    let late = "17ms c1#1 as 0 ok 2";
    for kind in [CLIENT_REQUEST_KIND, CLIENT_REPLY_KIND] {
        assert_eq!(fate(kind, MessageAction::Lose), "40ms c1#1 as 0 info");
        assert_eq!(fate(kind, MessageAction::Delay(5_000_000)), late);
        assert_eq!(fate(kind, MessageAction::Duplicate), usual);
    }
}

/// Each operation starts when the previous operation or wait ends.
#[test]
fn closed_loop_waits_for_replies() {
    let mut step = 0;
    let workload = move |_: &ClientView<'_>, last: Option<Outcome<u64>>| {
        step += 1;
        assert_eq!(last.is_some(), step > 2, "a wait must not count as an operation");
        match step {
            1 => Next::Wait(ms(5)),
            2..=4 => Next::Invoke(step, Target::Host(N1)),
            _ => Next::Done,
        }
    };
    let mut world =
        client_world::<Once>(ClientConfig::default(), workload, |ctx, id, op| ctx.reply(id, op));
    let expected =
        ["16ms n1 asked 2 by c1#1", "18ms n1 asked 3 by c1#2", "20ms n1 asked 4 by c1#3"];
    assert_eq!(world.seen(50), expected);
}

fn open_loop(mean_ns: u64) -> ClientConfig {
    let interval = Some(Distribution::Exponential { mean: mean_ns, min: 0 });
    ClientConfig { interval, ..ClientConfig::default() }
}

/// Returns the intended start and the start delay of each operation, in nanoseconds.
fn starts<S: Numbers>(world: &World<S>) -> Vec<(u64, u64)> {
    let history = world.sim.history();
    let begun = history.iter().filter_map(|record| match record.event {
        HistoryEvent::Invoke { intended, .. } => {
            Some((intended.nanos(), record.time.nanos() - intended.nanos()))
        }
        HistoryEvent::Ok(_) | HistoryEvent::Fail | HistoryEvent::Info => None,
    });
    begun.collect()
}

/// The starts form a Poisson process: 100 operations per second, with exponential gaps.
#[test]
fn open_loop_keeps_its_rate() {
    let ask = |_: &ClientView<'_>, _: Option<Outcome<u64>>| Next::Invoke(1, Target::Any);
    let mut world = client_world::<Once>(open_loop(10_000_000), ask, |ctx, id, _| ctx.reply(id, 0));
    world.until(100_000);
    let starts = starts(&world);
    // Mean 10,000, standard deviation 100.
    assert!((9_600..10_400).contains(&starts.len()), "{}", starts.len());
    let gaps = starts.windows(2).map(|pair| pair[1].0 - pair[0].0);
    let long = gaps.filter(|gap| *gap > 20_000_000).count();
    // The expected share is e^-2: mean 1353, standard deviation 34.
    assert!((1_200..1_500).contains(&long), "{long}");
    assert!(world.sim.view().members().iter().all(|host| world.sim.is_up(*host)));
}

/// A client has at most one outstanding operation. Operations that become due meanwhile start late,
/// and the history records their intended start.
#[test]
fn open_loop_queues_overdue_operations() {
    let ask = |_: &ClientView<'_>, _: Option<Outcome<u64>>| Next::Invoke(1, Target::Host(N1));
    let mut world = client_world::<Once>(open_loop(10_000_000), ask, |ctx, id, _| {
        ctx.busy(ms(28));
        ctx.reply(id, 0);
    });
    world.until(3000);
    let begun = starts(&world);
    // Each operation takes 30 ms, so the client reaches a third of the intended rate.
    assert!((95..101).contains(&begun.len()), "{}", begun.len());
    assert!(begun.last().unwrap().1 > 1_500_000_000, "the client must fall behind schedule");
    assert!(begun.windows(2).all(|pair| pair[0].0 < pair[1].0));
    let mut open = None;
    for record in world.sim.history() {
        match record.event {
            HistoryEvent::Invoke { .. } => assert_eq!(open.replace(record.op), None),
            HistoryEvent::Ok(_) | HistoryEvent::Fail | HistoryEvent::Info => {
                assert_eq!(open.take(), Some(record.op));
            }
        }
    }
    // The operations that have not started at `finish_clients` are never sent.
    world.stop_at(3000);
    world.sim.finish_clients(Vec::new());
    world.until(4000);
    let dropped = world.sim.clients().unsent_operations().count();
    assert!((130..270).contains(&dropped), "{dropped}");
    assert!(world.sim.clients().have_finished());
    assert!(starts(&world).len() <= begun.len() + 1);
}

#[test]
fn open_loop_arrival_does_not_interrupt_a_wait() {
    let times = Rc::new(RefCell::new(0));
    let count = times.clone();
    let workload = move |_: &ClientView<'_>, _: Option<Outcome<u64>>| {
        *count.borrow_mut() += 1;
        Next::Wait(ms(100))
    };
    let mut world = client_world::<Once>(open_loop(1_000_000), workload, |_, _, _| {});
    world.until(1000);
    assert_eq!(*times.borrow(), 10);
}

/// After a timeout, the client starts a new session. It counts a late reply but otherwise ignores
/// it.
#[test]
fn timed_out_operation_ends_info() {
    let mut generations = Vec::new();
    let workload = move |client: &ClientView<'_>, _: Option<Outcome<u64>>| {
        generations.push(client.generation);
        assert_eq!(generations, (0..generations.len() as u32).collect::<Vec<_>>());
        if generations.len() < 3 { Next::Invoke(1, Target::Host(N1)) } else { Next::Done }
    };
    let config = ClientConfig { timeout: ms(100), ..ClientConfig::default() };
    let mut world = client_world::<Once>(config, workload, |ctx, id, _| {
        if id.number == 1 {
            ctx.busy(ms(120));
            ctx.reply(id, 1);
        }
    });
    world.until(500);
    assert_eq!(
        history(&world),
        [
            "10ms c1#1 as 0 asks 1",
            "110ms c1#1 as 0 info",
            "110ms c1#2 as 1 asks 1",
            "210ms c1#2 as 1 info",
        ]
    );
    let operations = world.sim.operations();
    assert_eq!((operations.info, operations.late_replies, operations.ok), (2, 1, 0));
}

/// After a refusal, the client tries the hinted host, or the next host if there is no hint. It
/// remembers the host that replied.
#[test]
fn refusal_redirects_the_client() {
    let mut left = 2;
    let workload = move |_: &ClientView<'_>, _: Option<Outcome<u64>>| {
        left -= 1;
        if left >= 0 { Next::Invoke(1, Target::Leader) } else { Next::Done }
    };
    let mut world = client_world::<Once>(ClientConfig::default(), workload, |ctx, id, _| {
        match ctx.me() == N3 {
            true => ctx.reply(id, 3),
            false => ctx.try_elsewhere(id, (ctx.me() == N1).then_some(N3)),
        }
    });
    let seen = world.seen(200);
    assert!(seen.len() <= 4 && seen.iter().filter(|line| line.contains("n3")).count() == 2);
    assert!(seen.last().unwrap().ends_with("n3 asked 1 by c1#2"), "{seen:?}");
    assert_eq!(world.sim.operations().ok, 2);
}

#[test]
fn operation_fails_if_every_attempt_is_refused() {
    let config = ClientConfig { timeout: ms(100), ..ClientConfig::default() };
    let mut world = client_world::<Once>(config, once(Target::Leader), |ctx, id, _| {
        ctx.try_elsewhere(id, None)
    });
    let seen = world.seen(500);
    assert_eq!(seen.len(), 9, "expected one attempt every 12 ms: {seen:?}");
    for host in [N1, N2, N3] {
        let asks = seen.iter().filter(|line| line.contains(&format!(" {host} "))).count();
        assert!((2..4).contains(&asks));
    }
    assert_eq!(history(&world)[1], "110ms c1#1 as 0 fail");
}

/// Once the outcome of one attempt is unknown, an operation can end only `ok` or `info`.
#[test]
fn operation_never_fails_after_an_unanswered_attempt() {
    let config =
        ClientConfig { timeout: ms(200), attempt_timeout: ms(30), ..ClientConfig::default() };
    let first = Rc::new(RefCell::new(true));
    let mut world = client_world::<Again>(config.clone(), once(Target::Any), move |ctx, id, _| {
        if !first.replace(false) {
            ctx.try_elsewhere(id, None);
        }
    });
    let seen = world.seen(500);
    assert!(seen.len() > 5 && seen.iter().all(|line| line.ends_with("asked 1 by c1#1")));
    assert_eq!(history(&world)[1], "210ms c1#1 as 0 info");
    // This also holds if the only allowed host refuses the second attempt.
    let first = Rc::new(RefCell::new(true));
    let mut world = client_world::<Again>(config, once(Target::Host(N1)), move |ctx, id, _| {
        if !first.replace(false) {
            ctx.try_elsewhere(id, None);
        }
    });
    world.until(500);
    assert_eq!(history(&world)[1], "42ms c1#1 as 0 info");
}

/// With `Retry::SameOperation`, the client retries at another host with the same id.
#[test]
fn timed_out_attempt_is_retried_if_the_service_allows_it() {
    let config = ClientConfig { attempt_timeout: ms(30), ..ClientConfig::default() };
    let mut world = client_world::<Again>(config.clone(), once(Target::Any), |ctx, id, op| {
        if ctx.me() == N2 {
            ctx.reply(id, op);
        }
    });
    let seen = world.seen(500);
    assert!(seen.len() < 4 && seen.iter().all(|line| line.ends_with("c1#1")), "{seen:?}");
    assert_eq!(world.sim.operations().ok, 1);
    // By default, the client does not retry.
    let mut world = client_world::<Once>(config, once(Target::Host(N1)), |_, _, _| {});
    assert_eq!(world.seen(2000), ["11ms n1 asked 1 by c1#1"]);
    assert_eq!(history(&world)[1], "1010ms c1#1 as 0 info");
}

#[test]
fn refusal_by_a_fixed_target_fails_the_operation() {
    let mut world =
        client_world::<Once>(ClientConfig::default(), once(Target::Host(N2)), |ctx, id, _| {
            ctx.try_elsewhere(id, Some(N1));
        });
    assert_eq!(world.seen(500), ["11ms n2 asked 1 by c1#1"]);
    assert_eq!(history(&world)[1], "12ms c1#1 as 0 fail");
}

#[test]
fn unknown_answer_ends_info_or_causes_a_retry() {
    fn answer<S: Numbers>(ctx: &mut Context<'_, Puppet<S>>, id: OpId, op: u64) {
        match ctx.me() == N1 {
            true => ctx.answer(id, Answer::Unknown),
            false => ctx.reply(id, op),
        }
    }
    let mut world = client_world::<Once>(ClientConfig::default(), once(Target::Host(N1)), answer);
    world.until(100);
    assert_eq!(history(&world)[1], "12ms c1#1 as 0 info");
    let mut world = client_world::<Again>(ClientConfig::default(), once(Target::Any), answer);
    world.until(100);
    assert!(history(&world)[1].ends_with("ok 1"));
}

/// A reply waits for the preceding sync. It is lost if the host crashes first.
#[test]
fn replies_are_gated() {
    for crashes in [false, true] {
        let mut world =
            client_world::<Once>(ClientConfig::default(), once(Target::Host(N1)), |ctx, id, op| {
                ctx.disk().append("log", b"x").unwrap();
                ctx.sync();
                ctx.reply(id, op);
            });
        if crashes {
            let crash = KernelFault::Crash(N1, Some(CrashModel::Strict));
            world.stop_at(15).inject(crash).unwrap();
        }
        world.until(2000);
        let end = if crashes { "1010ms c1#1 as 0 info" } else { "22ms c1#1 as 0 ok 1" };
        assert_eq!(history(&world)[1], end);
    }
}

#[test]
fn clients_can_be_cut_off() {
    let mut world =
        client_world::<Once>(ClientConfig::default(), once(Target::Host(N1)), |ctx, id, op| {
            ctx.reply(id, op);
        });
    world.stop_at(5).inject(KernelFault::Cut(vec![(N1, C1)].into())).unwrap();
    assert_eq!(world.seen(2000), ["11ms n1 asked 1 by c1#1"]);
    assert_eq!(history(&world)[1], "1010ms c1#1 as 0 info");
    assert_eq!(world.sim.messages().cut, 1);
}

/// After `finish_clients`, the workload stops and the outstanding operation ends. A final operation
/// times out after `attempt_timeout`, and the client then invokes it again.
#[test]
fn final_operations_are_repeated_until_they_are_ok() {
    let ask = |_: &ClientView<'_>, _: Option<Outcome<u64>>| Next::Invoke(1, Target::Host(N1));
    let config =
        ClientConfig { timeout: ms(100), attempt_timeout: ms(80), ..ClientConfig::default() };
    let mut world = client_world::<Once>(config, ask, |ctx, id, op| {
        let up = ctx.monotonic_clock() > ms(500);
        if op == 7 && up {
            ctx.reply(id, op);
        } else if op == 8 {
            match ctx.monotonic_clock() > ms(600) {
                true => ctx.reply(id, op),
                false => ctx.try_elsewhere(id, None),
            }
        }
    });
    world.stop_at(250).finish_clients(vec![(7, Target::Host(N1)), (8, Target::Host(N2))]);
    assert!(!world.sim.clients().have_finished());
    world.until(2000);
    assert!(world.sim.clients().have_finished());
    let history = world.sim.history();
    let finals: Vec<_> = history.iter().filter(|record| record.last).collect();
    let count = |event: &HistoryEvent<u64, u64>| {
        finals.iter().filter(|record| record.event == *event).count()
    };
    assert_eq!((count(&HistoryEvent::Ok(7)), count(&HistoryEvent::Ok(8))), (1, 1));
    assert!(count(&HistoryEvent::Info) >= 2 && count(&HistoryEvent::Fail) >= 2);
    let outstanding = &world.sim.history()[5];
    assert_eq!((outstanding.event.clone(), outstanding.last), (HistoryEvent::Info, false));
    assert!(finals.last().unwrap().event == HistoryEvent::Ok(8));
    let given_up = finals[1].time - finals[0].time;
    assert_eq!((finals[1].event.clone(), given_up), (HistoryEvent::Info, ms(80)));
}

#[test]
fn operations_condition_fires_after_enough_ok_operations() {
    let ask = |_: &ClientView<'_>, _: Option<Outcome<u64>>| Next::Invoke(1, Target::Host(N1));
    let mut world =
        client_world::<Once>(ClientConfig::default(), ask, |ctx, id, op| ctx.reply(id, op));
    let three = world.sim.watch(Condition::Operations(3));
    assert_eq!(world.sim.run(at(90)), Stop::Condition(three));
    assert_eq!((world.sim.now(), world.sim.operations().ok), (at(16), 3));
    let two = world.sim.watch(Condition::Operations(2));
    assert_eq!(world.sim.run(at(90)), Stop::Condition(two));
}

/// The host receives the operation immediately. The kernel records the host's answer and the
/// accepted position.
#[test]
fn submitted_operation_bypasses_the_network() {
    let mut world = World::new(2, |_, ctx, event| {
        if let Event::Asked { id, op } = event {
            ctx.accepted(id, op * 10);
            if op > 1 {
                ctx.set_timer(1, ms(3));
                ctx.try_elsewhere(id, Some(N2));
            }
        }
    });
    world.stop_at(5);
    let one = world.sim.submit(N1, 1).unwrap();
    let two = world.sim.submit(N1, 2).unwrap();
    assert_eq!(world.sim.submission(one).accepted, None);
    world.until(5);
    assert_eq!(world.sim.submission(one).accepted, Some(10));
    assert_eq!(world.sim.submission(one).answer, None);
    assert_eq!(world.sim.submission(two).accepted, Some(20));
    assert_eq!(world.sim.submission(two).answer, Some(Answer::TryElsewhere { hint: Some(N2) }));
    assert_eq!(world.sim.messages().sent, 0);
    assert!(world.sim.history().is_empty());
    world.sim.inject(KernelFault::Crash(N1, None)).unwrap();
    assert_eq!(world.sim.submit(N1, 3), None);
    assert_eq!(world.sim.submit(NodeId::host(9), 3), None);
}

#[test]
fn reply_without_a_request_is_a_violation() {
    for client in [N2, C1] {
        let mut world = World::obeying(2, move |ctx, _, _| {
            ctx.reply(OpId { client, number: 1 }, 0);
        });
        world.order_at(5, N1, 0);
        assert_eq!(world.sim.run(at(9)), Stop::Violation);
        let message = &world.sim.violations()[0].message;
        assert!(message.contains(&format!("n1 replies to {client}#1")), "{message}");
    }
}

/// The timeout of a final operation doubles after each late reply, until a reply arrives in time.
#[test]
fn final_operation_timeout_backs_off() {
    let config =
        ClientConfig { timeout: ms(900), attempt_timeout: ms(50), ..ClientConfig::default() };
    let mut world = client_world::<Once>(
        config,
        |_, _| Next::Done,
        |ctx, id, op| {
            ctx.busy(ms(118));
            ctx.reply(id, op);
        },
    );
    // The host handles requests serially, so abandoned attempts delay later ones.
    world.stop_at(100).finish_clients(vec![(7, Target::Host(N1))]);
    world.until(10_000);
    assert!(world.sim.clients().have_finished(), "{:?}", history(&world));
    let ends = world.sim.operations();
    assert!((3..8).contains(&ends.info), "{ends:?}");
    assert_eq!(ends.ok, 1);
}

/// The client finds a sufficient timeout once, and keeps it for the following operations.
#[test]
fn a_slow_reply_sets_the_timeout_of_the_next_final_operation() {
    let timeouts = |operations: usize| {
        let config = ClientConfig { attempt_timeout: ms(50), ..ClientConfig::default() };
        let mut world = client_world::<Once>(
            config,
            |_, _| Next::Done,
            |ctx, id, op| {
                ctx.busy(ms(118));
                ctx.reply(id, op);
            },
        );
        world.stop_at(100).finish_clients(vec![(7, Target::Host(N1)); operations]);
        world.until(60_000);
        assert!(world.sim.clients().have_finished());
        world.sim.records().iter().filter(|record| record.timed_out).count()
    };
    assert!(timeouts(1) >= 3);
    assert_eq!(timeouts(20), timeouts(1));
}

#[test]
fn a_client_gets_past_two_silent_hosts() {
    let config = ClientConfig { attempt_timeout: ms(30), ..ClientConfig::default() };
    let ask = |_: &ClientView<'_>, last: Option<Outcome<u64>>| match last {
        None => Next::Invoke(1, Target::Host(N1)),
        Some(Outcome::Ok(1)) => Next::Invoke(2, Target::Leader),
        Some(_) => Next::Done,
    };
    let mut world = client_world::<Again>(config, ask, |ctx, id, op| {
        if op == 1 || ctx.me() == N3 {
            ctx.reply(id, op);
        }
    });
    world.until(100);
    assert_eq!(world.sim.operations().ok, 2);
}

#[test]
fn a_client_leaves_a_circle_of_stale_hints() {
    let config = ClientConfig { timeout: ms(100_000), ..ClientConfig::default() };
    let ask = |_: &ClientView<'_>, last: Option<Outcome<u64>>| match last {
        None => Next::Invoke(1, Target::Host(N1)),
        Some(Outcome::Ok(1)) => Next::Invoke(2, Target::Leader),
        Some(_) => Next::Done,
    };
    // Without a hint, the client goes from n1 to n2, which sends it back.
    let mut world = client_world::<Again>(config, ask, |ctx, id, op| {
        if op == 1 || ctx.me() == N3 {
            ctx.reply(id, op);
        } else {
            ctx.try_elsewhere(id, (ctx.me() != N1).then_some(N1));
        }
    });
    world.until(90_000);
    assert_eq!(world.sim.operations().ok, 2);
}

#[test]
fn clients_contact_only_the_healed_core() {
    let config = ClientConfig {
        attempt_timeout: Duration::from_millis(20),
        timeout: Duration::from_millis(50),
        ..ClientConfig::default()
    };
    // n1 never answers, n2 stays down, and n3 refuses the first three requests.
    let refused = Rc::new(RefCell::new(0));
    let count = refused.clone();
    let mut world = client_world::<Again>(
        config,
        |_, _| Next::Done,
        move |ctx, id, op| {
            if ctx.me() != N3 {
                return;
            }
            *count.borrow_mut() += 1;
            if *count.borrow() < 4 {
                ctx.try_elsewhere(id, None);
            } else {
                ctx.reply(id, op);
            }
        },
    );
    world.stop_at(20).inject(KernelFault::Crash(N2, None)).expect("n2 is up");
    world.sim.heal_core(&[N3]);
    world.sim.finish_clients(vec![(7, Target::Leader), (8, Target::Any)]);
    let seen = world.seen(1000);
    assert!(world.sim.clients().have_finished());
    assert_eq!(seen.len(), 5, "expected three refusals and two replies from n3: {seen:?}");
    assert!(seen.iter().all(|line| line.contains(" n3 asked ")), "{seen:?}");
}

/// The `first` operations run immediately. The final operations wait so that hosts can converge.
#[test]
fn final_operations_can_be_delayed() {
    let ask = |_: &ClientView<'_>, _: Option<Outcome<u64>>| Next::Done;
    let mut world =
        client_world::<Once>(ClientConfig::default(), ask, |ctx, id, op| ctx.reply(id, op));
    let (first, finals) = (vec![(7, Target::Host(N1))], vec![(8, Target::Host(N2))]);
    world.stop_at(100).finish_clients_later(first, ms(500), finals);
    world.until(599);
    assert!(!world.sim.clients().have_finished());
    world.until(700);
    assert!(world.sim.clients().have_finished());
    let history = world.sim.history();
    let begun = history.iter().filter_map(|record| match record.event {
        HistoryEvent::Invoke { op, .. } => Some((op, record.time.nanos() / 1_000_000)),
        _ => None,
    });
    assert_eq!(begun.collect::<Vec<_>>(), [(7, 100), (8, 600)]);
}
