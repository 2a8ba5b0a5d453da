//! The director: places a scenario's faults, lets them go, heals, and keeps the books on which of
//! them took effect.
//!
//! Plain code against [`World`]: it is compiled once, not once a protocol. Whatever it does, it
//! does at a wake-up or a condition that the kernel hands back in the order of events, so that a
//! run with the same seed does the same again.

mod course;
mod decisions;
mod disks;
mod fire;
mod holds;
mod hosts;
mod leaves;
mod network;
mod partitions;
mod priorities;
mod random;
mod select;
mod waiting;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{Condition, HoldId, NodeId, SimTime, VecMap, VecSet};
use seedbed_terms::Tolerance;

pub use self::decisions::Decision;
use self::holds::Active;
pub(crate) use self::holds::Span;
use self::leaves::Leaf;
use self::random::Draw;
use self::waiting::Waiting;
use super::build::{Built, duration};
use super::places::Places;
use super::world::World;
use crate::format::{
    self, Contract, EndShape, Every, Fault, MilestoneCheck, Nanos, Placement, Scenario,
    SequenceStep,
};

/// How long a fault whose selector resolves to nothing waits for it.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);
/// How often it looks again.
pub(crate) const POLL: Duration = Duration::from_millis(10);

/// What became of a fault that found its hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fired {
    /// It took effect.
    Took,
    /// It had nothing to do: a crash of a host that is down.
    Idle,
    /// The kernel reports when it takes effect.
    Waits,
    /// The heal or the end of the run shows whether it has had an effect.
    Open,
}

/// One firing of a fault of the scenario, or one draw of a `random`.
#[derive(Clone, Copy, Debug)]
struct Firing {
    leaf: usize,
    /// How often the leaf was reached, this time included.
    number: u64,
    kind: &'static str,
    lasts: Option<Nanos>,
    is_drawn: bool,
}

/// What a wake-up is for.
#[derive(Clone, Debug)]
enum Action {
    /// A fault, and until when it may wait for its selector.
    Fire { leaf: usize, deadline: SimTime },
    /// The next firing of a repeated fault.
    Repeat { leaf: usize, every: Every, fired: u64 },
    /// The next step of a sequence.
    Step { leaf: usize, step: usize, deadline: Option<SimTime> },
    /// A drawn fault.
    Draw { draw: usize, deadline: SimTime },
    /// A fault has lasted long enough.
    Release { active: u64 },
    /// A crash has waited for its moment long enough.
    GiveUp { hold: HoldId },
    /// The turn of the next host in a rolling restart.
    Roll { firing: Firing, hosts: VecDeque<NodeId> },
    /// A fault that takes a course goes on.
    Course { active: u64 },
    /// Links get priorities, for the first time (0) or others.
    Deal(u32),
    /// Everything heals.
    Heal,
    /// Something outside the director is due.
    Due(Due),
}

/// What is due at a wake-up, beside the work of the director.
#[derive(Clone, Debug)]
pub(crate) enum Due {
    /// Nothing.
    Nothing,
    /// Everything has healed.
    Healed,
    /// A milestone check is judged.
    Milestone(MilestoneCheck),
    /// Every client must have finished, so long after heal.
    Clients(Nanos),
    /// The milestone that ends the run must have been reached.
    EndMilestone,
    /// Another seed takes over.
    Reseed(u64),
}

/// Places faults. See the module.
#[derive(Default)]
pub(crate) struct Director {
    /// Those of the seed that is in force.
    pub(crate) streams: Streams,
    pub(crate) places: Places,
    leaves: Vec<Leaf>,
    agenda: BTreeMap<u64, Action>,
    tags: u64,
    /// Conditions that faults wait for.
    watched: VecMap<u64, (usize, Duration)>,
    draws: Vec<Draw>,
    active: BTreeMap<u64, Active>,
    activated: u64,
    /// The priorities that links have now.
    dealt: Option<u64>,
    /// When faults held, in the order in which they began.
    pub(crate) spans: Vec<Span>,
    /// Faults that have been placed, whether or not they have met an operation of this host's disk,
    /// or a message if there is no host.
    open: Vec<(HoldId, Option<NodeId>, Firing)>,
    /// Faults that take effect later, by what they hold.
    waiting: BTreeMap<HoldId, Waiting>,
    /// The leaf and the number of the firing that was counted last of those.
    counted: Option<(usize, u64)>,
    /// How often each kind took effect.
    pub(crate) effects: VecMap<&'static str, u64>,
    pub(crate) swarm_off: VecSet<&'static str>,
    pub(crate) drawn: Vec<String>,
    /// The drawn faults that have struck.
    pub(crate) decisions: Vec<Decision>,
    /// What the script bound.
    pub(crate) bound: VecMap<String, Vec<NodeId>>,
    pub(crate) healed: bool,
    pub(crate) heal_at: Option<SimTime>,
    /// What the contract allows; anything if none.
    tolerance: Option<Tolerance>,
    /// The hosts that are healed, if not all are.
    core: Option<Vec<NodeId>>,
}

