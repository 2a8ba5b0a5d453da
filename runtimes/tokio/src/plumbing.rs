//! The items that the macros expand to. They are not part of the API.

#![allow(missing_docs, missing_debug_implementations)]

use std::collections::BTreeMap;

pub use seedbed_common as common;
use seedbed_common::generate::{Declaration, json};
pub use seedbed_linux::exits::EXIT_INVARIANT;
pub use seedbed_sim as sim;
use seedbed_sim::{
    CLIENTS_DONE, ConnectionEvent, ConnectionId, Context, DiskResult, Invariant, Isolation,
    Milestone, Node, NodeId, Op, OpId, SyncToken, Watch, invariant,
};
pub use serde;
use serde::Serialize;

#[cfg(has_runtime)]
pub use crate::linux::HARMLESS_CALLS;
pub use crate::testing::assertions::{fail_always, note_sometimes};
pub use crate::testing::protocol::{BodyOutput, install_body};
use crate::{Host, Packet, Program, Result, platform};

/// The role whose function must return.
pub(crate) const CLIENT: &str = "client";

pub const ISOLATION: Isolation = platform::ISOLATION;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum HostTimer {
    /// A thread can run.
    WakeUp,
    /// A graceful stop begins.
    Stop,
    /// A graceful stop has taken too long.
    Kill,
}

impl HostTimer {
    pub fn name(self) -> &'static str {
        match self {
            HostTimer::WakeUp => "wake-up",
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

/// The state of a host of `programs!`.
#[derive(Debug, Default, Serialize)]
pub struct Progress {
    is_done: bool,
}

/// Handles the result of a role's function.
#[track_caller]
pub fn conclude<P: Program>(
    host: &Host<P>,
    result: Result,
    state_of: fn(Progress) -> P,
) -> impl Future<Output = Result> {
    let is_client = host.role() == CLIENT;
    if is_client {
        if let Err(error) = &result {
            panic!("the client has failed: {error}");
        }
        host.publish(state_of(Progress { is_done: true }));
    }
    async move { if is_client { std::future::pending().await } else { result } }
}

pub fn clients_done<N: Node>(progress_of: fn(&N) -> &Progress) -> Milestone<N> {
    Milestone::anywhere(CLIENTS_DONE, "all clients have returned", move |world, _, node| {
        let is_client = |host: &&NodeId| world.role_of(**host) == CLIENT;
        let is_done = |host: &NodeId| world.node(*host).is_some_and(|at| progress_of(at).is_done);
        progress_of(node).is_done && world.members().iter().filter(is_client).all(is_done)
    })
}

/// The runner checks this invariant at the end. The entry gives `without` and the reports its name.
pub fn clients_return<N: Node>(roles: &[&str]) -> Vec<Box<dyn Invariant<N>>> {
    let entry = invariant::<N>(CLIENTS_DONE, "every client returns", Watch::empty(), |_, _| Ok(()));
    if roles.contains(&CLIENT) { vec![entry] } else { Vec::new() }
}

pub fn check_roles(roles: &[&str], count: &dyn Fn(&str) -> u64) -> std::result::Result<(), String> {
    if roles.contains(&CLIENT) && count(CLIENT) == 0 {
        return Err(format!("give at least one host the role `{CLIENT}`"));
    }
    Ok(())
}

/// A generated scenario has one host for each role, and its clients must finish after the heal.
pub fn generated_fields(roles: &[&str]) -> Declaration {
    let nodes: BTreeMap<&str, u32> = roles.iter().map(|role| (*role, 1)).collect();
    let checks: &[&str] = if roles.contains(&CLIENT) { &[CLIENTS_DONE] } else { &[] };
    Declaration::new().nodes(json!(nodes)).workloads(json!([])).checks(checks)
}
