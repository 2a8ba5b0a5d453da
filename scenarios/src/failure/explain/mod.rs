//! Explains a failure. The command `explain`, the page and the picture all show this result.
//!
//! A check reads a few fields. The explanation shows those fields, and walks back through the
//! events that wrote them, the messages that led to those events, and the faults in between.
//!
//! ```text
//! read         trace -> graph of events and messages (`graph`)
//! faults       which faults the failure needs, from runs without them
//! portability  whether a program would have passed on ext4
//! story        puts the explanation together, from these parts:
//!   cited        the event and the client operations of the violation
//!   evidence     the hosts, fields and items that the check has read
//!   walk         the events on which the evidence depends
//!   history      where the walk starts if operations contradict each other
//!   stuck        where it starts if the run makes no progress (with `waits`)
//!   causes       the mistakes that a trace can show
//!   disruptions  the faults that belong to the story
//!   steps        events -> steps (with `phrases`, `envelope`, `fields` and `files`)
//!   states       the evidence, as a table
//! trail        the story of programs that make their own load (with `exchanges`, `services`)
//! timeline     the story of a simulation test
//! clues        finds the values of a message in the traffic, for those two
//! topic        finds identifiers, such as a key, in texts
//! log          the logs of all hosts on one time line
//! outline      the first steps of a run without a violation
//! ```
//!
//! None of this knows a protocol. A protocol can improve its explanations with `Protocol::status`,
//! `Context::note` and the [`Subject`](seedbed_sim::Subject) of its violations.
//!
//! When an explanation misses the faulty step, first let the invariant name what it has read, with
//! `InvariantError::field`. Only if that is not enough, change `walk.rs`, and keep the planted bug
//! as a test in `scenarios/tests/run/explanations.rs`.

mod causes;
mod cited;
mod clues;
mod disruptions;
mod envelope;
mod evidence;
mod exchanges;
mod faults;
mod fields;
mod files;
mod graph;
mod history;
mod log;
mod outline;
mod phrases;
mod portability;
mod read;
mod services;
mod states;
mod steps;
mod story;
mod stuck;
mod timeline;
mod topic;
mod trail;
mod waits;
mod walk;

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
pub use self::states::{StateRow, StateTable};
use self::story::Story;
use crate::failure::replay::run_with_digests;
use crate::load::{ScenarioLoader, Unit};
use crate::run::{FaultSource, RunOptions, RunOutput, TraceWindow};

/// If the evidence lies deep in a list, another trace keeps this many items of each list and map.
const LONG_ITEMS_MAX: usize = 2_000;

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
    /// What the trace shows about the cause, in a few sentences. Empty if it shows nothing.
    pub how: String,
    /// For programs: the services that are not up, and what power failures have lost.
    pub damage: Vec<String>,
    /// Whether the run has no violation, so that the steps only show how it begins.
    pub is_outline: bool,
    /// The value from the violation's message that the steps follow through the traffic.
    pub clue: Option<String>,
    /// The violating event. `None` if a deadline passed or a check of the whole run failed.
    pub violation: Option<usize>,
    /// The time of the violation. If a history check failed, this is the end of the last
    /// conflicting operation.
    pub time_ns: u64,
    /// The lanes that take part, in order.
    pub lanes: Vec<usize>,
    /// The steps that tell the story, in order. The output calls them key events.
    pub steps: Vec<ExplainedStep>,
    /// The steps on which the violation depends less directly, in order. A reader can unfold them.
    pub folded: Vec<ExplainedStep>,
    /// The messages that the steps mention.
    pub messages: Vec<usize>,
    /// The operations that contradict each other, or that never succeeded.
    pub operations: Vec<usize>,
    /// The requests that made no progress. Empty if there is a violating event.
    pub waits: Vec<Wait>,
    /// The fields that the check has read, on each host that is involved.
    pub state: StateTable,
    /// The latest operations and faults of the scenario's script, one per line.
    pub script: Vec<String>,
    /// For each event, whether the violation depends on it.
    pub past: Vec<bool>,
    /// The times of the first step and of the violation.
    pub stretch_ns: (u64, u64),
    /// A sentence that says whether the failure needs faults, and then one line for each.
    pub faults: Vec<String>,
}

/// One step of an explanation: an event of a host, or the start of a fault.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ExplainedStep {
    /// The event. For the start of a fault, this is the last event before it.
    pub event: usize,
    /// The lane on which a diagram draws it.
    pub lane: usize,
    /// Its time, in nanoseconds.
    pub time_ns: u64,
    /// One sentence, which starts with the host or the word `fault`.
    pub text: String,
    /// A few short lines: changes of the evidence, and messages that were sent or lost.
    pub details: Vec<String>,
    /// Whether it is the start of a fault that has no event. A crash has one.
    pub is_fault: bool,
    /// Whether the check fails because of this step's handler.
    pub is_violation: bool,
    /// Whether it shows the mistake that [`Explanation::how`] describes.
    pub is_likely_cause: bool,
    /// In the story of a test: whether log lines or requests are left out before it.
    pub follows_gap: bool,
}

