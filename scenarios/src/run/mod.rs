//! One run of one scenario with one seed.
//!
//! `execute.rs` passes a seed through four stages. No stage imports a later one.
//!
//! ```text
//! setup/    scenario and seed -> a simulation before its first event
//! drive/    runs it to its end
//! verdict/  the finished run -> pass, fail, unknown or vacuous
//! record/   all of that -> a `RunOutput`
//! ```
//!
//! The stages share these parts:
//!
//! ```text
//! world.rs     the kernel together with its protocol
//! faults/      the fault injector
//! script/      acts as an operator
//! search/      plans a schedule, which the run then follows
//! checks/      which checks a run makes; runs the history checkers
//! properties/  one type for each thing that a run must satisfy
//! measure/     counters, measures and time series
//! trace/       the events and their digests
//! ```

mod checks;
mod drive;
pub(crate) mod execute;
mod faults;
mod host_names;
mod isolated;
mod measure;
mod panics;
pub mod programs;
mod properties;
mod record;
mod script;
mod search;
pub mod seed;
pub(crate) mod setup;
mod steps;
mod trace;
mod verdict;
mod world;

use std::any::Any;

use seedbed_interface::AnyProtocol;
use seedbed_sim::{Footprint, PassedPoint, Subject};
use serde::{Deserialize, Deserializer, Serialize, de};

use crate::format::Scenario;

pub(crate) use checks::plan::promised_checks;
pub(crate) use checks::plan::{MEASURES, SOMETIMES};
pub use checks::report::CheckReport;
pub use drive::progress::TOO_SLOW;
pub use faults::{Decision, can_postpone_heal};
pub use measure::main_measures::MainMeasure;
pub(crate) use measure::received::add_received;
pub use measure::received::{KindSet, Received};
pub use measure::series::{LatencyByBin, Series, SeriesOptions, bins_together};
pub use measure::standard::{OPERATIONS_COMMITTED, measure_names};
pub(crate) use panics::stable_location;
pub(crate) use properties::QUALITY_CHECKS;
pub(crate) use properties::bounds::describe_miss;
pub use record::digest::RunDigest;
pub use record::run_record::{Messages, Operations, RECORD_VERSION, RunRecord, Verdict, Warning};
pub use seedbed_interface::{CLIENTS_FINISHED, RoleKind, Status};
pub use seedbed_sim::{HostNames, MessageFate, OutcomeKind};
pub use steps::actions::{ActionReport, ManualReply};
pub use trace::milestones::ReachedMilestone;
pub use trace::pictures::{PictureSample, ShapeChange};
pub use trace::recording::{
    Change, FaultInterval, FaultSource, Omission, Recording, Success, TraceKind, TraceLevel,
    TraceLine,
};
pub use trace::spans::{CutLinks, TimerSpan};
pub use trace::tasks::TaskSpan;
pub use trace::window::TraceWindow;
pub(crate) use verdict::limits::LIMITS;
pub use verdict::limits::{INTERRUPTED, Interrupt};

/// The property that a run violates if it panics outside the handlers of nodes.
pub const RUN_PANICKED: &str = "run-panicked";

/// The property of a run whose seed has generated an invalid scenario. Its verdict is unknown.
pub const INVALID_SCENARIO: &str = "invalid-scenario";

/// The property of a vacuous run whose workloads completed no operation.
pub const IDLE_WORKLOADS: &str = "workloads";

/// The name and summary of each property that the runner itself checks.
pub const PROPERTIES: &[(&str, &str)] = &[
    (seedbed_sim::NODE_PANICKED, "a handler of a node panicked"),
    (RUN_PANICKED, "a workload, a checker, an invariant or the simulator panicked"),
    (CLIENTS_FINISHED, "after the heal, every client completes its final operations"),
    ("submit", "a script's submission gets the expected reply"),
    ("ask", "a script's request gets the expected reply in time"),
    ("answered", "hosts answer a script's submission in time"),
    ("agree", "hosts agree on a script's operation in time"),
    ("committed", "hosts apply the operations that a script requires in time"),
    ("not-committed", "operations that a script forbids are not committed"),
    ("expect-leader", "there is exactly one leader when a script expects one"),
    ("expect-no-leader", "there is no leader when a script expects none"),
    ("expect-one-term", "hosts are in the same term when a script expects it"),
    ("in-one-term", "the term stays the same during at least one of a script's tries"),
    ("expect-disk", "disk usage stays within a script's limit"),
    ("expect-memory", "memory usage stays within a script's limit"),
    ("measure", "the traffic of a script's steps is within the bounds of `measure`"),
    (search::SEARCH, "a search meets the goal of `until`, and does not meet that of `never`"),
    ("bind", "the selector that a script binds resolves to a host in time"),
];

