//! The setup command of a container, which prepares the disk once for all runs of this process.
//!
//! The command runs in a simulation of its own, with one host and a fixed seed. Its result depends
//! on no run, so it does not matter which run asks first, and a replay gets the same disk.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use std::{panic, thread};

use seedbed_linux::exits::{CHILD_INVARIANT, ExitReason};
use seedbed_linux::netstack::Sockets;
use seedbed_sim::control::{Config, Simulation, Violation};
use seedbed_sim::disk::DiskSnapshot;
use seedbed_sim::runtime::net::{ConnectionEvent, ConnectionId, Payload};
use seedbed_sim::runtime::{
    ASSERTIONS_INVARIANT, Assertion, AssertionOutcome, Footprint, Inodes, RunView, Runtime,
    RuntimeSpec,
};
use seedbed_sim::{Context, DiskResult, Message, Node, NodeId, SimTime, SyncToken, TransportNeeds};
use serde::{Deserialize, Serialize};

use crate::container::{Container, MountSource};
use crate::masker::Masker;
use crate::platform::SharedVolumes;
use crate::process::{Process, ProcessOptions, ProcessSpec};
use crate::{quote_line, setup_store};

const SEED: u64 = 0;
const HOST: NodeId = NodeId::host(0);
/// The simulated time that a command may take.
const TIME_MAX: Duration = Duration::from_secs(300);

#[derive(Serialize, Deserialize)]
struct PreparedDisk {
    files: DiskSnapshot,
    digest: u64,
    footprint: Footprint,
    /// As JSON, because the binary codec cannot read optional fields back.
    assertions: String,
}

/// The runs that need a setup wait here while the first of them executes it.
type SharedSetup = Arc<OnceLock<Result<PreparedDisk, String>>>;

/// Gives a disk that no container has used the result of the setup command, if there is one. The
/// error continues a sentence that begins with the host.
pub(crate) fn prepare_disk<N: Node>(
    ctx: &mut Context<'_, N>,
    spec: &ProcessSpec,
) -> Result<(), String> {
    static SETUPS: Mutex<BTreeMap<String, SharedSetup>> = Mutex::new(BTreeMap::new());

    let Some(spec) = setup_spec(spec) else { return Ok(()) };
    let disk = Inodes::new(ctx.file_system());
    if !disk.origins().is_empty() {
        return Ok(());
    }
    let name = RunView::of(ctx).host_name();
    let key = format!("{name} {spec:?}");
    let setup = SETUPS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(key.clone())
        .or_default()
        .clone();
    let run_in_thread = || {
        // The thread of the current run has its log capture, which must not see the setup.
        let masker = Masker::of_run();
        let masked_run = || masker.during(|| run(&name, &spec));
        let result = thread::scope(|scope| scope.spawn(masked_run).join());
        result.unwrap_or_else(|payload| panic::resume_unwind(payload))
    };
    let result = setup.get_or_init(|| setup_store::get_or_compute(&key, run_in_thread));
    let prepared = result.as_ref().map_err(|problem| {
        // The arguments may have secrets.
        let command = quote_line(&spec.command[0]);
        let mut message = format!("cannot start: its setup command `{command}` {problem}");
        let mut mounts = spec.container.iter().flat_map(|container| &container.mounts);
        if mounts.any(|mount| matches!(mount.source, MountSource::Shared(_))) {
            message += "\na setup cannot write to a shared volume; use a job for that";
        }
        message
    })?;
    disk.restore(&prepared.files);
    Runtime::of(ctx).add_to_digest(prepared.digest);
    Runtime::of(ctx).footprint().merge(prepared.footprint.clone());
    for assertion in serde_json::from_str::<Vec<Assertion>>(&prepared.assertions).expect("JSON") {
        Runtime::of(ctx).report_assertion(assertion);
    }
    Ok(())
}

fn setup_spec(service: &ProcessSpec) -> Option<ProcessSpec> {
    let mut container =
        service.container.clone().filter(|container| !container.setup.is_empty())?;
    // Only the host's own disk outlasts the setup.
    for mount in &mut container.mounts {
        mount.is_read_only |= matches!(mount.source, MountSource::Shared(_));
    }
    // The other options may vary with the seed, and each variant would repeat the setup.
    let ProcessOptions { memory, cpu_limit, call_limit, errors, .. } = service.options.clone();
    Some(ProcessSpec {
        command: std::mem::take(&mut container.setup),
        container: Some(Container { is_process_one: false, ..container }),
        options: ProcessOptions {
            memory,
            cpu_limit,
            call_limit,
            errors,
            ..ProcessOptions::default()
        },
        logs_stdout: true,
        is_held: false,
        clock_lead: Duration::ZERO,
        volumes: SharedVolumes::default(),
        // The command may start the service's own program.
        tools: [&service.command[..1], &service.tools].concat(),
        ..service.clone()
    })
}

