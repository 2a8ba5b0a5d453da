//! A host that runs a student's program.

use std::time::Duration;

use seedbed_common::generate::{Declaration, Json, json};
use seedbed_common::{
    ClockTolerance, Contract, Picture, Protocol, ProtocolInfo, Status, TestableService, Tolerance,
    default_contract, options,
};
use seedbed_labs::raft::Report;
use seedbed_labs::raft::service::{DISK_FAILURES, RaftEvent, generated_servers};
use seedbed_process::exits::CHILD_INVARIANT;
use seedbed_process::{Process, ProcessOptions, ProcessSpec, quote_line};
use seedbed_sim::runtime::RuntimeSpec;
use seedbed_sim::{Context, DiskResult, Node, NodeId, Op, OpId, SyncToken};
use serde::Serialize;

use crate::lines::{OutputLine, ProgramMessage, StatusLine};

options! {
    /// The options of a lab for programs.
    pub(crate) struct ProgramParams {
        /// The program and its arguments. The program is a path, or a name in `PATH`.
        pub(crate) command: Vec<String> = Vec::new(),
        /// The state machine takes a snapshot after this many entries. If omitted, it takes none.
        #[range("1..1000000", usual = "5..50")]
        pub(crate) snapshot_every: Option<u64> = None,
        /// The simulated machine.
        #[nested(ProcessOptions::schema)]
        pub(crate) process: ProcessOptions = ProcessOptions::default(),
    }
}

pub(crate) type HostContext<'a, A> = Context<'a, LabProgram<A>>;

/// The lines in which the two labs differ.
pub(crate) trait LabAdapter: Sized + 'static {
    type Service: TestableService<Item = RaftEvent>;
    const NAME: &'static str;
    const ABOUT: &'static str;
    const TOLERATES_CLOCK_FAULTS: bool = false;

    fn new(params: &ProgramParams) -> Self;

    /// The input line for a client's request.
    fn request_line(&mut self, id: OpId, op: Op<LabProgram<Self>>) -> Json;

    /// Handles a line other than `status` and `send`, and may return an input line. An error
    /// describes the line.
    fn on_line(
        &mut self,
        ctx: &mut HostContext<'_, Self>,
        line: OutputLine,
    ) -> Result<Option<Json>, String>;
}

/// The timer on which a thread of the program can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct WakeUp;

#[derive(Serialize)]
#[serde(bound = "")]
pub(crate) struct LabProgram<A> {
    /// The latest `status` line.
    status: Option<Report>,
    #[serde(skip)]
    process: Process,
    #[serde(skip)]
    adapter: A,
}

impl<A: LabAdapter> LabProgram<A> {
    /// Lets the program run, and handles its output.
    fn step(&mut self, ctx: &mut HostContext<'_, A>) {
        let progress = self.process.step(ctx, None, WakeUp);
        for line in progress.lines.iter().filter(|line| !line.is_empty()) {
            if let Err(problem) = self.on_line(ctx, line) {
                return self
                    .complain(ctx, &format!("printed {problem}\nline: {}", quote_line(line)));
            }
        }
        if let Some(exit) = progress.exit {
            let is_loading = self.status.is_none() && ctx.incarnation() > 1;
            let hint =
                " during a restart. A power failure may have torn a file that was not synced";
            self.complain(ctx, &format!("{exit}{}", if is_loading { hint } else { "" }));
        }
    }

    fn on_line(&mut self, ctx: &mut HostContext<'_, A>, line: &str) -> Result<(), String> {
        let line = serde_json::from_str(line).map_err(|error| {
            format!("an invalid line: {error}. Print your own notes to standard error")
        })?;
        match line {
            OutputLine::Status(status) => {
                let report = report_of(ctx.members(), status)?;
                if self.status.as_ref() != Some(&report) {
                    ctx.deliver(RaftEvent::State(report.clone()));
                    self.status = Some(report);
                }
            }
            _ if self.status.is_none() => return Err("a line before its first `status`".to_owned()),
            OutputLine::Send { to, body } => {
                let to = server_named(ctx.members(), &to)?;
                ctx.send(to, ProgramMessage::Message(Json::Object(body).to_string()));
            }
            line => {
                if let Some(input) = self.adapter.on_line(ctx, line)? {
                    self.process.write_line(&input.to_string());
                    ctx.set_timer(WakeUp, Duration::ZERO);
                }
            }
        }
        Ok(())
    }

