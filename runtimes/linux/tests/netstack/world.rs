//! The two hosts of all tests.

use std::time::Duration;

use seedbed_sim::control::{Config, Simulation, Stop};
use seedbed_sim::{Distribution, Never, Node, NodeId, Service, SimTime};

pub const N1: NodeId = NodeId::host(0);

pub const N2: NodeId = NodeId::host(1);

/// The port of the listener.
pub const PORT: u16 = 80;

pub const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// A service whose only operation starts a step.
pub struct Poke;

impl Service for Poke {
    const NAME: &'static str = "poke";
    type Op = ();
    type Ret = ();
    type Item = Never;
}

/// Two hosts that boot together. A message takes 1 ms, and a sync 10 ms.
pub fn config() -> Config {
    let mut config = Config::new(3, 2);
    config.boot_spread = Duration::ZERO;
    config.network.everywhere.latency = Distribution::Constant(1_000_000);
    for host in &mut config.hosts {
        host.disk.sync = Distribution::Constant(10_000_000);
    }
    config
}

/// Handles all events up to `millis`.
pub fn run_until<N: Node>(sim: &mut Simulation<N>, millis: u64) {
    let until = SimTime::ZERO + ms(millis);
    assert!(until >= sim.now(), "the test goes back in time");
    // The wake-up moves the clock even if no other event is left.
    sim.wake_at(until, 0);
    loop {
        match sim.run(until) {
            Stop::Until | Stop::Idle => return,
            Stop::Wake(_) | Stop::TookEffect(_) => {}
            other => panic!("{other:?}: {:?}", sim.violations()),
        }
    }
}
