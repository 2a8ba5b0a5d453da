//! Summarizes the events that led to a violation.
//!
//! An event depends on the event that sent its message or set its timer, and on all earlier events
//! of its host (Lamport 1978). The summary shows these parts of the violation's causal past:
//!
//! - the direct causal chain, without periodic timers
//! - the last messages that told the violating host about the other hosts involved
//! - the last messages that mention the affected file, task or operation ([`Topic`])
//! - notes, milestones, restarts and faults
//!
//! To find out whether a fault is needed, the run is repeated without it.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_sim::{CLIENT_REQUEST, NodeId};
use serde::Serialize;
use serde_json::{Value, json};

use crate::run::{
    CLIENTS_FINISHED, Decision, RunOptions, RunOutput, TraceLevel, TraceLine, Verdict,
};
use crate::shrink::ScenarioLoader;
use crate::sweep::Unit;

/// The maximum number of lines in a summary.
const STORY_MAX: usize = 30;
/// The maximum number of events in the causal chain.
const CHAIN_MAX: usize = 14;
/// The maximum number of extra messages about the subject of the violation.
const MENTIONS_MAX: usize = 5;

/// The maximum number of faults that are removed, one at a time.
const WITHOUT_MAX: usize = 12;

/// The causes of a failure.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// The run.
    pub output: RunOutput,
    /// The events that led to the violation, in order.
    pub story: Vec<TraceLine>,
    /// The hosts involved, starting with the host that violated the property.
    pub named: Vec<String>,
    /// The affected file, task or operation.
    pub topic: Option<Topic>,
    /// For each of the last faults, the result of the run without it.
    pub without: Vec<FaultRemoval>,
    /// The number of earlier faults, which were not tested.
    pub more_faults: usize,
}

/// A run without one of its faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FaultRemoval {
    /// The fault, in scenario syntax.
    pub fault: Value,
    /// The property that is violated without the fault, if any.
    pub violated: Option<String>,
}

/// Explains a run. Returns `None` if it has no violation.
#[must_use]
pub fn explain(loader: &dyn ScenarioLoader, unit: &Unit, seed: u64) -> Option<Explanation> {
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let output = loader.run(unit, seed, &options);
    let at = output.violation.as_ref().filter(|_| output.record.verdict == Verdict::Fail)?;
    let lines = output.recording.as_ref().map_or(&[][..], |recording| &recording.lines);
    let named: Vec<String> = at.subject.hosts.iter().map(NodeId::to_string).collect();
    let topic = if output.record.property.as_deref() == Some(CLIENTS_FINISHED) {
        unanswered(lines)
    } else {
        Topic::new(&at.subject.items)
    };
    let story = story(lines, at.event, &named, topic.as_ref());
    let removals = removals(&unit.json, &output.decisions);
    let more_faults = removals.len().saturating_sub(WITHOUT_MAX);
    let without = removals[more_faults..].iter().filter_map(|(fault, scenario)| {
        let unit = loader.prepare(scenario, &unit.protocol)?;
        let record = loader.run(&unit, seed, &RunOptions::default()).record;
        let violated = record.property.filter(|_| record.verdict == Verdict::Fail);
        Some(FaultRemoval { fault: fault.clone(), violated })
    });
    Some(Explanation { story, named, topic, without: without.collect(), more_faults, output })
}

/// Pairs each fault with a scenario that omits it. An omitted random fault still consumes its
/// random numbers, so the other faults do not change.
fn removals(scenario: &Value, decisions: &[Decision]) -> Vec<(Value, Value)> {
    let faults = scenario["faults"].as_array().map_or(&[][..], Vec::as_slice);
    let mut removals = Vec::new();
    for (index, fault) in faults.iter().enumerate() {
        let drawn: Vec<&Decision> = decisions.iter().filter(|one| one.fault == index).collect();
        let mut without = scenario.clone();
        if fault.get("random").is_none() {
            if let Some(faults) = without["faults"].as_array_mut() {
                faults.remove(index);
            }
            removals.push((fault.clone(), without));
            continue;
        }
        for decision in &drawn {
            let others = drawn.iter().map(|one| one.number).filter(|it| *it != decision.number);
            let mut without = scenario.clone();
            without["faults"][index]["random"]["only"] = json!(others.collect::<Vec<u32>>());
            let unnamed = || json!({ "random": { "only": [decision.number] } });
            let fault = decision.placed.first().cloned().unwrap_or_else(unnamed);
            removals.push((fault, without));
        }
    }
    removals
}

