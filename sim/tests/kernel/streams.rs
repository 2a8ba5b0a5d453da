//! Random streams: changing one setting, fault or host must not change unrelated draws.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::Probability;
use seedbed_sim::control::{KernelFault, LinkConfig, Shaping};
use seedbed_sim::rng::{Purpose, Streams};

use crate::kernel::puppet::{Event, N1, N2, N3, World, ms, spread, word};

/// A message's value and its latency in nanoseconds.
type Arrival = (u64, u64);

/// Sends 200 messages from n1 to n2, and returns their arrivals in order of sending.
fn arrivals(
    tune: impl FnOnce(&mut LinkConfig),
    shapings: impl IntoIterator<Item = Shaping>,
) -> Vec<Arrival> {
    let seen = Rc::new(RefCell::new(Vec::new()));
    let out = seen.clone();
    let mut world = World::tuned(
        2,
        |config| {
            config.network.everywhere.latency = spread();
            tune(&mut config.network.everywhere);
        },
        move |_, ctx, event| match event {
            Event::Asked { .. } => (0..200).for_each(|value| ctx.send(N2, word(value))),
            Event::Word { value, .. } => {
                let after = ctx.monotonic_clock() - ms(10);
                out.borrow_mut().push((value, after.as_nanos() as u64));
            }
            Event::Boot | Event::Timer(_) => {}
        },
    );
    for shaping in shapings {
        world.sim.inject(KernelFault::Shape(vec![(N1, N2)].into(), shaping)).unwrap();
    }
    world.order_at(10, N1, 0).until(5000);
    let mut seen = seen.take();
    seen.sort_unstable();
    seen
}

fn plain() -> Vec<Arrival> {
    arrivals(|_| {}, None)
}

fn half() -> Probability {
    Probability::from_ratio(1, 2)
}

#[test]
fn each_send_draws_one_word_from_the_sender_stream() {
    let mut words = Streams::new(7).open(Purpose::Network, 0);
    let expected: Vec<_> = (0..200).map(|value| (value, spread().sample(words.next()))).collect();
    assert_eq!(plain(), expected);
}

/// A broadcast draws one word per peer, in peer order. A message to self draws none.
#[test]
fn gated_sends_and_broadcasts_draw_in_send_order() {
    let seen = Rc::new(RefCell::new(Vec::new()));
    let out = seen.clone();
    let mut world = World::tuned(
        3,
        |config| config.network.everywhere.latency = spread(),
        move |_, ctx, event| match event {
            Event::Asked { .. } => {
                ctx.disk().append("log", b"x").unwrap();
                ctx.sync();
                ctx.send(N2, word(0));
                ctx.send(N1, word(9));
                ctx.broadcast(word(1));
                ctx.send(N3, word(3));
            }
            Event::Word { value, .. } => {
                let me = ctx.me().index() as u64;
                out.borrow_mut().push((
                    value,
                    me,
                    ctx.monotonic_clock().as_nanos() as u64 - 20_000_000,
                ));
            }
            Event::Boot | Event::Timer(_) => {}
        },
    );
    world.order_at(10, N1, 0).until(1000);
    let mut words = Streams::new(7).open(Purpose::Network, 0);
    let mut next = || spread().sample(words.next());
    let expected = [(0, 1, next()), (1, 1, next()), (1, 2, next()), (3, 2, next()), (9, 0, 0)];
    let mut seen = seen.take();
    seen.sort_unstable();
    assert_eq!(seen, expected);
}

#[test]
fn loss_does_not_change_the_latency_of_other_messages() {
    let lossy = arrivals(|link| link.loss = half(), None);
    assert!((60..140).contains(&lossy.len()), "{}", lossy.len());
    assert!(lossy.iter().all(|arrival| plain().contains(arrival)));
    let storm = arrivals(|_| {}, Some(Shaping { loss: half(), ..Shaping::default() }));
    assert!((60..140).contains(&storm.len()), "{}", storm.len());
    assert!(storm.iter().all(|arrival| plain().contains(arrival)));
}

#[test]
fn duplication_adds_copies_and_keeps_the_originals() {
    for doubled in [
        arrivals(|link| link.duplicate = half(), None),
        arrivals(|_| {}, Some(Shaping { duplicate: half(), ..Shaping::default() })),
    ] {
        let copies = doubled.len() - 200;
        assert!((60..140).contains(&copies), "{copies}");
        assert!(plain().iter().all(|arrival| doubled.contains(arrival)));
        let same = doubled.windows(2).filter(|pair| pair[0] == pair[1]).count();
        assert!(same < 3, "a duplicate must have its own latency");
    }
}

#[test]
fn reordering_delays_only_some_messages() {
    for mixed in [
        arrivals(|link| link.reorder = half(), None),
        arrivals(|_| {}, Some(Shaping { reorder: half(), ..Shaping::default() })),
    ] {
        let pairs = || plain().into_iter().zip(mixed.iter().copied());
        let same = pairs().filter(|(before, after)| before == after).count();
        assert!((60..140).contains(&same), "{same}");
        assert!(pairs().all(|(before, after)| before.0 == after.0 && before.1 <= after.1));
    }
}

