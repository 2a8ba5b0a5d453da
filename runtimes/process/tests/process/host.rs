//! Simulated hosts that run a program, and collect its lines.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_linux::netstack::Sockets;
use seedbed_process::{CommandEnd, CommandId, ExitReason, Process, ProcessSpec};
use seedbed_sim::control::{Config, KernelFault, Simulation, Stop};
use seedbed_sim::runtime::net::{ConnectionEvent, ConnectionId, Payload};
use seedbed_sim::{
    Context, CrashModel, DiskResult, Message, Node, NodeId, SimTime, SyncToken, TransportNeeds,
};
use serde::{Deserialize, Serialize};

/// The host whose lines a test reads.
pub const HOST: NodeId = NodeId::host(0);
/// Separates the lines of [`say`] from those of the test harness.
const MARK: &str = "> ";

/// Prints a line that [`Run::lines`] returns.
pub fn say(line: impl std::fmt::Display) {
    println!("\n{MARK}{line}");
}

/// Says a result, with only the kind of an error.
pub fn show<T: std::fmt::Debug>(result: std::io::Result<T>) {
    say(format!("{:?}", result.map_err(|error| error.kind())));
}

/// Whether this process is the program of a simulated host.
pub fn is_simulated() -> bool {
    std::env::current_dir().is_ok_and(|folder| folder.as_os_str() == seedbed_process::DATA_FOLDER)
}

/// The text that [`say`] has printed in a line.
fn said_in(line: &str) -> Option<String> {
    line.strip_prefix(MARK).map(str::to_owned)
}

/// Hosts that all run the same program.
#[derive(Clone)]
pub struct Cluster {
    pub spec: ProcessSpec,
    pub hosts: u32,
    pub has_network: bool,
    /// Further commands that start with the program. The line `kill me` makes the host kill one.
    pub commands: Vec<Vec<String>>,
}

impl Cluster {
    /// One host with a disk and a network.
    pub fn new(command: Vec<String>) -> Cluster {
        let spec = ProcessSpec { command, has_disk: true, ..ProcessSpec::default() };
        Cluster { spec, hosts: 1, has_network: true, commands: Vec::new() }
    }

    pub fn start(&self, seed: u64) -> Run {
        let config = Config { boot_spread: Duration::ZERO, ..Config::new(seed, self.hosts) };
        Run { sim: Simulation::new(config, self.clone()) }
    }

    /// Runs the program for a simulated day, or until it ends.
    pub fn run(&self, seed: u64) -> Run {
        let mut run = self.start(seed);
        run.until_ms(86_400_000);
        run
    }
}

pub struct Run {
    pub sim: Simulation<Host>,
}

impl Run {
    pub fn until_ms(&mut self, time: u64) {
        let until = SimTime::ZERO + Duration::from_millis(time);
        // Without this event, time would stand still while the host is paused or down.
        self.sim.wake_at(until, 0);
        while let Stop::TookEffect(_) = self.sim.run(until) {}
    }

    /// Crashes the host at this time, and restarts it at once.
    pub fn crash_at_ms(&mut self, time: u64, model: CrashModel) {
        self.until_ms(time);
        let hold = self.sim.inject(KernelFault::Crash(HOST, Some(model))).expect("the host is up");
        self.sim.release(hold);
    }

    pub fn host(&self) -> &Host {
        assert_eq!(self.sim.programs().obstacle().map(|obstacle| &obstacle.message), None);
        self.sim.view().node(HOST).expect("the host is up")
    }

    /// The lines of the current process. It must not have failed.
    pub fn lines(&self) -> &[String] {
        let Host { process, lines, exit, .. } = self.host();
        let log = process.describe_log();
        assert!(matches!(exit, None | Some(ExitReason::Code(0))), "{exit:?}{log}");
        lines
    }
}

#[derive(Serialize)]
pub struct Host {
    #[serde(skip)]
    pub process: Process,
    #[serde(skip)]
    sockets: Option<Sockets>,
    lines: Vec<String>,
    pub exit: Option<ExitReason>,
    pub commands: BTreeMap<CommandId, CommandResult>,
}

#[derive(Default, Serialize)]
pub struct CommandResult {
    pub lines: Vec<String>,
    pub end: Option<CommandEnd>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub struct Bytes(Payload);

impl Host {
    fn step(&mut self, ctx: &mut Context<'_, Self>) {
        while let Some(socket) = self.sockets.as_mut().and_then(Sockets::take_changed) {
            self.process.on_socket_change(socket);
        }
        let progress = self.process.step(ctx, self.sockets.as_mut(), ());
        self.lines.extend(progress.lines.iter().filter_map(|line| said_in(line)));
        self.exit = self.exit.take().or(progress.exit);
        for news in progress.commands {
            if news.lines.iter().any(|line| line == "kill me") {
                self.process.kill_command(news.id);
                ctx.set_timer((), Duration::ZERO);
            }
            let command = self.commands.entry(news.id).or_default();
            assert_eq!(command.end, None);
            command.lines.extend(news.lines);
            command.end = news.end;
        }
        if let Some(sockets) = &mut self.sockets {
            sockets.flush(ctx, |_, payload| Bytes(payload));
        }
    }
}

impl Node for Host {
    type Service = ();
    type Message = Bytes;
    type Timer = ();
    type Params = Cluster;
    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;

    fn boot(ctx: &mut Context<'_, Self>, cluster: &Cluster) -> Host {
        let sockets = cluster.has_network.then(|| Sockets::new(ctx));
        let mut process = Process::start(ctx, &cluster.spec, sockets.as_ref(), ());
        for command in &cluster.commands {
            process.start_command(command.clone());
        }
        Host { process, sockets, lines: Vec::new(), exit: None, commands: BTreeMap::new() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, message: Bytes) {
        self.sockets.as_mut().unwrap().on_datagram(message.0);
        self.step(ctx);
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        id: ConnectionId,
        event: ConnectionEvent<Bytes>,
    ) {
        self.sockets.as_mut().unwrap().on_connection(ctx, id, event.map(|message| message.0));
        self.step(ctx);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        self.step(ctx);
    }

    fn on_synced(&mut self, ctx: &mut Context<'_, Self>, token: SyncToken, result: DiskResult) {
        self.process.on_synced(token, result);
        self.step(ctx);
    }
}
