//! A host: its server, its client, and the sockets that they share.

use std::path::Path;

use seedbed_describe::Decoders;
use seedbed_linux::netstack::Sockets;
use seedbed_maelstrom::service::{KEEPS_RUNNING, Maelstrom, Misbehaviour};
use seedbed_process::exits::{CHILD_INVARIANT, STOP_GRACE};
use seedbed_process::{DATA_FOLDER, PROJECT_FOLDER, Process, ProcessSpec, quote_line};
use seedbed_sim::runtime::net::SocketKind;
use seedbed_sim::runtime::{
    ASSERTIONS_INVARIANT, Obstacle, RECOVERS, RunView, Runtime, RuntimeSpec,
};
use seedbed_sim::{
    ConnectionEvent, ConnectionId, Context, DiskResult, FileSystem, Node, NodeId, Op, OpId,
    SyncToken, TransportNeeds,
};
use serde::Serialize;
use serde_json::json;

use crate::clients::{Client, MappedClient, ProgramClient};
use crate::log::{LogEvent, LogWatcher};
use crate::packet::Packet;
use crate::params::ServerParams;
use crate::templates::{Templates, Variables};

/// The invariant that no log line matches `log.violation`.
pub(crate) const CLEAN_LOG: &str = "clean-log";
const NOT_READY: &str = "no line has matched `log.ready`";

pub(crate) type HostContext<'a> = Context<'a, ServerHost>;

#[derive(Serialize)]
pub(crate) struct ServerHost {
    pub(crate) is_ready: bool,
    /// Set while the log says that the server leads.
    pub(crate) leadership: Option<Leadership>,
    is_stopping: bool,
    #[serde(skip)]
    server: Option<Process>,
    /// `None` until the server is ready.
    #[serde(skip)]
    client: Option<Client>,
    #[serde(skip)]
    sockets: Sockets,
    #[serde(skip)]
    decoders: Decoders,
    #[serde(skip)]
    watcher: LogWatcher,
    #[serde(skip)]
    params: ServerParams,
}

/// A server's claim to lead. A later claim is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Leadership {
    pub(crate) term: Option<u64>,
    /// The host's wall clock at the time of the log line.
    since_ns: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum HostTimer {
    /// A thread of the server can run.
    Server,
    /// A thread of the client program can run.
    Client,
    /// The built-in client gives up on a request.
    Timeout(OpId),
    /// The first boot has had enough time to serve a request.
    Diagnosis,
    Stop,
    Kill,
    /// A deadline on the wall clock may have moved.
    ClockChange,
}

/// Ends the run as unknown, because the options do not work.
pub(crate) fn reject_options(ctx: &mut HostContext<'_>, problem: &str) -> ! {
    let message = format!("{} cannot use its `params`: {problem}", ctx.me());
    Runtime::of(ctx).give_up(Obstacle { property: "invalid-description", message })
}

/// The variables that every template of this host has.
pub(crate) fn host_variables(ctx: &HostContext<'_>, params: &ServerParams) -> Variables {
    let describe = |host: NodeId| {
        Variables::from_iter([
            ("host".to_owned(), json!(host.to_string())),
            ("number".to_owned(), json!(host.index() + 1)),
            ("address".to_owned(), json!(RunView::of(ctx).address_of(host))),
            ("role".to_owned(), json!(ctx.role_of(host))),
        ])
    };
    let mut variables = describe(ctx.me());
    variables.insert("hosts".to_owned(), ctx.members().iter().copied().map(describe).collect());
    variables.insert("data".to_owned(), json!(DATA_FOLDER));
    variables.insert("project".to_owned(), json!(PROJECT_FOLDER));
    variables.insert("workload".to_owned(), json!(params.workload));
    variables.insert("vars".to_owned(), json!(params.vars));
    variables
}