#[test]
fn jitter_and_fault_delay_add_to_the_latency() {
    let jittery = arrivals(|link| link.jitter = ms(3), None);
    let added = plain().into_iter().zip(jittery).map(|(before, after)| after.1 - before.1);
    let added: Vec<_> = added.collect();
    assert!(added.iter().all(|added| *added <= 3_000_000));
    assert!(added.iter().any(|added| *added > 2_500_000));
    let delay = seedbed_sim::Distribution::Constant(5_000_000);
    let delayed = arrivals(|_| {}, Some(Shaping { delay, ..Shaping::default() }));
    let expected: Vec<_> = plain().iter().map(|(value, at)| (*value, at + 5_000_000)).collect();
    assert_eq!(delayed, expected);
}

/// Removing a fault or changing the injection order does not change the other faults' effects.
#[test]
fn faults_draw_independently() {
    let delay = seedbed_sim::Distribution::Uniform { min: 0, max: 9_000_000 };
    let slow = || Shaping { salt: 1, delay: delay.clone(), ..Shaping::default() };
    let mixing = || Shaping { salt: 2, reorder: half(), ..Shaping::default() };
    let doubling = || Shaping { salt: 3, duplicate: half(), ..Shaping::default() };
    let lossy = |salt| Shaping { salt, loss: half(), ..Shaping::default() };

    let with = arrivals(|_| {}, [lossy(4), slow(), doubling(), mixing()]);
    let without = arrivals(|_| {}, [slow(), doubling(), mixing()]);
    assert_eq!(with, arrivals(|_| {}, [mixing(), doubling(), slow(), lossy(4)]));
    assert!(with.len() < without.len() && with.iter().all(|item| without.contains(item)));

    let losses = |salt| arrivals(|_| {}, [lossy(salt)]);
    let both = arrivals(|_| {}, [lossy(4), lossy(5)]);
    let expected: Vec<_> =
        losses(4).into_iter().filter(|arrival| losses(5).contains(arrival)).collect();
    assert_eq!(both, expected);
    assert!((20..80).contains(&both.len()), "the losses must be independent: {}", both.len());
}

#[test]
fn link_settings_draw_independently() {
    let lossy = arrivals(|link| link.loss = half(), None);
    let all = arrivals(
        |link| {
            link.loss = half();
            link.jitter = ms(3);
            link.duplicate = half();
            link.reorder = half();
        },
        None,
    );
    let values = |arrivals: &[Arrival]| {
        let mut values: Vec<_> = arrivals.iter().map(|(value, _)| *value).collect();
        values.dedup();
        values
    };
    assert_eq!(values(&all), values(&lossy), "the same messages must be lost");
}

/// Neither an extra host nor an extra draw by one host changes the other streams.
#[test]
fn host_and_network_streams_are_independent() {
    let play = |hosts: u32, draws: bool| {
        let drawn = Rc::new(RefCell::new(Vec::new()));
        let out = drawn.clone();
        let mut world = World::tuned(
            hosts,
            |config| {
                config.network.everywhere.latency = spread();
                config.boot_spread = ms(10);
            },
            move |_, ctx, event| {
                if let Event::Asked { op, .. } = event {
                    if draws && ctx.me() == N1 {
                        ctx.rng().next();
                    }
                    if ctx.me() == N2 {
                        out.borrow_mut().push(ctx.rng().next());
                    }
                    ctx.send(N2, word(op));
                }
            },
        );
        world.until(10);
        let boots = world.log.take_boots().into_iter().filter(|(_, host)| *host <= N2);
        let boots: Vec<_> = boots.collect();
        for order in 0..10 {
            world.order_at(20 + order, N1, order).order_at(20 + order, N2, 100 + order);
            if hosts > 2 {
                world.order_at(20 + order, N3, 200 + order);
            }
        }
        let mut seen = world.seen(200);
        seen.retain(|line| !line.contains("of n3"));
        (boots, seen, drawn.take())
    };
    let small = play(2, false);
    assert_eq!(small, play(3, false));
    assert_eq!(small, play(2, true));
    assert_eq!(small.2.len(), 10);
}

#[test]
fn host_stream_continues_after_a_restart() {
    let drawn = Rc::new(RefCell::new(Vec::new()));
    let out = drawn.clone();
    let mut world = World::new(1, move |_, ctx, _| out.borrow_mut().push(ctx.rng().next()));
    world.stop_at(5).inject(KernelFault::Crash(N1, None)).unwrap();
    world.sim.restart(N1);
    world.until(9);
    let mut stream = Streams::new(7).open(Purpose::Host, 0);
    assert_eq!(*drawn.borrow(), [stream.next(), stream.next()]);
}
