//! Model-independent histories: processes, operation names, values, times and line numbers.
//!
//! A format reader produces records, and each invocation is matched with its completion.
//! [`crate::formats::typed`] then converts the calls to a model's operations.

use std::collections::BTreeSet;
use std::fmt;

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::interner::Interner;
use seedbed_checkers::process::Process;
use serde_json::Value as Json;

use super::timestamps::{Times, Timestamp};

/// The position of a record in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordPosition {
    /// The line, from 1.
    pub line: usize,
    /// The number of the record, from 1. A line may hold several records.
    pub record: usize,
}

/// A process as named in the file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Actor {
    /// A process number, as used by Jepsen.
    Number(u32),
    /// Any other name.
    Name(String),
    /// The record has no `process`.
    Unnamed,
}

impl fmt::Display for Actor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actor::Number(number) => write!(formatter, "process {number}"),
            Actor::Name(name) => write!(formatter, "process {name}"),
            Actor::Unnamed => formatter.write_str("a client without a `process`"),
        }
    }
}

/// The further keys of a record that change the meaning of its operation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Marks {
    /// `:final? true`: a final read of a counter.
    pub is_final: bool,
    /// `:seek-to-beginning? true`: a Kafka consumer starts again at the first message.
    pub seeks_to_beginning: bool,
    /// The keys in `:rebalance-log`, which a Kafka consumer lost or gained during the call.
    pub rebalanced_keys: Box<[Json]>,
}

impl Marks {
    fn merge(&mut self, other: &Marks) {
        self.is_final |= other.is_final;
        self.seeks_to_beginning |= other.seeks_to_beginning;
        self.rebalanced_keys = [&self.rebalanced_keys[..], &other.rebalanced_keys].concat().into();
    }
}

/// One record of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The position in the file.
    pub place: RecordPosition,
    /// The process.
    pub actor: Actor,
    /// `invoke`, `ok`, `fail` or `info`.
    pub kind: Kind,
    /// The name of the operation.
    pub f: String,
    /// The separate `:key` field, if present.
    pub key: Option<Json>,
    /// The argument or the result.
    pub value: Json,
    /// The timestamp, if present.
    pub time: Option<Timestamp>,
    /// The error, if present.
    pub error: Option<Json>,
    /// The further keys.
    pub marks: Marks,
}

/// The completion of a call.
#[derive(Clone, Debug, PartialEq)]
pub struct Completion {
    /// `ok`, `fail` or `info`.
    pub kind: Kind,
    /// The result.
    pub value: Json,
    /// The value before a key was stripped from it, if one was. It is needed if the stripped
    /// element turns out to be part of the result.
    pub whole_value: Option<Json>,
    /// The error, if present. Few calls have one, so it is boxed.
    pub error: Option<Box<Json>>,
    /// The completion time.
    pub time_ns: u64,
    /// The position in the file.
    pub place: RecordPosition,
}

/// An invocation with its completion.
#[derive(Clone, Debug, PartialEq)]
pub struct UntypedCall {
    /// The calling process.
    pub process: Process,
    /// The name of the operation.
    pub f: String,
    /// The separate `:key` field, if present.
    pub key: Option<Json>,
    /// The value of the invocation.
    pub argument: Json,
    /// The invocation time.
    pub invoked_ns: u64,
    /// The position of the invocation in the file.
    pub place: RecordPosition,
    /// The completion, if the file has one.
    pub end: Option<Completion>,
    /// The further keys of the invocation and the completion.
    pub marks: Marks,
}

/// A history of calls that are not yet converted to a model's types.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Untyped {
    /// The calls, in invocation order.
    pub calls: Vec<UntypedCall>,
    /// For each record, in order: the index of its call, and whether it is the completion.
    pub order: Vec<(usize, bool)>,
    /// Whether the times are real timestamps rather than record numbers.
    pub is_timed: bool,
    /// Whether the file has only completions. All operations then get the same time.
    pub has_only_ends: bool,
    /// Whether versions were stripped from the values.
    pub had_versions: bool,
    /// The lines of two completions whose versions contradict their order in the file.
    pub version_conflict: Option<(usize, usize)>,
    /// Notes for the user about assumptions that the reader made.
    pub notes: Vec<String>,
}

/// The state of one actor during pairing.
#[derive(Clone, Copy, Debug)]
struct Activity {
    process: Process,
    /// The index of the outstanding call.
    open: Option<usize>,
}

impl Untyped {
    /// Matches invocations with completions. The time of each record is its index in `events`.
    ///
    /// After an `info`, an actor continues as a new process, even if its name in the file is the
    /// same.
    ///
    /// # Errors
    /// If an actor has two outstanding calls, or completes a call that it never invoked.
    pub(super) fn pair(mut events: Vec<Event>) -> Result<Untyped, HistoryError> {
        name_actors(&mut events)?;
        let times = (0_u64..).take(events.len()).collect();
        Untyped::default().pair_at(events, times)
    }

