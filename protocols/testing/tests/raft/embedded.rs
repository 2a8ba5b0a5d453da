//! Tests that Raft's invariants, milestones, selectors and bugs also work inside another protocol.

use std::time::Duration;

use seedbed_common::Protocol;
use seedbed_raft::{Bug, Message, Raft, RaftParams, Timer};
use seedbed_services::log::{Command, Log, LogOp, LogRet};
use seedbed_sim::control::{Config, KernelFault, Simulation};
use seedbed_sim::{
    Answer, Context, CrashModel, Embedded, EmbeddedOutput, Embeds, Node, NodeId, Op, OpId, lift,
};
use serde::{Deserialize, Serialize};

/// A minimal wrapper around a Raft node.
#[derive(Debug, Serialize)]
struct Wrapper {
    raft: Embedded<Raft>,
}

#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
struct Wrapped(#[message(embedded = "raft")] Message);

impl Embeds<Raft> for Wrapper {
    fn message(message: Message) -> Wrapped {
        Wrapped(message)
    }

    fn timer(timer: Timer) -> Timer {
        timer
    }

    fn inner(message: &Wrapped) -> Option<&Message> {
        Some(&message.0)
    }
}

fn pass_on(ctx: &mut Context<'_, Wrapper>, outputs: Vec<EmbeddedOutput<Raft>>) {
    for event in outputs {
        match event {
            EmbeddedOutput::Delivered(item) => ctx.deliver(item),
            EmbeddedOutput::Replied(id, answer) => ctx.answer(id, answer),
            EmbeddedOutput::Accepted(id, position) => ctx.accepted(id, position),
        }
    }
}

impl Node for Wrapper {
    type Service = Log;
    type Message = Wrapped;
    type Timer = Timer;
    type Params = RaftParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &RaftParams) -> Self {
        let (raft, outputs) = Embedded::boot(ctx, "raft", params);
        pass_on(ctx, outputs);
        Wrapper { raft }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Wrapped) {
        let handle = |raft: &mut Raft, ctx: &mut Context<'_, Raft>| {
            raft.on_message(ctx, from, message.0);
        };
        let ((), outputs) = self.raft.run(ctx, handle);
        pass_on(ctx, outputs);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        let ((), outputs) = self.raft.run(ctx, |raft, ctx| raft.on_timer(ctx, timer));
        pass_on(ctx, outputs);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op<Self>) {
        let ((), outputs) = self.raft.run(ctx, |raft, ctx| raft.on_request(ctx, id, op));
        pass_on(ctx, outputs);
    }
}

fn inner(wrapper: &Wrapper) -> &Raft {
    &wrapper.raft
}

fn cluster(params: RaftParams) -> Simulation<Wrapper> {
    let mut sim = Simulation::new(Config::new(3, 3), params.clone());
    let lifted = Raft::properties(&params)
        .invariants
        .into_iter()
        .map(|invariant| lift(invariant, "raft", inner));
    sim.set_invariants(lifted.collect());
    sim.set_milestones(
        Raft::properties(&RaftParams::default())
            .milestones
            .into_iter()
            .map(|milestone| milestone.lift("raft", inner))
            .collect(),
    );
    sim
}

fn leader(sim: &Simulation<Wrapper>) -> Option<NodeId> {
    let selector = Raft::properties(&RaftParams::default()).selectors.remove(0).lift("raft", inner);
    selector.resolve(&sim.view()).first().copied()
}

fn run_for(sim: &mut Simulation<Wrapper>, milliseconds: u64) {
    let until = sim.now().saturating_add(Duration::from_millis(milliseconds));
    sim.run(until);
}

#[test]
fn an_embedded_raft_elects_commits_and_recovers() {
    let mut sim = cluster(RaftParams::default());
    run_for(&mut sim, 2000);
    let first = leader(&sim).expect("a leader");
    let submitted =
        sim.submit(first, LogOp::Append(Command::Number(7))).expect("a leader that is up");
    run_for(&mut sim, 300);
    // The leader's no-op comes first.
    let submission = sim.submission(submitted);
    assert_eq!(submission.accepted, Some(2));
    assert_eq!(submission.answer, Some(Answer::Done(LogRet::Index(2))));
    let hold = sim.inject(KernelFault::Crash(first, Some(CrashModel::Reorder))).expect("it was up");
    run_for(&mut sim, 2000);
    let second = leader(&sim).expect("another leader");
    assert_ne!(first, second);
    sim.release(hold);
    run_for(&mut sim, 1000);
    assert_eq!(sim.view().node(first).map(|wrapper| wrapper.raft.commit()), Some(3));
    let reached = sim.milestones().times().filter(|times| times.first.is_some());
    let reached: Vec<_> = reached.map(|times| times.name).collect();
    assert!(reached.contains(&"leader-elected") && reached.contains(&"commit-after-restart"));
    assert_eq!(sim.violations(), []);
}

/// Inside another protocol, Raft's invariants still see Raft's messages, disk and deliveries.
#[test]
fn bugs_of_an_embedded_raft_are_caught() {
    for (bug, property) in
        [(Bug::AckBeforeSync, "persist-before-send"), (Bug::CommitByHalf, "electable")]
    {
        let mut sim = cluster(RaftParams { bug: Some(bug), ..RaftParams::default() });
        run_for(&mut sim, 2000);
        let found = sim.violations().first().map(|violation| violation.property.as_str());
        assert_eq!(found, Some(property));
    }
}
