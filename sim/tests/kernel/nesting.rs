//! Nesting: a node that hosts other protocols, two levels deep.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{Config, KernelFault, LinkConfig, Simulation, Stop, Transport};
use seedbed_sim::rng::{Purpose, Streams, hash_name, mix};
use seedbed_sim::{
    Answer, Context, Distribution, Embedded, EmbeddedOutput, Embeds, Item, Message, Milestone,
    Node, NodeId, Observation, Op, OpId, Ret, Service, Watch, lift, violation,
};
use serde::{Deserialize, Serialize};

use crate::kernel::puppet::{N1, N2, at, ms};
use crate::kernel::spy::spy;

/// The service of both `Store` and `Journal`, so that the kernel cannot tell them apart by type.
struct Numbers;

impl Service for Numbers {
    const NAME: &'static str = "numbers";
    type Op = u64;
    type Ret = u64;
    type Item = u64;
}

type EventLog = Rc<RefCell<Vec<String>>>;

/// The innermost protocol: a log of numbers on disk.
#[derive(Serialize)]
struct Journal {
    written: u64,
    #[serde(skip)]
    log: EventLog,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum JournalMessage {
    Copy(u64),
    Thanks,
}

impl Node for Journal {
    type Service = Numbers;
    type Message = JournalMessage;
    type Timer = u8;
    type Params = EventLog;

