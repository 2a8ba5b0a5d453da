//! The calls through which a coordinator or a worker acts.

use std::fmt;
use std::time::Duration;

use seedbed_sim::NodeId;

use super::Participant;
use super::checks::JobEvent;
use super::files::{Directory, FileChange, JobFiles, SharedFile, Suspicion};
use super::job::{JobParams, output_name};

const RENAME_TIME: Duration = Duration::from_millis(50);
const WRITE_TIME: Duration = Duration::from_millis(100);

/// One call of a handler. The host carries them out in order, after the handler has returned.
pub(super) enum JobAction<M, T> {
    Wait(Duration),
    Send { to: NodeId, message: M },
    SetTimer { timer: T, after: Duration },
    CancelTimer(T),
    Change(FileChange),
    Announce(JobEvent),
    Note(String),
}

/// A participant's access to the job, the shared files and the network.
///
/// A handler reads the files as they were when it began, with its own changes.
pub struct JobContext<'a, P: Participant> {
    pub(super) me: NodeId,
    pub(super) coordinator: NodeId,
    pub(super) now: Duration,
    pub(super) params: &'a JobParams,
    pub(super) shared: &'a JobFiles,
    /// The directory with this handler's changes, once it has made one.
    pub(super) changed: Option<Directory>,
    pub(super) suspicion: Option<Suspicion>,
    pub(super) actions: Vec<JobAction<P::Message, P::Timer>>,
}

impl<P: Participant> fmt::Debug for JobContext<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobContext").field("me", &self.me).finish_non_exhaustive()
    }
}

impl<P: Participant> JobContext<'_, P> {
    /// This host.
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// The host of the coordinator. It never crashes.
    pub fn coordinator(&self) -> NodeId {
        self.coordinator
    }

    /// The time on this host's clock, when the handler began.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// The names of the input files. Each is one map task.
    pub fn inputs(&self) -> Vec<String> {
        self.params.input_names()
    }

    /// The number of reduce tasks.
    pub fn reduces(&self) -> usize {
        self.params.reduces
    }

    /// Sends a message. The network may lose, delay, reorder or duplicate it.
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        self.actions.push(JobAction::Send { to, message });
    }

    /// Makes the timer fire once. If it is already set, the new time replaces the old one.
    pub fn set_timer(&mut self, timer: P::Timer, after: Duration) {
        self.actions.push(JobAction::SetTimer { timer, after });
    }

    /// Stops the timer, if it is set.
    pub fn cancel_timer(&mut self, timer: P::Timer) {
        self.actions.push(JobAction::CancelTimer(timer));
    }

    /// Calls the job's map function on one input file, and returns its keys and values. Neither
    /// contains white space.
    ///
    /// # Panics
    /// In the coordinator.
    #[track_caller]
    pub fn map(&mut self, name: &str, content: &str) -> Vec<(String, String)> {
        assert!(self.me != self.coordinator, "only a worker may call `map`");
        self.actions.extend([
            JobAction::Announce(JobEvent::MapStarted(name.to_owned())),
            JobAction::Wait(self.params.map_time.duration()),
            JobAction::Announce(JobEvent::MapEnded(name.to_owned())),
        ]);
        self.params.application.map(name, content)
    }

    /// Calls the job's reduce function on all values of one key, in any order.
    ///
    /// # Panics
    /// In the coordinator.
    #[track_caller]
    pub fn reduce(&mut self, key: &str, values: &[String]) -> String {
        assert!(self.me != self.coordinator, "only a worker may call `reduce`");
        if let Some(input) = self.shared.unmapped.first() {
            self.suspicion = Some(Suspicion::ReducedEarly(input.clone()));
        }
        self.actions.extend([
            JobAction::Announce(JobEvent::ReduceStarted(key.to_owned())),
            JobAction::Wait(self.params.reduce_time.duration()),
            JobAction::Announce(JobEvent::ReduceEnded(key.to_owned())),
        ]);
        self.params.application.reduce(values)
    }

    /// The content of a file, or `None` if it does not exist.
    pub fn read(&mut self, name: &str) -> Option<String> {
        let directory = self.changed.as_ref().unwrap_or(&self.shared.current);
        let Some(file) = directory.0.get(name) else {
            // A worker may look whether another one has already written its output.
            if !(0..self.reduces()).any(|reduce| output_name(reduce) == name) {
                self.suspicion.get_or_insert_with(|| Suspicion::ReadMissing(name.to_owned()));
            }
            return None;
        };
        if file.is_partial {
            self.suspicion = Some(Suspicion::ReadPartial(name.to_owned()));
        }
        Some(file.content.to_string())
    }

    /// Creates or replaces a file. Until the write ends, other hosts see only the first half of its
    /// lines. A crash can leave the file like that.
    pub fn write(&mut self, name: &str, content: &str) {
        let lines = Vec::from_iter(content.split_inclusive('\n'));
        let first_half = lines[..lines.len() / 2].concat();
        let version = |content: &str, is_partial| FileChange::Write {
            name: name.to_owned(),
            file: SharedFile {
                content: content.into(),
                is_partial,
                suspicion: self.suspicion.clone(),
            },
        };
        let (begun, ended) = (version(&first_half, true), version(content, false));
        self.change(begun);
        self.actions.push(JobAction::Wait(WRITE_TIME));
        self.change(ended);
    }

    /// Gives a file another name in one step, and replaces any file of that name. Does nothing if
    /// `from` does not exist.
    pub fn rename(&mut self, from: &str, to: &str) {
        self.actions.push(JobAction::Wait(RENAME_TIME));
        self.change(FileChange::Rename { from: from.to_owned(), to: to.to_owned() });
    }

    fn change(&mut self, change: FileChange) {
        self.changed.get_or_insert_with(|| self.shared.current.clone()).apply(change.clone());
        self.actions.push(JobAction::Change(change));
    }

    /// Tells the user that the output is complete. No handler begins after that, on any host.
    ///
    /// # Panics
    /// In a worker.
    #[track_caller]
    pub fn finish_job(&mut self) {
        assert!(self.me == self.coordinator, "only the coordinator may call `finish_job`");
        self.actions.push(JobAction::Announce(JobEvent::JobFinished));
    }

    /// Adds a line to this step on the page of a failure. Use it in place of `println!`.
    pub fn note(&mut self, text: impl Into<String>) {
        self.actions.push(JobAction::Note(text.into()));
    }
}
