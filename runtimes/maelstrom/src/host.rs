//! A host: either it runs the program, or it provides the services.

use seedbed_process::exits::CHILD_INVARIANT;
use seedbed_sim::runtime::{Obstacle, Runtime, RuntimeSpec};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, SyncToken};
use serde::Serialize;

use crate::packet::{Envelope, Packet};
use crate::params::MaelstromParams;
use crate::program::ProgramHost;
use crate::requests::{Maelstrom, Request};
use crate::stores::Stores;

/// The role of the host that provides the services.
pub(crate) const SERVICES: &str = "services";

pub(crate) type HostContext<'a> = Context<'a, MaelstromHost>;

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum MaelstromHost {
    Program(Box<ProgramHost>),
    Services(Box<Stores>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum HostTimer {
    /// A thread of the program can run.
    WakeUp,
    /// Another second of the setup has passed.
    Setup,
    /// The program gets `init`.
    Init,
}

/// Ends the run as unknown, because its scenario does not suit Maelstrom's model.
pub(crate) fn reject_scenario(ctx: &mut HostContext<'_>, problem: &str) -> ! {
    let message = format!("{} {problem}", ctx.me());
    Runtime::of(ctx).give_up(Obstacle { property: "not-simulated", message })
}

impl Node for MaelstromHost {
    type Service = Maelstrom;
    type Message = Packet;
    type Timer = HostTimer;
    type Params = MaelstromParams;

    const RUNTIME: Option<RuntimeSpec<Self>> = Some(RuntimeSpec {
        wake_timer: Some(HostTimer::WakeUp),
        invariants: &[CHILD_INVARIANT],
        ..RuntimeSpec::EMPTY
    });

    fn boot(ctx: &mut HostContext<'_>, params: &MaelstromParams) -> MaelstromHost {
        if ctx.role() != SERVICES {
            return MaelstromHost::Program(Box::new(ProgramHost::boot(ctx, params)));
        }
        if ctx.incarnation() > 1 {
            reject_scenario(ctx, "restarts, but Maelstrom's services never lose their state");
        }
        MaelstromHost::Services(Box::default())
    }

    fn on_message(&mut self, ctx: &mut HostContext<'_>, from: NodeId, packet: Packet) {
        match self {
            MaelstromHost::Program(program) => program.on_packet(ctx, &packet),
            MaelstromHost::Services(stores) => {
                let Envelope { src, dest, body } = packet.envelope().clone();
                // Only a corrupted message can be invalid here.
                let Ok(request) = serde_json::from_str(&body) else { return };
                let body = stores.serve(&dest, &src, &request, ctx.rng()).to_string();
                ctx.send(from, Packet::ServiceReply(Envelope { src: dest, dest: src, body }));
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut HostContext<'_>, timer: HostTimer) {
        let MaelstromHost::Program(program) = self else { return };
        match timer {
            HostTimer::WakeUp => program.step(ctx),
            HostTimer::Setup => program.on_setup_timer(ctx),
            HostTimer::Init => program.continue_setup(ctx),
        }
    }

    fn on_request(&mut self, ctx: &mut HostContext<'_>, id: OpId, request: Request) {
        match self {
            MaelstromHost::Program(program) => program.on_request(ctx, id, &request),
            MaelstromHost::Services(_) => ctx.reject(id),
        }
    }

    fn on_synced(&mut self, ctx: &mut HostContext<'_>, token: SyncToken, result: DiskResult) {
        if let MaelstromHost::Program(program) = self {
            program.on_synced(ctx, token, result);
        }
    }

    fn describe_timer(timer: HostTimer) -> String {
        let name = if timer == HostTimer::WakeUp { "wake-up" } else { "setup" };
        name.to_owned()
    }
}
