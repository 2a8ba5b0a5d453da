//! Random mixes of faults: the message counters must add up, and every run must be deterministic.

use proptest::prelude::*;
use seedbed_sim::control::{
    CLIENT_REPLY_KIND, KernelFault, MessageAction, MessageCounts, MessageRule, Shaping,
};
use seedbed_sim::{
    ClientConfig, ClientView, CrashModel, Distribution, Next, NodeId, OpId, Outcome, Probability,
    Target, Workload,
};

use crate::kernel::puppet::{Again, Event, Puppet, Word, World, at, ms, puppets};

/// Sends increasing numbers to the presumed leader.
struct CountingWorkload(u64);

impl Workload<Again> for CountingWorkload {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&u64, &Outcome<u64>)>,
        _: &mut seedbed_sim::Rng,
    ) -> Next<u64> {
        self.0 += 1;
        Next::Invoke(self.0, Target::Leader)
    }
}

/// Randomly sends, writes, syncs, spends time or crashes. Then answers or ignores the request, if
/// any.
fn act_randomly(ctx: &mut seedbed_sim::Context<'_, Puppet<Again>>, asked: Option<OpId>) {
    for _ in 0..ctx.rng().below(3) {
        match ctx.rng().below(12) {
            0 => ctx.broadcast(Word { kind: 1, value: 1 }),
            1 => ctx.send(ctx.me(), Word { kind: 2, value: 0 }),
            2 | 3 => ctx.disk().append("log", b"some bytes").unwrap(),
            4 | 5 => ctx.sync(),
            6 => {
                let time = ctx.rng().below(3);
                ctx.busy(ms(time));
            }
            7 if ctx.rng().below(20) == 0 => ctx.crash(),
            _ => {
                let to = NodeId::host(ctx.rng().below(4) as u32);
                ctx.send(to, Word { kind: 0, value: 2 });
            }
        }
    }
    if let Some(id) = asked {
        match ctx.rng().below(4) {
            0 => ctx.try_elsewhere(id, Some(NodeId::host(1))),
            1 => {}
            _ => ctx.reply(id, 1),
        }
    }
}

fn storm(seed: u64) -> World<Again> {
    let (mut config, params) = puppets::<Again>(4, |_, ctx, event| match event {
        Event::Boot | Event::Timer(_) => {
            ctx.set_timer(1, ms(5));
            act_randomly(ctx, None);
        }
        Event::Word { value: 0, .. } => {}
        Event::Word { .. } => {
            if ctx.rng().below(3) == 0 {
                act_randomly(ctx, None);
            }
        }
        Event::Asked { id, .. } => act_randomly(ctx, Some(id)),
    });
    config.seed = seed;
    config.clients = 2;
    config.inbox = 2;
    config.restart_after = ms(30);
    config.boot_spread = ms(10);
    let link = &mut config.network.everywhere;
    link.latency = Distribution::Uniform { min: 100_000, max: 5_000_000 };
    link.loss = Probability::from_ratio(1, 20);
    link.duplicate = Probability::from_ratio(1, 10);
    link.reorder = Probability::from_ratio(1, 10);
    link.corrupt = Probability::from_ratio(1, 20);
    link.misdirect = Probability::from_ratio(1, 20);
    let mut world = World::of((config, params));
    for number in 0..2 {
        let client = ClientConfig {
            interval: (number == 0)
                .then_some(Distribution::Exponential { mean: 4_000_000, min: 0 }),
            timeout: ms(50),
            attempt_timeout: ms(10),
            pause: ms(2),
            retries: false,
        };
        world.sim.add_client(Box::new(CountingWorkload(0)), client, at(20));
    }
    world
}

fn sum_of_outcomes(counts: &MessageCounts) -> u64 {
    counts.delivered
        + counts.lost
        + counts.cut
        + counts.queue_dropped
        + counts.undecodable
        + counts.host_down
        + counts.in_flight_at_end
}

fn assert_adds_up(world: &World<Again>) {
    let counts = world.sim.messages();
    assert_eq!(counts.sent + counts.duplicated, sum_of_outcomes(&counts), "{counts:?}");
    let kinds: u64 = counts.by_kind.iter().sum();
    assert_eq!(counts.sent, kinds + counts.client_requests + counts.client_replies);
}

#[derive(Clone, Debug)]
enum Action {
    Cut(u32, u32),
    CutKinds(u32, u32),
    Clog(u32, u32),
    Shape(u32, u32),
    Message(u32, u8, u64),
    Crash(u32, u8),
    Pause(u32),
    /// Releases the hold with this index, if it exists.
    Release(usize),
    Restart(u32),
    Heal,
}

fn action() -> impl Strategy<Value = Action> {
    // Endpoints 0 to 3 are hosts; 4 and 5 are clients.
    let end = || 0..6_u32;
    let host = || 0..4_u32;
    prop_oneof![
        (end(), end()).prop_map(|(from, to)| Action::Cut(from, to)),
        (end(), end()).prop_map(|(from, to)| Action::CutKinds(from, to)),
        (end(), end()).prop_map(|(from, to)| Action::Clog(from, to)),
        (end(), end()).prop_map(|(from, to)| Action::Shape(from, to)),
        (end(), 0..3_u8, 1..20_u64).prop_map(|(from, what, nth)| Action::Message(from, what, nth)),
        (host(), 0..4_u8).prop_map(|(host, model)| Action::Crash(host, model)),
        host().prop_map(Action::Pause),
        (0..20_usize).prop_map(Action::Release),
        (0..20_usize).prop_map(Action::Release),
        host().prop_map(Action::Restart),
        Just(Action::Heal),
    ]
}

