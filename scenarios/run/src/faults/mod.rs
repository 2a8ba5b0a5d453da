//! Schedules, injects and heals the faults of a scenario, and records which of them took effect.
//!
//! The fault injector only uses [`World`], so it is compiled once for all protocols. It acts only
//! at wake-ups and triggers, which the kernel delivers in event order. This keeps runs
//! deterministic.

mod decisions;
mod disks;
mod evidence;
mod fire;
mod holds;
mod hosts;
mod idle;
mod keep_down;
mod network;
mod on_demand;
mod partitions;
mod phases;
mod plan;
mod priorities;
mod quiet;
mod random;
mod random_targets;
mod rare_events;
mod repairs;
mod select;
mod settings;
mod sockets;
mod triggered;
mod waiting;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use seedbed_interface::Tolerance;
use seedbed_sim::control::{Condition, HoldId};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{NodeId, SimTime, VecMap};

pub use self::decisions::Decision;
use self::evidence::Evidence;
pub(crate) use self::fire::Attempt;
use self::holds::ActiveFault;
pub(crate) use self::holds::{Span, join_cut, list};
use self::plan::FaultState;
pub(crate) use self::quiet::QuietPeriods;
use self::random::Draw;
use self::rare_events::EventWatch;
use self::triggered::{EVENT_TAG, Strike};
use self::waiting::{PendingFault, WRITE_TIMEOUT};
use crate::setup::build::{RunSetup, duration};
use crate::setup::topology::Topology;
use crate::trace::recording::FaultSource;
use crate::world::World;
use seedbed_format::{
    self as format, ContractMode, Every, FaultKind, FaultSpec, Nanos, Placement, QuietPeriod,
    Scenario, SequenceStep,
};

/// The time that a fault waits for its selector to match a host.
pub(crate) const SELECTOR_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which the selector is retried.
pub(crate) const POLL: Duration = Duration::from_millis(10);

/// The result of firing a fault whose selectors matched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FireResult {
    /// It took effect.
    Effective,
    /// It had no effect, like a crash of a host that is already down.
    NoEffect,
    /// It takes effect later, and the kernel will report that.
    Pending,
    /// Its effect is only known at the heal or at the end of the run.
    CountedLater,
}

/// One firing of an explicit or random fault.
#[derive(Clone, Copy, Debug)]
struct Firing {
    fault_id: usize,
    /// The number of attempts to fire the fault, including this one.
    number: u64,
    kind: FaultKind,
    lasts: Option<Nanos>,
    is_random: bool,
}

/// A scheduled action.
#[derive(Clone, Debug)]
enum Action {
    /// Fire a fault. Its selector is retried until `deadline`.
    Fire { fault_id: usize, deadline: SimTime },
    /// The next firing of a repeated fault.
    Repeat { fault_id: usize, every: Every, fired: u64 },
    /// The next step of a sequence.
    Step { fault_id: usize, step: usize, deadline: Option<SimTime> },
    /// Fire a random fault.
    Draw { draw: usize, deadline: SimTime },
    /// Fire a random fault whose event has occurred.
    Strike(Strike),
    /// End a fault whose duration is over.
    Release { active: u64 },
    /// Stop waiting for a crash point.
    GiveUp { hold: HoldId },
    /// Restart the next host of a rolling restart.
    Roll { firing: Firing, hosts: VecDeque<NodeId> },
    /// Start the next phase of a fault.
    Phases { active: u64 },
    /// Assign link priorities. Assignments are numbered from 0.
    Prioritize(u32),
    /// Begin a quiet period.
    Quiet(QuietPeriod),
    /// End the quiet period, if the clients have their answers.
    CheckProgress,
    /// The final heal.
    Heal,
}

/// An entry of the agenda.
struct Scheduled {
    at: SimTime,
    action: Action,
}