/// The direct dependencies of an event.
#[derive(Clone, Copy, Debug, Default)]
struct Dependencies {
    /// The event that sent the message or set the timer.
    cause: Option<u64>,
    /// The previous event on the same host.
    before: Option<u64>,
    is_timer: bool,
    /// Whether the timer was set by its own previous firing. Such a cause explains nothing.
    repeats: bool,
}

/// Selects the trace lines that explain the event `violated`.
fn story(
    lines: &[TraceLine],
    violated: u64,
    named: &[String],
    topic: Option<&Topic>,
) -> Vec<TraceLine> {
    let dependencies = dependencies(lines);
    let mentions = topic.map_or_else(Vec::new, |topic| mentions_of(topic, lines, violated));
    // A liveness violation has no host event, so start from the last mention of the topic.
    let last = mentions.first().filter(|_| !dependencies.contains_key(&violated));
    let event = last.copied().unwrap_or(violated);
    let mut past = past(&dependencies, event);
    let mut chain = chain(&dependencies, event);
    chain.extend(about(lines, &past, named));
    past.extend(&mentions);
    chain.extend(mentions);
    let is_restart = |line: &TraceLine| line.incarnation.is_some_and(|number| number > 1);
    let in_chain = |line: &TraceLine| {
        matches!(line.what.as_str(), "handled" | "timer-fired") && chain.contains(&line.event)
    };
    let is_shown = |line: &&TraceLine| {
        let speaks = matches!(line.what.as_str(), "note" | "milestone" | "crash" | "fault");
        line.event <= violated
            && match line.host {
                None => line.what == "fault",
                Some(_) => {
                    in_chain(line) || (past.contains(&line.event) && (speaks || is_restart(line)))
                }
            }
    };
    let told: Vec<&TraceLine> = lines.iter().filter(is_shown).collect();
    // If there are too many lines, drop the earliest ones that are not in the causal chain.
    let spare = STORY_MAX.saturating_sub(chain.len());
    let others = told.iter().filter(|line| !in_chain(line)).count();
    let mut skipped = others.saturating_sub(spare);
    let kept = told.into_iter().filter(|line| {
        if in_chain(line) || skipped == 0 {
            return true;
        }
        skipped -= 1;
        false
    });
    kept.cloned().collect()
}

/// The last messages in `past` that told the first host of `named` about one of the others.
fn about(lines: &[TraceLine], past: &BTreeSet<u64>, named: &[String]) -> Vec<u64> {
    let Some((subject, others)) = named.split_first() else { return Vec::new() };
    let is_about = |line: &&TraceLine| {
        line.what == "handled"
            && line.host.as_ref() == Some(subject)
            && past.contains(&line.event)
            && words(&line.text).any(|word| others.iter().any(|other| other == word))
    };
    lines.iter().rev().filter(is_about).map(|line| line.event).take(MENTIONS_MAX).collect()
}

/// Whether the line is a received message or a note.
fn is_message_or_note(line: &TraceLine) -> bool {
    line.host.is_some() && matches!(line.what.as_str(), "handled" | "note")
}

/// The last request of a client that reached a host, unless it succeeded. Later retries have other
/// ids and may not have arrived.
fn unanswered(lines: &[TraceLine]) -> Option<Topic> {
    let mut asked: BTreeMap<&str, &str> = BTreeMap::new();
    for line in lines {
        let name = line.text.split(' ').next().unwrap_or_default();
        let client = name.split('#').next().unwrap_or_default();
        match (line.what.as_str(), line.kind.as_deref()) {
            ("handled", Some(CLIENT_REQUEST)) => {
                asked.insert(client, name);
            }
            ("ended", Some("ok")) => {
                asked.remove(client);
            }
            _ => {}
        }
    }
    asked.values().next().and_then(|name| Topic::new(&[name]))
}

/// The last events that mention the topic, latest first.
fn mentions_of(topic: &Topic, lines: &[TraceLine], violated: u64) -> Vec<u64> {
    let speaks = |line: &&TraceLine| {
        line.event <= violated && is_message_or_note(line) && topic.is_in(&line.text)
    };
    let mut events: Vec<u64> = lines.iter().rev().filter(speaks).map(|line| line.event).collect();
    events.dedup();
    events.truncate(MENTIONS_MAX);
    events
}

