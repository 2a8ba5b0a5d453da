//! Outputs on connections wait for syncs, and invariants, traces and the digest see them.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{
    DiskFault, FailureMode, KernelFault, Rate, TraceEntry, TraceEvent, Tracer, Transport,
};
use seedbed_sim::runtime::net::ConnectionCalls;
use seedbed_sim::{Context, CrashModel, Invariant, InvariantResult, Observation, View, Watch};

use crate::connections::world::{N1, N2, PORT, Peer, World, word};

fn write_and_sync(ctx: &mut Context<'_, Peer>) {
    ctx.disk().append("log", b"x").unwrap();
    ctx.sync();
}

#[test]
fn later_outputs_stay_behind_one_that_waits_for_a_sync() {
    let mut world = World::new();
    let (one, other) = (world.connect(0), world.connect(5));
    world.at(10, N1, move |ctx| {
        write_and_sync(ctx);
        ConnectionCalls::of(ctx).send_on(one.client, word(1));
    });
    world.at(12, N1, move |ctx| {
        ConnectionCalls::of(ctx).send_on(one.client, word(2));
        ConnectionCalls::of(ctx).close(one.client);
        ConnectionCalls::of(ctx).send_on(other.client, word(3));
    });
    let expected = ["13ms n2 reads 3", "21ms n2 reads 1", "21ms n2 reads 2", "21ms n2 end"];
    assert_eq!(world.log(100), expected);
}

#[test]
fn a_stream_keeps_program_order_across_a_sync() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    world.at(10, N1, |ctx| {
        write_and_sync(ctx);
        ctx.send(N2, word(1));
    });
    world.at(12, N1, |ctx| {
        ctx.broadcast(word(2));
        ctx.send_datagram(N2, word(3));
    });
    assert_eq!(world.log(100), ["13ms n2 receives 3", "21ms n2 receives 1", "21ms n2 receives 2"]);
}

#[test]
fn a_failed_sync_breaks_a_stream_instead_of_leaving_a_gap() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    world.inject(
        5,
        KernelFault::Disk(N1, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0)),
    );
    world.at(10, N1, |ctx| {
        ctx.send(N2, word(1));
        write_and_sync(ctx);
        ctx.send(N2, word(2));
    });
    world.at(15, N1, |ctx| ctx.send(N2, word(3)));
    world.at(30, N1, |ctx| ctx.send(N2, word(4)));
    let expected = [
        "11ms n2 receives 1",
        "20ms n1 disconnected",
        "21ms n2 disconnected",
        "31ms n2 receives 4",
    ];
    assert_eq!(world.log(100), expected);
}

#[test]
fn connect_shutdown_and_abort_wait_for_a_sync() {
    let mut world = World::new();
    let (one, other) = (world.connect(0), world.connect(5));
    world.at(10, N1, move |ctx| {
        write_and_sync(ctx);
        ConnectionCalls::of(ctx).shutdown(one.client);
        ConnectionCalls::of(ctx).abort(other.client);
        ConnectionCalls::of(ctx).connect(N2, PORT);
    });
    let expected = ["21ms n2 end", "21ms n2 Reset", "22ms n1 connected", "23ms n2 accepts"];
    assert_eq!(world.log(100), expected);
}

#[test]
fn a_failed_sync_aborts_the_connection_instead_of_leaving_a_gap() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.inject(
        5,
        KernelFault::Disk(N1, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0)),
    );
    world.at(10, N1, move |ctx| {
        ConnectionCalls::of(ctx).send_on(ends.client, word(1));
        write_and_sync(ctx);
        ConnectionCalls::of(ctx).send_on(ends.client, word(2));
    });
    world.send(15, N1, ends.client, 3);
    world.send(30, N1, ends.client, 4);
    assert_eq!(world.log(100), ["11ms n2 reads 1", "20ms n1 Aborted", "21ms n2 Reset"]);
    assert_eq!(world.sim.network().connection_count(), 0);
}

/// The pause keeps the connect in the outbox after its own sync has completed.
#[test]
fn a_failed_sync_also_cancels_an_earlier_connect() {
    let mut world = World::new();
    world.at(10, N1, |ctx| {
        write_and_sync(ctx);
        let connection = ConnectionCalls::of(ctx).connect(N2, PORT);
        write_and_sync(ctx);
        ConnectionCalls::of(ctx).send_on(connection, word(1));
    });
    let pause = world.inject(15, KernelFault::Pause(N1));
    world.inject(
        25,
        KernelFault::Disk(N1, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0)),
    );
    world.release(50, pause);
    assert_eq!(world.log(60_000), ["50ms n1 Aborted"]);
    assert_eq!(world.sim.network().connection_count(), 0);
}

#[test]
fn a_process_crash_drops_the_outputs_that_wait_for_a_sync() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(10, N1, move |ctx| {
        write_and_sync(ctx);
        ConnectionCalls::of(ctx).send_on(ends.client, word(1));
    });
    world.inject(15, KernelFault::Crash(N1, Some(CrashModel::Process)));
    assert_eq!(world.log(100), ["16ms n2 end"]);
}

#[derive(Clone, Default)]
struct Spy(Rc<RefCell<Vec<String>>>);

impl Invariant<Peer> for Spy {
    fn name(&self) -> &'static str {
        "spy"
    }

    fn about(&self) -> &'static str {
        "logs messages"
    }

    fn watches(&self) -> Watch {
        Watch::SENT | Watch::RECEIVED
    }

    fn observe(&mut self, seen: &Observation<'_, Peer>, _: &View<'_, Peer>) -> InvariantResult {
        self.0.borrow_mut().push(match seen {
            Observation::Sent { message, .. } => format!("sent {}", message.value),
            Observation::Received { message, .. } => format!("received {}", message.value),
            _ => unreachable!("not watched"),
        });
        Ok(())
    }
}

impl Tracer for Spy {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        let text = match entry.what {
            TraceEvent::Connection { .. } | TraceEvent::ConnectionCall { .. } => {
                entry.text.to_string()
            }
            TraceEvent::Sent { kind, .. } => format!("sends {kind}"),
            TraceEvent::Handled { kind: "word", .. } => "handles word".to_owned(),
            _ => return,
        };
        self.0.borrow_mut().push(format!("{} {text}", entry.host.unwrap()));
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}

fn talk(mut world: World, value: u64) -> u64 {
    let ends = world.connect(0);
    world.send(10, N1, ends.client, value);
    world.at(20, N1, move |ctx| ConnectionCalls::of(ctx).close(ends.client));
    world.log(100);
    world.sim.digest()
}

#[test]
fn invariants_traces_and_the_digest_see_a_connection() {
    let (mut world, spy) = (World::new(), Spy::default());
    world.sim.set_invariants(vec![Box::new(spy.clone())]);
    world.sim.set_tracer(Box::new(spy.clone()));
    let digest = talk(world, 7);
    let expected = [
        "n1 opens a connection to n2:80",
        "n1 is connected to n2:80",
        "n2 accepts a connection from n1:32768 on port 80",
        "sent 7",
        "n1 sends word",
        "n2 handles word",
        "received 7",
        "n1 closes its connection to n2:80",
        "n2 reads the end of the stream from n1:32768",
    ];
    assert_eq!(*spy.0.borrow(), expected);
    assert_eq!(talk(World::new(), 7), digest);
    assert_ne!(talk(World::new(), 8), digest);
}
