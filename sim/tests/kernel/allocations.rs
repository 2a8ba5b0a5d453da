//! A plain message allocates nothing in the kernel.

use std::time::Duration;

use seedbed_sim::control::{Config, Simulation};
use seedbed_sim::{Context, Message, Node, NodeId, Probability, SimTime, Watch, invariant};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Call {
    Ping(u64),
    Pong(u64),
}

/// Pings all peers every 10 ms. If `allocates` is true, it also allocates for each ping.
#[derive(Serialize)]
struct Pinger {
    allocates: bool,
}

impl Node for Pinger {
    type Service = ();
    type Message = Call;
    type Timer = ();
    type Params = bool;

    fn boot(ctx: &mut Context<'_, Self>, allocates: &bool) -> Self {
        ctx.set_timer((), Duration::ZERO);
        Pinger { allocates: *allocates }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Call) {
        if let Call::Ping(number) = message {
            if self.allocates {
                std::hint::black_box(Box::new(number));
            }
            ctx.send(from, Call::Pong(number));
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        ctx.broadcast(Call::Ping(7));
        ctx.set_timer((), Duration::from_millis(10));
    }
}

/// The allocations in the second minute of a run, which has about 200,000 messages.
fn count_allocations(allocates: bool) -> u64 {
    let mut config = Config::new(1, 5);
    config.network.everywhere.loss = Probability::from_ratio(1, 100);
    let mut sim = Simulation::<Pinger>::new(config, allocates);
    let watches = Watch::SENT | Watch::RECEIVED | Watch::HANDLED;
    sim.set_invariants(vec![invariant("watcher", "sees each message", watches, |_, _| Ok(()))]);
    let minute = Duration::from_secs(60);
    sim.run(SimTime::ZERO + minute);
    let delivered_before = sim.counts().delivered;
    let counted = allocation_counter::measure(|| {
        sim.run(SimTime::ZERO + 2 * minute);
    });
    assert!(sim.counts().delivered - delivered_before > 200_000);
    counted.count_total
}

#[test]
fn messages_and_timers_allocate_nothing() {
    // The kernel copies its counters whenever the number of events has doubled.
    let count = count_allocations(false);
    assert!(count <= 3, "{count} allocations");
    assert!(count_allocations(true) > 100_000);
}