impl ExplainedStep {
    /// Sorts steps by time. A fault follows the event that it refers to.
    #[must_use]
    pub fn order(&self) -> (u64, usize, bool) {
        (self.time_ns, self.event, self.is_fault)
    }

    /// The message that its event has handled.
    #[must_use]
    pub fn received(&self, graph: &EventGraph) -> Option<usize> {
        graph.events[self.event].received.filter(|_| !self.is_fault)
    }

    /// The remark that points this step out, if it has one.
    #[must_use]
    pub fn label(&self) -> Option<&'static str> {
        match (self.is_likely_cause, self.is_violation) {
            (true, true) => Some("the likely cause, and the check fails here"),
            (true, false) => Some("the likely cause"),
            (false, true) => Some("the check fails here"),
            (false, false) => None,
        }
    }
}

impl Explanation {
    /// All steps in order, including the folded ones. Only the others have a number, from 1.
    #[must_use]
    pub fn unfolded(&self) -> Vec<(Option<usize>, &ExplainedStep)> {
        let mut all = Vec::from_iter((1..).map(Some).zip(&self.steps));
        all.extend(self.folded.iter().map(|step| (None, step)));
        all.sort_by_key(|(_, step)| step.order());
        all
    }
}

/// A host or client that keeps sending requests without making progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Wait {
    /// The waiting lane.
    pub from: usize,
    /// The lanes that it asks.
    pub to: Vec<usize>,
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
    let mut traced = TracedRun::new(loader, unit, seed, window.options());
    let message = traced.output.record.message.clone().unwrap_or_default();
    let point = traced.output.violation.clone()?;
    // The window only estimates where a failed check of the history shows.
    let last = Citation::new(&traced.graph, &point, &message).event;
    if effort.allows_reruns(&traced.output)
        && let Some(moved) = last.and_then(|last| window.moved_to(traced.graph.events[last].number))
    {
        drop(traced);
        traced = TracedRun::new(loader, unit, seed, moved.options());
    }
    traced.explain(loader, unit, effort)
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
    let traced = TracedRun { output, graph, states, options: None };
    traced.explain(loader, unit, Effort::Quick).expect("a violation")
}

struct TracedRun {
    output: RunOutput,
    graph: EventGraph,
    states: Range<u64>,
    /// The options that repeat it, if they are known.
    options: Option<RunOptions>,
}

impl TracedRun {
    fn new(loader: &dyn ScenarioLoader, unit: &Unit, seed: u64, options: RunOptions) -> TracedRun {
        let mut output = loader.run(unit, seed, &options);
        let graph = EventGraph::new(&output, &unit.scenario.nodes);
        // The lines are the largest part of the memory, and the later work can reuse it.
        if let Some(recording) = &mut output.recording {
            recording.lines = Vec::new();
        }
        TracedRun { output, graph, states: options.states.clone(), options: Some(options) }
    }

    fn explain(
        self,
        loader: &dyn ScenarioLoader,
        unit: &Unit,
        effort: Effort,
    ) -> Option<ExplainedRun> {
        let TracedRun { output, mut graph, states, options } = self;
        graph.is_directed_by_test = unit.scenario.names.is_empty() && !graph.host_names.is_empty();
        graph.told_stalls_max = timeline::told_stalls_max(&unit.scenario.params);
        let point = output.violation.as_ref()?;
        let message = output.record.message.as_deref().unwrap_or_default();
        let last = Citation::new(&graph, point, message).event;
        let time_ns = last.map_or(point.time_ns, |index| graph.events[index].time_ns);
        let without = match effort.allows_reruns(&output) {
            true => faults::test(loader, unit, &output, &mut graph, time_ns, effort),
            false => Vec::new(),
        };
        let Story { mut explanation, lacks_evidence } = story::tell(&graph, point, &output.record);
        let portability = options.clone().and_then(|options| {
            portability::compare_with_ext4(loader, unit, &output, &graph, options)
        });
        if let Some(options) = options.filter(|_| lacks_evidence && effort.allows_reruns(&output)) {
            let options = RunOptions { items_max: Some(LONG_ITEMS_MAX), ..options };
            // The run is the same, so only its states can differ.
            graph.events = TracedRun::new(loader, unit, output.record.seed, options).graph.events;
            explanation = story::tell(&graph, point, &output.record).explanation;
        }
        explanation.damage.extend(portability);
        if effort == Effort::Thorough
            && let Some(line) = faults::test_without_any(loader, unit, &output, &graph, time_ns)
        {
            explanation.faults = vec![line];
        }
        Some(ExplainedRun { output, graph, states, explanation, without })
    }
}