fn run(name: &str, spec: &ProcessSpec) -> Result<PreparedDisk, String> {
    let mut config = Config::new(SEED, 1);
    config.host_names.insert(HOST, name, &[]);
    // The times of the files and of a database's rows must lie in the past of each run.
    config.hosts[0].clock_offset_ns = -(TIME_MAX.as_nanos() as i64);
    let mut sim = Simulation::<SetupHost>::new(config, spec.clone());
    sim.run(SimTime::ZERO + TIME_MAX);
    // A false assertion fails the runs that report it, so the command may still finish its work.
    let is_assertion = |found: &Violation| found.property == ASSERTIONS_INVARIANT.0;
    if sim.programs().obstacle().is_none() && sim.violations().first().is_some_and(is_assertion) {
        sim.run(SimTime::ZERO + TIME_MAX);
    }
    let has_succeeded =
        sim.view().node(HOST).is_some_and(|host| host.exit == Some(ExitReason::Code(0)));

    let obstacle = sim.programs().obstacle().map(|obstacle| &obstacle.message);
    let violation = sim.violations().iter().find(|found| !(has_succeeded && is_assertion(found)));
    let violation = violation.map(|found| &found.message);
    if let Some(message) =
        obstacle.or(violation).cloned().or_else(|| sim.programs().assertion_problem())
    {
        return Err(format!("has failed: {}", message.replacen(&HOST.to_string(), name, 1)));
    }
    let Some(SetupHost { process, exit, .. }) = sim.view().node(HOST) else {
        return Err("has ended after an error of its disk".to_owned());
    };
    let assertions = sim.programs().assertions().cloned().map(attribute_to_setup);
    match exit {
        Some(ExitReason::Code(0)) => Ok(PreparedDisk {
            files: sim.disk(HOST).snapshot(),
            digest: sim.digest(),
            footprint: sim.programs().footprint(),
            assertions: serde_json::to_string(&Vec::from_iter(assertions)).expect("plain data"),
        }),
        Some(exit) => Err(process.describe_exit(exit) + &process.describe_log()),
        None => Err(format!(
            "has not ended after {TIME_MAX:?} of simulated time. It must exit, and it cannot reach \
             other services{}",
            process.describe_log()
        )),
    }
}

/// The log of a run lacks the setup, so a violation must say where it comes from.
fn attribute_to_setup(mut assertion: Assertion) -> Assertion {
    if assertion.outcome == AssertionOutcome::Violated {
        let claim = assertion.message.as_ref().unwrap_or(&assertion.id);
        assertion.message = Some(format!("in the setup command: {claim}"));
    }
    assertion
}

/// It has sockets, because a setup often starts its server to load a schema.
#[derive(Serialize)]
struct SetupHost {
    #[serde(skip)]
    process: Process,
    #[serde(skip)]
    sockets: Sockets,
    exit: Option<ExitReason>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct LoopbackPacket(Payload);

type SetupContext<'a> = Context<'a, SetupHost>;

impl SetupHost {
    fn step(&mut self, ctx: &mut SetupContext<'_>) {
        while let Some(socket) = self.sockets.take_changed() {
            self.process.on_socket_change(socket);
        }
        if let Some(exit) = self.process.step(ctx, Some(&mut self.sockets), ()).exit {
            self.exit = Some(exit);
        }
        self.sockets.flush(ctx, |_, payload| LoopbackPacket(payload));
    }
}

impl Node for SetupHost {
    type Service = ();
    type Message = LoopbackPacket;
    type Timer = ();
    type Params = ProcessSpec;

    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;
    const RUNTIME: Option<RuntimeSpec<Self>> =
        Some(RuntimeSpec { invariants: &[CHILD_INVARIANT], ..RuntimeSpec::EMPTY });

    fn boot(ctx: &mut SetupContext<'_>, spec: &ProcessSpec) -> SetupHost {
        let sockets = Sockets::new(ctx);
        SetupHost { process: Process::start(ctx, spec, Some(&sockets), ()), sockets, exit: None }
    }

    fn on_message(&mut self, ctx: &mut SetupContext<'_>, _: NodeId, packet: LoopbackPacket) {
        self.sockets.begin_step(ctx);
        self.sockets.on_datagram(packet.0);
        self.step(ctx);
    }

    fn on_connection(
        &mut self,
        ctx: &mut SetupContext<'_>,
        connection: ConnectionId,
        event: ConnectionEvent<LoopbackPacket>,
    ) {
        self.sockets.on_connection(ctx, connection, event.map(|packet| packet.0));
        self.step(ctx);
    }

    fn on_timer(&mut self, ctx: &mut SetupContext<'_>, (): ()) {
        self.step(ctx);
    }

    fn on_synced(&mut self, ctx: &mut SetupContext<'_>, token: SyncToken, result: DiskResult) {
        self.process.on_synced(token, result);
        self.step(ctx);
    }
}
