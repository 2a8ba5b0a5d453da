//! One simulated host that runs a program, and collects its lines.

use std::time::Duration;

use seedbed_process::{ExitReason, Process, ProcessOptions};
use seedbed_sim::{Config, Context, Message, Node, NodeId, Sim, SimTime, Stop};
use serde::{Deserialize, Serialize};

pub const HOST: NodeId = NodeId::host(0);
/// Separates the lines of [`say`] from those of the test harness.
const MARK: &str = "> ";

/// Prints a line that [`Run::lines`] returns.
pub fn say(line: impl std::fmt::Display) {
    println!("\n{MARK}{line}");
}

/// Whether this process is the program of a simulated host.
pub fn is_simulated() -> bool {
    std::env::current_dir().is_ok_and(|folder| folder.as_os_str() == "/seedbed/data")
}

pub struct Run {
    pub sim: Sim<Host>,
}

impl Run {
    pub fn new(seed: u64, command: &[String], options: &ProcessOptions) -> Run {
        let config = Config { boot_spread: Duration::ZERO, ..Config::new(seed, 1) };
        Run { sim: Sim::new(config, (command.to_vec(), options.clone())) }
    }

    pub fn until_ms(&mut self, time: u64) {
        let until = SimTime::ZERO + Duration::from_millis(time);
        // Without this event, time would stand still while the host is paused or down.
        self.sim.wake_at(until, 0);
        while let Stop::TookEffect(_) = self.sim.run(until) {}
    }

    pub fn host(&self) -> &Host {
        assert_eq!(self.sim.obstacle().map(|obstacle| &obstacle.message), None);
        self.sim.view().node(HOST).expect("the host is up")
    }

    /// The lines of the current process. It must not have failed.
    pub fn lines(&self) -> &[String] {
        let Host { process, lines, exit } = self.host();
        let log = process.describe_log();
        assert!(matches!(exit, None | Some(ExitReason::Code(0))), "{exit:?}{log}");
        lines
    }
}

#[derive(Serialize)]
pub struct Host {
    #[serde(skip)]
    process: Process,
    lines: Vec<String>,
    pub exit: Option<ExitReason>,
}

/// The host has no peer.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub struct Silence;

impl Node for Host {
    type Service = ();
    type Message = Silence;
    type Timer = ();
    type Params = (Vec<String>, ProcessOptions);

    fn boot(ctx: &mut Context<'_, Self>, (command, options): &Self::Params) -> Host {
        let process = Process::start(ctx, command, options, ());
        Host { process, lines: Vec::new(), exit: None }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Silence) {}

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        let progress = self.process.step(ctx, ());
        for line in progress.lines.iter().filter_map(|line| line.strip_prefix(MARK)) {
            self.lines.push(line.to_owned());
        }
        self.exit = progress.exit;
    }
}
