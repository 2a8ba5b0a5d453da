//! Further commands beside the main program. Each is a child of the supervisor.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::path;

use nix::libc;
use nix::sys::stat::FileStat;
use seedbed_format::programs::PROJECT_PLACEHOLDER;

use super::calls::OutputPipe;
use super::image::ForkSide;
use super::inspection::SESSION;
use super::supervisor::Supervisor;
use super::tracee::{Stop, Tracee};
use super::{cannot, image};
use crate::wire::{CommandEnd, CommandId, CommandRequest, PROJECT_FOLDER};

/// A command that still has a process.
#[derive(Debug)]
pub(super) struct RunningCommand {
    /// The process with which it ends. `None` after that end.
    first: Option<Tracee>,
    output: OutputPipe,
}

impl Supervisor {
    pub(super) fn on_command_request(&mut self, request: CommandRequest) {
        match request {
            CommandRequest::Start(id, words) => {
                if let Err(problem) = self.start_command(id, words, None) {
                    self.report_end(id, CommandEnd::NotStarted(problem));
                }
            }
            CommandRequest::Kill(id) => self.kill_command(id),
        }
    }

    /// Without `stdio`, the command has no input, and the node gets its output.
    pub(super) fn start_command(
        &mut self,
        id: CommandId,
        mut words: Vec<String>,
        stdio: Option<&[OwnedFd; 3]>,
    ) -> Result<(), String> {
        for word in &mut words {
            *word = word.replace(PROJECT_PLACEHOLDER, PROJECT_FOLDER);
        }
        let program = self.find_program(&words[0])?;
        self.record_file(&path::absolute(&program).map_err(cannot("find the program"))?);
        words[0] = program;

        let input = File::open("/dev/null").map_err(cannot("open /dev/null"))?.into();
        let (output, writer) = OutputPipe::new().map_err(cannot("create a pipe"))?;
        let stdio = stdio.map_or([&input, &writer, &writer], |given| given.each_ref());
        let startup_error = || match output.startup_error() {
            text if text.is_empty() => format!("cannot execute {}", words[0]),
            text => text,
        };
        let first = image::spawn(&self.launch, &words, stdio, ForkSide::Child)?;
        if !self.adopt(first) {
            return Err(startup_error());
        }
        let process = self.processes.get_mut(&first).expect("a known process");
        process.parent = Some(Tracee::supervisor());
        process.command = Some(id);

        // Until `execve`, the child keeps the supervisor's descriptors open. No other thread may
        // run meanwhile.
        if self.handle_call(first) {
            first.resume(0);
            if !self.waiter.run_until(first, |stop| stop == Stop::Executed) {
                self.threads.remove(&first);
                self.processes.remove(&first);
                return Err(startup_error());
            }
            self.on_stop(first, Stop::Executed);
        }
        self.commands.insert(id, RunningCommand { first: Some(first), output });
        Ok(())
    }

    fn kill_command(&mut self, id: CommandId) {
        if self.commands.get_mut(&id).and_then(|command| command.first.take()).is_some() {
            self.report_end(id, CommandEnd::Killed);
        }
        for process in self.processes_of(id) {
            self.send_signal(process, None, libc::SIGKILL);
        }
    }

    pub(super) fn processes_of(&self, command: CommandId) -> Vec<Tracee> {
        let own = self.processes.iter().filter(|(_, process)| process.command == Some(command));
        own.map(|(id, _)| *id).collect()
    }

    /// Takes the end of one of a command's processes. Returns whether that ends the command.
    pub(super) fn leave_command(&mut self, id: CommandId, process: Tracee) -> bool {
        let command = self.commands.get_mut(&id).expect("a known command");
        let was_first = command.first.take_if(|first| *first == process).is_some();
        if self.processes_of(id).is_empty() {
            self.commands.remove(&id);
        }
        was_first
    }

    pub(super) fn report_end(&mut self, id: CommandId, end: CommandEnd) {
        if id == SESSION {
            return self.end_session(end);
        }
        self.output.commands.entry(id).or_default().end = Some(end);
    }

    /// Takes the bytes if the file is the output of a command.
    pub(super) fn capture_command_output(&mut self, file: &FileStat, bytes: &[u8]) -> bool {
        let found = self.commands.iter().find(|(_, command)| command.output.is(file));
        let Some((id, command)) = found else { return self.capture_session_output(file, bytes) };
        match command.first {
            Some(_) => self.output.commands.entry(*id).or_default().bytes.extend(bytes),
            None => self.output.stderr.extend(bytes),
        }
        true
    }
}
