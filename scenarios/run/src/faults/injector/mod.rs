//! Carries out the actions of the plan when they are due.

mod quiet;
mod random;
mod unplanned;

use std::collections::BTreeSet;

use seedbed_format::{
    ContractMode, Every, FaultKind, FaultSpec, Partition, Scenario, SequenceStep,
};
use seedbed_interface::Contract;
use seedbed_sim::control::HoldId;
use seedbed_sim::rng::{Purpose, Rng};
use seedbed_sim::{NodeId, SimTime};

use super::active::ActiveFaults;
use super::agenda::Action;
use super::effects::Injection;
use super::firing::{FireResult, POLL, SELECTOR_TIMEOUT};
use super::plan::FaultPlan;
use super::plan::draws::{EVENT_TAG, RandomDraws};
use super::plan::quiet::QuietPeriods;
use super::plan::state::FaultState;
use super::targets::resolver::{FaultLimits, Resolver};
use super::text::list;
use crate::setup::build::{RunSetup, duration};
use crate::setup::topology::Topology;
use crate::world::World;

/// The streams of a flapping fault begin here, because random faults use the lower numbers.
const FIRST_STREAM_OF_FLAPS: u64 = 1 << 32;

/// The faults of one run.
pub(crate) struct FaultInjector {
    /// The faults that are still to come.
    pub(crate) plan: FaultPlan,
    /// The faults that are in force now, and the log of all that have been.
    pub(crate) active: ActiveFaults,
    pub(crate) topology: Topology,
    limits: FaultLimits,
    /// The hosts that the final heal reaches. `None` means all.
    core: Option<Vec<NodeId>>,
    pub(crate) healed: bool,
    /// After the final heal, only the wake-ups with a later tag count. `None` means that none does.
    resumed_after: Option<u64>,
    /// Present if a quiet period has dropped the later faults.
    warning: Option<String>,
}

/// What a wake-up has meant for the final heal.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum HealChange {
    Nothing,
    /// A quiet period has given it a new time.
    Moved,
    /// It has happened. The warning explains why it came early, if a quiet period was the cause.
    Happened {
        warning: Option<String>,
    },
}

impl FaultInjector {
    /// `contract` has the promises that the options of all hosts share.
    pub(crate) fn new(
        scenario: &Scenario,
        seed: u64,
        setup: &RunSetup,
        contract: &Contract,
        is_progress_promised: bool,
    ) -> FaultInjector {
        let plan =
            FaultPlan::new(seed, QuietPeriods::new(scenario, contract, is_progress_promised));
        let topology = setup.topology.clone();
        let mut active = ActiveFaults::default();
        let mut core = None;
        if scenario.end.as_ref().is_some_and(|end| end.core_only) {
            // No fault uses this stream, so the choice is independent of the faults.
            let mut rng = plan.streams.open_named(Purpose::Fault, u64::MAX, "core");
            core = setup.params.liveness_core(&topology.with_roles(), &mut rng);
            active.log.drawn.extend(core.iter().map(|core| format!("core {}", list(core))));
        }
        let limits = FaultLimits {
            tolerance: (scenario.contract == ContractMode::Within)
                .then_some(setup.contract.tolerance),
            are_crashes_unsafe: !setup.contract.recovers_from_any_crashes(),
        };
        FaultInjector {
            plan,
            active,
            topology,
            limits,
            core,
            healed: false,
            resumed_after: None,
            warning: None,
        }
    }

    /// `None` until the faults start, and in a scenario without a heal.
    pub(crate) fn heal_at(&self) -> Option<SimTime> {
        self.plan.agenda.heal_at
    }