/// The fault scheduler of one run.
#[derive(Default)]
pub(crate) struct FaultInjector {
    /// The random streams of the current seed.
    pub(crate) streams: Streams,
    pub(crate) topology: Topology,
    /// Indexed by fault id. Invariant: the steps of a sequence directly follow the sequence.
    faults: Vec<FaultState>,
    /// The scheduled actions, by the tag of their wake-up.
    agenda: BTreeMap<u64, Scheduled>,
    /// After the final heal, only the wake-ups with a later tag count. `None` means that none does.
    resumed_after: Option<u64>,
    /// Pending triggers: the fault id and the delay, by watch id.
    watched: VecMap<u64, (usize, Duration)>,
    draws: Vec<Draw>,
    event_watch: Rc<RefCell<EventWatch>>,
    /// Invariant: the span of each active fault has no end yet.
    active: BTreeMap<u64, ActiveFault>,
    /// The latest key of `active`.
    activated: u64,
    /// The key in `active` of the current link priorities.
    link_priorities: Option<u64>,
    /// The active intervals of all faults, ordered by start.
    pub(crate) spans: Vec<Span>,
    /// Injected faults whose effect is not counted yet.
    open: Vec<(Evidence, Firing)>,
    /// Faults that take effect later, by hold.
    waiting: BTreeMap<HoldId, PendingFault>,
    /// The pending fault that was counted last, as `(fault id, firing number)`.
    counted: Option<(usize, u64)>,
    /// How often each kind took effect.
    pub(crate) effects: VecMap<FaultKind, u64>,
    pub(crate) drawn: Vec<String>,
    /// The random faults injected so far.
    pub(crate) decisions: Vec<Decision>,
    pub(crate) healed: bool,
    /// `None` until [`FaultInjector::start`], and in a scenario without a heal.
    pub(crate) heal_at: Option<SimTime>,
    /// The milestone or quiet period that has brought the heal forward, in words.
    healed_by: Option<String>,
    /// The time from which the scenario counts the times of its faults.
    origin: SimTime,
    /// The limits of the contract. `None` if the scenario goes beyond the contract.
    tolerance: Option<Tolerance>,
    /// Whether more crashes than the contract allows can do lasting harm.
    are_crashes_unsafe: bool,
    /// The hosts to heal. `None` means all.
    core: Option<Vec<NodeId>>,
    /// The number of random faults that [`FaultInjector::inject_unplanned`] has generated.
    unplanned_draws: u32,
    kept_down: keep_down::KeptDown,
    pub(crate) quiet: QuietPeriods,
}

impl FaultInjector {
    pub(crate) fn new(
        scenario: &Scenario,
        seed: u64,
        built: &RunSetup,
        quiet: QuietPeriods,
    ) -> FaultInjector {
        let (streams, topology) = (Streams::new(seed), built.topology.clone());
        let tolerance = built.contract.tolerance;
        let mut core = None;
        if scenario.end.as_ref().is_some_and(|end| end.core_only) {
            // No fault uses this stream, so the choice is independent of the faults.
            let mut rng = streams.open_named(Purpose::Fault, u64::MAX, "core");
            core = built.params.liveness_core(&topology.with_roles(), &mut rng);
        }
        FaultInjector {
            drawn: core.iter().map(|core| format!("core {}", list(core))).collect(),
            streams,
            topology,
            tolerance: Some(tolerance).filter(|_| scenario.contract == ContractMode::Within),
            are_crashes_unsafe: !built.contract.recovers_from_any_crashes(),
            core,
            quiet,
            ..FaultInjector::default()
        }
    }

    /// Schedules all faults. The heal and the quiet periods are scheduled first, so that they
    /// precede faults at the same time.
    pub(crate) fn start(&mut self, scenario: &Scenario, world: &mut World) {
        if scenario.faults_after.is_some() {
            self.origin = world.now();
        }
        self.heal_at = scenario.end.as_ref().and_then(|end| end.heal_at).map(|at| self.time_of(at));
        if let Some(at) = self.heal_at {
            self.schedule(world, at, Action::Heal);
        }
        for period in &scenario.quiet_periods {
            self.schedule(world, self.time_of(period.at), Action::Quiet(*period));
        }
        if let Some(times) = scenario.network.priorities {
            self.schedule_priorities(times, world);
        }
        for (index, fault) in scenario.faults.iter().enumerate() {
            let path = format!("faults[{index}].{}", fault.key());
            let source = FaultSource { entry: index, ..FaultSource::default() };
            let fault_id = self.add_fault(fault, path, source, false);
            self.place(fault_id, fault, world);
        }
    }

    /// Brings the final heal forward to now.
    pub(crate) fn heal_early(&mut self, cause: String, world: &mut World) {
        self.agenda.retain(|_, entry| !matches!(entry.action, Action::Heal));
        self.heal_at = Some(world.now());
        self.healed_by = Some(cause);
        self.schedule(world, world.now(), Action::Heal);
    }

    /// Converts a time of the scenario's faults into a time of the run.
    fn time_of(&self, offset: Nanos) -> SimTime {
        self.origin.saturating_add(offset.duration())
    }

    /// The inverse of [`FaultInjector::time_of`].
    fn offset_of(&self, time: SimTime) -> Nanos {
        Nanos(time.nanos().saturating_sub(self.origin.nanos()))
    }