impl Director {
    pub(crate) fn new(scenario: &Scenario, seed: u64, built: &Built) -> Director {
        let (streams, places) = (Streams::new(seed), built.places.clone());
        let heal_at = scenario.end.as_ref().and_then(|end| match end.shape() {
            EndShape::Heal { at, .. } => Some(SimTime::from_nanos(at.0)),
            EndShape::Milestone { .. } => None,
        });
        let tolerance = built.params.tolerance(places.members.len());
        let mut swarm_off = VecSet::new();
        if scenario.swarm {
            swarm_off = leaves::draw_swarm(&streams, &scenario.faults);
        }
        let mut core = None;
        if scenario.end.as_ref().is_some_and(|end| end.core_only) {
            // No fault has this name, so the draws are independent of those of faults.
            let mut rng = streams.open_named(Purpose::Fault, u64::MAX, "core");
            core = built.params.core(&places.with_roles(), &mut rng);
        }
        let off = swarm_off.iter().map(|kind| format!("swarm switched `{kind}` off"));
        let healed = core.iter().map(|core| format!("core {}", holds::list(core)));
        Director {
            drawn: off.chain(healed).collect(),
            streams,
            places,
            swarm_off,
            heal_at,
            tolerance: Some(tolerance).filter(|_| scenario.contract == Contract::Within),
            core,
            ..Director::default()
        }
    }

    /// Puts every fault of the scenario on the agenda. Heal comes first: at its moment nothing
    /// else fires any more.
    pub(crate) fn start(&mut self, scenario: &Scenario, world: &mut World) {
        if let Some(at) = self.heal_at {
            self.schedule(world, at, Action::Heal);
        }
        if let Some(times) = scenario.network.priorities {
            self.deal_from_now_on(times, world);
        }
        for (index, fault) in scenario.faults.iter().enumerate() {
            let leaf = self.add_leaf(fault, format!("faults[{index}].{}", fault.key()), false);
            self.place(leaf, fault, world);
        }
    }

    fn place(&mut self, leaf: usize, fault: &Fault, world: &mut World) {
        if let Fault::Random(random) = fault {
            return self.draw_random(leaf, random, world);
        }
        let placement = fault.common().map_or(Placement::Inline, |common| common.placement());
        match placement {
            Placement::Inline => self.fire_at(leaf, world.now(), world),
            Placement::At(at) => self.fire_at(leaf, SimTime::from_nanos(at.0), world),
            Placement::When { condition, after } => {
                self.leaves[leaf].awaits_condition = true;
                if let Some(condition) = condition_in(&condition, world) {
                    self.watched.insert(world.watch(condition), (leaf, duration(after)));
                }
            }
            Placement::Every(every) => {
                let first = every.from.unwrap_or(every.period);
                let action = Action::Repeat { leaf, every, fired: 0 };
                self.schedule(world, SimTime::from_nanos(first.0), action);
            }
        }
    }

    fn fire_at(&mut self, leaf: usize, at: SimTime, world: &mut World) {
        let action = match &self.leaves[leaf].fault {
            Fault::Sequence(_) => Action::Step { leaf, step: 0, deadline: None },
            _ => Action::Fire { leaf, deadline: at + PATIENCE },
        };
        self.schedule(world, at, action);
    }

    fn schedule(&mut self, world: &mut World, at: SimTime, action: Action) {
        self.tags += 1;
        self.agenda.insert(self.tags, action);
        world.wake_at(at, self.tags);
    }

    /// Lets [`Director::on_wake`] return this.
    pub(crate) fn remind_at(&mut self, world: &mut World, at: SimTime, due: Due) {
        self.schedule(world, at, Action::Due(due));
    }

