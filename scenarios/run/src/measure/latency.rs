//! Latency and availability, as the clients see them.

use std::time::Duration;

use seedbed_format::{MeasurePart, Nanos};
use seedbed_interface::timing::{Ending, Latency, Timing, latencies, timings};
use seedbed_sim::control::Kernel;

use crate::util::quantile::select_percentile;
use crate::util::text::count_of;

pub(crate) const AVAILABILITY: &str = "availability";
pub(crate) const SUCCESS_SHARE: &str = "success_share";
pub(crate) const LATENCY_P50: &str = "latency_p50_ns";
pub(crate) const LATENCY_P99: &str = "latency_p99_ns";
/// The end of the name of a service's own percentile, such as that of its reads.
pub(crate) const LATENCY_P999: &str = "latency_p999_ns";
pub(crate) const SERVICE_TIME_P50: &str = "service_time_p50_ns";
pub(crate) const SERVICE_TIME_P99: &str = "service_time_p99_ns";
pub(crate) const LONGEST_SILENCE: &str = "longest_silence_ns";

/// An operation is overdue if it waits longer than this for its busy client, or longer than that
/// client's timeout. Shorter waits are normal, because operations arrive at random times.
const BACKLOG_MAX: Duration = Duration::from_secs(1);

/// With fewer successes than this, unsent operations count as failures in the warning about them.
const SUCCESSES_MIN: usize = 20;

/// The operations that were due in a run, or in a part of it. Final operations do not count.
pub(crate) struct Demand {
    /// The operations that were sent, and the overdue ones that were not.
    timings: Vec<Timing>,
    /// How long an operation of each client may wait until it is overdue.
    backlog_max: Vec<Duration>,
    /// The number of overdue operations that were never sent. They are last in `timings`.
    unsent: usize,
}

impl Demand {
    pub(crate) fn of(kernel: &Kernel) -> Demand {
        Demand::selected(kernel, &|_| true)
    }

    pub(crate) fn of_part(kernel: &Kernel, part: &MeasurePart) -> Demand {
        // An operation belongs to the period in which its measure starts to count.
        let counts_from_sending =
            [SERVICE_TIME_P50, SERVICE_TIME_P99, SUCCESS_SHARE].contains(&part.of.as_str());
        Demand::selected(kernel, &|timing| {
            let start = if counts_from_sending { timing.sent } else { timing.due };
            part.includes(timing.client, Nanos(start.nanos()))
        })
    }

    fn selected(kernel: &Kernel, includes: &dyn Fn(&Timing) -> bool) -> Demand {
        let mut timings = timings(kernel.records(), kernel.now(), &|_| true);
        timings.retain(includes);
        let timeouts = kernel.clients().configs().map(|config| config.timeout.min(BACKLOG_MAX));
        let mut demand = Demand { timings, backlog_max: timeouts.collect(), unsent: 0 };
        for unsent in kernel.clients().unsent_operations() {
            let (client, due, ended) = (unsent.client, unsent.due, unsent.until);
            let timing = Timing { client, due, sent: ended, ended, ending: Ending::Unsent };
            if includes(&timing) && demand.is_overdue(&timing) {
                demand.timings.push(timing);
                demand.unsent += 1;
            }
        }
        demand
    }

    fn is_overdue(&self, timing: &Timing) -> bool {
        !timing.client.is_operator()
            && timing.sent - timing.due > self.backlog_max[timing.client.index()]
    }

    /// Whether an operation of a workload has succeeded.
    pub(crate) fn has_success(&self) -> bool {
        let mut of_clients = self.timings.iter().filter(|timing| !timing.client.is_operator());
        of_clients.any(|timing| timing.ending == Ending::Succeeded)
    }

    /// Whether enough operations were never sent to decide the 99.9th percentile.
    pub(crate) fn has_unsent_tail(&self) -> bool {
        self.unsent * 1000 > self.timings.len()
    }

    fn sent(&self) -> &[Timing] {
        &self.timings[..self.timings.len() - self.unsent]
    }

    pub(crate) fn latencies(&self) -> Vec<Latency> {
        latencies(&self.timings)
    }

