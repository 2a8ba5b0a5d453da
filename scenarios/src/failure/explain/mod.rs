//! Explains a failure. The command `explain`, the page and the picture all show this result.
//!
//! ```text
//! read      trace -> graph of events and messages (`graph`)
//! cited     violation -> its event and its client operations
//! faults    which faults the failure needs
//! select    graph and violation -> the few events that matter
//! rules     the rules that propose those events
//! topic     the identifiers in question, such as a key or a transaction
//! thread    the events that did something to them
//! layers    which messages and fields belong to an embedded protocol
//! history   the rules for operations that contradict each other
//! liveness  the rules for a run that makes no progress
//! waits     who waits for whom
//! steps     the details of each step
//! fields    the state changes that matter
//! states    the state of the hosts at the end
//! envelope  the fields of a foreign message that matter
//! phrases   events -> sentences
//! exchanges requests on TCP connections, with their replies
//! trail     the steps for programs that make their own load
//! log       the logs of all hosts on one time line
//! outline   the first steps of a run without a violation
//! ```
//!
//! The rules are independent of the protocol. A protocol can improve its explanations with
//! `Protocol::status`, `Context::note` and the [`Subject`](seedbed_sim::Subject) of its violations.

mod cited;
mod envelope;
mod exchanges;
mod faults;
mod fields;
mod graph;
mod history;
mod layers;
mod liveness;
mod log;
mod lost_files;
mod outline;
mod phrases;
mod read;
mod rules;
mod select;
mod states;
mod steps;
mod thread;
mod topic;
mod trail;
mod waits;

use std::ops::Range;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::cited::Citation;
pub use self::exchanges::TimedRequest;
pub use self::faults::Effort;
pub use self::fields::readable_path;
pub use self::graph::{
    Event, EventGraph, Fate, FaultSpan, Lane, LogEntry, Message, Operation, SocketNote, Trigger,
};
pub use self::log::{LineKind, MergedLine};
pub use self::outline::outline;
use crate::failure::replay::run_with_digests;
use crate::load::{ScenarioLoader, Unit};
use crate::run::{FaultSource, RunOutput, TraceWindow};

/// A failing run and its causes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExplainedRun {
    /// The run. Its recording may lack the trace lines, because `graph` replaces them.
    pub output: RunOutput,
    /// All events of the run.
    pub graph: EventGraph,
    /// The numbers of the events whose state changes were recorded.
    pub states: Range<u64>,
    /// The events that matter, in words.
    pub explanation: Explanation,
    /// The results of repeating the run with one fault removed. Only the latest faults are tested.
    pub without: Vec<FaultRemoval>,
}

/// The explanation of a failure in words. Fields of type `usize` are indices into the
/// [`EventGraph`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Explanation {
    /// The violation in one sentence.
    pub title: String,
    /// How the violation came about, in one or two sentences.
    pub how: String,
    /// Whether the run has no violation, so that the steps only show how it begins.
    pub is_outline: bool,
    /// The value from the violation's message that the steps follow through the traffic.
    pub clue: Option<String>,
    /// The violating event. `None` if a deadline passed or a check of the whole run failed.
    pub violation: Option<usize>,
    /// The first step that shows a known kind of mistake, such as acting on a late reply. Later
    /// steps are probably its symptoms. `None` if the trace shows no such step.
    pub origin: Option<usize>,
    /// The time of the violation. If a history check failed, this is the end of the last
    /// conflicting operation.
    pub time_ns: u64,
    /// The lanes that take part, in order.
    pub lanes: Vec<usize>,
    /// The steps in order.
    pub steps: Vec<ExplainedStep>,
    /// The messages that the steps mention.
    pub messages: Vec<usize>,
    /// The operations that contradict each other, or that never succeeded.
    pub operations: Vec<usize>,
    /// The requests that made no progress. Empty if there is a violating event.
    pub waits: Vec<Wait>,
    /// The state of the hosts at the violation. A liveness failure lists all hosts.
    pub hosts: Vec<HostState>,
    /// The latest operations and faults of the scenario's script, one per line.
    pub script: Vec<String>,
    /// For each event, whether the violation depends on it.
    pub past: Vec<bool>,
    /// The decisive stretch: the times of the first step and of the violation.
    pub stretch_ns: (u64, u64),
    /// A sentence that says whether the failure needs faults, and then one line for each.
    pub faults: Vec<String>,
}

/// One numbered step of an explanation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExplainedStep {
    /// The event.
    pub event: usize,
    /// One sentence, which starts with the host.
    pub text: String,
    /// A few short lines: state changes, and messages that were sent or lost.
    pub details: Vec<String>,
    /// Whether this step is the violation, or is mentioned in [`Explanation::how`].
    pub is_decisive: bool,
}

