//! A minimal protocol with predictable outcomes: each host broadcasts the numbers 1 to 5.

use seedbed::contract::ClockTolerance;
use seedbed::prelude::*;
use serde::Serializer;

/// The state of one node.
#[derive(Clone, Debug, Serialize)]
pub struct Tiny {
    params: TinyParams,
    count: u64,
}

/// The scenario's `params`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TinyParams {
    /// With probability 1/N, a host sends 99 and violates `no-99`. 0 disables this.
    pub say_99_in: u64,
    /// With probability 1/N, a timer handler panics. 0 disables this.
    pub panic_in: u64,
    /// With probability 1/N, a timer handler hangs. 0 disables this.
    pub hang_in: u64,
    /// Whether to panic while creating the invariants, outside any handler.
    pub panic_outside: bool,
    /// Whether checking the scenario panics.
    pub panic_in_check: bool,
    /// Whether serializing a node's state panics.
    #[serde(serialize_with = "serialize_or_panic")]
    pub panic_in_state: bool,
    /// Whether each run prints a line, so that a test can count the runs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub announces_runs: bool,
    /// The external programs that the protocol claims to start.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<String>,
}

fn serialize_or_panic<S: Serializer>(panics: &bool, serializer: S) -> Result<S::Ok, S::Error> {
    assert!(!panics, "told to panic");
    serializer.serialize_bool(*panics)
}

/// The value that a node broadcasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Message)]
pub struct Number(pub u64);

/// The broadcast timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Next;

impl Node for Tiny {
    type Service = ();
    type Message = Number;
    type Timer = Next;
    type Params = TinyParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &TinyParams) -> Self {
        if params.announces_runs && ctx.me() == NodeId::host(0) && ctx.incarnation() == 1 {
            println!("a run begins");
        }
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
        if number == 99 {
            log::warn!(target: "tiny", "picks <{number}>");
        }
        ctx.broadcast(Number(number));
        if self.count < 5 {
            ctx.set_timer(Next, Duration::from_millis(10));
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
        match op {}
    }
}

fn no_99() -> Box<dyn Invariant<Tiny>> {
    invariant::<Tiny>("no-99", "no host says 99", Watch::SENT, |seen, _| {
        let Observation::Sent { from, message: Number(number), .. } = seen else { return Ok(()) };
        ensure(*number != 99, || format!("{from} said 99"))
    })
}

impl Protocol for Tiny {
    const INFO: ProtocolInfo = ProtocolInfo {
        takes_inputs: true,
        ..ProtocolInfo::new("tiny", "each host broadcasts the numbers 1 to 5")
    };

    fn properties(params: &TinyParams) -> Properties<Self> {
        Properties { invariants: invariants(params), ..Properties::default() }
    }

    fn contract(params: &TinyParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                amnesia: true,
                lost_copies: hosts,
                damaged_copies: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            completion_time: completion_time(params),
            ..default_contract::<Self>(hosts)
        }
    }

    fn programs(params: &TinyParams) -> Vec<String> {
        params.programs.clone()
    }
}

fn invariants(params: &TinyParams) -> Vec<Box<dyn Invariant<Tiny>>> {
    assert!(!params.panic_outside, "told to panic");
    vec![no_99()]
}

fn completion_time(params: &TinyParams) -> Duration {
    assert!(!params.panic_in_check, "told to panic");
    Duration::from_millis(10)
}
