//! The command `play`, which serves the playground on this machine.

mod http;
mod worker;

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::{Args, Subcommand};
use seedbed_commands::flags::{NamedRun, RunFlags};
use seedbed_commands::pages::trace_outline;
use seedbed_commands::{Command, CommandError, Console, Execute, Exit, ProgramInfo, Testbed};
use seedbed_scenarios::failure::explain::explain;
use seedbed_scenarios::format::{FileKind, Nanos};
use serde_json::{Value, json};

use crate::server::http::PageServer;
use crate::server::worker::Supervisor;
use crate::{EVENTS_MAX, Launch, error_answer, read_only_answer, why_read_only};

/// The commands of a program with a playground.
#[derive(Debug, Subcommand)]
pub enum PlayCommand {
    /// Opens a run in your browser, where you can crash hosts and drop messages.
    Play(Box<PlayArgs>),
    /// A command that every program has.
    #[command(flatten)]
    Common(Box<Command>),
}

impl Execute for PlayCommand {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        match self {
            PlayCommand::Play(arguments) => arguments.execute(testbed, console),
            PlayCommand::Common(command) => command.execute(testbed, console, info),
        }
    }
}

/// The arguments of `play`.
#[derive(Debug, Args)]
pub struct PlayArgs {
    /// A scenario file, a built-in name such as `raft/quickstart`, or a failure file.
    #[arg(value_name = "SCENARIO|FAILURE")]
    file: Option<PathBuf>,
    /// The port on 127.0.0.1. Defaults to 7333, or to any free port if that one is in use.
    #[arg(long)]
    port: Option<u16>,
    /// Prints the address without opening a browser.
    #[arg(long)]
    no_open: bool,
    /// Abandons a run after this much real time.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = Nanos::parse)]
    run_timeout: Nanos,
    /// Answers the requests on stdin, for the server.
    #[arg(long, hide = true)]
    worker: bool,
    #[command(flatten)]
    run: RunFlags,
}

/// The source of the answers.
enum Backend {
    Editable(Mutex<Supervisor>),
    /// The answer for a run that is over before the server starts. The page cannot repeat it.
    ReadOnly(String),
}

impl Backend {
    fn editable(launch: &Launch, timeout: Duration) -> Result<Backend, CommandError> {
        let supervisor = Supervisor::new(launch, timeout).map_err(internal)?;
        Ok(Backend::Editable(Mutex::new(supervisor)))
    }

    fn answer(&self, request: &Value) -> String {
        match self {
            Backend::Editable(supervisor) => {
                supervisor.lock().expect("the supervisor does not panic").answer(request)
            }
            Backend::ReadOnly(_) if request == "catalog" => {
                json!({ "protocols": [], "scenarios": [] }).to_string()
            }
            Backend::ReadOnly(answer) if *request == json!({ "play": { "open": "start" } }) => {
                answer.clone()
            }
            Backend::ReadOnly(_) => error_answer("this server only shows one run"),
        }
    }
}

fn internal(error: std::io::Error) -> CommandError {
    CommandError::new(Exit::Internal, error)
}

impl PlayArgs {
    fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        if self.worker {
            worker::serve(testbed.runner.clone()).map_err(internal)?;
            return Ok(Exit::Success);
        }
        let backend =
            self.prepare(&testbed.allowing_programs(self.run.overrides.program()), console)?;
        let server = PageServer::bind(self.port).map_err(|error| {
            CommandError::usage(format!("cannot listen on 127.0.0.1: {error}; try `--port 0`"))
        })?;
        let address = server.address();
        console.print_result(|| json!({ "address": address }), || format!("{address}\n"));
        console.print_stderr("The playground is at this address. Press Ctrl-C to stop it.\n");
        if !self.no_open && open::that_detached(&address).is_err() {
            console.print_stderr("note: found no browser, so open the address yourself\n");
        }
        server.serve(Arc::new(move |request| backend.answer(request))).map_err(internal)?;
        Ok(Exit::Success)
    }

    fn prepare(&self, testbed: &Testbed, console: &Console) -> Result<Backend, CommandError> {
        let timeout = self.run_timeout.duration();
        if self.file.is_none() && !self.run.is_used() {
            return Backend::editable(&Launch::default(), timeout);
        }
        let runs = self.run.load_all(testbed, console, self.file.as_slice(), FileKind::Scenario)?;
        let NamedRun { mut unit, seed, stored, .. } = NamedRun::only(runs)?;
        let is_long = stored.is_some_and(|stored| stored.failure.event >= EVENTS_MAX);
        let too_long = is_long.then(|| format!("the run has more than {EVENTS_MAX} events"));
        let Some(why) = why_read_only(&testbed.runner.registry, &unit.scenario).or(too_long) else {
            return Backend::editable(&Launch::of(&unit, seed), timeout);
        };
        console.print_stderr(&format!("note: {why}, so the page only shows the run\n"));
        let explained = explain(testbed, &unit, seed).unwrap_or_else(|| {
            let limits = &mut Arc::make_mut(&mut unit.scenario).limits;
            limits.events = limits.events.min(EVENTS_MAX);
            Arc::make_mut(&mut unit.json)["limits"]["events"] = limits.events.into();
            trace_outline(testbed, &unit, seed).explained
        });
        Ok(Backend::ReadOnly(read_only_answer(&unit, &explained, &why)))
    }
}
