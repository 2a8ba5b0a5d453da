//! The items that the macros expand to. They are not part of the API.

#![allow(missing_docs, missing_debug_implementations)]

use seedbed_linux::exits::EXIT_INVARIANT;
pub use seedbed_linux::netstack::Sockets;
pub use seedbed_sim as sim;
use seedbed_sim::runtime::RuntimeSpec;
use seedbed_sim::runtime::net::{ConnectionEvent, ConnectionId};
use seedbed_sim::{Context, DiskResult, Op, OpId, SyncToken};
use serde::Serialize;

#[cfg(has_runtime)]
pub use crate::linux::HARMLESS_CALLS;
pub use crate::testing::assertions::{fail_always, note_sometimes};
pub use crate::testing::inputs::{InputRequest, ShrinkStep, next_input, report_input};
pub use crate::testing::protocol::{BodyOutput, install_body};
pub use crate::testing::state::TestPackage;
use crate::{Packet, Program, platform};

pub const fn runtime_spec<P: Program>() -> RuntimeSpec<P> {
    RuntimeSpec {
        wake_timer: Some(HostTimer::WakeUp),
        isolation: Some(platform::ISOLATION),
        invariants: &[EXIT_INVARIANT],
        packets: Some(Packet::FORMAT),
        orchestrator: None,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum HostTimer {
    /// A thread can run.
    WakeUp,
    /// A graceful stop begins.
    Stop,
    /// A graceful stop has taken too long.
    Kill,
    /// The health check of a real program is due.
    HealthCheck,
}

impl HostTimer {
    pub fn name(self) -> &'static str {
        match self {
            HostTimer::WakeUp => "wake-up",
            HostTimer::HealthCheck => "health check",
            HostTimer::Stop => "SIGTERM",
            HostTimer::Kill => "SIGKILL",
        }
    }
}

/// The input of a step.
pub enum Event<P: Program> {
    Timer(HostTimer),
    Datagram(Packet<P>),
    Connection(ConnectionId, ConnectionEvent<Packet<P>>),
    Synced(SyncToken, DiskResult),
    Request(OpId, Op<P>),
}

pub fn boot<P: Program>(ctx: &mut Context<'_, P>, params: P::Params) -> P {
    platform::node::boot(ctx, params)
}

#[inline(always)]
pub fn handle<P: Program>(state: &mut P, ctx: &mut Context<'_, P>, event: Event<P>) {
    platform::node::handle(state, ctx, event);
}