/// Renders a template that needs only the host's variables.
pub(crate) fn render(
    ctx: &mut HostContext<'_>,
    params: &ServerParams,
    templates: &Templates,
    template: &str,
) -> String {
    let rendered = templates.render(template, &host_variables(ctx, params));
    rendered.unwrap_or_else(|problem| reject_options(ctx, &problem))
}

/// The parts that the server and the client program have in common.
fn process_spec(ctx: &mut HostContext<'_>, params: &ServerParams, words: &[String]) -> ProcessSpec {
    let mut spec = ProcessSpec {
        command: vec![words[0].clone()],
        options: params.process.clone(),
        reads_sdk_output: true,
        install_hint: params.install.clone(),
        ..ProcessSpec::default()
    };
    let templates = Templates::new();
    for word in &words[1..] {
        spec.command.push(render(ctx, params, &templates, word));
    }
    for (name, value) in &params.environment {
        spec.environment.insert(name.clone(), render(ctx, params, &templates, value));
    }
    spec
}

/// Creates a file so that no crash can leave a part of it.
fn install_file(files: &FileSystem, path: &str, text: &str) -> DiskResult {
    const UNFINISHED: &str = ".installing";
    files.create_dir_all(Path::new("/").join(path).parent().expect("a file has a folder"))?;
    files.write(UNFINISHED, text)?;
    files.sync_all()?;
    files.rename(UNFINISHED, path)?;
    files.sync_all()
}

impl ServerHost {
    fn start(&mut self, ctx: &mut HostContext<'_>) -> DiskResult {
        let (params, files) = (&self.params, ctx.file_system());
        let templates = Templates::new();
        for (path, lines) in &params.files {
            if !files.exists(path)? {
                let text = render(ctx, params, &templates, &lines.join("\n"));
                install_file(&files, path, &(text + "\n"))?;
            }
        }
        if !params.command.is_empty() {
            let spec = ProcessSpec {
                has_disk: true,
                logs_stdout: true,
                ..process_spec(ctx, params, &params.command)
            };
            self.server = Some(Process::start(ctx, &spec, Some(&self.sockets), HostTimer::Server));
        }
        if self.server.is_none() || params.log.ready.is_none() {
            self.become_ready(ctx);
        }
        Ok(())
    }

    fn become_ready(&mut self, ctx: &mut HostContext<'_>) {
        if std::mem::replace(&mut self.is_ready, true) {
            return;
        }
        Runtime::of(ctx).startup().problem = None;
        Runtime::of(ctx).startup().has_been_ready = true;
        let params = &self.params;
        if params.client.program.is_empty() {
            self.client =
                MappedClient::new(ctx, params, &self.sockets).map(Box::new).map(Client::Mapped);
            return;
        }
        let spec = ProcessSpec {
            has_disk: self.server.is_none(),
            ..process_spec(ctx, params, &params.client.program)
        };
        let process = Process::start(ctx, &spec, Some(&self.sockets), HostTimer::Client);
        self.client = Some(Client::Program(Box::new(ProgramClient::new(process, params.workload))));
    }

    /// Ends the run as unknown if the host has never worked. Its description is then more likely
    /// wrong than its server.
    fn diagnose(&self, ctx: &mut HostContext<'_>) {
        match (&self.server, &self.client) {
            (Some(server), _) if !self.is_ready => {
                let log = server.describe_log();
                reject_options(ctx, &format!("{NOT_READY} in {}{log}", self.params.startup));
            }
            (_, Some(Client::Program(client))) if client.has_never_replied() => {
                let log = client.process.describe_log();
                reject_options(
                    ctx,
                    &format!("the client program prints no reply. Flush each line{log}"),
                );
            }
            _ => {}
        }
    }