    /// A wake-up has come.
    pub(crate) fn on_wake(&mut self, tag: u64, world: &mut World) -> Due {
        match self.agenda.remove(&tag) {
            None => {}
            Some(Action::Heal) => {
                self.heal_everything(world);
                return Due::Healed;
            }
            Some(Action::Due(due)) => return due,
            // No fault fires after heal, and what was not healed is there for good.
            Some(_) if self.healed => {}
            Some(Action::Deal(number)) => self.deal_priorities(number, world),
            Some(Action::Release { active }) => self.release(active, world),
            Some(Action::GiveUp { hold }) => self.give_up(hold, world),
            Some(Action::Course { active }) => self.go_on(active, world),
            Some(Action::Fire { leaf, deadline }) => self.fire_or_wait(leaf, deadline, world),
            Some(Action::Repeat { leaf, every, fired }) => self.repeat(leaf, every, fired, world),
            Some(Action::Step { leaf, step, deadline }) => self.step(leaf, step, deadline, world),
            Some(Action::Draw { draw, deadline }) => self.draw_or_wait(draw, deadline, world),
            Some(Action::Roll { firing, hosts }) => {
                self.roll(firing, hosts, world);
            }
        }
        Due::Nothing
    }

    /// A condition that a fault waits for holds.
    pub(crate) fn on_condition(&mut self, watch: u64, world: &mut World) {
        if let Some((leaf, after)) = self.watched.remove(&watch)
            && !self.healed
        {
            self.leaves[leaf].awaits_condition = false;
            self.fire_at(leaf, world.now() + after, world);
        }
    }

    fn fire_or_wait(&mut self, leaf: usize, deadline: SimTime, world: &mut World) {
        if !self.fire(leaf, world) && world.now() < deadline {
            self.schedule(world, world.now() + POLL, Action::Fire { leaf, deadline });
        }
    }

    fn repeat(&mut self, leaf: usize, every: Every, fired: u64, world: &mut World) {
        let now = world.now();
        let over = every.until.is_some_and(|until| now >= SimTime::from_nanos(until.0))
            || every.times.is_some_and(|times| fired >= times);
        if over {
            return;
        }
        match &self.leaves[leaf].fault {
            Fault::Sequence(_) => self.step(leaf, 0, None, world),
            _ => self.fire_or_wait(leaf, now + PATIENCE, world),
        }
        let action = Action::Repeat { leaf, every, fired: fired + 1 };
        self.schedule(world, now + duration(every.period), action);
    }

    /// Goes on with a sequence, through everything that happens at once.
    fn step(&mut self, leaf: usize, from: usize, mut deadline: Option<SimTime>, world: &mut World) {
        let Fault::Sequence(sequence) = self.leaves[leaf].fault.clone() else { return };
        self.leaves[leaf].reached += 1;
        // The leaves of its faults follow its own.
        let mut inner = leaf;
        for (step, what) in sequence.steps.iter().enumerate() {
            let now = world.now();
            inner += usize::from(matches!(what, SequenceStep::Fault(_)));
            match what {
                _ if step < from => {}
                SequenceStep::Wait(time) => {
                    let action = Action::Step { leaf, step: step + 1, deadline: None };
                    return self.schedule(world, now + duration(*time), action);
                }
                SequenceStep::Fault(_) => {
                    let patient = deadline.is_none_or(|deadline| now < deadline);
                    if !self.fire(inner, world) && patient {
                        let deadline = Some(deadline.unwrap_or(now + PATIENCE));
                        let action = Action::Step { leaf, step, deadline };
                        return self.schedule(world, now + POLL, action);
                    }
                    deadline = None;
                }
            }
        }
    }

    /// The heal of the scenario: every hold ends, or every one on the core, and what waits for
    /// something waits in vain.
    fn heal_everything(&mut self, world: &mut World) {
        self.count_open(world);
        for (watch, _) in std::mem::take(&mut self.watched) {
            world.unwatch(watch);
        }
        self.mark("heal", world.now());
        self.call_off(world);
        self.healed = true;
        let core = self.core.take();
        self.keep_outside(core.as_deref(), world.now());
        match core {
            None => {
                world.trace_fault("heal", "everything");
                world.heal();
                world.finish_clients(&self.places.members);
            }
            Some(core) => {
                world.trace_fault("heal", &format!("core {}", holds::list(&core)));
                world.heal_core(&core);
                world.finish_clients(&core);
            }
        }
    }
}

/// A condition as the kernel watches it; none if the run has no such milestone or kind of message.
fn condition_in(condition: &format::Condition, world: &World) -> Option<Condition> {
    Some(match condition {
        format::Condition::Milestone(name) => Condition::Milestone(world.milestone_index(name)?),
        format::Condition::Operations(count) => Condition::Operations(*count),
        format::Condition::Sent(sent) => {
            Condition::Sent { kind: Some(world.kind_index(&sent.kind)?), count: sent.count }
        }
    })
}
