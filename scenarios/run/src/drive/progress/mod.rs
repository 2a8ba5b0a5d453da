//! Tells a stuck system from a slow one, in two stages.
//!
//! 1. The run goes on in the scenario's own world, for several times the protocol's estimate. That
//!    estimate knows neither the network nor the load, so this stage never fails a run.
//! 2. The world becomes [fast](FastWorld), and the run goes on with one large budget. A system that
//!    still makes no progress is stuck. One that recovers was too slow for its world.
//!
//! Each stage counts from the latest progress: a completed operation, or a backlog that has shrunk.

mod backlogs;
mod cause;

use std::time::Duration;

use seedbed_format::{FaultKind, Nanos};
use seedbed_interface::Contract;
use seedbed_sim::control::{FastWorld, Outstanding};
use seedbed_sim::{NodeId, SimTime};

use self::backlogs::BacklogTracker;
pub(crate) use self::cause::saturated_link;
use self::cause::{Cause, slowest_round_trip, slowest_sync, why_late};
use super::Run;
use crate::faults::list;
use crate::measure::{MeasuredRun, Measurements};
use crate::outcome::{Reason, RunEnd};
use crate::world::World;

/// The property of a run that made progress only in the fast world. Its verdict is unknown.
pub const TOO_SLOW: &str = "too-slow";

/// The first stage lasts this many times the estimate.
pub(crate) const PATIENCE: u32 = 10;
/// An estimate is at least this many round trips, each with one sync.
const ROUND_TRIPS_MIN: u32 = 10;
/// The second stage lasts at least this long. That is longer than the timeouts of real systems
/// which count ticks, and so show no long timer: Hadoop gives up on a task after 10 minutes.
const BUDGET: Duration = Duration::from_secs(15 * 60);
/// At its end, a stage goes on once for this many times the rest of what is scheduled.
const GRACE_FACTOR: u32 = 4;
/// A timer that is further away than this stands for "never".
pub(crate) const TIMER_HORIZON: Duration = Duration::from_secs(24 * 60 * 60);
/// The latency of the fast world, unless the scenario or the protocol needs a lower one.
const FAST_LATENCY: Duration = Duration::from_millis(1);
/// The protocol's estimate has room for at least this many messages of the fast world in a row.
const LATENCIES_PER_ESTIMATE: u32 = 3_000;
/// A delay trips no timeout if it fits into the protocol's estimate this many times.
const HARMLESS_DELAYS_PER_ESTIMATE: u32 = 30;

/// The state of the two stages. All properties of a run share it.
pub(crate) struct RecoveryProgress {
    /// The time that the protocol expects to need from the heal until its clients have finished.
    pub(crate) estimate: Duration,
    /// The time from the heal until the clients had finished for the first time.
    pub(crate) clients_finished_after: Option<Duration>,
    /// Why the run was extended. A run that then reaches a limit reports this.
    pub(crate) suspicion: Option<String>,
    /// Present in the second stage.
    pub(crate) stall: Option<Stall>,
    contract: Contract,
    backlogs: BacklogTracker,
    grace: Option<Grace>,
}

/// The end of the first stage.
pub(crate) struct Stall {
    pub(crate) time: SimTime,
    pub(crate) event: u64,
    /// The figures of the run until then.
    pub(crate) measured: Measurements,
    /// The property that waited, and what it waited for.
    pub(crate) property: String,
    description: String,
    cause: Cause,
    /// When the last message arrives that was in flight then. The fast world cannot speed it up.
    last_arrival: SimTime,
}

/// The extra time for work and timers that were pending at the end of a stage. There is one for
/// each stretch without progress, so periodic work cannot extend a run for ever.
struct Grace {
    /// The start of that stretch.
    since: SimTime,
    until: SimTime,
}

/// Something that a property waits for after the heal.
pub(crate) struct Awaited<'a> {
    pub(crate) property: &'a str,
    /// Says what is missing, in words that can follow "because".
    pub(crate) description: &'a str,
    /// The start of the wait, or its latest progress.
    pub(crate) since: SimTime,
    /// The latest time at which it was certainly still missing.
    pub(crate) missing_at: SimTime,
    /// The time that it should take.
    pub(crate) estimate: Duration,
}

impl RecoveryProgress {
    pub(crate) fn new(contract: Contract) -> RecoveryProgress {
        RecoveryProgress {
            estimate: contract.recovery_time(),
            contract,
            clients_finished_after: None,
            suspicion: None,
            stall: None,
            backlogs: BacklogTracker::default(),
            grace: None,
        }
    }
}

