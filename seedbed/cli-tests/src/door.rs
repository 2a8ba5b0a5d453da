//! A protocol whose options decide which statuses, messages and marked places a run reaches.

use seedbed::prelude::*;

/// A door, or a guest that sends it messages. A knock opens the door.
#[derive(Debug, Serialize)]
pub struct Door {
    status: &'static str,
    plan: Vec<Signal>,
}

/// The scenario's `params`.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DoorParams {
    /// The guest picks one list at random and sends its messages in order.
    plans: Vec<Vec<Signal>>,
}

/// The messages. Handling `Kick` reports a milestone that the protocol does not declare.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    Knock,
    Ring,
    Welcome,
    Kick,
}

const PAUSE: Duration = Duration::from_millis(20);

impl Node for Door {
    type Service = ();
    type Message = Signal;
    type Timer = ();
    type Params = DoorParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &DoorParams) -> Self {
        if ctx.role() == "door" {
            return Door { status: "closed", plan: Vec::new() };
        }
        ctx.set_timer((), PAUSE);
        let chosen = ctx.rng().below(params.plans.len() as u64);
        Door { status: "", plan: params.plans[chosen as usize].clone() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, signal: Signal) {
        match signal {
            Signal::Knock => {
                self.status = "open";
                ctx.send(from, Signal::Welcome);
            }
            Signal::Ring => ctx.reached("rang"),
            Signal::Kick => ctx.reached("kicked"),
            Signal::Welcome => {}
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        if !self.plan.is_empty() {
            ctx.broadcast(self.plan.remove(0));
            ctx.set_timer((), PAUSE);
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
        match op {}
    }
}

impl Protocol for Door {
    const INFO: ProtocolInfo = ProtocolInfo {
        roles: &[("door", "opens after a knock"), ("guest", "follows a plan")],
        ..ProtocolInfo::new("door", "a guest knocks and rings")
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![Milestone::reported("rang", "the bell has rung")],
            ..Properties::default()
        }
    }

    fn contract(_: &DoorParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance::of_memory(hosts),
            completion_time: PAUSE,
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        Status { name: self.status.into(), ..Status::default() }
    }
}
