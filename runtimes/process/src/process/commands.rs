//! Further commands beside a running program, as with `docker exec`.

use std::collections::BTreeMap;

use seedbed_linux::exits::ExitReason;
use seedbed_sim::{Context, Node};

use super::{LineBuffer, Process};
use crate::wire::{CommandEnd, CommandId, CommandOutput, CommandRequest};

/// The news of one command in one step.
#[derive(Debug)]
pub struct CommandProgress {
    /// The result of [`Process::start_command`].
    pub id: CommandId,
    /// The new lines of its standard output and error. The trace does not have them.
    pub lines: Vec<String>,
    /// Set if it has ended in this step. Each command ends once.
    pub end: Option<CommandEnd>,
}

#[derive(Debug, Default)]
pub(super) struct Commands {
    /// The requests that the next step delivers.
    pub(super) requests: Vec<CommandRequest>,
    running: BTreeMap<CommandId, LineBuffer>,
    started: u64,
}

impl Commands {
    pub(super) fn progress(
        &mut self,
        mut outputs: BTreeMap<CommandId, CommandOutput>,
        has_program_ended: bool,
    ) -> Vec<CommandProgress> {
        if has_program_ended {
            for id in self.running.keys() {
                outputs.entry(*id).or_default().end.get_or_insert(CommandEnd::Killed);
            }
        }
        let mut progress = Vec::new();
        for (id, CommandOutput { bytes, end }) in outputs {
            let buffer = self.running.get_mut(&id).expect("the command runs");
            let lines = buffer.push(&bytes, end.is_some());
            if end.is_some() {
                self.running.remove(&id);
            }
            progress.push(CommandProgress { id, lines, end });
        }
        progress
    }
}

impl Process {
    /// Starts a further command in the next step. It has the files and the network of the program,
    /// and its initial user, environment and working directory. Its standard input is empty.
    ///
    /// The first word is a path in the sandbox, or a name in the program's `PATH`. The protocol
    /// must list it in `Protocol::programs`.
    ///
    /// The command ends with its first process. Other processes run on, and write to the log.
    pub fn start_command(&mut self, command: Vec<String>) -> CommandId {
        assert!(!command.is_empty(), "a command names a program");
        let id = CommandId(self.commands.started);
        self.commands.started += 1;
        self.commands.running.insert(id, LineBuffer::default());
        self.commands.requests.push(CommandRequest::Start(id, command));
        id
    }

    /// Kills all processes of a command in the next step, even if its first one has ended.
    pub fn kill_command(&mut self, id: CommandId) {
        self.commands.requests.push(CommandRequest::Kill(id));
    }

    /// Whether a recent error of the disk explains the exit of a command. If a refused call
    /// explains it, the run ends as unknown, and `details` follow its message.
    pub fn excuses_command<N: Node>(
        &self,
        ctx: &mut Context<'_, N>,
        exit: &ExitReason,
        details: &str,
    ) -> bool {
        self.excuses.excuse(ctx, exit, details).is_some()
    }
}