impl Stall {
    /// The message of a run that is too slow. Its first line depends only on the kind of cause, so
    /// a sweep keeps runs for each kind.
    pub(crate) fn describe(&self) -> String {
        let Stall { time, description, cause: Cause { setting, evidence }, .. } = self;
        format!(
            "no progress until seedbed sped up the network and hosts; the cause may be {setting}\n\
             {evidence}\nat {time}, {description}"
        )
    }
}

impl Run<'_> {
    /// The time until which the run should go on for `wait`, or `None` if the system is stuck.
    /// Begins the second stage if the first one is over.
    ///
    /// # Errors
    /// Ends the run without a verdict if the protocol promises no progress in this run.
    pub(crate) fn deadline_for(&mut self, wait: &Awaited<'_>) -> Result<Option<SimTime>, RunEnd> {
        let deadline = self.deadline_of_stage(wait);
        if deadline.is_some() {
            return Ok(deadline);
        }
        if self.progress.stall.is_none() {
            self.make_world_fast(wait);
            return Ok(self.deadline_of_stage(wait));
        }
        let Some(excuse) = self.why_unpromised() else { return Ok(None) };
        let why = format!(
            "no progress even with a faster network and hosts, but none is promised: {excuse}\n{}",
            wait.description
        );
        Err(RunEnd::CutOff(Reason::new(wait.property, why)))
    }

    /// Extends a run that has ended through both stages, while `is_waiting` holds. Returns false if
    /// the system is stuck.
    pub(crate) fn await_progress(
        &mut self,
        property: &str,
        description: &str,
        is_waiting: impl Fn(&World) -> bool,
    ) -> Result<bool, RunEnd> {
        let (since, estimate) = (self.world.now(), self.estimate_for_clients());
        if is_waiting(&self.world) {
            self.progress.suspicion = None;
        }
        while is_waiting(&self.world) {
            let now = self.world.now();
            let wait = Awaited { property, description, since, missing_at: now, estimate };
            let Some(deadline) = self.deadline_for(&wait)? else { return Ok(false) };
            // Each look also notices the backlogs that have shrunk.
            let pause = estimate.max((now - since) / 4);
            self.extend_while(deadline.min(now.saturating_add(pause)), &is_waiting)?;
        }
        Ok(true)
    }

    /// The reason why a correct implementation could be stuck in any world. Validation cannot see
    /// hosts that a selector has chosen during the run.
    fn why_unpromised(&self) -> Option<String> {
        let contract = &self.progress.contract;
        let (mut gone, mut present) = (Vec::new(), Vec::new());
        for (host, role) in self.injector.topology.with_roles() {
            if self.world.has_left(host) { gone.push((host, role)) } else { present.push(role) }
        }
        if gone.len() > contract.tolerance.crashes {
            let hosts: Vec<NodeId> = gone.iter().map(|(host, _)| *host).collect();
            return Some(format!("too many hosts have left for good ({})", list(&hosts)));
        }
        if let Some((host, role)) = gone.iter().find(|(_, role)| !present.contains(role)) {
            return Some(format!("{host} has left for good, and was the last {role}"));
        }
        let problem = contract.suitable_options.as_ref().err()?;
        Some(format!("an option is unsuitable\nparams.{problem}"))
    }

    /// The end of the present stage. `None` if that is over.
    fn deadline_of_stage(&mut self, wait: &Awaited<'_>) -> Option<SimTime> {
        let now = self.world.now();
        let shrinkage = self.progress.backlogs.observe(self.world.simulation.backlogs(), now);
        let suspicion = shrinkage.unwrap_or_else(|| wait.description.to_owned());
        self.progress.suspicion.get_or_insert(suspicion);

        let estimate = self.allowing_for_hardware(wait.estimate);
        let patience = estimate.saturating_mul(PATIENCE);
        let since = wait.since.max(self.progress.backlogs.shrank_at.unwrap_or(SimTime::ZERO));
        let (since, deadline) = match &mut self.progress.stall {
            None => (since, since.saturating_add(patience).max(self.latest_stated_time())),
            Some(stall) => {
                let since = since.max(stall.time);
                if since == stall.time && wait.missing_at >= since.saturating_add(patience) {
                    stall.cause = Cause::of_long_wait(estimate, stall.last_arrival - stall.time);
                }
                let budget =
                    self.request.options.fast_world_ns.map_or(BUDGET, Duration::from_nanos);
                (since, since.saturating_add(patience.max(budget)))
            }
        };
        if wait.missing_at < deadline {
            return Some(deadline);
        }
        Some(self.grace_end(since, estimate)).filter(|grace_end| wait.missing_at < *grace_end)
    }

    /// The time that a client may need for an operation after the heal.
    pub(crate) fn estimate_for_clients(&self) -> Duration {
        // One lost message costs a client its attempt timeout.
        let timeouts = self.world.clients().configs().map(|config| config.attempt_timeout);
        self.allowing_for_hardware(timeouts.fold(self.progress.estimate, Duration::max))
    }

    /// Why a correct protocol may have missed a timeout, although the run has no faults.
    pub(crate) fn excuse_for_timeout(&self) -> Option<String> {
        let harmless = self.progress.estimate / HARMLESS_DELAYS_PER_ESTIMATE;
        why_late(&self.world, &self.progress.contract, harmless)
    }

    /// The time since the world has become fast. `None` in the first stage.
    pub(crate) fn time_in_fast_world(&self) -> Option<Duration> {
        self.progress.stall.as_ref().map(|stall| self.world.now() - stall.time)
    }

    /// A further line for the message of a miss. `None` in the first stage.
    pub(crate) fn describe_fast_world(&self) -> Option<String> {
        let time = approximate(self.time_in_fast_world()?);
        Some(format!("\nfor the last {time}, the network, the disks and the processors were fast"))
    }

    /// Raises an estimate to the least time that the network and the disks allow.
    fn allowing_for_hardware(&self, estimate: Duration) -> Duration {
        estimate.max(slowest_exchange(&self.world).saturating_mul(ROUND_TRIPS_MIN))
    }

    /// The scenario's own world lasts for all of `settle`, and until its deadlines have passed.
    fn latest_stated_time(&self) -> SimTime {
        let deadlines = self.properties.iter().filter_map(|property| property.open_deadline(self));
        let settled_at = self.injector.has_healed().then(|| self.settled_at());
        deadlines.chain(settled_at).max().unwrap_or(SimTime::ZERO)
    }

    /// The end of the [`Grace`] of the stretch that began at `since`. In the first stage, only work
    /// counts. The second one can fail the run, so it also waits for timers and messages.
    fn grace_end(&mut self, since: SimTime, estimate: Duration) -> SimTime {
        if let Some(grace) = self.progress.grace.as_ref().filter(|grace| grace.since == since) {
            return grace.until;
        }
        let Outstanding { work, arrivals, timers } = Outstanding::of(&self.world, TIMER_HORIZON);
        let last =
            if self.progress.stall.is_some() { work.max(arrivals).max(timers) } else { work };
        let now = self.world.now();
        if last == now {
            return SimTime::ZERO;
        }
        let rest = (last - now).saturating_mul(GRACE_FACTOR);
        let until = now.saturating_add(rest).saturating_add(estimate);
        self.progress.grace = Some(Grace { since, until });
        until
    }

    fn make_world_fast(&mut self, wait: &Awaited<'_>) {
        let measured = Measurements::of(&MeasuredRun { has_stalled: true, ..self.for_measures() });
        self.progress.stall = Some(Stall {
            measured,
            time: self.world.now(),
            event: self.world.events(),
            property: wait.property.to_owned(),
            description: wait.description.to_owned(),
            cause: Cause::of_settings(&self.world, &self.progress.contract),
            last_arrival: Outstanding::of(&self.world, TIMER_HORIZON).arrivals,
        });
        let latency = fast_latency(&self.world, self.progress.estimate);
        let text = "no progress, so the network, the disks and the processors become fast";
        self.world.trace_fault(FaultKind::Heal, &[], text);
        FastWorld { latency }.apply(&mut self.world);
    }
}

/// The slowest round trip, with one sync.
pub(crate) fn slowest_exchange(world: &World) -> Duration {
    let sync = slowest_sync(world).map_or(Duration::ZERO, |(_, time)| time);
    slowest_round_trip(world).saturating_add(sync)
}

/// The fast world must not be slower than the scenario's own, and must suit the protocol's
/// timeouts. A still lower latency would only add events to a system that is stuck in a loop.
fn fast_latency(world: &World, estimate: Duration) -> Duration {
    let own = Duration::from_nanos(world.config().network.everywhere.latency.mean_ns());
    let limits = [own, estimate / LATENCIES_PER_ESTIMATE];
    limits.into_iter().filter(|limit| !limit.is_zero()).fold(FAST_LATENCY, Duration::min)
}

/// A duration with about three digits.
pub(crate) fn approximate(time: Duration) -> String {
    Nanos(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)).approximate()
}
