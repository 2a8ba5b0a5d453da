//! A host: it connects the container of its service to the simulator and to the orchestrator.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_common::words::{count, duration};
use seedbed_describe::Decoders;
use seedbed_linux::netstack::Sockets;
use seedbed_process::exits::{KEEPS_RUNNING, STOP_GRACE};
use seedbed_process::{ExitReason, Process, ProcessSpec};
use seedbed_sim::runtime::{Obstacle, RECOVERS, RunView, Runtime, RuntimeSpec};
use seedbed_sim::{
    ConnectionEvent, ConnectionId, Context, DiskResult, Node, NodeId, SyncToken, TransportNeeds,
};
use serde::Serialize;

use super::container::RunningContainer;
use super::health::HealthMonitor;
use super::orchestrator::{Orchestrator, Phase};
use super::params::{ApplicationParams, Dependency, ServiceParams};
use super::protocol::{
    DRIVERS_FINISH, DRIVERS_SUCCEED, INVARIANTS, JOBS_SUCCEED, NEVER_READY, NO_CRASHES,
    UNCLEAR_EXIT, UNTESTED,
};
use super::service::{Exit, ExitVerdict, ServiceState, Stage};
use crate::packet::Packet;

/// A late service reports its own delay. If it has not done so after this time, its host is gone.
const REPORT_GRACE: Duration = Duration::from_secs(10);
/// Linux stores unsynced writes after about this time (`vm.dirty_expire_centisecs`).
const WRITEBACK_PERIOD: Duration = Duration::from_secs(30);
const JOB_HELP: &str = "if it is meant to end, mark it with `job` or `driver`";

pub(super) type ServiceContext<'a> = Context<'a, ServiceHost>;

#[derive(Serialize)]
pub(crate) struct ServiceHost {
    pub(super) name: String,
    /// Whether it has heard that the test is complete. The kernel then has all its violations.
    pub(super) is_done: bool,
    is_stopping: bool,
    #[serde(skip)]
    pub(super) orchestrator: Rc<RefCell<Orchestrator>>,
    #[serde(skip)]
    pub(super) service: ServiceParams,
    #[serde(skip)]
    spec: ProcessSpec,
    #[serde(skip)]
    container: Option<RunningContainer>,
    /// The time for which [`ServiceTimer::Deadline`] is set.
    #[serde(skip)]
    deadline: Option<Duration>,
    /// The sync of the writeback that is in flight.
    #[serde(skip)]
    writeback: Option<SyncToken>,
    #[serde(skip)]
    sockets: Sockets,
    #[serde(skip)]
    decoders: Decoders,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum ServiceTimer {
    /// A thread of the container can run.
    Program,
    /// A health check, a restart, a test command or the end of a phase is due.
    Deadline,
    /// The orchestrator has news, or a fault has changed the clock.
    News,
    Stop,
    Kill,
}

/// Ends the run as unknown.
pub(super) fn give_up(ctx: &mut ServiceContext<'_>, property: &'static str, message: String) -> ! {
    Runtime::of(ctx).give_up(Obstacle { property, message })
}

impl ServiceHost {
    /// Tells the orchestrator of this boot. A service returns after a fault, whatever its policy.
    fn register(&self, ctx: &mut ServiceContext<'_>) {
        let mut orchestrator = self.orchestrator.borrow_mut();
        orchestrator.tests.on_service_down(&self.name);
        let state = orchestrator.update(&self.name);
        state.boot = Some((ctx.me(), ctx.incarnation()));
        if matches!(state.stage, Stage::Waiting | Stage::Completed) {
            return;
        }
        if self.service.driver {
            let message = format!("a fault has ended the driver {}: select `running`", ctx.me());
            give_up(ctx, UNTESTED, message);
        }
        state.is_up = false;
        state.stage = Stage::Restarting { at: RunView::of(ctx).simulated_time() };
    }

    fn start(&mut self, ctx: &mut ServiceContext<'_>, state: &ServiceState) {
        let now = RunView::of(ctx).simulated_time();
        ctx.note(|| "starts its program".to_owned());
        let process = Process::start(ctx, &self.spec, Some(&self.sockets), ServiceTimer::Program);
        let check = self.service.healthcheck.as_ref();
        let health = check.map(|check| HealthMonitor::new(check, now, state.has_been_healthy));
        self.container = Some(RunningContainer::new(process, health, now));
    }

    fn step_program(&mut self, ctx: &mut ServiceContext<'_>, orchestrator: &mut Orchestrator) {
        let Some(container) = &mut self.container else { return };
        let progress = container.process.step(ctx, Some(&mut self.sockets), ServiceTimer::Program);
        orchestrator.is_setup_reported |= progress.is_setup_complete;
        for command in &progress.commands {
            container.on_command_progress(ctx, command, &mut orchestrator.tests);
        }
        if let Some(reason) = progress.exit {
            self.on_exit(ctx, orchestrator, reason);
        }
    }