    /// `problem` continues a sentence about the program.
    fn complain(&self, ctx: &mut HostContext<'_, A>, problem: &str) {
        let (host, log) = (ctx.me(), self.process.describe_log());
        ctx.deliver(RaftEvent::BadOutput(format!("the program on {host} {problem}{log}")));
    }
}

fn server_named(servers: &[NodeId], name: &str) -> Result<NodeId, String> {
    let found = servers.iter().copied().find(|server| server.to_string() == name);
    found.ok_or_else(|| format!("the unknown server `{name}`: use one of {servers:?}"))
}

fn report_of(servers: &[NodeId], status: StatusLine) -> Result<Report, String> {
    let StatusLine { role, term, voted_for, commit_index, snapshot_index, log_terms } = status;
    let voted_for = voted_for.map(|name| server_named(servers, &name)).transpose()?;
    Ok(Report { role, term, voted_for, commit_index, snapshot_index, log_terms })
}

impl<A: LabAdapter> Node for LabProgram<A> {
    type Service = A::Service;
    type Message = ProgramMessage;
    type Timer = WakeUp;
    type Params = ProgramParams;

    const RUNTIME: Option<RuntimeSpec<Self>> = Some(RuntimeSpec {
        wake_timer: Some(WakeUp),
        invariants: &[CHILD_INVARIANT],
        ..RuntimeSpec::EMPTY
    });

    fn boot(ctx: &mut HostContext<'_, A>, params: &ProgramParams) -> Self {
        let spec = ProcessSpec {
            command: params.command.clone(),
            options: params.process.clone(),
            has_disk: true,
            ..ProcessSpec::default()
        };
        let mut process = Process::start(ctx, &spec, None, WakeUp);
        let init = json!({
            "type": "init",
            "me": ctx.me().to_string(),
            "servers": Vec::from_iter(ctx.members().iter().map(NodeId::to_string)),
            "snapshot_every": params.snapshot_every,
        });
        process.write_line(&init.to_string());
        LabProgram { status: None, process, adapter: A::new(params) }
    }

    fn on_message(&mut self, ctx: &mut HostContext<'_, A>, from: NodeId, message: ProgramMessage) {
        let ProgramMessage::Message(body) = message;
        self.process.write_line(&format!(r#"{{"type":"message","from":"{from}","body":{body}}}"#));
        self.step(ctx);
    }

    fn on_timer(&mut self, ctx: &mut HostContext<'_, A>, _: WakeUp) {
        self.step(ctx);
    }

    fn on_request(&mut self, ctx: &mut HostContext<'_, A>, id: OpId, op: Op<Self>) {
        self.process.write_line(&self.adapter.request_line(id, op).to_string());
        self.step(ctx);
    }

    fn on_synced(&mut self, ctx: &mut HostContext<'_, A>, token: SyncToken, result: DiskResult) {
        self.process.on_synced(token, result);
        self.step(ctx);
    }

    fn describe_timer(_: WakeUp) -> String {
        "wake-up".to_owned()
    }
}

impl<A: LabAdapter> Protocol for LabProgram<A> {
    const INFO: ProtocolInfo =
        ProtocolInfo { options: ProgramParams::schema, ..ProtocolInfo::new(A::NAME, A::ABOUT) };

    fn contract(_: &ProgramParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: if A::TOLERATES_CLOCK_FAULTS {
                    ClockTolerance::ANY
                } else {
                    ClockTolerance::HEALTHY
                },
                excluded: DISK_FAILURES,
                ..Tolerance::default()
            },
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_roles(params: &ProgramParams, _: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if params.command.is_empty() {
            return Err("the lab needs a program: add `--program PATH`".to_owned());
        }
        Ok(())
    }

    fn programs(params: &ProgramParams) -> Vec<String> {
        Vec::from_iter(params.command.first().cloned())
    }

    fn status(&self) -> Status {
        self.status.as_ref().map(Report::status).unwrap_or_default()
    }

    fn view(&self, picture: &mut Picture) {
        if let Some(report) = &self.status {
            report.draw(picture);
        }
    }

    fn generated_fields(params: &ProgramParams) -> Declaration {
        let ProcessOptions { cpu_limit, memory, .. } = params.process;
        let limits = json!({ "cpu_limit": cpu_limit, "memory": memory });
        generated_servers().params(json!({ "process": limits }))
    }
}
