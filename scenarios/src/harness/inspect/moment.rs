//! Finds a moment of a run, by replaying up to it.

use std::str::FromStr;

use crate::failure::Failure;
use crate::failure::explain::explain;
use crate::format::Nanos;
use crate::format::names::suggest;
use crate::load::{Runner, Unit};
use crate::run::{
    HostSummary, InspectOptions, InspectTask, Inspected, RunOptions, RunOutput, TraceLevel,
};
use crate::util::text::count_of;

use crate::harness::{CommandError, Exit, Testbed};

/// A point of a run, as the user names it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Moment {
    /// The failure, or else the end.
    #[default]
    End,
    /// After all events up to this time.
    At(Nanos),
    /// This long before [`Moment::End`].
    Before(Nanos),
    /// After this key event of the explanation, from 1.
    KeyEvent(usize),
    /// After this event, from 1.
    Event(u64),
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Moment, String> {
        let moment = match text.split_once(':') {
            Some((_, "0")) => None,
            Some(("key", number)) => number.parse().ok().map(Moment::KeyEvent),
            Some(("event", number)) => number.parse().ok().map(Moment::Event),
            _ => match text.strip_prefix('-') {
                Some(time) => Nanos::parse(time).ok().map(Moment::Before),
                None => Nanos::parse(text).ok().map(Moment::At),
            },
        };
        let forms = "a time (`3.2s`), a time before the failure (`-10ms`), `key:4` or `event:120`";
        moment.ok_or_else(|| format!("expected {forms}"))
    }
}

/// The run that the user looks into.
#[derive(Clone, Copy)]
pub struct InspectedRun<'a> {
    /// It must allow the programs of the run.
    pub testbed: &'a Testbed,
    /// The scenario.
    pub unit: &'a Unit,
    /// The seed.
    pub seed: u64,
    /// The failure file that has named the run, if one has.
    pub failure: Option<&'a Failure>,
}

/// A run that has been replayed up to a moment.
pub(super) struct OpenRun<'a> {
    pub(super) run: InspectedRun<'a>,
    /// The options that end the run at the moment.
    options: RunOptions,
    pub(super) output: RunOutput,
}

impl<'a> InspectedRun<'a> {
    /// The output has the state of the host `shown`.
    pub(super) fn open(
        self,
        moment: Moment,
        shown: Option<&String>,
    ) -> Result<OpenRun<'a>, CommandError> {
        let (until_ns, last_event) = match moment {
            Moment::End => (None, None),
            Moment::At(time) => (Some(time.0), None),
            Moment::Before(time) => (Some(self.end_ns().saturating_sub(time.0)), None),
            Moment::KeyEvent(number) => (None, Some(self.number_in_trace(number)?)),
            Moment::Event(number) => (None, Some(number)),
        };
        let options = RunOptions {
            until_ns,
            trace: TraceLevel::Digests,
            show: Vec::from_iter(shown.cloned()),
            inspection: Some(InspectOptions { last_event, ..InspectOptions::default() }),
            ..RunOptions::default()
        };
        let output = self.testbed.run(self.unit, self.seed, &options);
        let (time_ns, events) = (output.record.virtual_time_ns, output.record.events);
        if output.inspected.hosts.is_empty() {
            let reason = output.record.message.unwrap_or_default();
            return Err(CommandError::new(
                Exit::Unknown,
                format!("cannot reach that moment: {reason}"),
            ));
        }
        if until_ns > Some(time_ns) || last_event > Some(events) {
            let end = Nanos(time_ns);
            return Err(CommandError::usage(format!(
                "the run ends at {end}, with event {events}: choose an earlier moment, or omit --at"
            )));
        }
        // A runtime that gives up leaves its event incomplete, and no command could run after it.
        if moment == Moment::End && output.record.is_cut_short() && events > 1 {
            return self.open(Moment::Event(events - 1), shown);
        }
        Ok(OpenRun { run: self, options, output })
    }

    fn end_ns(self) -> u64 {
        if let Some(failure) = self.failure {
            return failure.virtual_time_ns;
        }
        let output = self.testbed.run(self.unit, self.seed, &RunOptions::default());
        output.violation.map_or(output.record.virtual_time_ns, |at| at.time_ns)
    }

    fn number_in_trace(self, number: usize) -> Result<u64, CommandError> {
        let Some(explained) = explain(self.testbed, self.unit, self.seed) else {
            return Err(CommandError::usage(
                "this run has no failure, and so no key events: give --at a time",
            ));
        };
        let steps = &explained.explanation.steps;
        match steps.get(number.wrapping_sub(1)) {
            Some(step) => Ok(explained.graph.events[step.event].number),
            None => Err(CommandError::usage(format!(
                "the explanation has only {}",
                count_of(steps.len() as u64, "key event")
            ))),
        }
    }
}

impl OpenRun<'_> {
    /// Replays the run again, and does this at its moment.
    pub(super) fn perform(&self, task: InspectTask) -> Inspected {
        let mut options = self.options.clone();
        options.inspection.get_or_insert_default().task = Some(task);
        let RunOutput { mut inspected, record, .. } =
            self.run.testbed.run(self.run.unit, self.run.seed, &options);
        if inspected.hosts.is_empty() {
            inspected.problem = record.message;
        }
        inspected
    }

    pub(super) fn host(&self, name: &str) -> Result<&HostSummary, CommandError> {
        let hosts = &self.output.inspected.hosts;
        let found = hosts
            .iter()
            .find(|host| host.name == name)
            .or(hosts.iter().find(|host| host.id.to_string() == name));
        found.ok_or_else(|| {
            let help = suggest(name, hosts.iter().map(|host| host.name.as_str()));
            CommandError::usage(format!(
                "the run has no host `{name}` at that moment; {}",
                help.unwrap_or_default()
            ))
        })
    }

    /// Whether the events so far are not those that the failure file has recorded.
    pub(super) fn differs_from_file(&self) -> bool {
        let (Some(failure), Some(recording)) = (self.run.failure, &self.output.recording) else {
            return false;
        };
        let known = failure.known_digests().unwrap_or_default();
        // An idle run needs an event of its own to reach a time.
        let digests = recording.digests.split_last().map_or(&[][..], |(_, earlier)| earlier);
        (1..).zip(digests).any(|(event, digest)| known.get(&event).is_some_and(|old| old != digest))
    }
}