    /// The value of one of this module's measures. `None` if no operation counts.
    pub(crate) fn measure(&self, name: &str) -> Option<f64> {
        let at = |percent: u64, timings: &[Timing], meaning: fn(&Latency) -> Duration| {
            let mut times: Vec<Duration> = latencies(timings).iter().map(meaning).collect();
            select_percentile(&mut times, percent).map(|time| time.as_nanos() as f64)
        };
        match name {
            LATENCY_P50 => at(50, &self.timings, |latency| latency.total),
            LATENCY_P99 => at(99, &self.timings, |latency| latency.total),
            SERVICE_TIME_P50 => at(50, self.sent(), |latency| latency.service_time),
            SERVICE_TIME_P99 => at(99, self.sent(), |latency| latency.service_time),
            AVAILABILITY => self.availability(),
            SUCCESS_SHARE => self.success_share(),
            LONGEST_SILENCE => self.longest_silence().map(|time| time.as_nanos() as f64),
            _ => None,
        }
    }

    /// The share of operations that were sent in time and succeeded. An operation that the end of
    /// the run has only just cut off does not count.
    fn availability(&self) -> Option<f64> {
        let is_cut_off = |timing: &Timing| {
            let limit = self.backlog_max.get(timing.client.index()).unwrap_or(&BACKLOG_MAX);
            timing.ending == Ending::Pending && timing.ended - timing.due <= *limit
        };
        let is_served =
            |timing: &&Timing| timing.ending == Ending::Succeeded && !self.is_overdue(timing);
        let due = self.timings.iter().filter(|timing| !is_cut_off(timing)).count();
        let served = self.timings.iter().filter(is_served).count();
        (due > 0).then(|| served as f64 / due as f64)
    }

    /// The share of successes among the operations that were sent and have ended.
    fn success_share(&self) -> Option<f64> {
        let ended = self.sent().iter().filter(|timing| timing.ending != Ending::Pending);
        let ok = ended.clone().filter(|timing| timing.ending == Ending::Succeeded).count();
        let ended = ended.count();
        (ended > 0).then(|| ok as f64 / ended as f64)
    }

    /// The longest time without a success. It counts only from when an operation is due, because a
    /// pause of the clients is not an outage.
    fn longest_silence(&self) -> Option<Duration> {
        let mut timings: Vec<&Timing> = self.timings.iter().collect();
        timings.sort_by_key(|timing| timing.ended);
        // Go back in time. `wanted_since` is when the first of the later operations was due.
        let mut silence_end = timings.last()?.ended;
        let mut wanted_since = silence_end;
        let mut longest = Duration::ZERO;
        for timing in timings.iter().rev() {
            if timing.ending == Ending::Succeeded {
                longest = longest.max(silence_end - wanted_since.max(timing.ended));
                silence_end = timing.ended;
            }
            wanted_since = wanted_since.min(timing.due).min(silence_end);
        }
        Some(longest.max(silence_end - wanted_since))
    }

    /// Explains a latency that mostly consists of waiting for a busy client.
    pub(crate) fn describe_backlog(&self) -> Option<String> {
        let overdue = self.timings.iter().filter(|timing| self.is_overdue(timing)).count();
        // Fewer than 1 % cannot reach a percentile.
        if overdue * 100 <= self.timings.len() {
            return None;
        }
        let service_time = Nanos(self.measure(SERVICE_TIME_P50)? as u64).approximate();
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
        if self.measure(LATENCY_P50)? <= 2.0 * self.measure(SERVICE_TIME_P50)? {
            return None;
        }
        let time = |name| Some(Nanos(self.measure(name)? as u64).approximate());
        Some(format!(
            "latency_p50 is {}, but only {} without the wait for a busy client: add `clients`, or \
             lower `rate`",
            time(LATENCY_P50)?,
            time(SERVICE_TIME_P50)?
        ))
    }

    /// Describes a run in which fewer than a tenth of the workloads' operations succeeded.
    pub(crate) fn describe_few_successes(&self) -> Option<String> {
        let of_clients = self.timings.iter().filter(|timing| !timing.client.is_operator());
        let count = |ending| of_clients.clone().filter(|timing| timing.ending == ending).count();
        let (ok, refused) = (count(Ending::Succeeded), count(Ending::Refused));
        let (unanswered, unsent) = (count(Ending::Unanswered), self.unsent);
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
