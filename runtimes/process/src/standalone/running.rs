//! One boot of a [`Command`]: its readiness, and the verdict on its exit.

use std::time::Duration;

use seedbed_linux::exits::{ExitReason, KEEPS_RUNNING};
use seedbed_linux::external::{ProgramStatus, ProgramTimers, RunningProgram};
use seedbed_linux::netstack::Sockets;
use seedbed_sim::runtime::{RunView, Runtime};
use seedbed_sim::{Context, DiskResult, Node, SyncToken};

use super::{Command, Lifecycle};
use crate::process::{CANNOT_START, Process, Progress, give_up};
use crate::wire::{CommandEnd, CommandId};

/// Each pause between two health checks is half of the uptime, and at least this long.
const CHECK_PAUSE_MIN: Duration = Duration::from_millis(200);
/// This is Docker's default.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// After this time, a program without a health check and a port may be a job or a worker.
const SILENT_STARTUP: Duration = Duration::from_secs(60);

pub(super) struct CommandBoot<T> {
    process: Process,
    lifecycle: Lifecycle,
    timers: ProgramTimers<T>,
    status: ProgramStatus,
    /// All times are those of the host's monotonic clock.
    started_at: Duration,
    running_check: Option<CommandId>,
    /// The start of the next check, which also ends one that still runs.
    next_check_at: Duration,
    has_listened: bool,
    is_stopping: bool,
}

impl<T: Copy> CommandBoot<T> {
    pub(super) fn start<N: Node<Timer = T>>(
        ctx: &mut Context<'_, N>,
        Command { spec, lifecycle }: &Command,
        sockets: &Sockets,
        timers: ProgramTimers<T>,
    ) -> Self {
        if let Some((inspection, container)) =
            RunView::of(ctx).inspection().zip(spec.container.clone())
        {
            inspection.borrow_mut().layouts.insert(ctx.me(), Box::new(container));
        }
        let mut running = CommandBoot {
            process: Process::start(ctx, spec, Some(sockets), timers.wake_up),
            lifecycle: lifecycle.clone(),
            timers,
            status: ProgramStatus::Starting("it has shown no sign of health".to_owned()),
            started_at: ctx.monotonic_clock(),
            running_check: None,
            next_check_at: Duration::ZERO,
            has_listened: false,
            is_stopping: false,
        };
        let has_check = !lifecycle.health_check.is_empty();
        running.check_after(ctx, if has_check { CHECK_PAUSE_MIN } else { SILENT_STARTUP });
        running
    }

    fn check_after<N: Node<Timer = T>>(&mut self, ctx: &mut Context<'_, N>, pause: Duration) {
        self.next_check_at = ctx.monotonic_clock() + pause;
        ctx.set_timer(self.timers.health, pause);
    }

    fn watch_startup<N: Node<Timer = T>>(&mut self, ctx: &mut Context<'_, N>, progress: &Progress) {
        let now = ctx.monotonic_clock();
        if self.lifecycle.health_check.is_empty() {
            // Many servers open their port before they load their data.
            if self.has_listened && progress.awaits_input {
                self.become_ready(ctx);
            } else if now >= self.next_check_at {
                let host = RunView::of(ctx).host_name();
                let message = format!(
                    "the program on {host} has neither exited nor served a TCP port of 0.0.0.0 \
                     within a minute. Unless it is a job, give it a `health_check`"
                );
                give_up(ctx, CANNOT_START, &message);
            }
            return;
        }
        let check = progress.commands.iter().find(|command| Some(command.id) == self.running_check);
        match check.and_then(|check| check.end.as_ref()) {
            Some(CommandEnd::Exit(ExitReason::Code(0))) => self.become_ready(ctx),
            Some(CommandEnd::Exit(reason)) => {
                self.running_check = None;
                self.status = ProgramStatus::Starting(format!("its health check {reason}"));
                self.check_after(ctx, CHECK_PAUSE_MIN.max((now - self.started_at) / 2));
            }
            Some(CommandEnd::NotStarted(problem)) => give_up(ctx, CANNOT_START, problem),
            None | Some(CommandEnd::Killed) if now >= self.next_check_at => {
                let next = self.process.start_command(self.lifecycle.health_check.clone());
                if let Some(overdue) = self.running_check.replace(next) {
                    self.process.kill_command(overdue);
                }
                ctx.set_timer(self.timers.wake_up, Duration::ZERO);
                self.check_after(ctx, CHECK_TIMEOUT);
            }
            None | Some(CommandEnd::Killed) => {}
        }
    }

    fn become_ready<N: Node<Timer = T>>(&mut self, ctx: &mut Context<'_, N>) {
        ctx.note(|| "is ready".to_owned());
        ctx.cancel_timer(self.timers.health);
        self.status = ProgramStatus::Ready;
    }

    fn judge_exit<N: Node>(&self, ctx: &mut Context<'_, N>, reason: &ExitReason) -> ProgramStatus {
        ctx.note(|| format!("finds that its program {reason}"));
        if self.is_stopping && !reason.is_crash() {
            return ProgramStatus::Ended;
        }
        let is_success = *reason == ExitReason::Code(0);
        let may_restart = match is_success {
            true => self.lifecycle.restarts_after_success,
            false => self.lifecycle.restarts_after_failure && !reason.is_crash(),
        };
        if may_restart {
            return ProgramStatus::Restarting;
        }
        // A job, such as a migration, is meant to end.
        let is_server = self.has_listened || !self.lifecycle.health_check.is_empty();
        if is_success && !is_server {
            return ProgramStatus::Ended;
        }
        let ending = self.process.describe_exit(reason) + &self.process.describe_log();
        let message = format!("the program on {} {ending}", ctx.me());
        Runtime::of(ctx).violate(KEEPS_RUNNING, message);
        ProgramStatus::Restarting
    }
}

impl<N: Node<Timer: Copy>> RunningProgram<N> for CommandBoot<N::Timer> {
    fn step(&mut self, ctx: &mut Context<'_, N>, sockets: &mut Sockets) -> Vec<String> {
        while let Some(socket) = sockets.take_changed() {
            self.process.on_socket_change(socket);
        }
        let progress = self.process.step(ctx, Some(sockets), self.timers.wake_up);
        self.has_listened |= sockets.accepts_remote_connections();
        if let Some(reason) = &progress.exit {
            self.status = self.judge_exit(ctx, reason);
        } else if matches!(self.status, ProgramStatus::Starting(_)) {
            self.watch_startup(ctx, &progress);
        }
        progress.log
    }

    fn status(&self) -> &ProgramStatus {
        &self.status
    }

    fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        self.process.on_synced(token, result);
    }

    fn begin_stop(&mut self) -> Duration {
        self.is_stopping = true;
        self.process.send_signal(self.lifecycle.stop_signal);
        self.lifecycle.stop_grace
    }
}