    fn on_exit(
        &mut self,
        ctx: &mut ServiceContext<'_>,
        orchestrator: &mut Orchestrator,
        reason: ExitReason,
    ) {
        let RunningContainer { process, started_at, .. } =
            self.container.take().expect("it has exited");
        self.sockets.close_all();
        let (host, now) = (ctx.me(), RunView::of(ctx).simulated_time());
        let headline = match self.service.driver {
            true => process.log_tail().describe_test_exit(&reason),
            false => process.describe_exit(&reason),
        };
        let description = headline + &process.describe_log();
        let message = format!("{host} {description}");
        ctx.note(|| reason.to_string());
        // A restart policy would hide this bug.
        if reason.is_crash() && !self.service.driver {
            Runtime::of(ctx).violate(NO_CRASHES, message.clone());
        }
        if self.is_stopping {
            return ctx.ready_to_stop();
        }

        let follows_fault = RunView::of(ctx).has_had_faults();
        let exit = Exit { reason, at: now, uptime: now - started_at, follows_fault, description };
        match orchestrator.update(&self.name).on_exit(&self.service, exit) {
            ExitVerdict::Completed => {}
            ExitVerdict::RestartsAfter(delay) => {
                ctx.note(|| format!("restarts in {}", duration(delay)))
            }
            ExitVerdict::DriverFailed => Runtime::of(ctx).violate(DRIVERS_SUCCEED, message),
            ExitVerdict::JobFailed => Runtime::of(ctx).violate(JOBS_SUCCEED, message),
            ExitVerdict::StaysDown => {
                let help = "it stays down, because its `restart` policy allows no further start";
                Runtime::of(ctx).violate(KEEPS_RUNNING, format!("{message}\n{help}"));
            }
            ExitVerdict::Unclear => {
                let help = "Otherwise this is a bug, or it needs `restart: always`";
                give_up(ctx, UNCLEAR_EXIT, format!("{message}\n{JOB_HELP}. {help}"));
            }
        }
    }

    /// Reports the health of the container, and starts the commands that are due in it.
    fn supervise(&mut self, ctx: &mut ServiceContext<'_>, orchestrator: &mut Orchestrator) {
        let (name, Some(container)) = (&self.name, &mut self.container) else { return };
        if orchestrator.phase == Phase::Recovering {
            container.recheck(orchestrator.recovery_check_at(), &orchestrator.services[name]);
        }
        container.check_health(ctx);
        let is_listening = self.sockets.accepts_remote_connections();
        if is_listening && !orchestrator.services[name].has_listened {
            orchestrator.update(name).has_listened = true;
        }
        let is_healthy = container.health.as_ref().is_some_and(HealthMonitor::has_passed);
        if is_healthy && !orchestrator.services[name].has_been_healthy {
            orchestrator.update(name).has_been_healthy = true;
        }

        let state = &orchestrator.services[name];
        let works = container
            .up_at(state, is_listening)
            .is_some_and(|at| at <= RunView::of(ctx).simulated_time());
        if works && !state.is_up && !state.is_job && !self.is_stopping {
            ctx.note(|| if is_healthy { "is healthy" } else { "is up" }.to_owned());
            orchestrator.update(name).is_up = true;
        }
        container.kill_cancelled_tasks(ctx, &orchestrator.tests);
        let state = &orchestrator.services[name];
        if state.is_up {
            container.start_tasks(ctx, name, &mut orchestrator.tests);
        }

        // `docker compose up` gives up here too.
        if container.health.as_ref().is_some_and(HealthMonitor::is_unhealthy)
            && !state.has_been_healthy
            && orchestrator.params.is_awaited(name, Dependency::Healthy)
        {
            let (host, problem) =
                (ctx.me(), self.why_down(state, RunView::of(ctx).simulated_time()));
            let message = format!("{host} is unhealthy, so its dependents cannot start: {problem}");
            give_up(ctx, NEVER_READY, message);
        }
    }

    fn why_down(&self, state: &ServiceState, now: Duration) -> String {
        let is_stable =
            |container: &RunningContainer| now >= container.started_at + state.required_uptime();
        if let Some(exit) = &state.last_exit
            && !self.container.as_ref().is_some_and(is_stable)
        {
            let restarts = count(state.restarts, "restart", "restarts");
            return format!(
                "it keeps exiting\nit has had {restarts}, and last {}",
                exit.description
            );
        }
        let Some(container) = &self.container else {
            return "it waits for `depends_on`".to_owned();
        };
        let problem = match &container.health {
            _ if state.is_job => "the job has not exited".to_owned(),
            Some(health) => health.describe_failure(),
            None if state.has_listened => "it no longer listens on a port".to_owned(),
            None => "it is still starting".to_owned(),
        };
        problem + &container.process.describe_log()
    }

