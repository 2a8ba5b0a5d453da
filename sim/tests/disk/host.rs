//! A host without a protocol, whose steps are the closures of a test.

use seedbed_sim::control::FileSystemKind;
use seedbed_sim::testing::NodeHarness;
use seedbed_sim::{Context, FileSystem, Message, Never, Node, NodeId};
use serde::{Deserialize, Serialize};

#[derive(Serialize)]
pub struct Idle;

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub struct Unused;

impl Node for Idle {
    type Service = ();
    type Message = Unused;
    type Timer = Never;
    type Params = ();

    fn boot(_: &mut Context<'_, Self>, _: &()) -> Self {
        Idle
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Unused) {}
}

pub type Host = NodeHarness<Idle>;

pub fn host(kind: FileSystemKind) -> Host {
    let mut host = Host::new(NodeId::host(0), 1, (), 0);
    host.disk_mut().set_file_system(kind);
    host.boot();
    host
}

/// Runs `calls` as one step. Its blocking syncs are complete afterwards.
pub fn step<T>(host: &mut Host, calls: impl FnOnce(&FileSystem) -> T) -> T {
    let mut result = None;
    host.step(|_, ctx| result = Some(calls(&ctx.file_system())));
    result.expect("the step has run")
}