fn endpoint(number: u32) -> NodeId {
    if number < 4 { NodeId::host(number) } else { NodeId::client(number - 4) }
}

fn fault_of(action: &Action) -> Option<KernelFault> {
    let model = [CrashModel::Strict, CrashModel::Ordered, CrashModel::Torn, CrashModel::Reorder];
    Some(match *action {
        Action::Cut(from, to) => KernelFault::Cut(vec![(endpoint(from), endpoint(to))].into()),
        Action::CutKinds(from, to) => KernelFault::CutKinds(
            vec![(endpoint(from), endpoint(to))].into(),
            vec![0, CLIENT_REPLY_KIND],
        ),
        Action::Clog(from, to) => KernelFault::Clog(vec![(endpoint(from), endpoint(to))].into()),
        Action::Shape(from, to) => {
            let shaping = Shaping {
                salt: u64::from(from) << 32 | u64::from(to),
                loss: Probability::from_ratio(1, 3),
                duplicate: Probability::from_ratio(1, 3),
                reorder: Probability::from_ratio(1, 3),
                delay: Distribution::Constant(2_000_000),
                corrupt: Probability::from_ratio(1, 5),
                misdirect: Probability::from_ratio(1, 5),
                ..Shaping::default()
            };
            KernelFault::Shape(vec![(endpoint(from), endpoint(to))].into(), shaping)
        }
        Action::Message(from, what, nth) => {
            let actions =
                [MessageAction::Lose, MessageAction::Duplicate, MessageAction::Delay(9_000_000)];
            let action = actions[usize::from(what)];
            let from = vec![endpoint(from)];
            KernelFault::Message(MessageRule { from, to: Vec::new(), kind: None, nth, action })
        }
        Action::Crash(host, which) => {
            KernelFault::Crash(NodeId::host(host), Some(model[usize::from(which)]))
        }
        Action::Pause(host) => KernelFault::Pause(NodeId::host(host)),
        Action::Release(_) | Action::Restart(_) | Action::Heal => {
            return None;
        }
    })
}

/// Runs a storm and checks the message counters after each action.
fn play(seed: u64, actions: &[(u64, Action)]) -> World<Again> {
    let mut world = storm(seed);
    let mut holds = Vec::new();
    let mut time = 0;
    for (wait, action) in actions {
        time += wait;
        world.stop_at(time);
        match action {
            Action::Release(which) => {
                if let Some(hold) = holds.get(*which) {
                    world.sim.release(*hold);
                }
            }
            Action::Restart(host) => {
                world.sim.restart(NodeId::host(*host));
            }
            Action::Heal => world.sim.heal(),
            Action::Cut(..)
            | Action::CutKinds(..)
            | Action::Clog(..)
            | Action::Shape(..)
            | Action::Message(..)
            | Action::Crash(..)
            | Action::Pause(_) => {
                let fault = fault_of(action).expect("the action is a fault");
                holds.extend(world.sim.inject(fault));
            }
        }
        assert_adds_up(&world);
    }
    world.sim.heal();
    world.sim.finish_clients(vec![(0, Target::Any)]);
    world.until(time + 3_000);
    assert_adds_up(&world);
    world
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 48,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// After every action, `sent + duplicated` equals the sum of the outcome counters.
    #[test]
    fn message_counters_add_up_and_storms_are_deterministic(
        seed in any::<u64>(),
        actions in prop::collection::vec((1..60_u64, action()), 1..40),
    ) {
        let world = play(seed, &actions);
        let again = play(seed, &actions);
        prop_assert_eq!(world.print(), again.print());
        prop_assert_eq!(world.sim.history(), again.sim.history());
        prop_assert!(world.sim.clients().have_finished(), "the final operations must complete");
        prop_assert!(world.sim.members().iter().all(|host| !world.sim.is_paused(*host)));
    }
}

/// Shows that the property test above can fail.
#[test]
fn storms_produce_every_message_outcome() {
    let mut sum = MessageCounts::default();
    for seed in 0..20 {
        let actions = [
            (30, Action::Cut(0, 1)),
            (5, Action::Clog(1, 2)),
            (5, Action::Pause(3)),
            (40, Action::Crash(2, 2)),
            (20, Action::Heal),
        ];
        let counts = play(seed, &actions).sim.messages();
        sum.lost += counts.lost;
        sum.cut += counts.cut;
        sum.queue_dropped += counts.queue_dropped;
        sum.host_down += counts.host_down;
        sum.in_flight_at_end += counts.in_flight_at_end;
        sum.undecodable += counts.undecodable;
        sum.misdirected += counts.misdirected;
        sum.duplicated += counts.duplicated;
        sum.delivered += counts.delivered;
    }
    let met = [
        sum.lost,
        sum.cut,
        sum.queue_dropped,
        sum.host_down,
        sum.in_flight_at_end,
        sum.undecodable,
        sum.misdirected,
        sum.duplicated,
        sum.delivered,
    ];
    assert!(met.iter().all(|count| *count > 20), "{sum:?}");
}
