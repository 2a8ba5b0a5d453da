//! Throughput, latency and availability, as the clients see them.
//!
//! Rates and latencies leave out the [start-up](super::start_up). Availability always counts from
//! the beginning.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use seedbed_format::{MeasurePart, Nanos};
use seedbed_sim::{NodeId, SimTime};

use super::outages::Outages;
use super::start_up::StartUp;
use crate::faults::FaultInjector;
use crate::util::quantile::{nearest_rank, percentile};
use crate::util::text::count_of;
use crate::util::timing::{Latency, OperationEnd, Timing, Timings, latencies};
use crate::world::World;

/// A number that describes what the clients have experienced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientMeasure {
    Throughput,
    /// A quantile of the latency, in thousandths.
    Latency(OperationClass, u64),
    /// A quantile of the time from sending a request until its end, in thousandths.
    ServiceTime(u64),
    Availability,
    SuccessShare,
    LongestSilence,
    Successes,
}

/// The operations that a latency is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OperationClass {
    All,
    Reads,
    Writes,
}

impl OperationClass {
    fn include(self, timing: &Timing) -> bool {
        match self {
            OperationClass::All => true,
            OperationClass::Reads => timing.is_read,
            OperationClass::Writes => !timing.is_read,
        }
    }
}

/// An operation is overdue if it waits longer than this for its busy client, or longer than that
/// client's timeout. Shorter waits are normal, because operations arrive at random times.
pub(super) const BACKLOG_MAX: Duration = Duration::from_secs(1);

/// The reason why a measure of successful operations has no value.
pub(super) const NO_SUCCESS: &str = "no operation succeeded";

/// With fewer successes than this, unsent operations count as failures in the warning about them.
const SUCCESSES_MIN: usize = 20;

/// The operations that were due in a run, or in a part of it. Final operations do not count.
#[derive(Clone)]
pub(crate) struct Demand {
    /// The operations that were sent, followed by the overdue ones that were not.
    timings: Vec<Timing>,
    /// The single requests of the operations that were sent.
    requests: Vec<Timing>,
    /// The settings of each client.
    clients: Vec<ClientLimits>,
    start_up: StartUp,
    /// Only in a part: the operations of its clients in the whole run. They show what is usual,
    /// because a short period may have only slow successes.
    whole_run: Option<Vec<Timing>>,
    /// The period of a part.
    period: Range<SimTime>,
    /// The time until which the workloads have gone on, unless they ran out of operations.
    workloads_until: Option<SimTime>,
}

#[derive(Clone, Copy)]
struct ClientLimits {
    /// How long an operation may wait until it is overdue.
    backlog_max: Duration,
    has_rate: bool,
}

impl Demand {
    pub(crate) fn of(world: &World, injector: &FaultInjector) -> Demand {
        let Timings { requests, operations } =
            Timings::of(world.records(), world.now(), world.service);
        let clients = world.clients().configs().map(|config| ClientLimits {
            backlog_max: config.timeout.min(BACKLOG_MAX),
            has_rate: config.interval.is_some(),
        });
        let mut demand = Demand {
            timings: operations,
            requests,
            clients: clients.collect(),
            start_up: StartUp::default(),
            whole_run: None,
            period: SimTime::ZERO..SimTime::MAX,
            workloads_until: world.clients().workloads_until(),
        };
        demand.add_unsent(world);
        let load_end = demand.workloads_until.unwrap_or(world.now());
        demand.start_up = StartUp::of(&demand.timings, &injector.active.log.spans, load_end);
        demand
    }

    fn add_unsent(&mut self, world: &World) {
        // The workloads have not yet chosen these operations, so each client repeats its own mix.
        let mut kinds: BTreeMap<NodeId, VecDeque<bool>> = BTreeMap::new();
        for unsent in world.clients().unsent_operations() {
            if kinds.is_empty() {
                for timing in &self.timings {
                    kinds.entry(timing.client).or_default().push_back(timing.is_read);
                }
            }
            let (client, due, ended) = (unsent.client, unsent.due, unsent.until);
            let own_kinds = kinds.entry(client).or_default();
            let is_read = own_kinds.pop_front().unwrap_or_default();
            own_kinds.push_back(is_read);
            let (ending, is_unknown) = (OperationEnd::Unsent, false);
            let timing = Timing { client, due, sent: ended, ended, ending, is_read, is_unknown };
            if self.is_overdue(&timing) {
                self.timings.push(timing);
            }
        }
    }