    /// Synthesizes an invocation for each completion. Operations of different processes count as
    /// concurrent.
    pub(super) fn pair_ends(events: Vec<Event>) -> Result<Untyped, HistoryError> {
        let has_times = events.iter().any(|event| event.time.is_some());
        let mut both = Vec::with_capacity(2 * events.len());
        for (number, event) in events.into_iter().enumerate() {
            let actor = match event.actor {
                Actor::Unnamed => Actor::Name(format!("of record {}", number + 1)),
                actor => actor,
            };
            let end = Event { actor, time: None, ..event };
            both.push(Event { kind: Kind::Invoke, error: None, ..end.clone() });
            both.push(end);
        }
        let mut untyped = Untyped::pair_as_timed(both)?;
        untyped.has_only_ends = true;
        let despite = if has_times { ", whatever their times" } else { "" };
        untyped.notes.push(format!(
            "the file has no invocations, so operations of different processes count as \
             concurrent{despite}"
        ));
        Ok(untyped)
    }

    /// Strips the versions from register values, which etcd's tests write as `[key [version
    /// value]]` or `[version value]`. In an invocation, the version is nil.
    pub(super) fn without_versions(mut self) -> Untyped {
        let version = |value: &Json, path| match value.pointer(path)?.as_array()?.as_slice() {
            [version, _] => Some(version.clone()),
            _ => None,
        };
        let is_versioned = |path: &&'static str| {
            let asks = |call: &UntypedCall| version(&call.argument, *path) == Some(Json::Null);
            let is_nil = |call: &UntypedCall| call.argument.pointer(path) == Some(&Json::Null);
            let answers =
                |end: &Completion| version(&end.value, *path).is_some_and(|number| number.is_u64());
            self.calls.iter().all(|call| asks(call) || is_nil(call))
                && self.calls.iter().any(|call| asks(call) && call.end.iter().any(answers))
        };
        let Some(path) = ["/1", ""].into_iter().find(is_versioned) else { return self };
        self.version_conflict = self.find_version_conflict(path);
        for call in &mut self.calls {
            let values = call.end.iter_mut().map(|end| &mut end.value).chain([&mut call.argument]);
            for pair in values.filter_map(|value| value.pointer_mut(path)) {
                *pair = pair.get(1).unwrap_or(pair).clone();
            }
        }
        self.had_versions = true;
        self.notes.push("versions are only checked not to decrease".to_owned());
        self
    }

    /// Finds a version that went backwards: operation A ended before B began, but B returned the
    /// lower version. Returns the lines of both completions.
    fn find_version_conflict(&self, path: &str) -> Option<(usize, usize)> {
        let mut highest = std::collections::BTreeMap::new();
        let mut at_start = vec![(0, 0); self.calls.len()];
        for &(index, is_end) in &self.order {
            let call = &self.calls[index];
            let key = call.key.as_ref().or(call.argument.get(0).filter(|_| !path.is_empty()));
            let highest = highest.entry(key.map(Json::to_string)).or_insert((0, 0));
            if !is_end {
                at_start[index] = *highest;
            } else if let Some(end) = call.end.as_ref().filter(|end| end.kind == Kind::Ok)
                && let Some(version) = end.value.pointer(path).and_then(|pair| pair[0].as_u64())
            {
                if version < at_start[index].0 {
                    return Some((at_start[index].1, end.place.line));
                }
                *highest = (version, end.place.line).max(*highest);
            }
        }
        None
    }

    /// Like [`Untyped::pair`], for formats in which only the timestamps give the order. If the
    /// records have none, they all get the time 0.
    pub(super) fn pair_as_timed(events: Vec<Event>) -> Result<Untyped, HistoryError> {
        let stamp_of =
            |event: &Event| (event.time.unwrap_or(Timestamp::from_ns(0)), event.place.line);
        let stamps: Vec<(Timestamp, usize)> = events.iter().map(stamp_of).collect();
        let times = Times::of(&stamps)?.nanoseconds;
        let is_timed = times.iter().any(|time_ns| *time_ns > 0);
        Untyped { is_timed, ..Untyped::default() }.pair_at(events, times)
    }

    fn pair_at(mut self, events: Vec<Event>, times: Vec<u64>) -> Result<Untyped, HistoryError> {
        let (actors, mut activities) = processes_of(&events);
        for (event, time_ns) in events.into_iter().zip(times) {
            let Some(actor) = actors.find(&event.actor) else { continue };
            let activity = &mut activities[actor as usize];
            let line = event.place.line;
            self.add(event, time_ns, activity).map_err(|error| error.on_line(line))?;
        }
        Ok(self)
    }

    fn add(
        &mut self,
        event: Event,
        time_ns: u64,
        activity: &mut Activity,
    ) -> Result<(), HistoryError> {
        let Event { place, actor, kind, f, key, value, error, marks, time: _ } = event;
        let (open, is_end) = match (kind, activity.open) {
            (Kind::Invoke, None) => (self.calls.len(), false),
            (Kind::Invoke, Some(open)) => {
                let (other, line) = (&self.calls[open].f, self.calls[open].place.line);
                return Err(HistoryError::new(format!(
                    "{actor} invokes `{f}` while its `{other}` of line {line} is outstanding"
                )));
            }
            (Kind::Ok | Kind::Fail | Kind::Info, Some(open)) => (open, true),
            // Assume that this actor is Jepsen's fault injector (nemesis) under another name. A
            // nemesis logs only `info` records.
            (Kind::Info, None) if matches!(actor, Actor::Name(_)) => return Ok(()),
            (Kind::Ok | Kind::Fail | Kind::Info, None) => {
                return Err(HistoryError::new(format!(
                    "{actor} completes `{f}` (`{kind}`) without an invocation"
                )));
            }
        };
        self.order.push((open, is_end));
        if !is_end {
            activity.open = Some(open);
            let process = activity.process;
            let (argument, invoked_ns) = (value, time_ns);
            let call =
                UntypedCall { process, f, key, argument, invoked_ns, place, end: None, marks };
            self.calls.push(call);
            return Ok(());
        }
        let call = &mut self.calls[open];
        if call.f != f {
            return Err(HistoryError::new(format!(
                "{actor} completes `{f}`, but it invoked `{}` on line {}",
                call.f, call.place.line
            )));
        }
        if let (Some(invoked), Some(completed)) = (&call.key, &key)
            && invoked != completed
        {
            return Err(HistoryError::new(format!(
                "{actor} completes `{f}` on key {completed}, but it invoked it on key {invoked} \
                 on line {}",
                call.place.line
            )));
        }
        let error = error.map(Box::new);
        call.end = Some(Completion { kind, value, whole_value: None, error, time_ns, place });
        call.marks.merge(&marks);
        activity.open = None;
        if kind == Kind::Info {
            activity.process = activity.process.next_generation();
        }
        Ok(())
    }
}