/// The causal past of an event in a full trace.
pub(crate) fn past_of(lines: &[TraceLine], event: u64) -> BTreeSet<u64> {
    past(&dependencies(lines), event)
}

fn dependencies(lines: &[TraceLine]) -> BTreeMap<u64, Dependencies> {
    let mut dependencies: BTreeMap<u64, Dependencies> = BTreeMap::new();
    let mut latest: BTreeMap<&str, u64> = BTreeMap::new();
    let mut fired: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    // A dropped message is not an event: its line carries the number of the previous event.
    for line in lines.iter().filter(|line| line.what != "dropped") {
        let Some(host) = line.host.as_deref() else { continue };
        let before = latest.insert(host, line.event).filter(|before| *before != line.event);
        let own = dependencies.entry(line.event).or_default();
        own.cause = own.cause.or(line.cause);
        own.before = own.before.or(before);
        if line.what == "timer-fired" {
            own.is_timer = true;
            let last = fired.insert((host, &line.text), line.event);
            own.repeats = last.is_some() && last == line.cause;
        }
    }
    dependencies
}

/// The causal past of an event, including the event.
fn past(dependencies: &BTreeMap<u64, Dependencies>, event: u64) -> BTreeSet<u64> {
    let mut past = BTreeSet::new();
    let mut open = vec![event];
    while let Some(event) = open.pop() {
        if past.insert(event) {
            let dependencies = dependencies.get(&event).copied().unwrap_or_default();
            open.extend(dependencies.cause.into_iter().chain(dependencies.before));
        }
    }
    past
}

/// The direct causal chain of an event. At a periodic timer or an event without a cause, the chain
/// continues with the previous event of the same host.
fn chain(dependencies: &BTreeMap<u64, Dependencies>, event: u64) -> BTreeSet<u64> {
    let mut chain = BTreeSet::from([event]);
    let mut event = event;
    while chain.len() < CHAIN_MAX {
        let own = dependencies.get(&event).copied().unwrap_or_default();
        let cause = own.cause.filter(|_| !own.repeats);
        let Some(earlier) = cause.or(own.before).filter(|it| *it < event) else { break };
        // Keep only the last of consecutive timers.
        let is_timer = dependencies.get(&earlier).is_some_and(|dependencies| dependencies.is_timer);
        if !(own.is_timer && is_timer) {
            chain.insert(earlier);
        }
        event = earlier;
    }
    chain
}

/// The identifiers of the affected files, tasks or operations, such as `chunk 1`.
///
/// Matching ignores punctuation, so `chunk 1` is found in the message `Read { chunk: 1 }`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic(Vec<Vec<String>>);

impl Topic {
    fn new(items: &[impl AsRef<str>]) -> Option<Topic> {
        let split = items.iter().map(|item| words(item.as_ref()).map(str::to_owned).collect());
        (!items.is_empty()).then(|| Topic(split.collect()))
    }

    fn is_in(&self, text: &str) -> bool {
        self.find_in(text).is_some()
    }

