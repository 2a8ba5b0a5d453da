//! The input and output of everything that the supervisor starts: the program, further commands,
//! and the session of a user who looks inside.
//!
//! Output never passes through its pipe. The handler of a write offers the bytes to
//! [`Console::capture`], which adds them to the output of the step.

mod streams;

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;

use nix::sys::stat::FileStat;
use seedbed_linux::exits::ExitReason;

use self::streams::OutputStream;
pub use self::streams::{OutputPipe, StandardStreams};
use crate::linux::calls::signals::Signals;
use crate::linux::host::{Clock, Host, Processes, StepLog};
use crate::linux::inspection::{SESSION, Session, SessionStreams, UserInput, UserQuery};
use crate::linux::queries::NodeChannel;
use crate::linux::tracee::Tracee;
use crate::wire::{CommandEnd, CommandId, Ending};

/// A further command that still has a process.
#[derive(Debug)]
struct RunningCommand {
    /// The process with which it ends. `None` after that end.
    first: Option<Tracee>,
    output: OutputPipe,
}

#[derive(Debug)]
pub struct Console {
    /// The streams of the main program.
    pub streams: StandardStreams,
    /// The stream to which it has last written a part of its log.
    last_logged: Option<OutputStream>,
    commands: BTreeMap<CommandId, RunningCommand>,
    session: Option<Session>,
    node: NodeChannel,
}

impl Console {
    pub fn new(streams: StandardStreams, node: NodeChannel) -> Console {
        Console { streams, last_logged: None, commands: BTreeMap::new(), session: None, node }
    }

    /// Takes the bytes of a write if the file is one of the outputs. Returns whether it is.
    pub fn capture(&mut self, host: &mut Host, file: &FileStat, bytes: &[u8]) -> bool {
        let output = &mut host.log.output;
        if let Some(stream) = self.streams.output_of(file) {
            if stream == OutputStream::Stdout && !host.launch.logs_stdout {
                output.stdout.extend(bytes);
                host.log.has_sent = true;
            } else {
                let previous = self.last_logged.replace(stream);
                if previous == Some(OutputStream::Stdout) && stream == OutputStream::Stderr {
                    output.turn_to_stderr = Some(output.stderr.len());
                }
                output.stderr.extend(bytes);
            }
            return true;
        }
        if let Some((id, command)) = self.commands.iter().find(|(_, own)| own.output.is(file)) {
            match command.first {
                Some(_) => output.commands.entry(*id).or_default().bytes.extend(bytes),
                // The command has ended, but has left a process behind.
                None => output.stderr.extend(bytes),
            }
            return true;
        }
        self.session.as_mut().is_some_and(|session| session.capture(&host.clock, file, bytes))
    }

    pub fn add_command(&mut self, id: CommandId, first: Tracee, output: OutputPipe) {
        self.commands.insert(id, RunningCommand { first: Some(first), output });
    }

    /// Takes the end of one of a command's processes. Returns whether that ends the command.
    pub fn leave_command(&mut self, processes: &Processes, id: CommandId, ended: Tracee) -> bool {
        let command = self.commands.get_mut(&id).expect("a known command");
        let was_first = command.first.take_if(|first| *first == ended).is_some();
        if processes.of_command(id).is_empty() {
            self.commands.remove(&id);
        }
        was_first
    }

    /// Reports a command as killed, unless it has ended already.
    pub fn abandon_command(&mut self, log: &mut StepLog, id: CommandId) {
        if self.commands.get_mut(&id).and_then(|command| command.first.take()).is_some() {
            self.report_end(log, id, CommandEnd::Killed);
        }
    }

    /// Tells the node, or the user of the session, how a command has ended.
    pub fn report_end(&mut self, log: &mut StepLog, id: CommandId, end: CommandEnd) {
        if id == SESSION {
            self.end_session(end);
        } else {
            log.output.commands.entry(id).or_default().end = Some(end);
        }
    }

    /// `input` is the command's own end of its input.
    pub fn begin_session(&mut self, streams: SessionStreams, input: OwnedFd, clock: &Clock) {
        self.session = Some(Session::new(streams, input, self.node.clone(), clock));
    }

    pub fn has_session(&self) -> bool {
        self.session.is_some()
    }

    /// Passes the user's keys to the session. Call this before the first turn of a step.
    pub fn feed_session(&mut self, host: &mut Host, signals: &mut Signals) {
        if let Some(session) = &mut self.session
            && let Err(problem) = session.feed(host, signals)
        {
            self.session = None;
            self.ask_user(UserQuery::Done(Err(problem)));
        }
    }

    /// Returns the time until the session needs the next step. Call this after the last turn.
    pub fn review_session(&mut self, host: &Host) -> Option<u64> {
        if self.has_session() && matches!(host.log.output.ending, Some(Ending::Exit(_))) {
            self.end_session(CommandEnd::Killed);
        }
        Some(self.session.as_mut()?.review(host))
    }

    fn end_session(&mut self, end: CommandEnd) {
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

    pub fn ask_user(&self, query: UserQuery) -> UserInput {
        self.node.ask_user(query)
    }

    /// Prints a line between those of the user's command.
    pub fn tell_user(&self, text: &str) {
        self.ask_user(UserQuery::Stderr(format!("seedbed: {text}\r\n").into_bytes()));
    }
}
