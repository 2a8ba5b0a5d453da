//! Hosts that count aloud: small enough to know every outcome.

use std::time::Duration;

use seedbed::protocols::{Protocol, Tolerance};
use seedbed::sim::{
    Context, Invariant, Message, Milestone, Node, NodeId, Observation, Op, OpId, Watch, ensure,
    invariant,
};
use serde::{Deserialize, Serialize};

/// One host.
#[derive(Clone, Debug, Serialize)]
pub struct Tiny {
    params: Params,
    count: u64,
}

/// The scenario's `params`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Params {
    /// One host in so many says 99, which nobody may say; 0 for none.
    pub say_99_in: u64,
    /// One host in so many panics; 0 for none.
    pub panic_in: u64,
    /// One host in so many never returns from its handler; 0 for none.
    pub hang_in: u64,
    /// Whether making the invariants panics, which happens outside any handler.
    pub panic_outside: bool,
    /// Whether checking the scenario panics.
    pub panic_in_check: bool,
}

/// A number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Message)]
pub struct Number(pub u64);

/// The only timer: say the next number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Next;

impl Node for Tiny {
    type Service = ();
    type Message = Number;
    type Timer = Next;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        ctx.set_timer(Next, Duration::from_millis(10));
        Tiny { params: params.clone(), count: 0 }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Number) {}

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Next) {
        self.count += 1;
        let mut one_in = |cases: u64| cases > 0 && ctx.rng().below(cases) == 0;
        let (says_99, panics) = (one_in(self.params.say_99_in), one_in(self.params.panic_in));
        assert!(!panics, "told to panic");
        while one_in(self.params.hang_in) {
            std::thread::sleep(Duration::from_secs(3600));
        }
        let number = if self.count == 5 && says_99 { 99 } else { self.count };
        ctx.broadcast(Number(number));
        if self.count < 5 {
            ctx.set_timer(Next, Duration::from_millis(10));
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Op<Self>) {
        match op {}
    }
}

fn no_99() -> Box<dyn Invariant<Tiny>> {
    invariant::<Tiny>("no-99", "no host says 99", Watch::LEFT, |seen, _| {
        let Observation::Left { from, message: Number(number), .. } = seen else { return Ok(()) };
        ensure(*number != 99, || format!("{from} said 99"))
    })
}

impl Protocol for Tiny {
    const NAME: &'static str = "tiny";
    const ABOUT: &'static str = "hosts that count aloud";
    const TAKES_INPUTS: bool = true;

    fn invariants(params: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        assert!(!params.panic_outside, "told to panic");
        vec![no_99()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        Vec::new()
    }

    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance {
            crashes: hosts,
            amnesia: true,
            lost_copies: hosts,
            damaged_copies: hosts,
            clocks: true,
            ..Tolerance::default()
        }
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        assert!(!params.panic_in_check, "told to panic");
        Duration::from_millis(10)
    }
}