    /// The byte offset of the first mention in `text`.
    pub fn find_in(&self, text: &str) -> Option<usize> {
        let find = |item: &Vec<String>| {
            let is_here = |at: &usize| {
                let begins_word = !text[..*at].ends_with(char::is_alphanumeric);
                begins_word && words(&text[*at..]).take(item.len()).eq(item)
            };
            text.match_indices(item.first()?).map(|(at, _)| at).find(is_here)
        };
        self.0.iter().filter_map(find).min()
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(event: u64, host: &str, what: &str, cause: Option<u64>) -> TraceLine {
        let host = (!host.is_empty()).then(|| host.to_owned());
        TraceLine {
            event,
            time_ns: event,
            host,
            what: what.to_owned(),
            cause,
            ..TraceLine::default()
        }
    }

    #[test]
    fn the_story_tells_what_an_event_depends_on_and_nothing_else() {
        let lines = [
            line(1, "n1", "boot", None),
            line(2, "n2", "boot", None),
            line(3, "n3", "boot", None),
            line(4, "n1", "timer-fired", Some(1)),
            line(4, "n1", "note", None),
            line(5, "n3", "timer-fired", Some(3)),
            line(5, "n3", "note", None),
            line(6, "", "fault", None),
            line(7, "n2", "handled", Some(4)),
            line(8, "n1", "handled", Some(5)),
        ];
        let told: Vec<(u64, String)> =
            story(&lines, 7, &[], None).into_iter().map(|line| (line.event, line.what)).collect();
        let what = |event, what: &str| (event, what.to_owned());
        let timer = what(4, "timer-fired");
        assert_eq!(told, [timer, what(4, "note"), what(6, "fault"), what(7, "handled")]);
    }

    fn told(line: TraceLine, text: &str) -> TraceLine {
        TraceLine { text: text.to_owned(), ..line }
    }

    fn of_kind(line: TraceLine, kind: &str) -> TraceLine {
        TraceLine { kind: Some(kind.to_owned()), ..line }
    }

    #[test]
    fn the_chain_skips_periodic_timers() {
        let lines = [
            line(1, "n1", "boot", None),
            line(2, "n3", "boot", None),
            told(line(3, "n1", "timer-fired", Some(1)), "Period"),
            told(line(4, "n1", "handled", Some(2)), "n3 is dead"),
            told(line(5, "n1", "handled", Some(2)), "nothing new"),
            told(line(6, "n1", "timer-fired", Some(3)), "Period"),
            told(line(7, "n1", "timer-fired", Some(6)), "Period"),
            told(line(8, "n2", "handled", Some(7)), "a ping"),
        ];
        let events = |hosts: &[&str]| -> Vec<u64> {
            let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
            story(&lines, 8, &hosts, None).into_iter().map(|it| it.event).collect()
        };
        // The chain continues from the timer to the previous message.
        assert_eq!(events(&[]), [5, 7, 8]);
        assert_eq!(events(&["n1", "n3"]), [4, 5, 7, 8]);
        assert_eq!(events(&["n3", "n1"]), [5, 7, 8]);
    }

    #[test]
    fn an_unanswered_operation_shows_its_last_request() {
        let lines = [
            line(1, "n1", "boot", None),
            told(line(2, "c1", "invoke", None), "c1#1 Get"),
            told(line(3, "c2", "invoke", None), "c2#1 Put"),
            of_kind(told(line(4, "n1", "handled", Some(2)), "c1#1 Get"), CLIENT_REQUEST),
            of_kind(told(line(5, "n1", "handled", Some(3)), "c2#1 Put"), CLIENT_REQUEST),
            of_kind(told(line(6, "c2", "ended", Some(5)), "c2#1 Done"), "ok"),
            of_kind(told(line(7, "c1", "ended", Some(5)), "c1#1"), "info"),
            told(line(8, "c1", "invoke", None), "c1#2 Get"),
        ];
        let story = story(&lines, 9, &[], unanswered(&lines).as_ref());
        assert_eq!(story.into_iter().map(|line| line.event).collect::<Vec<u64>>(), [4]);
    }

    #[test]
    fn dropped_messages_are_not_causes() {
        let lines = [
            line(1, "n1", "boot", None),
            line(5, "n1", "durable", None),
            line(5, "n2", "dropped", Some(5)),
            TraceLine { incarnation: Some(2), ..line(6, "n2", "boot", None) },
            line(7, "n2", "note", None),
        ];
        let events: Vec<u64> = story(&lines, 7, &[], None).into_iter().map(|it| it.event).collect();
        assert_eq!(events, [6, 7]);
    }

    #[test]
    fn a_topic_matches_whole_words_and_ignores_punctuation() {
        let topic = Topic::new(&["chunk 1", "out/wc/part-00001"]).unwrap();
        assert_eq!(topic.find_in("Read { chunk: 1 }"), Some(7));
        assert_eq!(topic.find_in("Read { chunk: 12 }"), None);
        assert!(topic.is_in(r#"Rename("tmp/0/1-4", "out/wc/part-00001")"#));
    }

    #[test]
    fn an_operation_is_found_by_its_name() {
        let topic = Topic::new(&["c1#3"]).unwrap();
        assert!(topic.is_in("c1#3 Get(\"k1\")") && !topic.is_in("c1#4 Put(\"k3\")"));
        assert!(!topic.is_in("c1") && !topic.is_in("abc1#3"));
    }
}
