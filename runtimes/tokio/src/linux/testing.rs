//! Connects the state of a `#[seedbed::test]` with the steps of its hosts.
//!
//! Hosted code only changes the state. After each turn of a thread, the simulator passes its
//! effects to the kernel, and gives a step to each host whose waiters are due.

use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::runtime::{Halt, RunView, Runtime};
use seedbed_sim::{Context, NodeId};

use super::hangs;
use super::native::Mode;
use super::node::current_run;
use super::process::{Process, Run};
use super::thread::{STACK_BYTES, Thread, Wait};
use crate::Program;
use crate::testing::protocol::FINISHES;
use crate::testing::state::{BODY_HOST, Boot, ProgramPhase, TestEffect, TestState, Waiter};

/// Sets the state, before the first boot.
pub(crate) fn install(state: TestState) {
    current_run().test.replace(state);
}

/// Returns `None` outside hosted code.
pub(crate) fn with_state<T>(access: impl FnOnce(&mut TestState) -> T) -> Option<T> {
    Some(access(&mut Thread::current()?.process.run.test.borrow_mut()))
}

pub(crate) fn current_host() -> Option<NodeId> {
    Some(Thread::current()?.process.host)
}

pub(crate) fn block_until_next_step() {
    let thread = Thread::current().expect("a hosted thread");
    Mode::Simulator.during(|| thread.wait_for(Wait::NextStep, None));
}

/// Starts the thread that calls the wakers of this process. The simulator may not call them, and
/// another host could crash halfway.
pub(crate) fn start_waker_thread() {
    spawn_helper(|thread| {
        let process = thread.process;
        let is_due = |waiter: &mut Waiter| waiter.is_due && waiter.host == process.host;
        loop {
            let next = process.run.test.borrow_mut().waiters.extract_if(.., is_due).next();
            match next {
                Some(waiter) => waiter.waker.wake(),
                None => Mode::Simulator.during(|| thread.wait_for(Wait::DueWaiter, None)),
            }
        }
    });
}

/// Calls `alarm` after this time, whatever the program's threads do.
pub(crate) fn start_watchdog(time: Duration, alarm: impl FnOnce() + 'static) {
    spawn_helper(move |thread| {
        let deadline = thread.process.now().saturating_add(time.as_nanos() as u64);
        Mode::Simulator.during(|| thread.wait_for(Wait::Time, Some(deadline)));
        alarm();
    });
}

