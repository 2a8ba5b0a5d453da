//! The measures that mean the same for every protocol.
//!
//! To add one, add a row to [`STANDARD_MEASURES`]. Validation, the reference and the plots all read
//! that table. A measure of a single protocol belongs in its `Protocol::properties` instead.

use seedbed_format::{MeasureNeed, Scenario, measure_name};

use super::MeasuredRun;
use super::convergence::convergence_time;
use super::costs::{Per, Traffic, cost};
use super::latency::ClientMeasure::{
    self, Availability, Latency, LongestSilence, ServiceTime, SuccessShare, Successes, Throughput,
};
use super::latency::Demand;
use super::latency::OperationClass::{All, Reads, Writes};
use crate::util::text::count_of;
use crate::world::World;

/// The measure that counts committed operations. Only runs with a script have it.
pub const OPERATIONS_COMMITTED: &str = "operations_committed";
pub(crate) const SEARCH_STATES: &str = "search_states";
pub(crate) const SEARCH_DELIVERIES: &str = "search_deliveries";
pub(crate) const CLIENTS_FINISHED_TIME: &str = "clients_finished_ns";
pub(crate) const TIME_TO_CONVERGE: &str = "time_to_converge_ns";
pub(super) const AVAILABILITY: &str = "availability";
pub(super) const MESSAGES: &str = "messages";
pub(super) const MESSAGES_PER_OPERATION: &str = "messages_per_operation";

/// Every run takes these measures. It takes the others only if its scenario or its protocol names
/// them.
const ALWAYS_TAKEN: [&str; 8] = [
    "latency_p50_ns",
    "latency_p99_ns",
    MESSAGES,
    MESSAGES_PER_OPERATION,
    TIME_TO_CONVERGE,
    "operations_ok",
    "messages_sent",
    "bytes_sent",
];

/// A measure that does not depend on the protocol. A scenario can bound it in `checks`.
#[derive(Clone, Copy, Debug)]
pub struct StandardMeasure {
    /// Its key in the record of a run. A time is in nanoseconds, and its key ends in `_ns`.
    pub key: &'static str,
    /// A one-line description.
    pub about: &'static str,
    /// What a scenario must have for the measure to apply.
    pub need: Option<MeasureNeed>,
    source: Source,
}