    /// Gives the verdict on a phase that has outlasted its limit.
    fn check_deadline(&self, ctx: &mut ServiceContext<'_>, orchestrator: &mut Orchestrator) {
        let now = RunView::of(ctx).simulated_time();
        let Some(deadline) = orchestrator.deadline().filter(|at| *at <= now) else { return };
        let Some(late) = orchestrator.awaited_service() else { return };
        if late == self.name {
            self.report_delay(ctx, orchestrator);
            // The run goes on if it does not check that invariant.
            orchestrator.begin_next_phase(now);
        } else if now >= deadline + REPORT_GRACE {
            give_up(ctx, UNTESTED, format!("a fault keeps the host of `{late}` from running"));
        }
    }

    fn report_delay(&self, ctx: &mut ServiceContext<'_>, orchestrator: &Orchestrator) {
        let (host, state) = (ctx.me(), &orchestrator.services[&self.name]);
        let ApplicationParams { startup, driver_timeout, recovery, .. } = orchestrator.params;
        let problem = self.why_down(state, RunView::of(ctx).simulated_time());
        if orchestrator.phase == Phase::Starting {
            let message = format!("{host} is not up within {startup} (`startup`): {problem}");
            give_up(ctx, NEVER_READY, message);
        }
        if let Some(container) = &self.container
            && orchestrator.phase != Phase::Recovering
        {
            let late = format!("{host} is not done within {driver_timeout} (`driver_timeout`)");
            if self.service.driver {
                return Runtime::of(ctx)
                    .violate(DRIVERS_FINISH, late + &container.process.describe_log());
            }
            if let Some(task) = container.describe_running_task() {
                return Runtime::of(ctx)
                    .violate(DRIVERS_FINISH, format!("{late}: it still runs {task}"));
            }
        }
        if state.stage == Stage::Waiting || state.has_ended() {
            give_up(ctx, UNTESTED, format!("{host} does not run, so its test cannot start"));
        }
        let message = format!("{host} has not recovered within {recovery} (`recovery`): {problem}");
        if state.may_be_job() && !state.is_job {
            give_up(ctx, UNCLEAR_EXIT, format!("{message}\n{JOB_HELP}"));
        }
        Runtime::of(ctx).violate(RECOVERS, message);
    }

    /// Keeps a power failure from losing writes that Linux would have stored long before.
    fn write_back(&mut self, ctx: &mut ServiceContext<'_>, orchestrator: &mut Orchestrator) {
        let now = RunView::of(ctx).simulated_time();
        if now >= orchestrator.services[&self.name].written_back_at + WRITEBACK_PERIOD {
            orchestrator.update(&self.name).written_back_at = now;
            self.writeback = Some(ctx.start_sync());
        }
    }

    fn set_deadline(&mut self, ctx: &mut ServiceContext<'_>, orchestrator: &Orchestrator) {
        let (now, state) = (RunView::of(ctx).simulated_time(), &orchestrator.services[&self.name]);
        let container = self.container.as_ref();
        let starting = container.filter(|_| !state.is_up);
        let phase_end = orchestrator.deadline();
        let times = [
            phase_end,
            phase_end.map(|end| end + REPORT_GRACE),
            orchestrator.tests.next_attempt,
            Some(state.written_back_at + WRITEBACK_PERIOD),
            if let Stage::Restarting { at } = state.stage { Some(at) } else { None },
            container.and_then(|container| container.health.as_ref()?.next_action()),
            starting.and_then(|new| new.up_at(state, self.sockets.accepts_remote_connections())),
        ];
        // An early timer does no harm, and costs less than a change in every step.
        if let Some(next) = times.into_iter().flatten().filter(|at| *at > now).min()
            && self.deadline.is_none_or(|set| next < set)
        {
            self.deadline = Some(next);
            ctx.set_timer(ServiceTimer::Deadline, next - now);
        }
    }

    /// Ends every handler. The program runs if it `has_work`, or if a socket has had an event.
    fn finish_step(&mut self, ctx: &mut ServiceContext<'_>, mut has_work: bool) {
        let shared = self.orchestrator.clone();
        let orchestrator = &mut *shared.borrow_mut();
        let now = RunView::of(ctx).simulated_time();
        while let Some(socket) = self.sockets.take_changed() {
            if let Some(container) = &mut self.container {
                has_work |= container.process.on_socket_change(socket);
            }
        }
        if has_work {
            self.step_program(ctx, orchestrator);
        }
        if !self.is_stopping && orchestrator.may_start(&self.name, now) {
            self.start(ctx, orchestrator.on_start(&self.name));
        }
        self.supervise(ctx, orchestrator);
        self.write_back(ctx, orchestrator);
        orchestrator.advance(now, RunView::of(ctx).has_healed());
        self.check_deadline(ctx, orchestrator);
        self.set_deadline(ctx, orchestrator);
        if std::mem::take(&mut orchestrator.has_news) {
            for (host, incarnation) in orchestrator.services.values().filter_map(|state| state.boot)
            {
                Runtime::of(ctx).wake(host, incarnation);
            }
        }
        let mut decoders = ctx.is_traced().then_some(&mut self.decoders);
        self.sockets
            .flush(ctx, |kind, payload| Packet::new(kind, payload, decoders.as_deref_mut()));
    }