/// Options of one run. They must not affect its events.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunOptions {
    /// The level of tracing.
    pub trace: TraceLevel,
    /// The events for which a full trace records state changes.
    pub states: std::ops::Range<u64>,
    /// The events whose messages, timers and states a full trace omits.
    pub omitted: std::ops::Range<u64>,
    /// The number of events that a full trace is expected to have, or 0. It only saves memory.
    pub expected_events: u64,
    /// Adds the system calls of external programs to a full trace.
    pub calls: bool,
    /// Continues after the first violation.
    pub keep_going: bool,
    /// Ends the run early, at this virtual time in nanoseconds.
    pub until_ns: Option<u64>,
    /// Reports a violation in the history at the time when it first shows, even if the run then
    /// ends early.
    pub checks_growing_history: bool,
    /// Keeps the history.
    pub history: bool,
    /// Collects time series.
    pub series: Option<SeriesOptions>,
    /// The hosts whose state is returned at the end (`--show n3`).
    pub show: Vec<String>,
    /// Keeps the run's output files.
    pub files: bool,
    /// Lets the caller end the run early.
    #[serde(skip)]
    pub interrupt: Option<Interrupt>,
    /// Set by a registry; see [`Registry::with_constructor`](crate::Registry::with_constructor).
    #[serde(skip)]
    pub constructor: Option<fn() -> Box<dyn Any>>,
}

/// The input of a run.
#[derive(Clone, Copy)]
pub(crate) struct RunRequest<'a> {
    pub(crate) protocol: &'static dyn AnyProtocol,
    pub(crate) scenario: &'a Scenario,
    pub(crate) seed: u64,
    pub(crate) options: &'a RunOptions,
}

impl RunRequest<'_> {
    /// The output of a run that could not start or finish. Its verdict is unknown.
    fn aborted(self, Reason { property, message }: Reason) -> RunOutput {
        let (scenario, protocol) = (&self.scenario.name, self.protocol.name());
        let record = RunRecord::aborted(scenario, protocol, self.seed, &property, message);
        RunOutput { record, ..RunOutput::default() }
    }
}

/// The reason why a run did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reason {
    /// The violated property, or the limit or fault in question.
    property: String,
    message: String,
}

impl Reason {
    fn new(property: &str, message: String) -> Reason {
        Reason { property: property.to_owned(), message }
    }

    /// A missed deadline or expectation that the scenario's `actions` may have caused.
    fn excused(property: &str, message: &str) -> Reason {
        Reason::new(property, format!("{message}\nthe actions by hand may have caused this"))
    }
}

/// The result of a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunOutput {
    /// The verdict, digest and counters.
    #[serde(deserialize_with = "read_record")]
    pub record: RunRecord,
    /// The first violation.
    pub violation: Option<ViolationPoint>,
    /// The trace, if requested.
    pub recording: Option<Recording>,
    /// The history as JSON Lines, if requested.
    pub history: Option<String>,
    /// The faults active at the end of the run, such as `partition {n1}|{n2 n3} since 2s`.
    pub faults_active: Vec<String>,
    /// Facts about a failing run other than faults, such as a saturated link.
    pub conditions: Vec<String>,
    /// Explains the latency, if operations waited long for their busy clients.
    pub backlog: Option<String>,
    /// The state of each requested host. `null` if the host is down or does not exist.
    pub shown: Vec<(String, serde_json::Value)>,
    /// The output files by name, if requested.
    pub files: Vec<(String, Vec<u8>)>,
    /// Descriptions of the random choices: disabled fault kinds, the core, and random faults.
    pub drawn: Vec<String>,
    /// The coverage of each stage of a search, and the steps of a short schedule.
    pub searched: Vec<String>,
    /// The results of the `actions` that the run has reached.
    pub actions: Vec<ActionReport>,
    /// The injected random faults, in order.
    pub decisions: Vec<Decision>,
    /// The crash points of all hosts, if a fault has the field `point`.
    pub crash_points: Vec<PassedPoint>,
    /// The names that the scenario or test has given its hosts.
    pub host_names: HostNames,
    /// The external programs of the scenario.
    pub programs: Vec<String>,
    /// The parts of the real machine that those programs have used.
    pub footprint: Footprint,
}

/// The location of the first violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViolationPoint {
    /// The event number, from 1. It is 0 before the first event.
    pub event: u64,
    /// The virtual time, in nanoseconds.
    pub time_ns: u64,
    /// The host that handled the event. Only known in a traced run.
    pub host: Option<String>,
    /// The hosts and items involved.
    pub subject: Subject,
    /// Whether the event itself violated the property. False for deadlines and history checks.
    pub is_invariant: bool,
}

/// Reads a record as a sweep does, so that its large reader is compiled only once.
fn read_record<'de, D: Deserializer<'de>>(deserializer: D) -> Result<RunRecord, D::Error> {
    let json = serde_json::Value::deserialize(deserializer)?;
    seedbed_interface::decode(&json).map_err(de::Error::custom)
}
