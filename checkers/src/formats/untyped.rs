//! Histories before anybody knows what they are about: who did what when, in which line.
//!
//! A reader of a format produces [`Event`]s; [`Untyped::pair`] joins each invocation with its end.
//! What an operation *means* is the matter of a model: see [`crate::formats::typed`].

use std::fmt;

use serde_json::Value as Json;

use crate::history::{HistoryError, Kind};
use crate::linearizable::Interner;
use crate::process::Process;

/// Where in a file something is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The line, from 1.
    pub line: usize,
    /// The number of the record, from 1: several may be on one line.
    pub record: usize,
}

/// Who did something, as a file says it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Actor {
    /// A number, as Jepsen's clients have.
    Number(u32),
    /// Any other name.
    Name(String),
    /// The file does not say who.
    Unnamed,
}

impl fmt::Display for Actor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actor::Number(number) => write!(formatter, "process {number}"),
            Actor::Name(name) => write!(formatter, "process {name}"),
            Actor::Unnamed => formatter.write_str("somebody without a `process`"),
        }
    }
}

/// One record of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// Where it is.
    pub place: Place,
    /// Who.
    pub actor: Actor,
    /// What the record says of the operation.
    pub kind: Kind,
    /// The name of the operation.
    pub f: String,
    /// The key that the record names apart from the value, if it does.
    pub key: Option<Json>,
    /// What was asked, or answered.
    pub value: Json,
    /// When, in nanoseconds, if the record says so.
    pub time_ns: Option<u64>,
    /// The error that the record names, if it does.
    pub error: Option<Json>,
    /// Whether the record has `:final? true`.
    pub is_final: bool,
}

/// How a call ended.
#[derive(Clone, Debug, PartialEq)]
pub struct End {
    /// `ok`, `fail` or `info`.
    pub kind: Kind,
    /// The value that came back.
    pub value: Json,
    /// The value as the file has it, if a key was taken off: the key may have been a part of it.
    pub whole_value: Option<Json>,
    /// The error that came with it.
    pub error: Option<Json>,
    /// When.
    pub time_ns: u64,
    /// Where.
    pub place: Place,
}

/// An invocation with its end.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// Who asked.
    pub process: Process,
    /// The name of the operation.
    pub f: String,
    /// The key that was named apart from the value, if one was.
    pub key: Option<Json>,
    /// What was asked.
    pub argument: Json,
    /// When.
    pub invoked_ns: u64,
    /// Where.
    pub place: Place,
    /// The end, unless the file says nothing of it.
    pub end: Option<End>,
    /// Whether the invocation or the end has `:final? true`.
    pub is_final: bool,
}

/// A history of calls that nobody has given a meaning to.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Untyped {
    /// In the order of the invocations.
    pub calls: Vec<Call>,
    /// The order of the records: a call, and whether the record is its end.
    pub order: Vec<(usize, bool)>,
    /// Whether the times are of a clock; if not, they only count the records.
    pub is_timed: bool,
    /// Whether the file has no invocations, so that all operations have the same time.
    pub has_only_ends: bool,
    /// Whether its values came with versions, which were taken off.
    pub had_versions: bool,
    /// Whether the polls come from Kafka consumers, which must see every message.
    pub has_consumers: bool,
    /// What the reader had to decide, in sentences.
    pub notes: Vec<String>,
}

/// What an actor is doing.
#[derive(Clone, Copy, Debug)]
struct Activity {
    process: Process,
    /// The call that waits for its end.
    open: Option<usize>,
}

impl Untyped {
    /// Joins invocations with their ends. Where a file has only ends, operations of different
    /// processes are taken to be concurrent.
    ///
    /// An actor whose operation ended `info` goes on as a new process, whether the file gives it
    /// a new name, as Jepsen does, or not.
    ///
    /// # Errors
    /// If an actor does two things at once, or ends what it never began.
    pub fn pair(mut events: Vec<Event>) -> Result<Untyped, HistoryError> {
        if !events.is_empty() && events.iter().all(|event| event.kind != Kind::Invoke) {
            return Untyped::pair_ends(events);
        }
        name_actors(&mut events)?;
        let mut untyped = Untyped::default();
        let times = untyped.times_of(&events);
        untyped.pair_at(events, times)
    }

    /// Gives each end a beginning.
    fn pair_ends(events: Vec<Event>) -> Result<Untyped, HistoryError> {
        let mut both = Vec::with_capacity(2 * events.len());
        for (number, event) in events.into_iter().enumerate() {
            let actor = match event.actor {
                Actor::Unnamed => Actor::Name(format!("of record {}", number + 1)),
                actor => actor,
            };
            let end = Event { actor, time_ns: None, ..event };
            both.push(Event { kind: Kind::Invoke, error: None, ..end.clone() });
            both.push(end);
        }
        let mut untyped = Untyped::pair_as_timed(both)?;
        untyped.has_only_ends = true;
        untyped.notes.push(
            "no operation has a beginning: those of different processes are taken to be concurrent"
                .to_owned(),
        );
        Ok(untyped)
    }

