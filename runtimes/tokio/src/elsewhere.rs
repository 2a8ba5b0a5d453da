//! Stands in for the runtime on the platforms that it does not support. Every run is unknown.

use seedbed_sim::runtime::{Isolation, IsolationError};

const REQUIREMENT: &str = "seedbed-tokio needs Linux with glibc, on x86-64 or aarch64. On other \
                           systems, run the test in a container such as `rust:bookworm`";

pub(crate) const ISOLATION: Isolation = |_| Err(IsolationError::Failed(REQUIREMENT.to_owned()));

pub(crate) mod node {
    use seedbed_sim::Context;
    pub(crate) use seedbed_sim::runtime::net::address_of;

    use crate::Program;
    use crate::plumbing::Event;

    pub(crate) fn boot<P: Program>(_: &mut Context<'_, P>, _: P::Params) -> P {
        panic!("{}", super::REQUIREMENT)
    }

    pub(crate) fn allow_panic(_: &str) {}

    pub(crate) fn use_exact_clocks() {}

    pub(crate) fn limit_stalls(_: std::time::Duration) {}

    pub(crate) fn handle<P: Program>(_: &mut P, _: &mut Context<'_, P>, _: Event<P>) {
        unreachable!("no host has booted")
    }
}

/// No code is ever hosted here.
pub(crate) mod testing {
    use crate::testing::state::TestState;

    pub(crate) fn install(_: TestState) {}

    pub(crate) fn with_state<T>(_: impl FnOnce(&mut TestState) -> T) -> Option<T> {
        None
    }

    pub(crate) fn current_host() -> Option<seedbed_sim::NodeId> {
        None
    }

    pub(crate) fn block_until_next_step() {}

    pub(crate) fn start_waker_thread() {}

    pub(crate) fn start_watchdog(_: std::time::Duration, _: impl FnOnce()) {}
}

pub(crate) mod counters {
    pub(crate) fn watch(_: seedbed_sim::NodeId) {}

    pub(crate) fn verdict() -> Option<seedbed_sim::runtime::Obstacle> {
        None
    }
}

pub(crate) mod hangs {
    pub(crate) fn probe() -> std::task::Waker {
        std::task::Waker::noop().clone()
    }

    pub(crate) fn end_stalls() {}

    pub(crate) fn note_fact(_: &str) {}

    pub(crate) async fn note_spawned_tasks() {}
}