    fn boot(ctx: &mut Context<'_, Self>, log: &EventLog) -> Self {
        let word = ctx.rng().next();
        log.borrow_mut().push(format!("{} journal drew {word}", ctx.me()));
        Journal { written: ctx.disk().len("log").unwrap_or(0), log: log.clone() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: JournalMessage) {
        match message {
            JournalMessage::Copy(number) => {
                ctx.deliver(number);
                ctx.send(from, JournalMessage::Thanks);
            }
            JournalMessage::Thanks => ctx.set_timer(1, ms(3)),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: u8) {
        self.log.borrow_mut().push(format!("{} journal timer {timer}", ctx.me()));
        ctx.reached("settled");
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: u64) {
        ctx.deliver(op);
        ctx.disk().append("log", &[op as u8]).unwrap();
        self.written += 1;
        ctx.accepted(id, self.written);
        ctx.sync();
        ctx.broadcast(JournalMessage::Copy(op));
        ctx.reply(id, op * 2);
        ctx.deliver(op + 1);
        if op == 9 {
            ctx.crash();
        }
        if op == 8 {
            ctx.busy(ms(4));
        }
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        self.log.borrow_mut().push(format!("{} journal loses {peer}", ctx.me()));
        ctx.send(peer, JournalMessage::Thanks);
        ctx.deliver(5);
    }
}

/// Embeds another protocol, and has its own messages, timer and file.
#[derive(Serialize)]
struct Store<S: Node> {
    inner: Embedded<S>,
    #[serde(skip)]
    log: EventLog,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum StoreMessage<M> {
    Inner(#[message(embedded = "in")] M),
    Own(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum StoreTimer<T> {
    Inner(T),
    Own,
}

trait Numbered: Node<Service = Numbers, Params = EventLog> {}
impl<N: Node<Service = Numbers, Params = EventLog>> Numbered for N {}

impl<S: Numbered> Embeds<S> for Store<S> {
    fn message(message: S::Message) -> StoreMessage<S::Message> {
        StoreMessage::Inner(message)
    }

    fn timer(timer: S::Timer) -> StoreTimer<S::Timer> {
        StoreTimer::Inner(timer)
    }

    fn inner(message: &StoreMessage<S::Message>) -> Option<&S::Message> {
        match message {
            StoreMessage::Inner(message) => Some(message),
            StoreMessage::Own(_) => None,
        }
    }
}

impl<S: Numbered> Store<S> {
    fn take(&self, ctx: &mut Context<'_, Self>, upward: Vec<EmbeddedOutput<S>>) {
        for item in upward {
            let me = ctx.me();
            match item {
                EmbeddedOutput::Delivered(number) => {
                    self.log.borrow_mut().push(format!("{me} got {number}"));
                    ctx.deliver(number + 100);
                }
                EmbeddedOutput::Replied(id, Answer::Done(ret)) => {
                    self.log.borrow_mut().push(format!("{me} may answer {ret}"));
                    ctx.reply(id, ret + 100);
                }
                EmbeddedOutput::Replied(id, answer) => ctx.answer(id, answer),
                EmbeddedOutput::Accepted(id, position) => ctx.accepted(id, position + 100),
            }
        }
    }
}

impl<S: Numbered> Node for Store<S> {
    type Service = Numbers;
    type Message = StoreMessage<S::Message>;
    type Timer = StoreTimer<S::Timer>;
    type Params = EventLog;

    fn boot(ctx: &mut Context<'_, Self>, log: &EventLog) -> Self {
        let (inner, upward) = Embedded::boot(ctx, "in", log);
        assert!(upward.is_empty());
        Store { inner, log: log.clone() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Self::Message) {
        match message {
            StoreMessage::Inner(message) => {
                let ((), upward) =
                    self.inner.run(ctx, |inner, ctx| inner.on_message(ctx, from, message));
                self.take(ctx, upward);
            }
            StoreMessage::Own(number) => {
                self.log.borrow_mut().push(format!("{} own {number}", ctx.me()));
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Self::Timer) {
        match timer {
            StoreTimer::Inner(timer) => {
                let ((), upward) = self.inner.run(ctx, |inner, ctx| inner.on_timer(ctx, timer));
                self.take(ctx, upward);
            }
            StoreTimer::Own => self.log.borrow_mut().push(format!("{} own timer", ctx.me())),
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: u64) {
        ctx.disk().append("own", b"o").unwrap();
        ctx.send(N2, StoreMessage::Own(1));
        let ((), upward) = self.inner.run(ctx, |inner, ctx| inner.on_request(ctx, id, op));
        ctx.send(N2, StoreMessage::Own(2));
        ctx.set_timer(StoreTimer::Own, ms(1));
        self.take(ctx, upward);
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        let ((), upward) = self.inner.run(ctx, |inner, ctx| inner.on_disconnect(ctx, peer));
        self.take(ctx, upward);
    }
}

fn world<N: Numbered>(hosts: u32) -> (Simulation<N>, EventLog) {
    world_of(hosts, Transport::Datagram)
}

fn world_of<N: Numbered>(hosts: u32, transport: Transport) -> (Simulation<N>, EventLog) {
    let log = EventLog::default();
    let mut config = Config::new(3, hosts);
    config.boot_spread = ms(0);
    config.network.transport = transport;
    config.network.everywhere =
        LinkConfig { latency: Distribution::Constant(1_000_000), ..LinkConfig::default() };
    for host in &mut config.hosts {
        host.disk.sync = Distribution::Constant(10_000_000);
    }
    (Simulation::new(config, log.clone()), log)
}

fn declare<N: Embeds<Journal>>(sim: &mut Simulation<N>, project: fn(&N) -> &Journal) {
    let settled = Milestone::<Journal>::reported("settled", "a timer has fired");
    let written =
        Milestone::<Journal>::anywhere("written", "a number is written", |world, at, node| {
            assert_eq!(world.disk(at).len("log").unwrap_or(0), node.written);
            node.written > 0
        });
    let all =
        Milestone::<Journal>::everywhere("all", "all have one", |_, _, node| node.written > 0);
    let lifted = [settled, written, all].map(|milestone| milestone.lift("in", project));
    sim.set_milestones(lifted.into());
}

fn submit<N: Node>(sim: &mut Simulation<N>, millis: u64, op: Op<N>) -> u64 {
    sim.wake_at(at(millis), 0);
    assert_eq!(sim.run(at(millis)), Stop::Wake(0));
    sim.submit(N1, op).unwrap()
}

/// The outer node receives the inner replies and deliveries in order. Inner messages and timers
/// return to the embedded protocol. Both protocols share the step's sync gate.
#[test]
fn embedded_outputs_pass_through_the_outer_node() {
    let (mut sim, log) = world::<Store<Journal>>(2);
    declare(&mut sim, |store| &store.inner);
    let one = submit(&mut sim, 5, 7);
    log.borrow_mut().clear();
    sim.run(at(14));
    assert_eq!(
        *log.borrow(),
        ["n1 got 7", "n1 may answer 14", "n1 got 8", "n2 own 1", "n1 own timer"],
        "the second message and the inner broadcast must wait for the inner sync"
    );
    assert_eq!(sim.submission(one).accepted, Some(101));
    assert_eq!(sim.submission(one).answer, None, "the outer reply must wait for the inner sync");
    log.borrow_mut().clear();
    sim.run(at(40));
    assert_eq!(sim.submission(one).answer, Some(Answer::Done(114)));
    assert_eq!(*log.borrow(), ["n2 got 7", "n2 own 2", "n1 journal timer 1"]);
    assert_eq!(sim.kinds(), ["own", "in/copy", "in/thanks"]);
    assert_eq!(sim.messages().by_kind, [2, 1, 1]);
}

#[test]
fn embedded_protocol_has_its_own_directory_and_milestones() {
    let (mut sim, _) = world::<Store<Journal>>(2);
    declare(&mut sim, |store| &store.inner);
    submit(&mut sim, 5, 7);
    sim.run(at(30));
    let view = sim.view();
    assert_eq!(view.durable(N1).read("in/log").unwrap(), &[7][..]);
    assert_eq!(view.durable(N1).read("own").unwrap(), &b"o"[..]);
    view.project(
        "in",
        |store: &Store<Journal>| &*store.inner,
        |view| {
            assert_eq!(view.disk(N1).read("log").unwrap(), &[7][..]);
            assert_eq!(view.node(N1).unwrap().written, 1);
            assert_eq!(view.disk(N1).len("own"), None);
        },
    );
    let times: Vec<_> =
        sim.milestones().times().skip(3).map(|times| (times.name, times.first)).collect();
    assert_eq!(times, [("settled", Some(at(20))), ("written", Some(at(5))), ("all", None)]);
}

/// The stream depends on the nesting path and the host.
#[test]
fn embedded_protocol_has_its_own_random_stream() {
    let (mut sim, log) = world::<Store<Store<Journal>>>(2);
    sim.run(at(1));
    let drawn = |path: &str, host: u64| {
        let index = mix(hash_name(path), host) >> 8;
        Streams::new(3).open(Purpose::Nested, index).next()
    };
    let expected = [
        format!("n1 journal drew {}", drawn("in/in/", 0)),
        format!("n2 journal drew {}", drawn("in/in/", 1)),
    ];
    assert_eq!(*log.borrow(), expected);
    let (mut sim, log) = world::<Store<Journal>>(1);
    sim.run(at(1));
    assert_eq!(*log.borrow(), [format!("n1 journal drew {}", drawn("in/", 0))]);
}

#[test]
fn embedded_busy_time_and_crash_apply_to_the_host() {
    let (mut sim, _) = world::<Store<Journal>>(2);
    declare(&mut sim, |store| &store.inner);
    let slow = submit(&mut sim, 5, 8);
    sim.run(at(18));
    assert_eq!(sim.submission(slow).answer, None);
    sim.run(at(19));
    assert_eq!(sim.submission(slow).answer, Some(Answer::Done(116)), "4 ms busy, 10 ms sync");
    submit(&mut sim, 30, 9);
    sim.run(at(30));
    assert!(!sim.is_up(N1) && sim.is_up(N2));
}

/// The outer node forwards `on_disconnect`, and the embedded protocol can send from that handler.
#[test]
fn embedded_protocol_receives_disconnects() {
    let streams = Transport::Stream;
    let (mut sim, log) = world_of::<Store<Journal>>(2, streams);
    declare(&mut sim, |store| &store.inner);
    submit(&mut sim, 5, 7);
    sim.wake_at(at(30), 0);
    assert_eq!(sim.run(at(30)), Stop::Wake(0));
    log.borrow_mut().clear();
    sim.inject(KernelFault::Crash(N2, Some(seedbed_sim::CrashModel::Process))).unwrap();
    sim.run(at(31));
    assert_eq!(*log.borrow(), ["n1 journal loses n2", "n1 got 5"]);
    sim.restart(N2);
    sim.run(at(50));
    assert_eq!(log.borrow().last().unwrap(), "n2 journal timer 1", "n2 must receive `Thanks`");
}

type Seen = Rc<RefCell<Vec<String>>>;

fn describe<N: Node>(seen: &Observation<'_, N>) -> String
where
    Item<N>: std::fmt::Display,
    Ret<N>: std::fmt::Debug,
{
    match seen {
        Observation::Delivered { host, item } => format!("{host} delivered {item}"),
        Observation::Replied { host, answer, .. } => format!("{host} replied {answer:?}"),
        Observation::Sent { from, message, .. } => format!("{from} said {message:?}"),
        Observation::Handled { .. }
        | Observation::Durable { .. }
        | Observation::Booted { .. }
        | Observation::Crashed { .. } => "no output".to_owned(),
        _ => "other observation".to_owned(),
    }
}

fn watcher<N: Node>(watch: Watch, out: &Seen) -> Box<dyn seedbed_sim::Invariant<N>>
where
    Item<N>: std::fmt::Display,
{
    let out = out.clone();
    spy("watcher", watch, move |seen, _| {
        out.borrow_mut().push(describe(seen));
        Ok(())
    })
}

/// A lifted invariant observes the deliveries, replies and messages of its own protocol. It does
/// not see other nesting levels, even if they use the same types.
#[test]
fn lifted_invariant_observes_only_its_protocol() {
    let (mut sim, _) = world::<Store<Store<Journal>>>(2);
    let outputs = Watch::DELIVERED | Watch::REPLIED | Watch::SENT;
    let [deep, middle, outer, replies] = [(); 4].map(|()| Seen::default());
    let middle_of: fn(&Store<Store<Journal>>) -> &Store<Journal> = |store| &store.inner;
    let deep_of: fn(&Store<Journal>) -> &Journal = |store| &store.inner;
    let journal = watcher::<Journal>(outputs, &deep);
    sim.set_invariants(vec![
        lift(lift(journal, "in", deep_of), "in", middle_of),
        lift(watcher::<Store<Journal>>(outputs, &middle), "in", middle_of),
        watcher(outputs, &outer),
        lift(lift(watcher::<Journal>(Watch::REPLIED, &replies), "in", deep_of), "in", middle_of),
    ]);
    submit(&mut sim, 5, 7);
    assert_eq!(sim.run(at(16)), Stop::Until);
    assert_eq!(
        *deep.borrow(),
        [
            "n1 delivered 7",
            "n1 replied Done(14)",
            "n1 delivered 8",
            "n1 said Copy(7)",
            "n2 delivered 7",
            "n2 said Thanks",
        ]
    );
    assert_eq!(
        *middle.borrow(),
        [
            "n1 said Own(1)",
            "n1 delivered 107",
            "n1 replied Done(114)",
            "n1 delivered 108",
            "n1 said Inner(Copy(7))",
            "n1 said Own(2)",
            "n2 said Inner(Thanks)",
            "n2 delivered 107",
        ]
    );
    assert_eq!(*replies.borrow(), ["n1 replied Done(14)"]);
    let outer = outer.borrow();
    assert!(outer.contains(&"n1 delivered 207".to_owned()), "{outer:?}");
    assert!(outer.contains(&"n1 replied Done(214)".to_owned()), "{outer:?}");
    assert!(!outer.iter().any(|line| line.ends_with("delivered 7") || line.ends_with("107")));
}

/// Lifted invariants share one projected view, but each reports its own violation.
#[test]
fn lifted_violations_are_reported_in_declaration_order() {
    let (mut sim, _) = world::<Store<Journal>>(2);
    let inner: fn(&Store<Journal>) -> &Journal = |store| &store.inner;
    declare(&mut sim, inner);
    let never = |name: &'static str, number: u64| {
        spy::<Journal>(name, Watch::DELIVERED, move |seen, _| match seen {
            Observation::Delivered { item, .. } if **item == number => violation(name),
            _ => Ok(()),
        })
    };
    sim.set_invariants(vec![
        lift(never("no-eight", 8), "in", inner),
        lift(never("no-one", 1), "in", inner),
        lift(never("no-seven", 7), "in", inner),
        lift(never("no-seven-elsewhere", 7), "other", inner),
    ]);
    sim.keep_going();
    submit(&mut sim, 5, 7);
    while sim.run(at(30)) == Stop::Violation {}
    let violated: Vec<&str> =
        sim.violations().iter().map(|violation| &*violation.property).collect();
    // n2 also delivers 7, but each property is reported only once.
    assert_eq!(violated, ["no-eight", "no-seven"]);
}

/// The effects of the outer and the embedded protocol form one sequence. The crash can happen
/// anywhere in that sequence.
#[test]
fn mid_step_crash_can_interrupt_an_embedded_protocol() {
    use seedbed_sim::CrashModel;
    use seedbed_sim::control::{CrashPoint, CrashTiming, KernelFault};
    let (mut in_outer, mut in_embedded) = (0, 0);
    for salt in 0..60 {
        let (mut sim, _) = world::<Store<Journal>>(2);
        declare(&mut sim, |store| &store.inner);
        sim.run(at(5));
        let model = Some(CrashModel::Reorder);
        let point = CrashPoint { at: CrashTiming::Step, model, blank: false, salt };
        let hold = sim.inject(KernelFault::CrashAt(N1, point)).unwrap();
        submit(&mut sim, 10, 1);
        assert_eq!(sim.run(at(20)), Stop::TookEffect(hold));
        sim.run(at(20));
        // The first outer message follows the outer write and precedes all inner effects. The other
        // messages wait for the sync, so the crash drops them.
        let delivered = sim.counts().delivered;
        assert!(delivered <= 1, "{delivered}");
        let view = sim.view();
        let disk = view.disk(N1);
        if disk.len("in/log").is_some() {
            assert_eq!(delivered, 1);
            in_embedded += 1;
        } else if delivered == 0 {
            in_outer += 1;
        }
    }
    assert!(in_outer > 5 && in_embedded > 5, "{in_outer} {in_embedded}");
}
