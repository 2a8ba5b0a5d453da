//! The user's command beside a program.
//!
//! The supervisor asks for input at the start of each step. If the command waits for a key, so does
//! that question. No other host can have a step meanwhile, so virtual time stands still.

use std::os::fd::OwnedFd;

use nix::sys::stat::FileStat;
use seedbed_linux::exits::ExitReason;

use super::streams::SessionStreams;
use super::{InspectionTask, TerminalInfo, UserInput, UserQuery};
use crate::linux::calls::is_socket;
use crate::linux::cannot;
use crate::linux::clock::SECOND_NS;
use crate::linux::queries::Report;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};
use crate::wire::{CommandEnd, CommandId, Ending};

/// The id of the user's command. The node does not know it.
pub(in crate::linux) const SESSION: CommandId = CommandId(u64::MAX);
/// A busy command gets new input, such as Ctrl-C, at this interval.
const INPUT_PERIOD_NS: u64 = SECOND_NS / 20;
/// A command that waits for both a key and a socket, as `nc` does, gets this long for an answer.
const ANSWER_TIME_NS: u64 = SECOND_NS;
/// A wait for a key may time out this long after the last input or output. `vim` needs that to end.
const SHORT_WAIT_NS: u64 = SECOND_NS / 4;

#[derive(Debug)]
pub(in crate::linux) struct Session {
    streams: SessionStreams,
    /// The time of the latest input or output.
    active_at_ns: u64,
    /// Whether the command waited for a key at the end of the last step.
    awaits_key: bool,
    /// It keeps a write to the input from raising SIGPIPE.
    _input: OwnedFd,
}

impl Supervisor {
    pub(super) fn ask_user(&mut self, query: UserQuery) -> UserInput {
        self.node.ask(&Report::User(query))
    }

    pub(in crate::linux) fn begin_inspection(&mut self, task: InspectionTask) {
        match task {
            InspectionTask::Cores => {
                let outcome = self.dump_all_processes();
                self.ask_user(UserQuery::Done(outcome));
            }
            InspectionTask::Command { words, terminal } => {
                if let Err(problem) = self.start_session(words, terminal) {
                    self.ask_user(UserQuery::Done(Err(problem)));
                }
            }
        }
    }

    fn start_session(
        &mut self,
        words: Vec<String>,
        terminal: Option<TerminalInfo>,
    ) -> Result<(), String> {
        let (streams, theirs) = match terminal {
            Some(TerminalInfo { kind, size }) => {
                self.launch.environment.push(("TERM".to_owned(), kind));
                SessionStreams::terminal(size).map_err(cannot("create a terminal"))?
            }
            None => SessionStreams::pipes().map_err(cannot("create pipes"))?,
        };
        // Each key would otherwise move the run away from its moment.
        self.stalls.max_ns = 0;
        self.start_command(SESSION, words, Some(&theirs))?;
        let [_input, ..] = theirs;
        self.session =
            Some(Session { streams, active_at_ns: self.clock.now(), awaits_key: false, _input });
        Ok(())
    }

    pub(in crate::linux) fn end_session(&mut self, end: CommandEnd) {
        self.session = None;
        self.ask_user(UserQuery::Done(match end {
            CommandEnd::Exit(ExitReason::Code(0)) => Ok(()),
            CommandEnd::Exit(reason) => Err(format!("the command {reason}")),
            CommandEnd::NotStarted(problem) => Err(problem),
            CommandEnd::Killed => {
                Err("the service's own program has ended, and the command with it".to_owned())
            }
        }));
    }

    /// Call this before the first turn of a step.
    pub(in crate::linux) fn feed_session(&mut self) {
        let Some(mut session) = self.session.take() else { return };
        // A pipe gets input only on demand, because a script may need it for later commands.
        let (has_terminal, waits) = (session.streams.has_terminal(), session.awaits_key);
        let wants_input = has_terminal || waits || self.watches_input(&session);
        let mut input = UserInput::default();
        if wants_input && session.streams.has_room() {
            input = self.ask_user(UserQuery::Input { waits });
        }
        if has_terminal && input.is_at_end {
            self.ask_user(UserQuery::Done(Err("the terminal is gone".to_owned())));
            return;
        }
        if session.streams.feed(input) {
            self.epoch += 1;
            session.active_at_ns = self.clock.now();
            self.ask_user(UserQuery::Stdout(session.streams.read_screen()));
            // The terminal may have sent SIGINT or SIGWINCH.
            for process in self.processes_of(SESSION) {
                self.note_signal_to(process);
            }
        }
        self.session = Some(session);
    }

    /// Call this after the last turn of a step. Returns the time until the session needs the next.
    pub(in crate::linux) fn review_session(&mut self) -> Option<u64> {
        let awaits_key = self.awaits_only_key(self.session.as_ref()?);
        if let Some(Ending::Exit(_)) = self.output.ending {
            self.end_session(CommandEnd::Killed);
        }
        let session = self.session.as_mut()?;
        session.awaits_key = awaits_key && session.streams.has_room();
        Some(if session.awaits_key { 0 } else { INPUT_PERIOD_NS })
    }

    /// The files for which the threads of the command wait.
    fn watched_files(&self) -> Vec<FileStat> {
        let own = self
            .threads
            .iter()
            .filter(|(_, thread)| self.processes[&thread.process].command == Some(SESSION));
        own.flat_map(|(id, _)| self.awaited_files(*id)).collect()
    }

    fn watches_input(&self, session: &Session) -> bool {
        self.watched_files().iter().any(|file| session.streams.is_input(file))
    }

    fn has_short_wait(&self, session: &Session) -> bool {
        let left_ns = (session.active_at_ns + SHORT_WAIT_NS).saturating_sub(self.clock.now());
        self.threads.iter().any(|(id, thread)| {
            let delay_ns = thread.delay_ns(&self.clock, self.epoch, self.turn);
            delay_ns.is_some_and(|delay_ns| delay_ns < left_ns)
                && self.awaited_files(*id).iter().any(|file| session.streams.is_input(file))
        })
    }

    fn awaits_only_key(&self, session: &Session) -> bool {
        let processes = self.processes_of(SESSION);
        let mut own = self.threads.values().filter(|thread| processes.contains(&thread.process));
        let is_idle = own.all(|thread| {
            matches!(thread.state, ThreadState::Blocked(wait) if wait != Wait::Sync)
                && thread.delay_ns(&self.clock, self.epoch, self.turn) != Some(0)
        });
        let may_get_answer = self.clock.now() < session.active_at_ns + ANSWER_TIME_NS
            && self.watched_files().iter().any(is_socket);
        is_idle && !may_get_answer && !self.has_short_wait(session) && self.watches_input(session)
    }

    /// Takes the bytes if the file is an output of the user's command.
    pub(in crate::linux) fn capture_session_output(
        &mut self,
        file: &FileStat,
        bytes: &[u8],
    ) -> bool {
        let Some(session) = &mut self.session else { return false };
        let Some(query) = session.streams.on_write(file, bytes) else { return false };
        session.active_at_ns = self.clock.now();
        self.ask_user(query);
        true
    }

    pub(in crate::linux) fn is_terminal(&self, file: &FileStat) -> bool {
        self.session
            .as_ref()
            .is_some_and(|session| session.streams.has_terminal() && session.streams.is_input(file))
    }

    /// Prints a line between those of the command.
    pub(in crate::linux) fn tell_user(&mut self, text: &str) {
        self.ask_user(UserQuery::Stderr(format!("seedbed: {text}\r\n").into_bytes()));
    }
}