    fn step_server(&mut self, ctx: &mut HostContext<'_>) {
        let Some(server) = &mut self.server else { return };
        let progress = server.step(ctx, Some(&mut self.sockets), HostTimer::Server);
        let describe = |exit| server.describe_exit(exit) + &server.describe_log();
        let ending = progress.exit.as_ref().map(describe).unwrap_or_default();
        if !self.is_ready && !progress.log.is_empty() {
            Runtime::of(ctx).startup().problem =
                Some(format!("{NOT_READY}{}", server.describe_log()));
        }
        self.watch(ctx, &progress.log);
        if !self.is_ready {
            // A server may wait for input during its recovery, for example from its own children.
            Runtime::of(ctx).set_recovering(true);
        }
        match progress.exit {
            Some(exit) if self.is_stopping && exit.is_orderly() => ctx.ready_to_stop(),
            Some(_) => {
                let message = format!("the server on {} {ending}", ctx.me());
                ctx.deliver(Misbehaviour { property: KEEPS_RUNNING, message });
            }
            None => {}
        }
    }

    fn step_client(&mut self, ctx: &mut HostContext<'_>) {
        let Some(Client::Program(client)) = &mut self.client else { return };
        let log = client.step(ctx, &mut self.sockets);
        if self.server.is_none() {
            self.watch(ctx, &log);
        }
    }

    fn watch(&mut self, ctx: &mut HostContext<'_>, lines: &[String]) {
        for line in lines {
            for event in self.watcher.events_of(line) {
                match event {
                    LogEvent::Ready => self.become_ready(ctx),
                    LogEvent::Follower => self.leadership = None,
                    LogEvent::Leader { term } => {
                        self.leadership =
                            Some(Leadership { term, since_ns: ctx.wall_clock().nanos() });
                    }
                    LogEvent::Milestone(name) => ctx.reached(name),
                    LogEvent::Violation => {
                        let message =
                            format!("the server on {} has logged: {}", ctx.me(), quote_line(line));
                        ctx.deliver(Misbehaviour { property: CLEAN_LOG, message });
                    }
                }
            }
        }
    }

    /// Runs the owners of the sockets that have had an event, and sends all output.
    fn finish_step(&mut self, ctx: &mut HostContext<'_>) {
        let (mut wakes_server, mut wakes_client) = (false, false);
        while let Some(socket) = self.sockets.take_changed() {
            if self.server.as_mut().is_some_and(|server| server.on_socket_change(socket)) {
                wakes_server = true;
                continue;
            }
            match &mut self.client {
                Some(Client::Mapped(client)) => client.advance(ctx, &mut self.sockets, socket),
                Some(Client::Program(client)) => {
                    wakes_client |= client.process.on_socket_change(socket)
                }
                None => {}
            }
        }
        if wakes_server {
            self.step_server(ctx);
        }
        if wakes_client {
            self.step_client(ctx);
        }
        let mut decoders = ctx.is_traced().then_some(&mut self.decoders);
        self.sockets.flush(ctx, |kind, payload| {
            if let (SocketKind::Tcp, Some(Client::Mapped(client))) = (kind, &mut self.client) {
                client.overhear(&payload);
            }
            Packet::new(kind, payload, decoders.as_deref_mut())
        });
        if let Some(Client::Mapped(client)) = &mut self.client {
            client.answer_overheard(ctx);
        }
    }
}

impl Node for ServerHost {
    type Service = Maelstrom;
    type Message = Packet;
    type Timer = HostTimer;
    type Params = ServerParams;

    const STOP_TIMER: Option<HostTimer> = Some(HostTimer::Stop);
    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;
    const RUNTIME: Option<RuntimeSpec<Self>> = Some(RuntimeSpec {
        wake_timer: Some(HostTimer::ClockChange),
        invariants: &[
            ASSERTIONS_INVARIANT,
            CHILD_INVARIANT,
            (RECOVERS, "after the heal, each server becomes ready again"),
        ],
        packets: Some(Packet::FORMAT),
        ..RuntimeSpec::EMPTY
    });

