//! Failed syncs: how nodes receive the error, and what happens to *gated* outputs. An output is
//! gated while it waits for a sync.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{
    Config, DiskConfig, FailureMode, KernelFault, LinkConfig, Rate, Simulation, Stop,
};
use seedbed_sim::disk::DiskFault;
use seedbed_sim::{
    Context, DiskError, Distribution, Embedded, Embeds, Message, Node, NodeId, Observation, OpId,
    Service,
};
use serde::{Deserialize, Serialize};

use crate::kernel::puppet::{Event, N1, N2, World, at, ms, word};

fn next_sync_fails(world: &mut World, millis: u64) {
    let fault = KernelFault::Disk(N1, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 1));
    assert!(world.stop_at(millis).inject(fault).is_some());
}

/// By default, a disk error crashes the host. The supervisor restarts it after one second.
#[test]
fn a_failed_sync_drops_its_gated_outputs_and_crashes_the_host() {
    let mut world = World::new(2, |state, ctx, event| {
        if let Event::Asked { op, .. } = event {
            *state = op;
            ctx.send(N2, word(10 + op));
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
            ctx.send(N2, word(op));
        }
    });
    world.order_at(1, N1, 1);
    next_sync_fails(&mut world, 14);
    world.order_at(15, N1, 2);
    assert_eq!(
        world.seen(24),
        ["2ms n2 has 11 of n1", "12ms n2 has 1 of n1", "16ms n2 has 12 of n1"]
    );
    assert!(world.sim.is_up(N1), "the sync takes 10 ms");
    world.until(26);
    assert!(!world.sim.is_up(N1));
    world.until(1026);
    assert!(world.sim.is_up(N1));
    assert_eq!(world.sim.view().node(N1).unwrap().state, 0, "the restart resets the state");
    assert_eq!(world.sim.view().disk(N1).len("log"), Some(1));
    world.order_at(1030, N1, 3);
    assert_eq!(world.seen(2000), ["1031ms n2 has 13 of n1", "1041ms n2 has 3 of n1"]);
    assert_eq!(world.sim.messages().in_flight_at_end, 0);
}

/// Outputs after a sync may acknowledge any earlier write. When one sync fails, the kernel must
/// therefore also drop the outputs that wait for later syncs.
#[test]
fn a_failed_sync_drops_the_outputs_of_later_syncs() {
    let mut world = World::obeying(2, |ctx, _, order| {
        ctx.disk().append("log", b"x").unwrap();
        ctx.sync();
        ctx.send(N2, word(order));
    });
    next_sync_fails(&mut world, 1);
    world.order_at(5, N1, 1).order_at(6, N1, 2);
    assert_eq!(world.seen(900), [""; 0]);
}

#[test]
fn a_paused_host_receives_the_error_when_it_resumes() {
    let mut world = World::obeying(2, |ctx, _, order| {
        ctx.disk().append("log", b"x").unwrap();
        ctx.sync();
        ctx.send(N2, word(order));
    });
    next_sync_fails(&mut world, 1);
    world.order_at(5, N1, 1);
    let pause = world.stop_at(10).inject(KernelFault::Pause(N1)).unwrap();
    world.until(100);
    assert!(world.sim.is_up(N1));
    world.stop_at(110).release(pause);
    assert_eq!(world.seen(111), [""; 0]);
    assert!(!world.sim.is_up(N1));
}

/// The last order waits in the inbox ahead of the error. Its sync finds nothing to write, but its
/// reply would acknowledge the lost write.
#[test]
fn a_sync_fails_until_the_host_has_received_an_earlier_error() {
    let mut world = World::obeying(2, |ctx, _, order| {
        if order < 2 {
            ctx.disk().append("log", b"x").unwrap();
        }
        ctx.sync();
        ctx.send(N2, word(order));
    });
    world.order_at(1, N1, 0);
    next_sync_fails(&mut world, 20);
    world.order_at(25, N1, 1);
    let pause = world.stop_at(30).inject(KernelFault::Pause(N1)).unwrap();
    world.order_at(31, N1, 2);
    world.stop_at(110).release(pause);
    assert_eq!(world.seen(900), ["12ms n2 has 0 of n1"]);
}

