//! A program on a host of a Rust test. The test takes the place of an orchestrator.

mod running;

use std::fmt;
use std::time::Duration;

use seedbed_linux::exits::STOP_GRACE;
use seedbed_linux::external::{ExternalProgram, ProgramTimers, RunningProgram};
use seedbed_linux::netstack::Sockets;
use seedbed_sim::{Context, Node};

use self::running::CommandBoot;
use crate::container::{Container, Mount, MountSource};
use crate::process::{CANNOT_START, ProcessOptions, ProcessSpec, give_up};
use crate::wire::PROJECT_FOLDER;

const WORKING_DIRECTORY: &str = "/data";

/// A real program for `Sim::program`.
///
/// It sees the files of this machine, and all its changes go to the host's simulated disk. Its
/// working directory is `/data`, which starts empty. It gets no variable of your shell.
///
/// ```
/// # use seedbed_process::Command;
/// let redis = Command::new("redis-server")
///     .args(["--appendonly", "yes", "--protected-mode", "no"])
///     .install_hint("apt install redis-server");
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Command {
    /// Invariant: it has a container.
    spec: ProcessSpec,
    lifecycle: Lifecycle,
}

/// The rules for the start and the end of a [`Command`].
#[derive(Clone, Debug)]
pub struct Lifecycle {
    /// A command that exits with 0 once the program is ready. It may be empty.
    pub health_check: Vec<String>,
    /// Whether the program starts again after an exit with 0.
    pub restarts_after_success: bool,
    /// Whether it starts again after any other exit, unless that is a crash.
    pub restarts_after_failure: bool,
    /// The number of the signal that begins a graceful stop.
    pub stop_signal: i32,
    /// A program that still runs this long after that signal is killed.
    pub stop_grace: Duration,
}

impl Command {
    /// `program` is a name in `PATH`, an absolute path, or a path from the test's package.
    pub fn new(program: impl Into<String>) -> Command {
        const SIGTERM: i32 = 15;
        let data = Mount {
            target: WORKING_DIRECTORY.to_owned(),
            source: MountSource::Volume("data".to_owned()),
            is_read_only: false,
        };
        let container = Container {
            mounts: vec![data],
            working_dir: Some(WORKING_DIRECTORY.to_owned()),
            has_null_input: true,
            ..Container::default()
        };
        let spec = ProcessSpec {
            command: command_line([program]),
            container: Some(container),
            has_disk: true,
            logs_stdout: true,
            ..ProcessSpec::default()
        };
        let lifecycle = Lifecycle {
            health_check: Vec::new(),
            restarts_after_success: false,
            restarts_after_failure: false,
            stop_signal: SIGTERM,
            stop_grace: STOP_GRACE,
        };
        Command { spec, lifecycle }
    }

    #[doc(hidden)]
    pub fn of_service(spec: ProcessSpec, lifecycle: Lifecycle) -> Command {
        Command { spec, lifecycle }
    }

    /// Adds arguments.
    pub fn args(mut self, arguments: impl IntoIterator<Item: Into<String>>) -> Command {
        self.spec.command.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Sets a variable for the program, its setup and its health check.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Command {
        self.spec.environment.insert(name.into(), value.into());
        self
    }

    /// A command that prepares the disk, such as `initdb`. It runs once for all seeds and tests of
    /// a process, and cannot reach other hosts.
    pub fn setup(mut self, command: impl IntoIterator<Item: Into<String>>) -> Command {
        self.spec.container.get_or_insert_default().setup = command_line(command);
        self
    }

    /// A command that exits with 0 once the program is ready, such as `pg_isready`. Without it, the
    /// program is ready when it listens on a port and waits for input, or else after a minute.
    pub fn health_check(mut self, command: impl IntoIterator<Item: Into<String>>) -> Command {
        self.lifecycle.health_check = command_line(command);
        self.spec.tools.extend(self.lifecycle.health_check.first().cloned());
        self
    }

    /// Starts the program again if it exits with an error. By default, that fails the test.
    pub fn restart_on_failure(mut self) -> Command {
        self.lifecycle.restarts_after_failure = true;
        self
    }

    /// The command that installs the program. The test shows it if the program is missing.
    pub fn install_hint(mut self, command: impl Into<String>) -> Command {
        self.spec.install_hint = Some(command.into());
        self
    }

    /// Changes the simulated machine, such as its memory or its limit of CPU time.
    pub fn process(mut self, options: ProcessOptions) -> Command {
        self.spec.options = options;
        self
    }
}

/// The working directory is not the package, so a program's relative path gets a start.
fn command_line(words: impl IntoIterator<Item: Into<String>>) -> Vec<String> {
    let mut words: Vec<String> = words.into_iter().map(Into::into).collect();
    if let Some(program) = words.first_mut()
        && program.contains('/')
        && !program.starts_with('/')
    {
        *program = format!("{PROJECT_FOLDER}/{}", program.trim_start_matches("./"));
    }
    words
}

impl ExternalProgram for Command {
    fn start<N: Node<Timer: Copy>>(
        &self,
        ctx: &mut Context<'_, N>,
        sockets: &Sockets,
        timers: ProgramTimers<N::Timer>,
    ) -> Box<dyn RunningProgram<N>> {
        Box::new(CommandBoot::start(ctx, self, sockets, timers))
    }
}

/// A [`Command`] that comes from real files. The body of a test runs on a simulated host, so each
/// boot calls this function instead. Its error ends the run as unknown.
pub struct DeferredCommand(pub Box<dyn Fn() -> Result<Command, String>>);

impl fmt::Debug for DeferredCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeferredCommand").finish_non_exhaustive()
    }
}

impl ExternalProgram for DeferredCommand {
    fn start<N: Node<Timer: Copy>>(
        &self,
        ctx: &mut Context<'_, N>,
        sockets: &Sockets,
        timers: ProgramTimers<N::Timer>,
    ) -> Box<dyn RunningProgram<N>> {
        match (self.0)() {
            Ok(command) => command.start(ctx, sockets, timers),
            Err(problem) => give_up(ctx, CANNOT_START, &format!("cannot start:\n{problem}")),
        }
    }
}
