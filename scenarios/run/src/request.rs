//! The input of a run.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use seedbed_format::Scenario;
use seedbed_interface::AnyProtocol;
use serde::{Deserialize, Serialize};

use crate::series::SeriesOptions;

/// The input of a run.
#[derive(Clone, Copy)]
pub struct RunRequest<'a> {
    /// One of the scenario's protocols.
    pub protocol: &'static dyn AnyProtocol,
    /// A validated scenario.
    pub scenario: &'a Scenario,
    /// The source of all randomness.
    pub seed: u64,
    /// Chooses the recordings, which never change the run.
    pub options: &'a RunOptions,
}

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
    /// Set by a registry; see `Registry::with_constructor`.
    #[serde(skip)]
    pub constructor: Option<fn() -> Box<dyn Any>>,
}

/// The amount of detail that a run records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TraceLevel {
    /// Only the final digest and the counters.
    #[default]
    Off,
    /// The digest after each event.
    Digests,
    /// Digests and trace lines.
    Full,
}

/// Ends a run early, with the verdict unknown. The run calls the function every few events, and
/// ends once it returns true.
#[derive(Clone)]
pub struct Interrupt(pub Arc<dyn Fn() -> bool + Send + Sync>);

impl fmt::Debug for Interrupt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Interrupt")
    }
}