    pub(crate) fn resolver<'a>(&'a self, world: &'a World, rng: &'a mut Rng) -> Resolver<'a> {
        let FaultInjector { topology, active, limits, .. } = self;
        Resolver {
            topology,
            active,
            limits,
            heal_at: self.heal_at(),
            world,
            rng,
            taken: BTreeSet::new(),
        }
    }

    fn injection<'a>(&'a mut self, world: &'a mut World) -> Injection<'a> {
        self.split(world).0
    }

    /// Lends out the planned faults beside the [`Injection`] that carries one of them out.
    fn split<'a>(
        &'a mut self,
        world: &'a mut World,
    ) -> (Injection<'a>, &'a mut [FaultState], &'a mut RandomDraws) {
        let FaultInjector { plan, active, topology, limits, .. } = self;
        let injection = Injection { topology, limits, active, agenda: &mut plan.agenda, world };
        (injection, &mut plan.faults, &mut plan.random)
    }

    /// Executes the action that is scheduled under `tag`, if the tag is one of the injector's.
    pub(crate) fn on_wake(&mut self, tag: u64, world: &mut World) -> HealChange {
        let Some(action) = self.plan.agenda.take(tag) else {
            if tag == EVENT_TAG && !self.healed {
                self.on_event(world);
            }
            return HealChange::Nothing;
        };
        match action {
            Action::Heal => return self.heal_everything(world),
            // After the final heal, only the faults of later steps start or end.
            _ if self.healed && self.resumed_after.is_none_or(|last| tag <= last) => {}
            Action::Quiet(period) => return self.begin_quiet_period(period, world),
            Action::CheckProgress => return self.check_progress(world),

            // A fault of the plan is due.
            Action::Fire { fault_id, deadline } => self.fire_or_wait(fault_id, deadline, world),
            Action::Repeat { fault_id, every, fired } => self.repeat(fault_id, every, fired, world),
            Action::Step { fault_id, step, deadline } => self.step(fault_id, step, deadline, world),
            Action::Draw { draw, deadline } => self.draw_or_wait(draw, deadline, world),
            Action::Strike(strike) => self.strike(strike, world),
            Action::Prioritize(number) => {
                let rng = self.plan.stream_of_priorities(u64::from(number));
                self.injection(world).assign_priorities(rng);
            }

            // A fault that has begun goes on, or ends.
            Action::Release { active } => self.active.release(active, world),
            Action::GiveUp { hold } => self.injection(world).give_up(hold),
            Action::Phases { active } => self.injection(world).next_phase(active),
            Action::Roll { firing, hosts } => {
                let (mut injection, faults, _) = self.split(world);
                let FaultSpec::RollingRestart(restart) = &faults[firing.fault_id].fault else {
                    unreachable!("only a rolling restart rolls")
                };
                injection.restart_in_turn(restart, firing, hosts);
            }
        }
        HealChange::Nothing
    }

    /// Handles the kernel's report that a pending fault has taken effect.
    pub(crate) fn on_struck(&mut self, hold: HoldId, world: &mut World) {
        self.injection(world).on_struck(hold);
    }

    /// Fires an explicit fault. Returns `None` if a selector matches no host now, in which case the
    /// caller may try again.
    pub(crate) fn fire(&mut self, fault_id: usize, world: &mut World) -> Option<FireResult> {
        let streams = self.plan.streams;
        let (mut injection, faults, _) = self.split(world);
        // A repair may have no effect if the fault that it repairs has a neutral value.
        let is_excused = faults[fault_id].fault.kind().is_repair()
            && faults.iter().any(|state| state.fault.is_neutral());
        let state = &mut faults[fault_id];
        state.attempts += 1;
        if state.fault.is_neutral() {
            return Some(FireResult::NoEffect);
        }
        state.optional |= is_excused;

        let firing = state.firing(fault_id, state.fault.kind(), state.fault.duration(), None);
        let result = injection.fire(&state.fault, &firing, &mut state.rng)?;
        if result != FireResult::NoEffect
            && let FaultSpec::Partition(Partition { flap: Some(flap), .. }) = &state.fault
        {
            injection.begin_flapping(
                *flap,
                state.stream(&streams, FIRST_STREAM_OF_FLAPS + firing.number),
            );
        }
        if result == FireResult::Effective {
            injection.active.log.count_effect(&firing);
        }
        Some(result)
    }

    fn fire_or_wait(&mut self, fault_id: usize, deadline: SimTime, world: &mut World) {
        if self.fire(fault_id, world).is_none() && world.now() < deadline {
            self.plan.agenda.schedule(
                world,
                world.now() + POLL,
                Action::Fire { fault_id, deadline },
            );
        }
    }

    fn repeat(&mut self, fault_id: usize, every: Every, fired: u64, world: &mut World) {
        let now = world.now();
        let over = every.until.is_some_and(|until| now >= self.plan.agenda.time_of(until))
            || every.times.is_some_and(|times| fired >= times);
        if over {
            return;
        }
        match &self.plan.faults[fault_id].fault {
            FaultSpec::Sequence(_) => self.step(fault_id, 0, None, world),
            _ => self.fire_or_wait(fault_id, now + SELECTOR_TIMEOUT, world),
        }
        let action = Action::Repeat { fault_id, every, fired: fired + 1 };
        self.plan.agenda.schedule(world, now + duration(every.period), action);
    }

    /// Continues a sequence until it has to wait.
    fn step(
        &mut self,
        fault_id: usize,
        from: usize,
        mut deadline: Option<SimTime>,
        world: &mut World,
    ) {
        let FaultSpec::Sequence(sequence) = self.plan.faults[fault_id].fault.clone() else {
            unreachable!("only a sequence has steps")
        };
        self.plan.faults[fault_id].attempts += 1;
        // The ids of the nested faults follow the id of the sequence.
        let mut inner = fault_id;
        for (step, what) in sequence.steps.iter().enumerate() {
            let now = world.now();
            if let SequenceStep::Fault(fault) = what {
                inner += 1;
                assert_eq!(
                    self.plan.faults[inner].fault.kind(),
                    fault.kind(),
                    "a step has the next id"
                );
            }
            match what {
                _ if step < from => {}
                SequenceStep::Wait(time) => {
                    let action = Action::Step { fault_id, step: step + 1, deadline: None };
                    return self.plan.agenda.schedule(world, now + duration(*time), action);
                }
                SequenceStep::Fault(_) => {
                    let patient = deadline.is_none_or(|deadline| now < deadline);
                    if self.fire(inner, world).is_none() && patient {
                        let deadline = Some(deadline.unwrap_or(now + SELECTOR_TIMEOUT));
                        let action = Action::Step { fault_id, step, deadline };
                        return self.plan.agenda.schedule(world, now + POLL, action);
                    }
                    deadline = None;
                }
            }
        }
    }

    /// Performs the final heal. Releases all holds and cancels pending triggers. If there is a
    /// core, releases only the core's holds, and those that degrade links.
    fn heal_everything(&mut self, world: &mut World) -> HealChange {
        assert!(!self.healed, "a run has only one final heal");
        self.active.count_open(world);
        self.plan.cancel_triggers(world);
        self.active.cancel_pending(world);
        self.healed = true;
        // A core that has lost a host cannot make progress alone, so the heal then reaches all.
        let core = self.core.take().filter(|core| !core.iter().any(|host| world.has_left(*host)));
        if core.is_some() {
            self.active.restore_degraded_links(world);
        }
        self.active.keep_outside(core.as_deref(), &self.topology, world.now());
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
        self.active.log.add_instant(FaultKind::Heal, None, world);
        HealChange::Happened { warning: self.warning.take() }
    }
}
