//! A test protocol on which every fault has a predictable effect. Each host broadcasts a tick every
//! 10 ms. Host n1 keeps a sequence of numbers that clients append to.

use std::time::Duration;

use seedbed_common::{
    Backlog, BeyondTolerance, CLIENTS_FINISHED, CheckKind, Contract, HistoryRecord, NamedSelector,
    OptionsError, Properties, PropertySet, Protocol, ProtocolInfo, TestableService, Tolerance,
    WorkloadKind, WorkloadPlan, checker_history, default_contract, parse_options,
};
use seedbed_services::ordered::{Position, applied_in_order};
use seedbed_sim::{
    ClientConfig, ClientView, Context, Invariant, Message, Milestone, Next, Node, NodeId, OpId,
    Outcome, Retry, Rng, Service, Target, View, Workload, ensure, state_invariant,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The period of ticks.
pub const TICK: Duration = Duration::from_millis(10);
/// The number that the final operation adds.
const FINAL_NUMBER: u64 = 7777;

#[derive(Debug, Serialize)]
pub struct Tick {
    me: NodeId,
    ticks: u64,
    heard: u64,
    last: u64,
    params: Params,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Params {
    /// A host reaches the milestone `seasoned` when it has received this many ticks.
    seasoned: Option<u64>,
    /// A host violates `calm` when it has received this many ticks.
    calm: Option<u64>,
    /// A host panics when its timer has fired this many times.
    panics: Option<u64>,
    /// The number of tolerated crashes.
    tolerates: usize,
    /// The hosts of the core, numbered from 1.
    core: Vec<u32>,
    /// Properties that the protocol does not guarantee when too many hosts are down.
    unpromised: Vec<String>,
    /// Host n1 accepts requests but never replies.
    mute: bool,
    /// Once its timer has fired this many times, host n1 rejects all but the final additions.
    rejects: Option<u64>,
    /// A host ignores additions if its number is at least this value. Numbers start at 1.
    deaf: Option<u32>,
    /// The selector `leader` also matches the second running host.
    rival: bool,
    /// Host n3 ignores the addition at this index, but applies later ones.
    skips: Option<u64>,
    /// A host sends one more copy of each tick for every second that it has run.
    grows: bool,
    /// The host reports a backlog of this size. It shrinks with each tick, and then starts again.
    backlog: Option<u64>,
    /// The term that the host reports.
    term: Option<u64>,
    /// A host has the status `senior` once its timer has fired this many times.
    senior: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum TickMessage {
    Tick,
    Added { index: u64, number: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    Tick,
}

/// The service: a sequence of numbers.
#[derive(Debug)]
pub enum Numbers {}

#[derive(Clone, Debug, Serialize)]
pub struct Added {
    index: u64,
    number: u64,
}

impl Service for Numbers {
    const NAME: &'static str = "numbers";
    type Op = u64;
    type Ret = u64;
    type Item = Added;
    const RETRY: Retry = Retry::SameOperation;
}

impl TestableService for Numbers {
    const ABOUT: &'static str = "a sequence of numbers";

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind {
            name: "adds",
            about: "clients that add numbers",
            options: Default::default,
            build: Box::new(|options| {
                let adds: Adds = parse_options(options)?;
                let wait = Duration::from_millis(20);
                let program =
                    move |_| -> Box<dyn Workload<Numbers>> { Box::new(Adder { wait, next: 0 }) };
                Ok(WorkloadPlan::new(adds.clients, ClientConfig::default(), program))
            }),
        }]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(u64, Target)> {
        vec![(FINAL_NUMBER, Target::Leader)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind::new("few", "fewer than ten additions are answered", few),
            CheckKind::new("eventually-few", "like `few`, but repeated", few).eventual(),
        ]
    }

    /// The checks exist to fail, so a test names them.
    fn guarantees() -> Vec<&'static str> {
        Vec::new()
    }

    fn parse_op(value: &Value) -> Result<u64, OptionsError> {
        value.as_u64().ok_or_else(|| OptionsError::new("", "expected a number"))
    }

    fn committed(item: &Added) -> Option<(u64, Value)> {
        Some((item.index, item.number.into()))
    }
}

fn few(records: &[HistoryRecord<Numbers>]) -> seedbed_checkers::Verdict {
    let history = checker_history::<Numbers>(records);
    let ok = history.operations().iter().filter(|operation| operation.ended_ns.is_some()).count();
    if ok < 10 {
        return seedbed_checkers::Verdict::Pass;
    }
    seedbed_checkers::Verdict::Fail(seedbed_checkers::Explanation {
        clause: "few".to_owned(),
        summary: format!("{ok} were answered"),
        operations: Vec::new(),
    })
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Adds {
    clients: u32,
}

struct Adder {
    wait: Duration,
    next: u64,
}

impl Workload<Numbers> for Adder {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&u64, &Outcome<u64>)>,
        _: &mut Rng,
    ) -> Next<u64> {
        self.next += 1;
        match self.next % 2 {
            0 => Next::Wait(self.wait),
            _ => Next::Invoke(self.next, Target::Leader),
        }
    }
}

impl Node for Tick {
    type Service = Numbers;
    type Message = TickMessage;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        ctx.set_timer(Timer::Tick, TICK);
        let last = ctx.disk().len("numbers").unwrap_or(0);
        Tick { me: ctx.me(), ticks: 0, heard: 0, last, params: params.clone() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, message: TickMessage) {
        match message {
            TickMessage::Tick => self.heard += 1,
            TickMessage::Added { index, number } => {
                let deaf = self.params.deaf.is_some_and(|first| self.me.number() + 1 >= first);
                let skips = self.params.skips == Some(index) && self.me.number() == 2;
                if !deaf && !skips {
                    ctx.deliver(Added { index, number });
                }
            }
        }
        if self.params.seasoned.is_some_and(|heard| self.heard == heard) {
            ctx.reached("seasoned");
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, Timer::Tick: Timer) {
        self.ticks += 1;
        assert!(self.params.panics != Some(self.ticks), "tick {} is too many", self.ticks);
        let copies = if self.params.grows { 1 + self.ticks / 100 } else { 1 };
        for _ in 0..copies {
            ctx.broadcast(TickMessage::Tick);
        }
        ctx.set_timer(Timer::Tick, TICK);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, number: u64) {
        if self.me != NodeId::host(0) {
            return ctx.try_elsewhere(id, Some(NodeId::host(0)));
        }
        if number != FINAL_NUMBER && self.params.rejects.is_some_and(|ticks| self.ticks >= ticks) {
            return ctx.reject(id);
        }
        self.last += 1;
        let index = self.last;
        ctx.accepted(id, index);
        // One byte per number, so the file length gives the count after a restart.
        let _ = ctx.disk().append("numbers", &[0]);
        ctx.sync();
        ctx.deliver(Added { index, number });
        ctx.broadcast(TickMessage::Added { index, number });
        if !self.params.mute {
            ctx.reply(id, index);
        }
    }
}

/// Every host receives fewer than `ticks` ticks.
fn calm(ticks: u64) -> Box<dyn Invariant<Tick>> {
    state_invariant::<Tick>("calm", "no host hears more than `calm` ticks", move |host, node, _| {
        ensure(node.heard < ticks, || format!("{host} has heard {} ticks", node.heard))
    })
}

impl Protocol for Tick {
    const INFO: ProtocolInfo = ProtocolInfo::new("tick", "hosts that tick");

    fn properties(params: &Params) -> Properties<Self> {
        Properties {
            invariants: invariants(params),
            milestones: milestones(),
            selectors: selectors(),
            ..Properties::default()
        }
    }

    fn contract(params: &Params, hosts: usize) -> Contract {
        let mut unpromised = vec!["calm", CLIENTS_FINISHED];
        unpromised.retain(|name| params.unpromised.iter().any(|own| own == name));
        Contract {
            tolerance: Tolerance { crashes: params.tolerates, ..Tolerance::default() },
            beyond_tolerance: BeyondTolerance {
                crashes: PropertySet::AllBut(unpromised),
                ..BeyondTolerance::default()
            },
            completion_time: Duration::from_secs(2),
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> seedbed_interface::Status {
        let is_senior = self.params.senior.is_some_and(|ticks| self.ticks >= ticks);
        let name = if is_senior { "senior" } else { "" }.into();
        seedbed_interface::Status { name, epoch: self.params.term, ..Default::default() }
    }

    fn liveness_core(params: &Params, _: &[(NodeId, &str)], _: &mut Rng) -> Option<Vec<NodeId>> {
        Some(params.core.iter().map(|number| NodeId::host(number - 1)).collect())
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        let backlogs = world.nodes().filter_map(|(host, node)| {
            let size = node.params.backlog?;
            Some(Backlog {
                name: format!("the work of {host}"),
                remaining: size - node.ticks % size,
            })
        });
        backlogs.collect()
    }
}

fn invariants(params: &Params) -> Vec<Box<dyn Invariant<Tick>>> {
    let mut all = vec![calm(params.calm.unwrap_or(u64::MAX))];
    // Other tests lose additions, which `tick` does not resend.
    if params.skips.is_some() {
        all.push(applied_in_order(|added: &Added| Position::Operation(added.index)));
    }
    all
}

fn milestones() -> Vec<Milestone<Tick>> {
    vec![
        Milestone::reported("seasoned", "a host has received `seasoned` ticks"),
        Milestone::anywhere("heard", "a host has heard a tick", |_, _, node: &Tick| node.heard > 0),
        Milestone::anywhere("never", "cannot happen", |_, _, _| false),
        Milestone::each_host("heard-ten", "the host has heard ten", |_, _, node: &Tick| {
            node.heard >= 10
        }),
    ]
}

fn selectors() -> Vec<NamedSelector<Tick>> {
    vec![
        NamedSelector::new("leader", "the first host that is up", |world: &View<'_, Tick>| {
            let rival = world.nodes().any(|(_, node)| node.params.rival);
            let up = world.nodes().map(|(host, _)| host);
            up.take(if rival { 2 } else { 1 }).collect()
        }),
        NamedSelector::new("seasoned", "hosts that have heard enough", |world: &View<'_, Tick>| {
            let seasoned = |node: &Tick| node.params.seasoned.is_some_and(|n| node.heard >= n);
            world.nodes().filter(|(_, node)| seasoned(node)).map(|(host, _)| host).collect()
        }),
    ]
}