/// A long step calls `sync` while an earlier sync is in flight. The earlier sync fails during the
/// step. Only the outputs from before the call leave the host.
#[test]
fn a_failed_sync_drops_the_gated_outputs_of_a_running_step() {
    let mut world = World::obeying(2, |ctx, _, order| {
        if order == 1 {
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
            return;
        }
        ctx.send(N2, word(0));
        ctx.sync();
        ctx.send(N2, word(order));
        ctx.busy(ms(50));
    });
    next_sync_fails(&mut world, 1);
    world.order_at(5, N1, 1).order_at(6, N1, 2);
    assert_eq!(world.seen(900), ["57ms n2 has 0 of n1"]);
    assert!(!world.sim.is_up(N1), "the host must receive the error after its step");
}

#[test]
fn syncs_of_other_files_succeed() {
    let mut world = World::obeying(2, |ctx, _, order| {
        let file = if order == 0 { "data" } else { "log" };
        ctx.disk().append(file, b"x").unwrap();
        ctx.sync();
        ctx.send(N2, word(order));
    });
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::ALWAYS), 1).of_files("log");
    world.stop_at(1).inject(KernelFault::Disk(N1, fault));
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(20), ["16ms n2 has 0 of n1"]);
    world.order_at(25, N1, 1);
    assert_eq!(world.seen(40), [""; 0]);
}

/// A stopping host tries one final sync and does not receive the error. It loses the unsynced data,
/// and can be restarted later.
#[test]
fn a_host_stops_although_its_syncs_fail() {
    for fault in [KernelFault::Stop(N1), KernelFault::Leave(N1)] {
        let mut world = World::obeying(2, |ctx, _, order| {
            ctx.disk().append("log", b"x").unwrap();
            if order == 1 {
                ctx.sync();
                ctx.send(N2, word(order));
            }
        });
        let always = DiskFault::new(FailureMode::FailedSyncs(Rate::ALWAYS), 1);
        let failing = world.stop_at(1).inject(KernelFault::Disk(N1, always)).unwrap();
        world.order_at(5, N1, 1).order_at(6, N1, 2);
        assert!(world.stop_at(7).inject(fault).is_some());
        // The first sync ends at 15 ms, and the final sync at 25 ms.
        assert_eq!(world.seen(24), [""; 0]);
        assert!(world.sim.is_up(N1));
        let before = world.until(26).sim.events();
        assert!(!world.sim.is_up(N1));
        world.until(2000);
        assert!(world.sim.events() <= before + 1, "the host must not keep retrying");
        assert!(!world.sim.is_up(N1), "the host must stay down");
        let left = world.sim.view().disk(N1).len("log");
        assert_eq!(left.unwrap_or(0), 0, "the file must be empty or missing");
        assert_eq!(world.sim.disk_hits(N1, failing), 2);
        world.sim.release(failing);
        assert!(world.sim.restart(N1));
        world.order_at(2010, N1, 1);
        assert_eq!(world.seen(3000), ["2021ms n2 has 1 of n1"]);
        assert_eq!(world.sim.view().durable(N1).len("log"), Some(1));
    }
}

struct Numbers;

impl Service for Numbers {
    const NAME: &'static str = "numbers";
    type Op = u64;
    type Ret = u64;
    type Item = u64;
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Notice(u64);

/// A node that records disk errors and keeps running.
#[derive(Serialize)]
struct Retrier {
    errors: Vec<String>,
}

impl Node for Retrier {
    type Service = Numbers;
    type Message = Notice;
    type Timer = ();
    type Params = ();

    fn boot(_: &mut Context<'_, Self>, (): &()) -> Self {
        Retrier { errors: Vec::new() }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Notice) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: u64) {
        ctx.disk().append("log", &[op as u8]).unwrap();
        ctx.sync();
        ctx.reply(id, op);
        ctx.send(N2, Notice(op));
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        self.errors.push(error.to_string());
        ctx.deliver(self.errors.len() as u64);
        // The retry succeeds, but the data stays lost: the failed sync marked it as clean.
        ctx.sync();
        ctx.send(N2, Notice(0));
    }
}

/// Hosts `S` under `in/`, and also writes a file of its own.
#[derive(Serialize)]
struct Outer<S: Node = Retrier> {
    inner: Embedded<S>,
    delivered: usize,
}

impl<S: Node<Service = Numbers, Message = Notice, Timer = (), Params = ()>> Embeds<S> for Outer<S> {
    fn message(message: Notice) -> Notice {
        message
    }