fn spawn_helper(body: impl FnOnce(&'static Thread) + 'static) {
    let process = Thread::current().expect("a hosted thread").process;
    Mode::Simulator.during(|| process.spawn_helper(body));
}

/// Brings the state up to date, before any thread of the step runs.
pub(super) fn begin_step<P: Program>(
    process: &Process,
    ctx: &mut Context<'_, P>,
    is_stopping: bool,
) {
    catch_up(process.run, ctx, is_stopping);
    let state = process.run.test.borrow();
    process.wake_all(Wait::NextStep);
    if state.waiters.iter().any(|waiter| waiter.is_due && waiter.host == process.host) {
        process.wake_all(Wait::DueWaiter);
    }
    drop(state);
    after_turn(process, ctx);
}

/// Applies the time, the crashes of all hosts, and the boot of this one.
pub(super) fn catch_up<P: Program>(run: &Run, ctx: &mut Context<'_, P>, is_stopping: bool) {
    let halts = RunView::of(ctx).halts();
    for halt in &halts[run.halts_seen.replace(halts.len())..] {
        let (Halt::Down(host) | Halt::Paused(host)) = *halt;
        let is_stalled = |process: &&Process| process.host == host && process.is_stalled_in_test();
        let stalled = run.processes.borrow().iter().copied().find(is_stalled);
        if let Some(process) = stalled {
            process.release_locks();
        }
        if let Halt::Down(_) = halt {
            run.test.borrow_mut().on_down(host);
        }
    }
    let mut state = run.test.borrow_mut();
    state.now = RunView::of(ctx).simulated_time();
    let host = state.host(ctx.me());
    let is_boot = std::mem::replace(&mut host.boots, ctx.incarnation()) != ctx.incarnation();
    host.boot.get_or_insert_with(Boot::default).is_stopping = is_stopping;
    state.has_changed |= is_boot || is_stopping;
    if is_boot && ctx.me() == BODY_HOST {
        Runtime::of(ctx).watch_hosts();
    }
}

/// Whether [`after_turn`] has anything to do.
#[inline]
pub(super) fn has_changes(process: &Process) -> bool {
    // A thread holds the state only if a fault has stopped it, which ends the run.
    let state = process.run.test.try_borrow_mut();
    state.is_ok_and(|state| state.has_changed || !state.effects.is_empty())
}

#[inline]
pub(super) fn after_turn<P: Program>(process: &Process, ctx: &mut Context<'_, P>) {
    if has_changes(process) {
        apply_changes(process, &mut process.run.test.borrow_mut(), ctx);
    }
}

#[inline(never)]
fn apply_changes<P: Program>(process: &Process, state: &mut TestState, ctx: &mut Context<'_, P>) {
    apply_effects(process.run, state, ctx);
    for host in state.mark_due_waiters() {
        if host == process.host {
            process.wake_all(Wait::DueWaiter);
        } else {
            Runtime::of(ctx).wake(host, state.host(host).boots);
        }
    }
}

pub(super) fn apply_effects<P: Program>(
    run: &Run,
    state: &mut TestState,
    ctx: &mut Context<'_, P>,
) {
    let (me, incarnation) = (ctx.me(), ctx.incarnation());
    for effect in Vec::from_iter(state.effects.drain(..)) {
        match effect {
            TestEffect::Command(command) => Runtime::of(ctx).command(Rc::new(command)),
            TestEffect::NextStep => Runtime::of(ctx).wake(me, incarnation),
            // The copies free the hosted memory now, as in a run without a trace.
            TestEffect::Note(text) => ctx.note(|| text.clone()),
            TestEffect::Violation { property, message, calls } => {
                run.excuse(ctx, &message);
                Runtime::of(ctx).violate_citing(property, message.clone(), calls.clone())
            }
            TestEffect::Hang { summary, help } => {
                run.excuse(ctx, &summary);
                let places = hangs::describe(run, state);
                Runtime::of(ctx).violate(FINISHES, format!("{summary}{places}{help}"));
            }
            TestEffect::Assertion(assertion) => {
                Runtime::of(ctx).report_assertion(assertion.clone())
            }
            TestEffect::GiveUp(obstacle) => Runtime::of(ctx).give_up(obstacle),
        }
    }
}

/// Draws the conclusions from a step after which all threads wait.
pub(super) fn end_step<P: Program>(process: &Process, ctx: &mut Context<'_, P>) {
    let mut state = process.run.test.borrow_mut();
    let is_in_call = |thread: &Thread| thread.wait.get() == Wait::NextStep;
    if process.find_thread(is_in_call).is_some() {
        return;
    }
    state.release_work_of(process.host);
    if state.host(process.host).phase() == Some(ProgramPhase::Starting) && process.is_idle() {
        state.host(process.host).enter(ProgramPhase::Ready);
        state.has_changed = true;
    }
    for host in state.mark_due_waiters() {
        Runtime::of(ctx).wake(host, state.host(host).boots);
    }
}

impl Process {
    /// Whether this boot still runs, and has a stalled thread. Only a test's hosts share locks.
    pub(super) fn is_stalled_in_test(&self) -> bool {
        let Ok(test) = self.run.test.try_borrow() else { return false };
        self.stalled_threads.get() > 0 && test.is_running(self.host, self.incarnation)
    }

    /// The name that the test has given the host, or else one such as `n1`.
    pub(super) fn host_name(&self) -> String {
        let state = self.run.test.borrow();
        let named = state.hosts.get(self.host.index());
        named.map_or_else(|| self.host.to_string(), |host| host.name.clone())
    }

    /// Whether the host runs only the body or clients of a test. A restart would not repeat them.
    pub(super) fn is_test_client(&self) -> bool {
        let Ok(state) = self.run.test.try_borrow() else { return true };
        state.hosts.get(self.host.index()).is_some_and(|host| host.program.is_none())
    }

    /// Starts a thread that belongs to this runtime. The program does not see it.
    pub(super) fn spawn_helper(&'static self, body: impl FnOnce(&'static Thread) + 'static) {
        let handle = self.spawn(STACK_BYTES, move || {
            body(Thread::current().expect("a hosted thread"));
            0
        });
        if let Some(thread) = self.find_thread(|thread| thread.handle.get() == handle) {
            thread.is_helper.set(true);
            self.count_threads();
            thread.blocked_signals.set(u64::MAX);
        }
    }
}
