//! A bug that one stream for each pair of hosts hides.
//!
//! A client writes a value, and reads it 2 ms later without waiting for an acknowledgement. That is
//! correct only if both requests share one order.

use seedbed_sim::control::{Config, Simulation, Transport};
use seedbed_sim::runtime::net::{ConnectionCalls, ConnectionEvent, ConnectionId};
use seedbed_sim::{Context, Message, Node, NodeId, SimTime, TransportNeeds};
use serde::{Deserialize, Serialize};

use crate::connections::world::{N1, N2, PORT, ms};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Request {
    Write,
    Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Timer {
    Connect,
    Write,
    Read,
}

#[derive(Serialize)]
struct Register {
    /// The client's pool of connections. Without any, it uses `ctx.send`.
    pool: Vec<ConnectionId>,
    pool_size: usize,
    is_written: bool,
    has_stale_read: Option<bool>,
}

impl Node for Register {
    type Service = ();
    type Message = Request;
    type Timer = Timer;
    type Params = usize;
    const TRANSPORT: TransportNeeds = TransportNeeds::CONNECTIONS;

    fn boot(ctx: &mut Context<'_, Self>, &pool_size: &usize) -> Self {
        ConnectionCalls::of(ctx).listen(PORT);
        if ctx.me() == N1 {
            ctx.set_timer(Timer::Connect, ms(20));
            ctx.set_timer(Timer::Write, ms(100));
            ctx.set_timer(Timer::Read, ms(102));
        }
        Register { pool: Vec::new(), pool_size, is_written: false, has_stale_read: None }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        let (request, connection) = match timer {
            Timer::Connect => {
                self.pool = (0..self.pool_size)
                    .map(|_| ConnectionCalls::of(ctx).connect(N2, PORT))
                    .collect();
                return;
            }
            Timer::Write => (Request::Write, self.pool.first()),
            Timer::Read => (Request::Read, self.pool.last()),
        };
        match connection {
            Some(connection) => ConnectionCalls::of(ctx).send_on(*connection, request),
            None => ctx.send(N2, request),
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, request: Request) {
        match request {
            Request::Write => self.is_written = true,
            Request::Read => self.has_stale_read = Some(!self.is_written),
        }
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        _: ConnectionId,
        event: ConnectionEvent<Request>,
    ) {
        if let ConnectionEvent::Message(request) = event {
            self.on_message(ctx, N1, request);
        }
    }
}

fn stale_reads(pool_size: usize) -> usize {
    let is_stale = |seed: &u64| {
        let mut config = Config::new(*seed, 2);
        config.network.transport = Transport::Stream;
        let mut sim = Simulation::<Register>::new(config, pool_size);
        sim.run(SimTime::MAX);
        sim.view().node(N2).unwrap().has_stale_read.expect("the read arrives")
    };
    (0..200).filter(is_stale).count()
}

/// With latencies of 1 to 10 ms, the read overtakes the write in (7/9)^2 / 2 = 30 % of the runs.
#[test]
fn only_separate_connections_show_the_stale_read() {
    let counts = [0, 1, 2].map(stale_reads);
    println!("stale reads in 200 seeds, with 0, 1 and 2 connections: {counts:?}");
    assert_eq!(counts[..2], [0, 0]);
    assert!((40..80).contains(&counts[2]), "{counts:?}");
}