/// The maximum number of concurrent operations without a `process`. Pairing scans all of them.
const UNNAMED_MAX: usize = 100;

/// Assigns a process to each record without one. A completion must match exactly one invocation.
fn name_actors(events: &mut [Event]) -> Result<(), HistoryError> {
    let mut open: [Option<(&str, &Json)>; UNNAMED_MAX] = [None; _];
    for Event { actor, kind, f, value, place, .. } in events {
        if *actor != Actor::Unnamed {
            continue;
        }
        let slot = if *kind == Kind::Invoke {
            open.iter().position(Option::is_none)
        } else {
            let mut slots: Vec<usize> = (0..UNNAMED_MAX).collect();
            slots.retain(|&slot| open[slot].is_some_and(|(name, _)| name == f));
            if slots.len() > 1 {
                slots.retain(|&slot| open[slot].is_some_and(|(_, asked)| completes(value, asked)));
            }
            slots.pop().filter(|_| slots.is_empty())
        };
        let slot = slot.ok_or_else(|| {
            let problem =
                format!("cannot pair this `{f}` by its value; add `process` to each record");
            HistoryError::new(problem).on_line(place.line)
        })?;
        open[slot] = (*kind == Kind::Invoke).then_some((f, value));
        *actor = Actor::Name(format!("unnamed {slot}"));
    }
    Ok(())
}

/// Whether a completion's value matches an invocation's value. Nil in the invocation is a wildcard.
fn completes(answer: &Json, asked: &Json) -> bool {
    match (answer, asked) {
        (Json::Array(answer), Json::Array(asked)) if answer.len() == asked.len() => {
            answer.iter().zip(asked).all(|(answer, asked)| completes(answer, asked))
        }
        _ => asked.is_null() || answer == asked,
    }
}

/// Assigns a process to each actor. An actor named `7` or `c7` becomes client 7. Actors without a
/// number get higher numbers, in order of appearance.
fn processes_of(events: &[Event]) -> (Interner<Actor>, Vec<Activity>) {
    let mut actors: Interner<Actor> = Interner::default();
    let mut numbers: Vec<Option<u32>> = Vec::new();
    let mut taken = BTreeSet::new();
    for event in events {
        if actors.find(&event.actor).is_some() {
            continue;
        }
        actors.intern(event.actor.clone());
        let number = match &event.actor {
            Actor::Number(number) => Some(*number),
            Actor::Name(name) => name.strip_prefix('c').and_then(|digits| digits.parse().ok()),
            Actor::Unnamed => None,
        };
        // Two actors may claim one number: the first gets it.
        let number = number.filter(|number| *number < u32::MAX && !taken.contains(number));
        if let Some(number) = number {
            taken.insert(number);
        }
        numbers.push(number);
    }
    let mut free = taken.last().map_or(0, |number| number.saturating_add(1));
    let activity = |number: Option<u32>| {
        let number = number.unwrap_or_else(|| {
            free = free.saturating_add(1);
            free - 1
        });
        Activity { process: Process::client(number), open: None }
    };
    (actors, numbers.into_iter().map(activity).collect())
}