    fn timer((): ()) {}

    fn inner(message: &Notice) -> Option<&Notice> {
        Some(message)
    }
}

impl<S: Node<Service = Numbers, Message = Notice, Timer = (), Params = ()>> Node for Outer<S> {
    type Service = Numbers;
    type Message = Notice;
    type Timer = ();
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        Outer { inner: Embedded::boot(ctx, "in", &()).0, delivered: 0 }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Notice) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: u64) {
        if op == 9 {
            ctx.disk().append("own", b"x").unwrap();
            return ctx.sync();
        }
        self.inner.run(ctx, |inner, ctx| inner.on_request(ctx, id, op));
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        match self.inner.disk_error(ctx, &error) {
            Some(upward) => self.delivered += upward.len(),
            None => ctx.crash(),
        }
    }
}

fn simulation<N: Node<Params = ()>>() -> Simulation<N> {
    let mut config = Config::new(3, 2);
    config.boot_spread = ms(0);
    config.network.everywhere =
        LinkConfig { latency: Distribution::Constant(1_000_000), ..LinkConfig::default() };
    config.hosts[0].disk =
        DiskConfig { sync: Distribution::Constant(10_000_000), ..DiskConfig::default() };
    let mut sim = Simulation::new(config, ());
    sim.run(at(1));
    let fault = KernelFault::Disk(N1, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 1));
    assert!(sim.inject(fault).is_some());
    sim
}

/// The error is a separate event. It names the file and the operation.
#[test]
fn a_node_can_handle_disk_errors() {
    let mut sim = simulation::<Retrier>();
    let left = Rc::new(RefCell::new(0));
    sim.set_invariants(vec![Box::new(Counter(left.clone()))]);
    assert!(sim.submit(N1, 5).is_some());
    let before = sim.events();
    assert_eq!(sim.run(at(100)), Stop::Idle);
    // The events are the request, the sync, the error, the second sync and its gated message.
    assert_eq!(sim.events() - before, 5);
    let view = sim.view();
    let node = view.node(N1).expect("the host must not crash");
    assert_eq!(node.errors, ["cannot sync \"log\": I/O error"]);
    assert_eq!(view.durable(N1).len("log"), Some(0), "only the name must be durable");
    assert_eq!(view.disk(N1).len("log"), Some(1));
    // n1 handles the request and the error. n2 handles the message.
    assert_eq!(*left.borrow(), 2);
}

/// Counts the events that n1 handles.
struct Counter(Rc<RefCell<u32>>);

impl seedbed_sim::Invariant<Retrier> for Counter {
    fn name(&self) -> &'static str {
        "counter"
    }

    fn about(&self) -> &'static str {
        "counts"
    }

    fn watches(&self) -> seedbed_sim::Watch {
        seedbed_sim::Watch::HANDLED
    }

    fn observe(
        &mut self,
        seen: &Observation<'_, Retrier>,
        _: &seedbed_sim::View<'_, Retrier>,
    ) -> seedbed_sim::InvariantResult {
        if let Observation::Handled { host: N1, .. } = seen {
            *self.0.borrow_mut() += 1;
        }
        Ok(())
    }
}

/// The path in the error is relative to the directory of the embedded protocol.
#[test]
fn an_embedded_protocol_receives_the_errors_of_its_files() {
    let mut sim = simulation::<Outer>();
    assert!(sim.submit(N1, 5).is_some());
    sim.run(at(100));
    let outer = sim.view().node(N1).expect("the host must not crash");
    assert_eq!(outer.inner.errors, ["cannot sync \"log\": I/O error"]);
    assert_eq!(outer.delivered, 1);
    let again = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 1).of_files("own");
    assert!(sim.inject(KernelFault::Disk(N1, again)).is_some());
    assert!(sim.submit(N1, 9).is_some());
    sim.run(at(200));
    assert!(!sim.is_up(N1), "an error on the outer node's file must crash the host");
}

#[test]
fn a_sync_error_reaches_a_protocol_that_is_nested_twice() {
    let mut sim = simulation::<Outer<Outer>>();
    assert!(sim.submit(N1, 5).is_some());
    sim.run(at(100));
    let view = sim.view();
    assert_eq!(view.node(N1).expect("the host must not crash").inner.delivered, 1);
}