    /// Takes the versions off the values of registers, which etcd's tests write as
    /// `[key [version value]]` or `[version value]`. An invocation has nil for the version.
    pub(super) fn without_versions(mut self) -> Untyped {
        let version = |value: &Json, path| match value.pointer(path)?.as_array()?.as_slice() {
            [version, _] => Some(version.clone()),
            _ => None,
        };
        let is_versioned = |path: &&'static str| {
            let asks = |call: &Call| version(&call.argument, *path) == Some(Json::Null);
            let is_nil = |call: &Call| call.argument.pointer(path) == Some(&Json::Null);
            let answers = |end: &End| version(&end.value, *path).is_some_and(|it| it.is_u64());
            self.calls.iter().all(|call| asks(call) || is_nil(call))
                && self.calls.iter().any(|call| asks(call) && call.end.iter().any(answers))
        };
        let Some(path) = ["/1", ""].into_iter().find(is_versioned) else { return self };
        for call in &mut self.calls {
            let values = call.end.iter_mut().map(|end| &mut end.value).chain([&mut call.argument]);
            for pair in values.filter_map(|value| value.pointer_mut(path)) {
                *pair = pair.get(1).unwrap_or(pair).clone();
            }
        }
        self.had_versions = true;
        self.notes.push("the versions beside the values are not judged".to_owned());
        self
    }

    /// The same for events whose times are right as they are: equal ones are concurrent, even if
    /// all are equal.
    ///
    /// # Errors
    /// As [`Untyped::pair`].
    pub fn pair_as_timed(events: Vec<Event>) -> Result<Untyped, HistoryError> {
        let times: Vec<u64> = events.iter().map(|event| event.time_ns.unwrap_or(0)).collect();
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
        let Event { place, actor, kind, f, key, value, error, is_final, time_ns: _ } = event;
        let (open, is_end) = match (kind, activity.open) {
            (Kind::Invoke, None) => (self.calls.len(), false),
            (Kind::Invoke, Some(open)) => {
                let (other, line) = (&self.calls[open].f, self.calls[open].place.line);
                return Err(HistoryError::new(format!(
                    "{actor} invokes `{f}` while its `{other}` of line {line} is outstanding"
                )));
            }
            (Kind::Ok | Kind::Fail | Kind::Info, Some(open)) => (open, true),
            // A nemesis under another name logs only `info` records.
            (Kind::Info, None) if matches!(actor, Actor::Name(_)) => return Ok(()),
            (Kind::Ok | Kind::Fail | Kind::Info, None) => {
                return Err(HistoryError::new(format!(
                    "{actor} ends `{f}` (`{kind}`), but has invoked nothing that could end"
                )));
            }
        };
        self.order.push((open, is_end));
        if !is_end {
            activity.open = Some(open);
            let process = activity.process;
            let (argument, invoked_ns) = (value, time_ns);
            let call = Call { process, f, key, argument, invoked_ns, place, end: None, is_final };
            self.calls.push(call);
            return Ok(());
        }
        let call = &mut self.calls[open];
        if call.f != f {
            return Err(HistoryError::new(format!(
                "{actor} ends `{f}`, but it invoked `{}` on line {}",
                call.f, call.place.line
            )));
        }
        call.end = Some(End { kind, value, whole_value: None, error, time_ns, place });
        call.is_final |= is_final;
        activity.open = None;
        if kind == Kind::Info {
            activity.process = activity.process.next_generation();
        }
        Ok(())
    }

    /// When each event happened. Files of this kind are in the order of events; their times tell
    /// the same, or nothing.
    fn times_of(&mut self, events: &[Event]) -> Vec<u64> {
        let given: Option<Vec<u64>> = events.iter().map(|event| event.time_ns).collect();
        let by_line = || (0_u64..).take(events.len()).collect();
        let Some(given) = given else { return by_line() };
        if given.windows(2).all(|pair| pair[0] == pair[1]) {
            return by_line();
        }
        self.is_timed = true;
        let Some(back) = given.windows(2).position(|pair| pair[0] > pair[1]) else {
            return given;
        };
        let line = events[back + 1].place.line;
        self.notes.push(format!(
            "the times go back on line {line}: what happened first is taken from the order of \
             the records"
        ));
        let mut last = None;
        let next = |time_ns: u64| {
            let time_ns = last.map_or(time_ns, |last: u64| time_ns.max(last.saturating_add(1)));
            last = Some(time_ns);
            time_ns
        };
        given.into_iter().map(next).collect()
    }
}

/// The maximum number of concurrent operations without a `process`. Each end is compared with all.
const UNNAMED_MAX: usize = 100;

/// Gives a process to each record without one. An end belongs to the only invocation that fits it.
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

/// Whether `answer` equals `asked` wherever that is not nil.
fn completes(answer: &Json, asked: &Json) -> bool {
    match (answer, asked) {
        (Json::Array(answer), Json::Array(asked)) if answer.len() == asked.len() => {
            answer.iter().zip(asked).all(|(answer, asked)| completes(answer, asked))
        }
        _ => asked.is_null() || answer == asked,
    }
}

/// A process for each actor: numbers keep theirs, names like `c7` too, and others get the numbers
/// above, in the order in which they appear.
fn processes_of(events: &[Event]) -> (Interner<Actor>, Vec<Activity>) {
    let mut actors: Interner<Actor> = Interner::default();
    let mut numbers: Vec<Option<u32>> = Vec::new();
    let mut taken: Interner<u32> = Interner::default();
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
        let number = number.filter(|number| *number < u32::MAX && taken.find(number).is_none());
        if let Some(number) = number {
            taken.intern(number);
        }
        numbers.push(number);
    }
    let last = taken.into_values().into_iter().max();
    let mut free = last.map_or(0, |number| number.saturating_add(1));
    let activity = |number: Option<u32>| {
        let number = number.unwrap_or_else(|| {
            free = free.saturating_add(1);
            free - 1
        });
        Activity { process: Process::client(number), open: None }
    };
    (actors, numbers.into_iter().map(activity).collect())
}