/// Computes a measure, or says why it has no value.
type RunMeasure = fn(&MeasuredRun<'_>, &Demand) -> Result<f64, &'static str>;

/// Where the value of a measure comes from.
#[derive(Clone, Copy, Debug)]
enum Source {
    Clients(ClientMeasure),
    Cost(Traffic, Per),
    Run(RunMeasure),
    /// A script or a search has counted it.
    Counted,
}

/// The standard measures. Those that answer the usual questions come first, and those that mostly
/// serve as bounds in tests come last.
pub const STANDARD_MEASURES: &[StandardMeasure] = &[
    of_clients(
        "throughput",
        Throughput,
        "successful operations per second; only a `handler_time` limits the CPU of hosts",
    ),
    of_clients(
        "latency_p50_ns",
        Latency(All, 500),
        "the median response time, from when an operation is due until it ends",
    ),
    of_clients(
        "latency_p99_ns",
        Latency(All, 990),
        "the 99th percentile of the latency; in a run of under 100 operations, the longest",
    ),
    of_clients("latency_p999_ns", Latency(All, 999), "the 99.9th percentile of the latency"),
    of_clients("read_latency_p50_ns", Latency(Reads, 500), "the median latency of reads")
        .needs(MeasureNeed::Reads),
    of_clients(
        "read_latency_p99_ns",
        Latency(Reads, 990),
        "the 99th percentile of the latency of reads",
    )
    .needs(MeasureNeed::Reads),
    of_clients(
        "read_latency_p999_ns",
        Latency(Reads, 999),
        "the 99.9th percentile of the latency of reads",
    )
    .needs(MeasureNeed::Reads),
    of_clients("write_latency_p50_ns", Latency(Writes, 500), "the median latency of writes")
        .needs(MeasureNeed::Reads),
    of_clients(
        "write_latency_p99_ns",
        Latency(Writes, 990),
        "the 99th percentile of the latency of writes",
    )
    .needs(MeasureNeed::Reads),
    of_clients(
        "write_latency_p999_ns",
        Latency(Writes, 999),
        "the 99.9th percentile of the latency of writes",
    )
    .needs(MeasureNeed::Reads),
    of_clients(AVAILABILITY, Availability, "the share of due operations that succeed, from 0 to 1"),
    of_clients(
        "longest_silence_ns",
        LongestSilence,
        "the longest outage, in which clients tried and none succeeded; at least one latency",
    ),
    of_cost(
        MESSAGES,
        Traffic::Messages,
        Per::Run,
        "the total of messages between hosts until the work is done",
    ),
    of_cost(
        "messages_per_second",
        Traffic::Messages,
        Per::Second,
        "the rate of messages between hosts, including heartbeats",
    ),
    of_cost(
        MESSAGES_PER_OPERATION,
        Traffic::Messages,
        Per::Operation,
        "messages between hosts for each successful operation, including heartbeats",
    )
    .needs(MeasureNeed::Clients),
    of_cost(
        "bytes",
        Traffic::Bytes,
        Per::Run,
        "the total of bytes between hosts until the work is done",
    ),
    of_cost(
        "bytes_per_second",
        Traffic::Bytes,
        Per::Second,
        "the bandwidth that all hosts together use among themselves",
    ),
    of_cost(
        "bytes_per_operation",
        Traffic::Bytes,
        Per::Operation,
        "bytes between hosts for each successful operation",
    )
    .needs(MeasureNeed::Clients),
    of_run(
        TIME_TO_CONVERGE,
        |run, _| convergence_time(run),
        "the time from the end of the last fault (or else of the load) until the hosts agree",
    )
    .needs(MeasureNeed::Convergence),
    of_clients("operations_ok", Successes, "successful operations, without the final reads"),
    of_run(
        "operations_info",
        |_, demand| Ok(demand.unknown_outcomes() as f64),
        "requests with an unknown outcome, without the final reads",
    )
    .needs(MeasureNeed::Clients),
    of_clients(
        "success_share",
        SuccessShare,
        "the share of single requests that succeed, from 0 to 1",
    ),
    of_clients(
        "service_time_p50_ns",
        ServiceTime(500),
        "the median time from sending a single request until it ends",
    ),
    of_clients(
        "service_time_p99_ns",
        ServiceTime(990),
        "the 99th percentile of the time from sending a single request until it ends",
    ),
    of_run(
        CLIENTS_FINISHED_TIME,
        clients_finished_time,
        "the time from the heal until clients finish",
    ),
    of_run(
        "messages_sent",
        |run, _| Ok(run.world.counts().sent as f64),
        "every message of the run, including those of clients and of the idle tail",
    ),
    of_run(
        "bytes_sent",
        |run, _| Ok(run.world.counts().bytes as f64),
        "every byte of the run, including those of clients and of the idle tail",
    ),
    counted(OPERATIONS_COMMITTED, "the operations that a script has seen committed")
        .needs(MeasureNeed::Script),
    counted(SEARCH_STATES, "the states that a search has visited").needs(MeasureNeed::Search),
    counted(SEARCH_DELIVERIES, "the messages that the adversary of a search has delivered")
        .needs(MeasureNeed::Search),
];

const fn of_clients(
    key: &'static str,
    measure: ClientMeasure,
    about: &'static str,
) -> StandardMeasure {
    StandardMeasure {
        key,
        about,
        need: Some(MeasureNeed::Clients),
        source: Source::Clients(measure),
    }
}

const fn of_cost(
    key: &'static str,
    traffic: Traffic,
    per: Per,
    about: &'static str,
) -> StandardMeasure {
    StandardMeasure { key, about, need: None, source: Source::Cost(traffic, per) }
}

const fn of_run(key: &'static str, value: RunMeasure, about: &'static str) -> StandardMeasure {
    StandardMeasure { key, about, need: None, source: Source::Run(value) }
}

const fn counted(key: &'static str, about: &'static str) -> StandardMeasure {
    StandardMeasure { key, about, need: None, source: Source::Counted }
}

fn clients_finished_time(run: &MeasuredRun<'_>, _: &Demand) -> Result<f64, &'static str> {
    let time = run.clients_finished_after.ok_or("no clients finished after a heal")?;
    Ok(time.as_nanos() as f64)
}

impl StandardMeasure {
    const fn needs(self, need: MeasureNeed) -> StandardMeasure {
        StandardMeasure { need: Some(need), ..self }
    }

    pub(crate) fn find(key: &str) -> Option<&'static StandardMeasure> {
        STANDARD_MEASURES.iter().find(|measure| measure.key == key)
    }

    pub(super) fn is_taken(&self, world: &World, scenario: &Scenario) -> bool {
        let is_counted = matches!(self.source, Source::Counted);
        is_counted || ALWAYS_TAKEN.contains(&self.key) || world.takes_measure(scenario, self.key)
    }

    /// Describes a latency that only shows how long the clients were willing to wait.
    pub(crate) fn describe_timeouts(&self, demand: &Demand) -> Option<String> {
        let Source::Clients(measure) = self.source else { return None };
        let operations = count_of(demand.unanswered_in(measure)?, "operation");
        let name = measure_name(self.key);
        Some(format!("{operations} got no answer, so `{name}` is only a lower bound"))
    }

    /// Whether the true value could be any higher than the one that the run has, if it has any.
    pub(super) fn is_open_ended(&self, demand: &Demand) -> bool {
        let Source::Clients(measure) = self.source else { return false };
        demand.unanswered_in(measure).is_some() || demand.may_miss_outage(measure)
    }

    /// Infinite if the measure never finished. The error says why there was nothing to measure.
    pub(super) fn value(
        &self,
        run: &MeasuredRun<'_>,
        demand: &Demand,
    ) -> Result<f64, &'static str> {
        match self.source {
            Source::Clients(measure) => demand.value(measure),
            Source::Cost(traffic, per) => cost(run, demand, traffic, per),
            Source::Run(value) => value(run, demand),
            Source::Counted => {
                let counted = run.counted.iter().find(|(key, _)| *key == self.key);
                counted.map(|(_, count)| *count as f64).ok_or("no script or search counted it")
            }
        }
    }
}
