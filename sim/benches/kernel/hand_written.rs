//! The baseline: a hand-written discrete-event loop that uses only a heap, an enum and ChaCha8. It
//! has no digest, counters, invariants, clocks or faults.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::{Latency, MESSAGES, MILLISECOND, Setup, Work};

#[derive(Clone, Copy)]
enum Message {
    Ping(u64),
    Pong(u64),
    #[expect(dead_code, reason = "the payload is only forwarded, as in the kernel's workload")]
    Token(u32),
    Round {
        round: u32,
        value: u64,
    },
}

#[derive(Clone, Copy)]
enum Event {
    Deliver { from: u32, to: u32, message: Message },
    Timer { host: u32 },
}

/// Ordered by time, then by sequence number.
struct Queued {
    time: u64,
    sequence: u64,
    event: Event,
}

impl PartialEq for Queued {
    fn eq(&self, other: &Self) -> bool {
        self.time == other.time && self.sequence == other.sequence
    }
}

impl Eq for Queued {}

impl PartialOrd for Queued {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Queued {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        (self.time, self.sequence).cmp(&(other.time, other.sequence))
    }
}

struct Context {
    now: u64,
    me: u32,
    hosts: u32,
    latency: Latency,
    rng: ChaCha8Rng,
    /// The events that the current handler has caused, with their times.
    outputs: Vec<(u64, Event)>,
}

impl Context {
    /// Draws a number in `0..bound` by multiply-shift, which avoids division and rejection.
    #[inline]
    fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.rng.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    #[inline]
    fn send(&mut self, to: u32, message: Message) {
        let delay = match self.latency {
            Latency::Fixed => MILLISECOND,
            Latency::Uniform => MILLISECOND + self.below(9 * MILLISECOND),
        };
        self.outputs.push((self.now + delay, Event::Deliver { from: self.me, to, message }));
    }

    #[inline]
    fn set_timer(&mut self, after: u64) {
        self.outputs.push((self.now + after, Event::Timer { host: self.me }));
    }
}

trait Node {
    fn boot(&mut self, ctx: &mut Context);
    fn on_message(&mut self, ctx: &mut Context, from: u32, message: Message);
    fn on_timer(&mut self, _: &mut Context) {}
}

fn node_for(work: Work) -> Box<dyn Node> {
    match work {
        Work::PingPong { outstanding } => Box::new(PingPong { outstanding }),
        Work::Gossip { tokens } => Box::new(Gossip { tokens }),
        Work::Broadcast { rounds } => Box::new(Broadcast { rounds, round: 0, sum: 1 }),
    }
}

/// Returns the number of delivered messages.
pub fn run(seed: u64, setup: Setup) -> u64 {
    let Setup { work, hosts, latency, .. } = setup;
    let mut nodes: Vec<Box<dyn Node>> = (0..hosts).map(|_| node_for(work)).collect();
    let rng = ChaCha8Rng::seed_from_u64(seed);
    let mut ctx = Context { now: 0, me: 0, hosts, latency, rng, outputs: Vec::new() };
    for (node, host) in nodes.iter_mut().zip(0..) {
        ctx.me = host;
        node.boot(&mut ctx);
    }
    let mut queue = BinaryHeap::new();
    let mut sequence = 0;
    let mut delivered = 0;
    while delivered < MESSAGES {
        for (time, event) in ctx.outputs.drain(..) {
            sequence += 1;
            queue.push(Reverse(Queued { time, sequence, event }));
        }
        let Some(Reverse(Queued { time, event, .. })) = queue.pop() else { break };
        ctx.now = time;
        match event {
            Event::Deliver { from, to, message } => {
                delivered += 1;
                ctx.me = to;
                nodes[to as usize].on_message(&mut ctx, from, message);
            }
            Event::Timer { host } => {
                ctx.me = host;
                nodes[host as usize].on_timer(&mut ctx);
            }
        }
    }
    delivered
}

struct PingPong {
    outstanding: u32,
}

impl Node for PingPong {
    fn boot(&mut self, ctx: &mut Context) {
        if ctx.me == 0 {
            for number in 0..self.outstanding {
                ctx.send(1, Message::Ping(u64::from(number)));
            }
        }
    }

    fn on_message(&mut self, ctx: &mut Context, from: u32, message: Message) {
        match message {
            Message::Ping(number) => ctx.send(from, Message::Pong(number)),
            Message::Pong(number) => ctx.send(from, Message::Ping(number + 1)),
            Message::Token(_) | Message::Round { .. } => unreachable!(),
        }
    }
}

struct Broadcast {
    rounds: u32,
    round: u32,
    sum: u64,
}

impl Node for Broadcast {
    fn boot(&mut self, ctx: &mut Context) {
        ctx.set_timer(20 * MILLISECOND);
    }

    fn on_message(&mut self, _: &mut Context, _: u32, message: Message) {
        if let Message::Round { round, value } = message {
            self.sum = self.sum.wrapping_add(value ^ u64::from(round));
        }
    }

    fn on_timer(&mut self, ctx: &mut Context) {
        for peer in 0..ctx.hosts {
            if peer != ctx.me {
                ctx.send(peer, Message::Round { round: self.round, value: self.sum });
            }
        }
        self.round += 1;
        if self.round < self.rounds {
            ctx.set_timer(20 * MILLISECOND);
        }
    }
}

struct Gossip {
    tokens: u32,
}

impl Node for Gossip {
    fn boot(&mut self, ctx: &mut Context) {
        for number in 0..self.tokens {
            let to = ctx.below(u64::from(ctx.hosts)) as u32;
            ctx.send(to, Message::Token(number));
        }
    }

    fn on_message(&mut self, ctx: &mut Context, _: u32, message: Message) {
        let to = ctx.below(u64::from(ctx.hosts)) as u32;
        ctx.send(to, message);
    }
}