    fn place(&mut self, fault_id: usize, fault: &FaultSpec, world: &mut World) {
        if let FaultSpec::Random(random) = fault {
            return self.draw_random(fault_id, random, world);
        }
        let placement = fault.common().map_or(Placement::Inline, |common| common.placement());
        match placement {
            Placement::Inline => self.fire_at(fault_id, world.now(), world),
            Placement::At(at) => self.fire_at(fault_id, self.time_of(at), world),
            Placement::When { condition, after } => {
                self.faults[fault_id].awaits_condition = true;
                if let Some(condition) = condition_in(&condition, world) {
                    self.watched.insert(world.watch(condition), (fault_id, duration(after)));
                }
            }
            Placement::Every(every) => {
                let first = every.from.unwrap_or(every.period);
                let action = Action::Repeat { fault_id, every, fired: 0 };
                self.schedule(world, self.time_of(first), action);
            }
        }
    }

    fn fire_at(&mut self, fault_id: usize, at: SimTime, world: &mut World) {
        self.schedule(world, at, self.first_action(fault_id, at));
    }

    fn first_action(&self, fault_id: usize, at: SimTime) -> Action {
        match &self.faults[fault_id].fault {
            FaultSpec::Sequence(_) => Action::Step { fault_id, step: 0, deadline: None },
            _ => Action::Fire { fault_id, deadline: at + SELECTOR_TIMEOUT },
        }
    }

    fn schedule(&mut self, world: &mut World, at: SimTime, action: Action) {
        self.agenda.insert(world.schedule_wake(at), Scheduled { at, action });
    }

    /// Executes the action scheduled under `tag`.
    pub(crate) fn on_wake(&mut self, tag: u64, world: &mut World) {
        match self.agenda.remove(&tag).map(|entry| entry.action) {
            None if tag == EVENT_TAG && !self.healed => self.on_event(world),
            None => {}
            Some(Action::Heal) => self.heal_everything(world),
            // After the final heal, only the faults of later steps start or end.
            Some(_) if self.healed && self.resumed_after.is_none_or(|last| tag <= last) => {}
            Some(Action::Quiet(period)) => self.begin_quiet_period(period, world),
            Some(Action::CheckProgress) => self.check_progress(world),
            Some(Action::Prioritize(number)) => self.assign_priorities(number, world),
            Some(Action::Release { active }) => self.release(active, world),
            Some(Action::GiveUp { hold }) => self.give_up(hold, world),
            Some(Action::Phases { active }) => self.next_phase(active, world),
            Some(Action::Fire { fault_id, deadline }) => {
                self.fire_or_wait(fault_id, deadline, world)
            }
            Some(Action::Repeat { fault_id, every, fired }) => {
                self.repeat(fault_id, every, fired, world)
            }
            Some(Action::Step { fault_id, step, deadline }) => {
                self.step(fault_id, step, deadline, world)
            }
            Some(Action::Draw { draw, deadline }) => {
                let spans = self.spans.len();
                self.draw_or_wait(draw, deadline, world);
                self.attribute_spans(
                    spans,
                    self.draws[draw].fault_id,
                    Some(self.draws[draw].number),
                );
            }
            Some(Action::Strike(strike)) => self.strike(strike, world),
            Some(Action::Roll { firing, hosts }) => {
                let spans = self.spans.len();
                self.restart_in_turn(firing, hosts, world);
                self.attribute_spans(spans, firing.fault_id, None);
            }
        }
    }

    /// Schedules the fault whose trigger has fired.
    pub(crate) fn on_condition(&mut self, watch: u64, world: &mut World) {
        if let Some((fault_id, after)) = self.watched.remove(&watch)
            && !self.healed
        {
            self.faults[fault_id].awaits_condition = false;
            self.fire_after(fault_id, after, world);
        }
    }

    fn fire_or_wait(&mut self, fault_id: usize, deadline: SimTime, world: &mut World) {
        if self.fire(fault_id, world) == Attempt::NoMatch && world.now() < deadline {
            self.schedule(world, world.now() + POLL, Action::Fire { fault_id, deadline });
        }
    }

    fn repeat(&mut self, fault_id: usize, every: Every, fired: u64, world: &mut World) {
        let now = world.now();
        let over = every.until.is_some_and(|until| now >= self.time_of(until))
            || every.times.is_some_and(|times| fired >= times);
        if over {
            return;
        }
        match &self.faults[fault_id].fault {
            FaultSpec::Sequence(_) => self.step(fault_id, 0, None, world),
            _ => self.fire_or_wait(fault_id, now + SELECTOR_TIMEOUT, world),
        }
        let action = Action::Repeat { fault_id, every, fired: fired + 1 };
        self.schedule(world, now + duration(every.period), action);
    }