    fn boot(ctx: &mut HostContext<'_>, params: &ServerParams) -> ServerHost {
        let mut host = ServerHost {
            is_ready: false,
            leadership: None,
            is_stopping: false,
            server: None,
            client: None,
            sockets: Sockets::new(ctx),
            decoders: Decoders::default(),
            watcher: LogWatcher::new(&params.log)
                .expect("`check_params` has accepted the patterns"),
            params: params.clone(),
        };
        Runtime::of(ctx).startup().problem = Some(NOT_READY.to_owned());
        Runtime::of(ctx).startup().time_max = params.startup.duration();
        if ctx.incarnation() == 1 {
            ctx.set_timer(HostTimer::Diagnosis, params.startup.duration());
        }
        if let Err(error) = host.start(ctx) {
            ctx.note(|| format!("reboots, because it cannot create its `files`: {error}"));
            ctx.reboot();
        }
        host
    }

    fn on_message(&mut self, ctx: &mut HostContext<'_>, _: NodeId, packet: Packet) {
        self.sockets.begin_step(ctx);
        self.sockets.on_datagram(packet.payload);
        self.finish_step(ctx);
    }

    fn on_connection(
        &mut self,
        ctx: &mut HostContext<'_>,
        connection: ConnectionId,
        event: ConnectionEvent<Packet>,
    ) {
        self.sockets.on_connection(ctx, connection, event.map(|packet| packet.payload));
        self.finish_step(ctx);
    }

    fn on_timer(&mut self, ctx: &mut HostContext<'_>, timer: HostTimer) {
        match (timer, &mut self.server) {
            (HostTimer::Server, _) => self.step_server(ctx),
            (HostTimer::Client, _) => self.step_client(ctx),
            (HostTimer::ClockChange, _) => {
                self.step_server(ctx);
                self.step_client(ctx);
            }
            (HostTimer::Timeout(id), _) => {
                if let Some(Client::Mapped(client)) = &mut self.client {
                    client.give_up(ctx, &mut self.sockets, id);
                }
            }
            (HostTimer::Diagnosis, _) => self.diagnose(ctx),
            (HostTimer::Stop, Some(server)) => {
                self.is_stopping = true;
                server.terminate();
                ctx.set_timer(HostTimer::Kill, STOP_GRACE);
                self.step_server(ctx);
            }
            (HostTimer::Stop | HostTimer::Kill, _) => ctx.ready_to_stop(),
        }
        self.finish_step(ctx);
    }

    fn on_synced(&mut self, ctx: &mut HostContext<'_>, token: SyncToken, result: DiskResult) {
        if let Some(server) = &mut self.server {
            server.on_synced(token, result);
            self.step_server(ctx);
        } else if let Some(Client::Program(client)) = &mut self.client {
            client.process.on_synced(token, result);
            self.step_client(ctx);
        }
        self.finish_step(ctx);
    }

    fn on_request(&mut self, ctx: &mut HostContext<'_>, id: OpId, request: Op<Self>) {
        if !request.belongs_to(self.params.workload) {
            let (kind, workload) = (request.kind(), self.params.workload.name());
            reject_options(ctx, &format!("it gets `{kind}`, but `workload` is `{workload}`"));
        }
        match &mut self.client {
            None if self.is_ready => reject_options(ctx, "it gets a request, but has no `client`"),
            None => {
                ctx.note(|| format!("refuses {id}, because no log line has matched `log.ready`"));
                ctx.reject(id);
            }
            Some(Client::Mapped(client)) => client.begin(ctx, &mut self.sockets, id, &request),
            Some(Client::Program(client)) => {
                client.submit(id, &request);
                self.step_client(ctx);
            }
        }
        self.finish_step(ctx);
    }

    fn describe_timer(timer: HostTimer) -> String {
        let name = match timer {
            HostTimer::Server => "wake-up",
            HostTimer::Client => "wake-up of the client",
            HostTimer::Timeout(id) => return format!("timeout of {id}"),
            HostTimer::Diagnosis => "diagnosis",
            HostTimer::ClockChange => "change of the clock",
            HostTimer::Stop => "SIGTERM",
            HostTimer::Kill => "SIGKILL",
        };
        name.to_owned()
    }
}