    /// The step that had the news has ended by now, so its violations precede an unknown verdict.
    fn on_news(&mut self, ctx: &mut ServiceContext<'_>) {
        let orchestrator = self.orchestrator.borrow();
        if let Some(reason) = orchestrator.why_untested() {
            give_up(ctx, UNTESTED, reason);
        }
        self.is_done = orchestrator.phase == Phase::Complete;
    }

    fn begin_stop(&mut self, ctx: &mut ServiceContext<'_>) {
        self.is_stopping = true;
        let Some(container) = &mut self.container else { return ctx.ready_to_stop() };
        self.orchestrator.borrow_mut().update(&self.name).is_up = false;
        container.process.terminate();
        ctx.set_timer(ServiceTimer::Kill, STOP_GRACE);
    }
}

impl Node for ServiceHost {
    type Service = ();
    type Message = Packet;
    type Timer = ServiceTimer;
    type Params = ApplicationParams;

    const STOP_TIMER: Option<ServiceTimer> = Some(ServiceTimer::Stop);
    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;
    const RUNTIME: Option<RuntimeSpec<Self>> = Some(RuntimeSpec {
        wake_timer: Some(ServiceTimer::News),
        invariants: INVARIANTS,
        packets: Some(Packet::FORMAT),
        ..RuntimeSpec::EMPTY
    });

    fn boot(ctx: &mut ServiceContext<'_>, params: &ApplicationParams) -> ServiceHost {
        let name = RunView::of(ctx).host_name();
        let orchestrator =
            RunView::of(ctx).orchestrator(|rng| RefCell::new(Orchestrator::new(params, rng)));
        let is_known = orchestrator.borrow().services.contains_key(&name);
        let Some(service) = params.services.get(&name).filter(|_| is_known) else {
            let message = format!("no service has the name `{name}`: list the services in `names`");
            give_up(ctx, UNTESTED, message);
        };
        let spec = service.process_spec(&params.process).unwrap_or_else(|error| {
            give_up(ctx, UNTESTED, format!("{name} cannot start: {error}"))
        });
        let mut host = ServiceHost {
            name,
            is_done: false,
            is_stopping: false,
            orchestrator,
            service: service.clone(),
            spec,
            container: None,
            deadline: None,
            writeback: None,
            sockets: Sockets::new(ctx),
            decoders: Decoders::default(),
        };
        host.register(ctx);
        host.finish_step(ctx, false);
        host
    }

    fn on_message(&mut self, ctx: &mut ServiceContext<'_>, _: NodeId, packet: Packet) {
        self.sockets.begin_step(ctx);
        self.sockets.on_datagram(packet.payload);
        self.finish_step(ctx, false);
    }

    fn on_connection(
        &mut self,
        ctx: &mut ServiceContext<'_>,
        connection: ConnectionId,
        event: ConnectionEvent<Packet>,
    ) {
        self.sockets.on_connection(ctx, connection, event.map(|packet| packet.payload));
        self.finish_step(ctx, false);
    }

    fn on_timer(&mut self, ctx: &mut ServiceContext<'_>, timer: ServiceTimer) {
        match timer {
            ServiceTimer::Program => {}
            ServiceTimer::Deadline => self.deadline = None,
            ServiceTimer::News => self.on_news(ctx),
            ServiceTimer::Stop => self.begin_stop(ctx),
            ServiceTimer::Kill => return ctx.ready_to_stop(),
        }
        self.finish_step(ctx, timer != ServiceTimer::Deadline);
    }

    fn on_synced(&mut self, ctx: &mut ServiceContext<'_>, token: SyncToken, result: DiskResult) {
        if self.writeback.take_if(|own| *own == token).is_some() && result.is_ok() {
            return;
        }
        if let Some(container) = &mut self.container {
            container.on_synced(token, result, RunView::of(ctx).simulated_time());
        }
        self.finish_step(ctx, true);
    }

    fn describe_timer(timer: ServiceTimer) -> String {
        let name = match timer {
            ServiceTimer::Program => "wake-up",
            ServiceTimer::Deadline => "deadline of the orchestrator",
            ServiceTimer::News => "change of the clock",
            ServiceTimer::Stop => "SIGTERM",
            ServiceTimer::Kill => "SIGKILL",
        };
        name.to_owned()
    }
}