    /// The operations that are due in the part's period, and the requests that are sent in it.
    pub(crate) fn part(&self, part: &MeasurePart) -> Demand {
        let mut own = self.clone();
        own.timings.retain(|timing| part.includes(timing.client, part.from));
        own.whole_run = Some(own.timings.clone());
        let at = |time: Nanos| SimTime::ZERO.saturating_add(time.duration());
        own.period = at(part.from)..part.until.map_or(SimTime::MAX, at);
        own.timings.retain(|timing| part.includes(timing.client, Nanos(timing.due.nanos())));
        own.requests.retain(|timing| part.includes(timing.client, Nanos(timing.sent.nanos())));
        own
    }

    fn whole_run(&self) -> &[Timing] {
        self.whole_run.as_ref().unwrap_or(&self.timings)
    }

    fn is_overdue(&self, timing: &Timing) -> bool {
        !timing.client.is_operator()
            && timing.sent - timing.due > self.clients[timing.client.index()].backlog_max
    }

    /// Whether an operation of a workload has succeeded.
    pub(crate) fn has_success(&self) -> bool {
        let mut of_clients = self.timings.iter().filter(|timing| !timing.client.is_operator());
        of_clients.any(|timing| timing.ending == OperationEnd::Succeeded)
    }

    fn successes(&self) -> impl Iterator<Item = &Timing> {
        self.timings.iter().filter(|timing| timing.ending == OperationEnd::Succeeded)
    }

    /// The end of the start-up, if the run has work after it.
    pub(super) fn started(&self) -> Option<SimTime> {
        self.start_up.end
    }

    /// The latencies of all operations, including those of the start-up.
    pub(crate) fn all_latencies(&self) -> Vec<Latency> {
        latencies(&self.timings)
    }

    /// The operations of this class that were due after the start-up.
    fn after_start_up(&self, class: OperationClass) -> Vec<Timing> {
        let counts = |timing: &&Timing| !self.start_up.includes(timing) && class.include(timing);
        let mut timings = Vec::with_capacity(self.timings.len());
        timings.extend(self.timings.iter().filter(counts));
        timings
    }

    /// The latencies of those operations.
    pub(crate) fn latencies(&self, class: OperationClass) -> Vec<Latency> {
        latencies(&self.after_start_up(class))
    }

    /// The number of operations without an answer, if the measure is a quantile that they decide.
    pub(super) fn unanswered_in(&self, measure: ClientMeasure) -> Option<u64> {
        let lacks_answer = |timing: &&Timing| {
            matches!(timing.ending, OperationEnd::Unanswered | OperationEnd::Unsent)
        };
        let decided = |timings: &[Timing], thousandths: u64| {
            let unanswered = timings.iter().filter(lacks_answer).count() as u64;
            (unanswered * 1000 > timings.len() as u64 * (1000 - thousandths)).then_some(unanswered)
        };
        match measure {
            ClientMeasure::Latency(class, thousandths) => {
                self.timings.iter().find(lacks_answer)?;
                decided(&self.after_start_up(class), thousandths)
            }
            ClientMeasure::ServiceTime(thousandths) => decided(&self.requests, thousandths),
            _ => None,
        }
    }

    /// The requests with an unknown outcome, including those that are still in flight.
    pub(super) fn unknown_outcomes(&self) -> usize {
        self.requests.iter().filter(|timing| timing.is_unknown).count()
    }

    /// Whether most operations were lost to requests that got no answer, or queued behind those.
    pub(super) fn is_mostly_lost(&self) -> bool {
        2 * self.successes().count() < self.timings.len()
            && self.unknown_outcomes() > self.successes().count()
    }

