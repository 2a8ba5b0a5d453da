//! The handlers of a test's host that runs a real program. It has no hosted thread.

use std::any::Any;
use std::cell::RefCell;

use seedbed_linux::describe::Decoders;
use seedbed_linux::external::{ProgramStatus, RunningProgram};
use seedbed_linux::netstack::Sockets;
use seedbed_sim::runtime::{RunView, Runtime};
use seedbed_sim::{Context, NodeId, VecMap};

use super::native::unfiltered;
use super::process::{Run, print_live};
use super::testing;
use crate::plumbing::{Event, HostTimer};
use crate::testing::state::{BODY_HOST, Launcher, ProgramPhase};
use crate::{Packet, Program};

thread_local! {
    /// The latest [`ExternalHost`] of each such host.
    static HOSTS: RefCell<VecMap<NodeId, Box<dyn Any>>> = const { RefCell::new(VecMap::new()) };
}

struct ExternalHost<P: Program> {
    program: Box<dyn RunningProgram<P>>,
    sockets: Sockets,
    decoders: Decoders,
    is_stopping: bool,
}

/// Returns false, and does nothing, if the host runs Rust code.
pub(super) fn boot<P: Program>(run: &Run, ctx: &mut Context<'_, P>) -> bool {
    let launcher =
        run.test.borrow().hosts.get(ctx.me().index()).and_then(|host| host.launcher.clone());
    let Some(launcher) = launcher else { return false };
    let launch = launcher.downcast_ref::<Launcher<P>>().expect("all hosts have the same type");
    // This ends the processes of the previous boot.
    HOSTS.with_borrow_mut(|all| all.remove(&ctx.me()));

    let sockets = Sockets::new(ctx);
    let program = unfiltered::start_supervisor(|| launch(ctx, &sockets));
    let host = ExternalHost { program, sockets, decoders: Decoders::default(), is_stopping: false };
    host.report(run, ctx);
    HOSTS.with_borrow_mut(|all| all.insert(ctx.me(), Box::new(host)));
    true
}

#[inline(never)]
pub(super) fn handle<P: Program>(run: &Run, ctx: &mut Context<'_, P>, event: Event<P>) {
    HOSTS.with_borrow_mut(|all| {
        let host = all.get_mut(&ctx.me()).and_then(|host| host.downcast_mut::<ExternalHost<P>>());
        host.expect("the host has booted").handle(run, ctx, event);
    });
}

impl<P: Program> ExternalHost<P> {
    fn handle(&mut self, run: &Run, ctx: &mut Context<'_, P>, event: Event<P>) {
        self.sockets.begin_step(ctx);
        match event {
            Event::Timer(HostTimer::WakeUp | HostTimer::HealthCheck) => {}
            Event::Timer(HostTimer::Stop) => {
                self.is_stopping = true;
                ctx.set_timer(HostTimer::Kill, self.program.begin_stop());
            }
            Event::Timer(HostTimer::Kill) => return ctx.ready_to_stop(),
            Event::Datagram(packet) => self.sockets.on_datagram(packet.payload),
            Event::Connection(id, event) => {
                self.sockets.on_connection(ctx, id, event.map(|packet| packet.payload))
            }
            Event::Synced(token, result) => self.program.on_synced(token, result),
            Event::Request(..) => unreachable!("a test has no workload"),
        }
        let log = self.program.step(ctx, &mut self.sockets);
        let view = RunView::of(ctx);
        if view.inspection().is_some_and(|look| look.borrow().prints_log) {
            for line in log {
                print_live(view.simulated_time(), &view.host_name(), &format!("info: {line}"));
            }
        }

        let mut decoders = ctx.is_traced().then_some(&mut self.decoders);
        self.sockets
            .flush(ctx, |kind, payload| Packet::described(kind, payload, decoders.as_deref_mut()));
        match self.program.status() {
            ProgramStatus::Restarting => Runtime::of(ctx).restart_after_step(false),
            ProgramStatus::Ended if self.is_stopping => ctx.ready_to_stop(),
            _ => self.report(run, ctx),
        }
    }

    /// Tells the test of the program's state.
    fn report(&self, run: &Run, ctx: &mut Context<'_, P>) {
        testing::catch_up(run, ctx, self.is_stopping);
        let state = &mut *run.test.borrow_mut();
        let host = state.host(ctx.me());
        host.startup_problem = None;
        let phase = match self.program.status() {
            ProgramStatus::Starting(problem) => {
                host.startup_problem = Some(problem.clone());
                ProgramPhase::Starting
            }
            ProgramStatus::Ready => ProgramPhase::Ready,
            ProgramStatus::Ended | ProgramStatus::Restarting => ProgramPhase::Returned,
        };
        if host.phase() != Some(phase) {
            host.enter(phase);
            state.has_changed = true;
        }
        testing::apply_effects(run, state, ctx);
        // The effects of a busy step wait for its end, and a fault may discard them. So no waiter
        // becomes due here: the body's host does that.
        if state.has_changed {
            Runtime::of(ctx).wake(BODY_HOST, state.host(BODY_HOST).boots);
        }
    }
}
