//! A sender whose acknowledgements cannot come back.

use seedbed_sim::Probability;
use seedbed_sim::control::{KernelFault, Links, Shaping, Transport};
use seedbed_sim::runtime::net::ConnectionCalls;

use crate::connections::world::{N1, N2, SILENCE, World, word};

fn back() -> Links {
    vec![(N2, N1)].into()
}

fn total_loss() -> Shaping {
    Shaping { loss: Probability::ALWAYS, ..Shaping::default() }
}

#[test]
fn a_stream_stops_until_the_repair_or_its_timeout() {
    let resumed = ["1001ms n2 receives 4", "1001ms n2 receives 5"];
    let broken = ["10101ms n1 disconnected", "10101ms n2 disconnected"];
    let cases: [(KernelFault, u64, &[&str]); 6] = [
        (KernelFault::Cut(back()), 1_000, &resumed),
        (KernelFault::Clog(back()), 1_000, &resumed),
        (KernelFault::Shape(back(), total_loss()), 1_000, &resumed),
        // Keepalive notices a cut before the first message arrives.
        (KernelFault::Cut(back()), 20_000, &["10100ms n1 disconnected", "10100ms n2 disconnected"]),
        (KernelFault::Clog(back()), 20_000, &["20001ms n2 receives 4", "20001ms n2 receives 5"]),
        (KernelFault::Shape(back(), total_loss()), 20_000, &broken),
    ];
    for (fault, repair_ms, expected) in cases {
        let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
        let hold = world.inject(0, fault.clone());
        for value in 1..=5 {
            world.at(value * 100, N1, move |ctx| ctx.send(N2, word(value)));
        }
        let early = ["101ms n2 receives 1", "201ms n2 receives 2", "301ms n2 receives 3"];
        assert_eq!(world.log(999), early, "{fault:?}");
        world.release(repair_ms, hold);
        assert_eq!(world.log(60_000), expected, "{fault:?}");
    }
}

#[test]
fn the_end_of_the_stream_waits_like_a_message() {
    let mut world = World::new();
    let ends = world.connect(0);
    let hold = world.inject(5, KernelFault::Cut(back()));
    world.send(10, N1, ends.client, 1);
    assert_eq!(world.log(500), ["11ms n2 reads 1"]);
    world.at(500, N1, move |ctx| ConnectionCalls::of(ctx).close(ends.client));
    assert_eq!(world.log(999), SILENCE);
    world.release(1_000, hold);
    assert_eq!(world.log(2_000), ["1001ms n2 end"]);
}