    /// Whether an operation is still in flight.
    pub(super) fn has_pending_request(&self) -> bool {
        self.requests.iter().any(|timing| timing.ending == OperationEnd::Pending)
    }

    /// Whether the measure would show an outage that the start-up may hide.
    pub(super) fn may_miss_outage(&self, measure: ClientMeasure) -> bool {
        use ClientMeasure::{Latency, LongestSilence, Throughput};
        self.start_up.is_ambiguous
            && matches!(measure, LongestSilence | Throughput | Latency(_, 990..))
    }

    /// The value of a measure, or the reason why it has none. If no operation has succeeded, a
    /// latency would only show how long the clients were willing to wait.
    pub(super) fn value(&self, measure: ClientMeasure) -> Result<f64, &'static str> {
        if self.may_miss_outage(measure) {
            return Err("a fault began before the first operation succeeded; let it begin later");
        }
        let (class, why) = match measure {
            ClientMeasure::Latency(OperationClass::Reads, _) => {
                (OperationClass::Reads, "no read succeeded")
            }
            ClientMeasure::Latency(OperationClass::Writes, _) => {
                (OperationClass::Writes, "no write succeeded")
            }
            ClientMeasure::Latency(OperationClass::All, _) | ClientMeasure::ServiceTime(_) => {
                (OperationClass::All, NO_SUCCESS)
            }
            _ => return self.measure(measure).ok_or("no client had an operation to send"),
        };
        if !self.successes().any(|timing| class.include(timing)) {
            return Err(why);
        }
        self.measure(measure).ok_or("no such operation was due after the start-up")
    }

    /// Times are in nanoseconds. `None` if no operation counts.
    pub(crate) fn measure(&self, measure: ClientMeasure) -> Option<f64> {
        let nanos = |time: Duration| time.as_nanos() as f64;
        match measure {
            ClientMeasure::Throughput => self.throughput(),
            ClientMeasure::Latency(operations, thousandths) => {
                quantile(&self.latencies(operations), thousandths, |one| one.total).map(nanos)
            }
            ClientMeasure::ServiceTime(thousandths) => {
                quantile(&latencies(&self.requests), thousandths, |one| one.service_time).map(nanos)
            }
            ClientMeasure::Availability => self.availability(),
            ClientMeasure::SuccessShare => self.success_share(),
            ClientMeasure::LongestSilence => self.longest_silence().map(nanos),
            ClientMeasure::Successes => Some(self.successes().count() as f64),
        }
    }

    /// The successes per second among the operations that were sent between the start-up and the
    /// end of the load. They may end later, unless an outage has held them back until then.
    fn throughput(&self) -> Option<f64> {
        let first_due = self.timings.iter().map(|timing| timing.due).min()?;
        let last_end = self.timings.iter().map(|timing| timing.ended).max()?;
        let from = self.start_up.end.unwrap_or(first_due);
        let until = self.workloads_until.unwrap_or(last_end);
        let outages = Outages::of(self.whole_run().iter());
        let is_in_time = |timing: &Timing| timing.ended <= until || !outages.has_held(timing);
        let successes = self.successes().filter(|timing| timing.sent >= from && is_in_time(timing));
        let successes = successes.count();
        // The backlog of the start-up must not lift the throughput above the rate.
        let has_not_failed = |timing: &&Timing| {
            !matches!(timing.ending, OperationEnd::Refused | OperationEnd::Unanswered)
        };
        let due = self.timings.iter().filter(has_not_failed).filter(|timing| timing.due >= from);
        let successes = successes.min(due.count());
        (from < until).then(|| successes as f64 / (until - from).as_secs_f64())
    }

    /// The share of operations that were sent in time, and succeeded without waiting through an
    /// outage. An operation that the end of the run has only just cut off does not count.
    ///
    /// A client without a rate sends nothing while it waits, which would make a long outage look
    /// like a few slow operations. Its lost time therefore counts as all the operations that would
    /// usually have succeeded in it.
    fn availability(&self) -> Option<f64> {
        let usual_times = self.usual_times();
        let (mut served, mut missed) = (0.0, 0.0);
        let outages = Outages::of(self.whole_run().iter());
        for timing in self.whole_run() {
            let client = self.clients.get(timing.client.index());
            let client = client.filter(|_| !timing.client.is_operator());
            let backlog_max = client.map_or(BACKLOG_MAX, |client| client.backlog_max);
            if timing.ending == OperationEnd::Pending && timing.ended - timing.due <= backlog_max {
                continue;
            }
            let has_no_rate = client.is_some_and(|client| !client.has_rate);
            let usual = usual_times(timing.client).filter(|time| has_no_rate && !time.is_zero());
            // Lost time counts in the period in which it has passed.
            let operations_lost_since = |start: SimTime| {
                let end = timing.ended.min(self.period.end);
                let lost = end - start.max(self.period.start).min(end);
                usual.map_or(0.0, |usual| lost.div_duration_f64(usual))
            };
            let own_weight = if self.period.contains(&timing.due) { 1.0 } else { 0.0 };
            let is_held = !has_no_rate && outages.has_held(timing);
            if timing.ending == OperationEnd::Succeeded && !self.is_overdue(timing) && !is_held {
                served += own_weight;
                // With a rate, this many would have become overdue behind it.
                let patience = backlog_max + usual.unwrap_or_default();
                missed += operations_lost_since(timing.due.saturating_add(patience));
            } else {
                missed += operations_lost_since(timing.due).max(own_weight);
            }
        }
        (served + missed > 0.0).then(|| served / (served + missed))
    }

    /// Returns the median duration of a client's successes. Workloads may differ widely, so that of
    /// all clients serves only for a client without any.
    fn usual_times(&self) -> impl Fn(NodeId) -> Option<Duration> {
        let median = |mut times: Vec<Duration>| {
            times.sort_unstable();
            percentile(&times, 50)
        };
        let mut by_client: BTreeMap<NodeId, Vec<Duration>> = BTreeMap::new();
        let is_success = |timing: &&Timing| timing.ending == OperationEnd::Succeeded;
        for timing in self.whole_run().iter().filter(is_success) {
            by_client.entry(timing.client).or_default().push(timing.ended - timing.sent);
        }
        let of_all = median(by_client.values().flatten().copied().collect());
        let medians =
            by_client.into_iter().filter_map(|(client, times)| Some((client, median(times)?)));
        let medians: BTreeMap<NodeId, Duration> = medians.collect();
        move |client| medians.get(&client).copied().or(of_all)
    }

    /// The share of successes among the requests that have ended.
    fn success_share(&self) -> Option<f64> {
        let ended = self.requests.iter().filter(|timing| timing.ending != OperationEnd::Pending);
        let ok = ended.clone().filter(|timing| timing.ending == OperationEnd::Succeeded).count();
        let ended = ended.count();
        (ended > 0).then(|| ok as f64 / ended as f64)
    }

    /// The longest time without a success. It counts only from when an operation is due, because a
    /// pause of the clients is not an outage, and neither is the start-up.
    fn longest_silence(&self) -> Option<Duration> {
        let mut timings: Vec<&Timing> = self.timings.iter().collect();
        timings.sort_by_key(|timing| timing.ended);
        // Go back in time. `wanted_since` is when the first of the later operations was due.
        let mut silence_end = timings.last()?.ended;
        let mut wanted_since = silence_end;
        let mut longest = Duration::ZERO;
        let mut has_failure = false;
        for timing in timings.iter().rev() {
            let is_success = timing.ending == OperationEnd::Succeeded;
            // If the clients pause after their last failure, nothing shows that the outage goes on.
            let ends_outage = !has_failure && timing.ended < wanted_since;
            if is_success || ends_outage {
                longest = longest.max(silence_end - wanted_since.max(timing.ended));
                silence_end = timing.ended;
            }
            has_failure = !is_success;
            wanted_since = wanted_since.min(timing.due).min(silence_end);
        }
        // Only the time before the first success remains.
        let wanted_since = wanted_since.max(self.start_up.end.unwrap_or(SimTime::ZERO));
        Some(longest.max(silence_end - wanted_since.min(silence_end)))
    }

    /// Explains a latency that mostly consists of waiting for a busy client.
    pub(crate) fn describe_backlog(&self) -> Option<String> {
        let overdue = self.timings.iter().filter(|timing| self.is_overdue(timing)).count();
        // Fewer than 1 % cannot reach a percentile.
        if overdue * 100 <= self.timings.len() {
            return None;
        }
        let service_time =
            Nanos(self.measure(ClientMeasure::ServiceTime(500))? as u64).approximate();
        let operations = count_of(overdue as u64, "operation");
        Some(format!(
            "includes the wait of {operations} for a busy client; service_time_p50 is \
             {service_time}"
        ))
    }

    /// Describes a run in which most operations spent most of their time in their client's queue.
    pub(crate) fn describe_overload(&self) -> Option<String> {
        let is_queued = |timing: &&Timing| timing.sent - timing.due > timing.ended - timing.sent;
        if self.timings.iter().filter(is_queued).count() * 2 <= self.timings.len() {
            return None;
        }
        let latency = quantile(&self.latencies(OperationClass::All), 500, |one| one.total)?;
        let sent = self.timings.iter().filter(|timing| timing.ending != OperationEnd::Unsent);
        let sent = latencies(&Vec::from_iter(sent.copied()));
        let service_time = quantile(&sent, 500, |one| one.service_time)?;
        if latency <= 2 * service_time {
            return None;
        }
        let shown = |time: Duration| Nanos(time.as_nanos() as u64).approximate();
        Some(format!(
            "latency_p50 is {}, but only {} without the time spent waiting for a busy client. \
             Unless a fault stopped the system, add `clients` or lower `rate`",
            shown(latency),
            shown(service_time)
        ))
    }

    /// Describes a start-up that is long enough to lower the availability.
    pub(super) fn describe_slow_start(&self) -> Option<String> {
        let first_due = self.timings.iter().map(|timing| timing.due).min()?;
        let started =
            self.start_up.end.filter(|end| first_due.saturating_add(BACKLOG_MAX) < *end)?;
        // A first operation that takes its usual long time has lowered nothing.
        self.availability().filter(|share| *share < 1.0)?;
        Some(format!(
            "no operation succeeded in the first {}; that lowers `availability`, but rates and \
             latencies leave it out",
            Nanos(started.nanos()).approximate()
        ))
    }

    /// Describes a run in which fewer than a tenth of the workloads' operations succeeded.
    pub(crate) fn describe_few_successes(&self) -> Option<String> {
        let of_clients = self.timings.iter().filter(|timing| !timing.client.is_operator());
        let count = |ending| of_clients.clone().filter(|timing| timing.ending == ending).count();
        let (ok, refused) = (count(OperationEnd::Succeeded), count(OperationEnd::Refused));
        let (unanswered, unsent) = (count(OperationEnd::Unanswered), count(OperationEnd::Unsent));
        // A workload may ask for more than its clients can send. Do not warn of that alone.
        let all = ok + refused + unanswered + unsent;
        let tried = if ok < SUCCESSES_MIN { all } else { all - unsent };
        (ok * 10 < tried).then(|| {
            format!(
                "only {ok} of {} succeeded ({refused} refused, {unanswered} unanswered, {unsent} \
                 never sent), so the checks saw little",
                count_of(all as u64, "operation")
            )
        })
    }
}

/// A quantile of one meaning of latency, in thousandths. `None` if the list is empty.
fn quantile(
    latencies: &[Latency],
    thousandths: u64,
    meaning: fn(&Latency) -> Duration,
) -> Option<Duration> {
    let mut times: Vec<Duration> = latencies.iter().map(meaning).collect();
    if times.is_empty() {
        return None;
    }
    let rank = nearest_rank(times.len() as u64, thousandths, 1000);
    Some(*times.select_nth_unstable(rank as usize - 1).1)
}
