//! Tests single GFS nodes against statements in the paper. The tests play the other hosts.

mod chunkserver;
mod client;
mod master;
mod repair;

use seedbed_common::units::{Nanos, Size};
use seedbed_sim::NodeId;
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};

use crate::gfs::message::{CallId, GfsMessage};
use crate::gfs::{Gfs, GfsParams};

const MASTER: NodeId = NodeId::host(0);
const A: NodeId = NodeId::host(1);
const B: NodeId = NodeId::host(2);
const C: NodeId = NodeId::host(3);
const D: NodeId = NodeId::host(4);
const CLIENT: NodeId = NodeId::host(5);
const ROLES: [&str; 6] =
    ["master", "chunkserver", "chunkserver", "chunkserver", "chunkserver", "client"];

/// Boots a host with chunks of 1,000 bytes and leases of 3 seconds.
fn boot(host: NodeId) -> NodeHarness<Gfs> {
    let params =
        GfsParams { chunk: Size(1_000), lease: Nanos::from_secs(3), ..GfsParams::default() };
    boot_with(host, &ROLES, params)
}

fn boot_with(host: NodeId, roles: &[&'static str], params: GfsParams) -> NodeHarness<Gfs> {
    let mut harness = NodeHarness::with_roles(host, roles, params, 0);
    harness.boot();
    harness
}

fn call(operation: u64) -> CallId {
    CallId { client: CLIENT, operation, step: 1 }
}

/// The sent messages, each with its receiver.
fn sent(effects: Vec<EffectOf<Gfs>>) -> Vec<(NodeId, GfsMessage)> {
    let mut messages = Vec::new();
    for effect in effects {
        if let Effect::Send { to, message } = effect {
            messages.push((to, message));
        }
    }
    messages
}

/// The sent messages as text, with `sync` for each wait for the disk.
fn outputs(effects: &[EffectOf<Gfs>]) -> Vec<String> {
    let lines = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some(format!("{to}: {message:?}")),
        Effect::Sync { waits: true } => Some("sync".to_owned()),
        _ => None,
    });
    lines.collect()
}