    /// Continues a sequence until it has to wait.
    fn step(
        &mut self,
        fault_id: usize,
        from: usize,
        mut deadline: Option<SimTime>,
        world: &mut World,
    ) {
        let FaultSpec::Sequence(sequence) = self.faults[fault_id].fault.clone() else {
            unreachable!("only a sequence has steps")
        };
        self.faults[fault_id].attempts += 1;
        // The ids of the nested faults follow the id of the sequence.
        let mut inner = fault_id;
        for (step, what) in sequence.steps.iter().enumerate() {
            let now = world.now();
            if let SequenceStep::Fault(fault) = what {
                inner += 1;
                assert_eq!(self.faults[inner].fault.kind(), fault.kind(), "a step has the next id");
            }
            match what {
                _ if step < from => {}
                SequenceStep::Wait(time) => {
                    let action = Action::Step { fault_id, step: step + 1, deadline: None };
                    return self.schedule(world, now + duration(*time), action);
                }
                SequenceStep::Fault(_) => {
                    let patient = deadline.is_none_or(|deadline| now < deadline);
                    if self.fire(inner, world) == Attempt::NoMatch && patient {
                        let deadline = Some(deadline.unwrap_or(now + SELECTOR_TIMEOUT));
                        let action = Action::Step { fault_id, step, deadline };
                        return self.schedule(world, now + POLL, action);
                    }
                    deadline = None;
                }
            }
        }
    }

    /// Performs the final heal. Releases all holds and cancels pending triggers. If there is a
    /// core, releases only the core's holds, and those that degrade links.
    fn heal_everything(&mut self, world: &mut World) {
        assert!(!self.healed, "a run has only one final heal");
        self.count_open(world);
        for (watch, _) in std::mem::take(&mut self.watched) {
            world.unwatch(watch);
        }
        world.watch_steps(None);

        self.cancel_pending(world);
        self.healed = true;
        // A core that has lost a host cannot make progress alone, so the heal then reaches all.
        let core = self.core.take().filter(|core| !core.iter().any(|host| world.has_left(*host)));
        if core.is_some() {
            self.restore_degraded_links(world);
        }
        self.keep_outside(core.as_deref(), world.now());
        match core {
            None => {
                world.trace_fault(FaultKind::Heal, &[], "heal everything");
                world.heal();
                let mut replicas = self.topology.members.to_vec();
                if world.finals.asks_joined_hosts {
                    replicas = self.topology.hosts.to_vec();
                    replicas.retain(|host| world.takes_part(*host));
                }
                world.finals.begin(&replicas, world.simulation.kernel_mut());
            }
            Some(core) => {
                world.trace_fault(FaultKind::Heal, &core, &format!("heal core {}", list(&core)));
                world.heal_core(&core);
                world.finals.begin(&core, world.simulation.kernel_mut());
            }
        }
        world.trace_cuts();
        self.add_instant_span(FaultKind::Heal, world);
    }
}

/// Translates a trigger for the kernel. Returns `None` for an unknown milestone or message kind.
fn condition_in(condition: &format::Condition, world: &World) -> Option<Condition> {
    Some(match condition {
        format::Condition::Milestone(name) => {
            Condition::Milestone(world.milestones().index_of(name)?)
        }
        format::Condition::Operations(count) => Condition::Operations(*count),
        format::Condition::Sent(sent) => {
            Condition::Sent { kind: Some(world.kind_index(&sent.kind)?), count: sent.count }
        }
    })
}

/// Whether a later `heal_at` leaves all events up to `time` as they are.
#[must_use]
pub fn can_postpone_heal(scenario: &Scenario, time: Nanos) -> bool {
    let Some(heal_at) = scenario.end.as_ref().and_then(|end| end.heal_at) else { return false };
    // Shortly before the heal, a random crash no longer waits for a write.
    let is_random = scenario.faults.iter().any(|fault| fault.kind() == FaultKind::Random);
    let margin = if is_random { WRITE_TIMEOUT } else { Duration::ZERO };
    // Link priorities change at times between the start and the heal.
    let is_fixed = scenario.faults_after.is_none()
        && scenario.quiet_periods.is_empty()
        && scenario.end.as_ref().is_some_and(|end| end.heal_when.is_none());
    is_fixed
        && scenario.network.priorities.is_none()
        && time.duration() + margin < heal_at.duration()
}
