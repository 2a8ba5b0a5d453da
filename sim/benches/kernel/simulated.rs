//! The baseline's workloads as kernel nodes, with the digest and one invariant enabled.

use std::time::Duration;

use seedbed_sim::control::{Config, Simulation, Stop};
use seedbed_sim::{
    Context, Distribution, Invariant, InvariantResult, Message, Never, Node, NodeId, Observation,
    OpId, SimTime, View, Watch, violation,
};
use serde::{Deserialize, Serialize};

use crate::{Latency, MESSAGES, MILLISECOND, Setup, Work};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum PlayerMessage {
    Ping(u64),
    Pong(u64),
    Token(u32),
    Round { round: u32, value: u64 },
}

#[derive(Serialize)]
enum Player {
    PingPong(u64),
    Gossip,
    Broadcast { rounds: u32, round: u32, sum: u64 },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
struct Tick;

impl Node for Player {
    type Service = ();
    type Message = PlayerMessage;
    type Timer = Tick;
    type Params = Work;

    fn boot(ctx: &mut Context<'_, Self>, work: &Work) -> Self {
        match *work {
            Work::PingPong { outstanding } => {
                if ctx.me() == NodeId::host(0) {
                    for number in 0..outstanding {
                        ctx.send(NodeId::host(1), PlayerMessage::Ping(u64::from(number)));
                    }
                }
                Player::PingPong(0)
            }
            Work::Gossip { tokens } => {
                for number in 0..tokens {
                    let to = other(ctx);
                    ctx.send(to, PlayerMessage::Token(number));
                }
                Player::Gossip
            }
            Work::Broadcast { rounds } => {
                ctx.set_timer(Tick, Duration::from_millis(20));
                Player::Broadcast { rounds, round: 0, sum: 1 }
            }
        }
    }

    #[inline]
    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: PlayerMessage) {
        match (self, message) {
            (Player::PingPong(seen), PlayerMessage::Ping(number)) => {
                *seen += 1;
                ctx.send(from, PlayerMessage::Pong(number));
            }
            (Player::PingPong(seen), PlayerMessage::Pong(number)) => {
                *seen += 1;
                ctx.send(from, PlayerMessage::Ping(number + 1));
            }
            (Player::Gossip, message) => {
                let to = other(ctx);
                ctx.send(to, message);
            }
            (Player::Broadcast { sum, .. }, PlayerMessage::Round { round, value }) => {
                *sum = sum.wrapping_add(value ^ u64::from(round));
            }
            _ => unreachable!("the message belongs to another workload"),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Tick) {
        if let Player::Broadcast { rounds, round, sum } = self {
            ctx.broadcast(PlayerMessage::Round { round: *round, value: *sum });
            *round += 1;
            if round < rounds {
                ctx.set_timer(timer, Duration::from_millis(20));
            }
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
        match op {}
    }
}

/// Picks a random other host. A message to the sender itself would not exercise the network.
#[inline]
fn other(ctx: &mut Context<'_, Player>) -> NodeId {
    let hosts = ctx.members().len() as u64;
    let me = u64::from(ctx.me().number());
    let to = ctx.rng().below(hosts - 1);
    NodeId::host(if to < me { to as u32 } else { to as u32 + 1 })
}

struct Monotone(Vec<u64>);

impl Invariant<Player> for Monotone {
    fn name(&self) -> &'static str {
        "monotone"
    }

    fn about(&self) -> &'static str {
        "the message count of a host never decreases"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED
    }

    fn observe(&mut self, seen: &Observation<'_, Player>, _: &View<'_, Player>) -> InvariantResult {
        if let Observation::Handled { host, node: Player::PingPong(count) } = seen {
            let known = &mut self.0[host.index()];
            if count < known {
                return violation("the message count decreased");
            }
            *known = *count;
        }
        Ok(())
    }
}

/// Builds the simulation as a scenario would, and runs it. Returns the number of delivered
/// messages.
pub fn run(seed: u64, setup: Setup) -> u64 {
    let mut config = Config::new(seed, setup.hosts);
    config.boot_spread = Duration::ZERO;
    config.network.everywhere.latency = match setup.latency {
        Latency::Fixed => Distribution::Constant(MILLISECOND),
        Latency::Uniform => Distribution::Uniform { min: MILLISECOND, max: 10 * MILLISECOND },
    };
    config.limits.events = u64::MAX;
    let mut sim = Simulation::<Player>::new(config, setup.work);
    sim.set_invariants(vec![Box::new(Monotone(vec![0; setup.hosts as usize]))]);
    let mut until = SimTime::ZERO;
    while sim.counts().delivered < MESSAGES {
        until += Duration::from_millis(50);
        if sim.run(until) == Stop::Idle {
            break;
        }
    }
    sim.counts().delivered
}
