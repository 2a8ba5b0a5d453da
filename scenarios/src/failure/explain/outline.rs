//! The first steps of a run without a violation, for its page.

use std::ops::Range;

use super::{Event, EventGraph, ExplainedRun, ExplainedStep, Explanation, Trigger};
use crate::load::Unit;
use crate::run::{RunOutput, RunRecord, Verdict};

const STEPS_MAX: usize = 10;

/// Describes a run that has a full trace. `states` are the events whose state changes it recorded.
#[must_use]
pub fn outline(unit: &Unit, output: RunOutput, states: Range<u64>) -> ExplainedRun {
    let graph = EventGraph::new(&output, &unit.scenario.nodes);
    let chosen = first_steps(&graph);
    let events = || chosen.iter().map(|index| &graph.events[*index]);
    let messages: Vec<usize> = events().filter_map(|event| event.received).collect();
    let senders = messages.iter().map(|index| graph.messages[*index].from);
    let mut lanes: Vec<usize> = events().map(|event| event.lane).chain(senders).collect();
    lanes.sort_unstable();
    lanes.dedup();
    let step = |event: &usize| ExplainedStep::at(&graph, *event, graph.sentence(*event));
    let from_ns = events().next().map_or(0, |event| event.time_ns);
    let time_ns = events().next_back().map_or(graph.end_ns, |event| event.time_ns);
    let explanation = Explanation {
        title: title_of(&output.record),
        how: "These events show how the run begins.".to_owned(),
        is_outline: true,
        time_ns,
        lanes,
        steps: chosen.iter().map(step).collect(),
        messages,
        past: vec![true; graph.events.len()],
        stretch_ns: (from_ns, time_ns),
        faults: vec![list_faults(&output.record)],
        ..Explanation::default()
    };
    let states = states.start..states.end.min(output.record.events + 1);
    ExplainedRun { output, graph, states, explanation, without: Vec::new() }
}

/// The first notes, changes of status and results. Without any, the first messages.
fn first_steps(graph: &EventGraph) -> Vec<usize> {
    let first = |is_wanted: fn(&Event) -> bool| -> Vec<usize> {
        let all = 0..graph.events.len();
        all.filter(|index| is_wanted(&graph.events[*index])).take(STEPS_MAX).collect()
    };
    let notable = first(|event| {
        let is_news = event.written > 0 || event.status.is_some() || event.ended.is_some();
        is_news && event.trigger != Trigger::Boot
    });
    if notable.is_empty() { first(|event| event.received.is_some()) } else { notable }
}

fn title_of(record: &RunRecord) -> String {
    let verdict = match record.verdict {
        Verdict::Pass => "passes",
        Verdict::Unknown => "has an unknown result",
        Verdict::Fail => "fails",
    };
    format!("Seed {} of {} {verdict}", record.seed, record.scenario)
}

fn list_faults(record: &RunRecord) -> String {
    let counts: Vec<String> =
        record.faults.iter().map(|(kind, times)| format!("{kind} {times}")).collect();
    if counts.is_empty() {
        "No fault was injected.".to_owned()
    } else {
        format!("Injected faults: {}", counts.join(", "))
    }
}