/// A host or client that keeps sending requests without making progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Wait {
    /// The waiting lane.
    pub from: usize,
    /// The lanes that it asks.
    pub to: Vec<usize>,
    /// The requests and their outcomes, in one sentence.
    pub text: String,
}

/// The state of a host at the end of an explanation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HostState {
    /// The host. In a large cluster, several hosts with the same status share an entry.
    pub lanes: Vec<usize>,
    /// Its role and status, such as `broker, down since 1.500s`.
    pub status: String,
    /// The most relevant fields of its state. May be empty.
    pub fields: String,
}

impl HostState {
    /// The hosts and their status, such as `n2 (follower in term 3)`.
    #[must_use]
    pub fn heading(&self, graph: &EventGraph) -> String {
        let names: Vec<String> =
            self.lanes.iter().map(|lane| graph.lanes[*lane].name.clone()).collect();
        format!("{} ({})", phrases::join(&names), self.status)
    }
}

/// A run without one of its faults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultRemoval {
    /// The fault, in scenario syntax.
    pub fault: Value,
    /// Its position in the scenario, as in the trace.
    pub source: FaultSource,
    /// The property that is violated without the fault, if any.
    pub violated: Option<String>,
}

/// Explains a run. Returns `None` if the run violated nothing or panicked outside a handler.
#[must_use]
pub fn explain(loader: &dyn ScenarioLoader, unit: &Unit, seed: u64) -> Option<ExplainedRun> {
    explain_with(loader, unit, seed, Effort::Thorough)
}

/// Like [`explain`], with a chosen effort.
#[must_use]
pub fn explain_with(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    seed: u64,
    effort: Effort,
) -> Option<ExplainedRun> {
    let output = run_with_digests(loader, unit, seed);
    let window = TraceWindow::of(&output, unit.scenario.nodes.count())?;
    drop(output);
    explain_within(loader, unit, seed, &window, effort)
}

/// Like [`explain`], for a caller that has already chosen the parts to trace.
#[must_use]
pub fn explain_within(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    seed: u64,
    window: &TraceWindow,
    effort: Effort,
) -> Option<ExplainedRun> {
    let window = match effort {
        Effort::Quick => &window.shortened(),
        Effort::Thorough => window,
    };
    let trace = |window: &TraceWindow| {
        let options = window.options();
        let mut output = loader.run(unit, seed, &options);
        let graph = EventGraph::new(&output, &unit.scenario.nodes);
        // The lines are the largest part of the memory, and the later work can reuse it.
        if let Some(recording) = &mut output.recording {
            recording.lines = Vec::new();
        }
        (graph, output, options.states)
    };
    let (mut graph, mut output, mut states) = trace(window);
    let message = output.record.message.clone().unwrap_or_default();
    // The window only estimates where a failed check of the history shows.
    let last = Citation::new(&graph, output.violation.as_ref()?, &message).event;
    if effort.allows_reruns(&output)
        && let Some(moved) = last.and_then(|index| window.moved_to(graph.events[index].number))
    {
        drop((graph, output));
        (graph, output, states) = trace(&moved);
    }
    explain_graph(loader, unit, (output, graph), states, effort)
}

/// Explains a run that already has a full trace. A run without a violation gets an [`outline`].
#[must_use]
pub fn explain_traced(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    output: RunOutput,
    states: Range<u64>,
) -> ExplainedRun {
    if output.violation.is_none() {
        return outline(unit, output, states);
    }
    let graph = EventGraph::new(&output, &unit.scenario.nodes);
    explain_graph(loader, unit, (output, graph), states, Effort::Quick).expect("a violation")
}

fn explain_graph(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    (output, mut graph): (RunOutput, EventGraph),
    states: Range<u64>,
    effort: Effort,
) -> Option<ExplainedRun> {
    graph.is_directed_by_test = unit.scenario.names.is_empty() && !graph.host_names.is_empty();
    let point = output.violation.as_ref()?;
    let message = output.record.message.as_deref().unwrap_or_default();
    let last = Citation::new(&graph, point, message).event;
    let time_ns = last.map_or(point.time_ns, |index| graph.events[index].time_ns);
    if !effort.allows_reruns(&output) {
        let mut explanation = select::explanation(&graph, point, &output.record);
        explanation.faults = graph.untested_faults(time_ns);
        return Some(ExplainedRun { output, graph, states, explanation, without: Vec::new() });
    }
    let without = faults::test(loader, unit, &output, &mut graph, time_ns, effort);
    let mut explanation = select::explanation(&graph, point, &output.record);
    if effort == Effort::Thorough
        && let Some(line) = faults::test_without_any(loader, unit, &output, &graph, time_ns)
    {
        explanation.faults = vec![line];
    }
    Some(ExplainedRun { output, graph, states, explanation, without })
}
