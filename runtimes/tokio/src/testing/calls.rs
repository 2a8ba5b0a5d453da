//! The calls from hosted code to the state of the test, and to the runner.

use std::future::poll_fn;
use std::panic::Location;
use std::rc::Rc;
use std::task::{Context, Poll};

use seedbed_format::{RunnerCommand, Step, StepCommand};
use seedbed_sim::NodeId;
use seedbed_sim::runtime::Obstacle;

use super::state::{Awaited, TestEffect, TestState, Waiter};
use crate::platform::testing as runtime;

const OUTSIDE: &str = "a `Sim` works only inside a `#[seedbed::test]`";

/// The host that runs the caller.
#[track_caller]
pub(super) fn me() -> NodeId {
    runtime::current_host().filter(|_| is_in_test()).expect(OUTSIDE)
}

pub(super) fn is_in_test() -> bool {
    runtime::with_state(|state| state.body.is_some()) == Some(true)
}

#[track_caller]
pub(super) fn with_state<T>(access: impl FnOnce(&mut TestState) -> T) -> T {
    let result = runtime::with_state(|state| {
        state.has_changed = true;
        access(state)
    });
    result.expect(OUTSIDE)
}

pub(super) fn emit(effect: TestEffect) {
    with_state(|state| state.effects.push(effect));
}

/// Blocks the thread until the runner has executed the command. No simulated time passes.
pub(super) fn execute(command: RunnerCommand) {
    emit(TestEffect::Command(command));
    await_next_step();
}

/// Makes the runner perform a step. Returns the number of a fault.
#[track_caller]
pub(super) fn perform(step: Step, among: Option<Vec<NodeId>>) -> Option<usize> {
    let caller = Location::caller().to_string();
    let command = Rc::new(StepCommand { step, among, caller, fault_number: Default::default() });
    execute(RunnerCommand::Perform(command.clone()));
    command.fault_number.get().copied()
}

pub(super) fn await_next_step() {
    emit(TestEffect::NextStep);
    runtime::block_until_next_step();
}

/// Calls `start`, which must boot these hosts at this instant, and blocks until they have booted.
/// Otherwise the caller's next fault could find them down.
#[track_caller]
pub(super) fn boot_with(hosts: &[NodeId], start: impl FnOnce()) {
    let boots_of = |host: &NodeId| with_state(|state| state.host(*host).boots);
    let earlier: Vec<u32> = hosts.iter().map(boots_of).collect();
    start();
    while hosts.iter().zip(&earlier).any(|(host, earlier)| boots_of(host) == *earlier) {
        await_next_step();
    }
}

pub(super) fn poll(awaited: Awaited, cx: &Context<'_>) -> Poll<()> {
    let host = me();
    // Most turns of a host poll here. That changes no condition, so no waiter needs a new look.
    let poll = runtime::with_state(|state| {
        if state.holds(awaited) {
            return Poll::Ready(());
        }
        let is_same =
            |waiter: &Waiter| waiter.awaited == awaited && waiter.waker.will_wake(cx.waker());
        if !state.waiters.iter().any(is_same) {
            state.waiters.push(Waiter { host, awaited, waker: cx.waker().clone(), is_due: false });
        }
        Poll::Pending
    });
    poll.expect(OUTSIDE)
}

pub(super) async fn until(awaited: Awaited) {
    poll_fn(|cx| poll(awaited, cx)).await;
}

/// Fails the run. Unlike a panic, this cannot be caught or allowed. `text` follows the host's name.
pub(super) fn violate(property: &'static str, host: NodeId, text: &str) -> ! {
    let (message, calls) = (format!("{host} {text}"), Vec::new());
    end_run(TestEffect::Violation { property, message, calls })
}

/// Ends the run as unknown. `text` follows the host's name.
pub(super) fn give_up(property: &'static str, host: NodeId, text: &str) -> ! {
    end_run(TestEffect::GiveUp(Obstacle { property, message: format!("{host} {text}") }))
}

pub(super) fn end_run(effect: TestEffect) -> ! {
    emit(effect);
    loop {
        runtime::block_until_next_step();
    }
}
