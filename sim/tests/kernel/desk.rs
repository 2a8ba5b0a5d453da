//! `NodeHarness`, which calls a node's handlers without a simulation.

use std::time::Duration;

use seedbed_sim::clock::Drift;
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};
use seedbed_sim::{Answer, Context, CrashModel, LocalTime, Message, Node, NodeId, OpId, Service};
use serde::{Deserialize, Serialize};

const ME: NodeId = NodeId::host(1);
const OTHER: NodeId = NodeId::host(0);
const ID: OpId = OpId { client: NodeId::client(0), number: 1 };

struct Words;

impl Service for Words {
    const NAME: &'static str = "words";
    type Op = String;
    type Ret = u64;
    type Item = String;
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Message)]
struct Note(String);

/// A node that produces many kinds of effects.
#[derive(Serialize)]
struct SampleNode {
    boots: u64,
    role: String,
}

impl Node for SampleNode {
    type Service = Words;
    type Message = Note;
    type Timer = u8;
    type Params = u64;

    fn boot(ctx: &mut Context<'_, Self>, first: &u64) -> Self {
        ctx.set_timer(3, Duration::from_millis(*first));
        SampleNode { boots: ctx.disk().len("boots").unwrap_or(0), role: ctx.role().to_owned() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, Note(text): Note) {
        ctx.note(|| format!("got {text}"));
        ctx.deliver(text.clone());
        ctx.cancel_timer(3);
        ctx.broadcast(Note(text.clone()));
        ctx.send(from, Note(text));
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: u8) {
        ctx.reached("due");
        ctx.busy(Duration::from_millis(u64::from(timer)));
        ctx.crash();
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: String) {
        ctx.sync();
        ctx.disk().append("boots", op.as_bytes()).unwrap();
        ctx.accepted(id, 5);
        ctx.sync();
        ctx.reply(id, ctx.monotonic_clock().as_millis() as u64);
    }
}

#[test]
fn harness_returns_effects_in_program_order() {
    let mut harness = NodeHarness::<SampleNode>::new(ME, 3, 40, 0);
    let after = Duration::from_millis(40);
    assert_eq!(harness.boot(), [Effect::SetTimer { timer: 3, after }]);
    let note = || Note("hello".to_owned());
    assert_eq!(
        harness.message(OTHER, note()),
        [
            Effect::Note("got hello".to_owned()),
            Effect::Deliver("hello".to_owned()),
            Effect::CancelTimer(3),
            Effect::Broadcast(note()),
            Effect::Send { to: OTHER, message: note() },
        ]
    );
    let late = Duration::from_millis(3);
    assert_eq!(harness.timer(3), [Effect::Reached("due"), Effect::Crash, Effect::Busy(late)]);
    harness.advance(Duration::from_millis(7));
    assert_eq!(
        harness.request(ID, "x".to_owned()),
        [
            Effect::Sync { waits: false },
            Effect::Accepted { id: ID, position: 5 },
            Effect::Sync { waits: true },
            Effect::Reply { id: ID, answer: Answer::Done(7) },
        ]
    );
    assert_eq!(harness.node().boots, 0);
}

/// Synced data survives a crash. The crash model decides about the rest.
#[test]
fn harness_simulates_a_disk() {
    let mut harness = NodeHarness::<SampleNode>::new(ME, 3, 40, 0);
    harness.boot();
    harness.request(ID, "abc".to_owned());
    assert_eq!(harness.disk().durable().len("boots"), None);
    harness.complete_syncs();
    assert_eq!(harness.disk().durable().len("boots"), Some(3));
    harness.request(ID, "de".to_owned());
    assert_eq!(harness.crash(CrashModel::Strict).bytes, 2);
    harness.disk_mut().append("boots", b"!").unwrap();
    harness.boot();
    assert_eq!(harness.node().boots, 4);
    assert_eq!(
        harness.step(|node, ctx| ctx.deliver(node.boots.to_string())),
        [Effect::Deliver("4".to_owned())]
    );
}

#[test]
fn harness_supports_roles_and_clock_drift() {
    let roles = ["worker", "coordinator", "worker"];
    let mut harness = NodeHarness::<SampleNode>::with_roles(ME, &roles, 40, 0);
    harness.boot();
    assert_eq!(harness.node().role, "coordinator");
    let now = harness.now();
    harness.clocks_mut().set_rate(now, Drift::from_ppm(1_000_000), false);
    harness.advance(Duration::from_millis(5));
    harness.step(|_, ctx| {
        assert_eq!(ctx.monotonic_clock(), Duration::from_millis(10));
        assert_eq!(ctx.wall_clock(), LocalTime::from_nanos(10_000_000));
        assert_eq!(ctx.incarnation(), 1);
        assert_eq!(ctx.role_of(OTHER), "worker");
        assert_eq!(ctx.members().len(), 3);
    });
}

#[test]
fn a_reboot_differs_from_a_crash() {
    let mut harness = NodeHarness::<SampleNode>::new(ME, 3, 40, 0);
    harness.boot();
    assert_eq!(harness.step(|_, ctx| ctx.reboot()), [Effect::Reboot]);
}

#[test]
fn effects_implement_debug_and_equality() {
    let effects: [EffectOf<SampleNode>; 4] = [
        Effect::Send { to: OTHER, message: Note("a".to_owned()) },
        Effect::Sync { waits: true },
        Effect::Sync { waits: false },
        Effect::Crash,
    ];
    let text = format!("{effects:?}");
    assert_eq!(text, "[send Note(\"a\") to n1, sync, sync nothing, crash]");
    for (place, effect) in effects.iter().enumerate() {
        for (other_place, other) in effects.iter().enumerate() {
            assert_eq!(effect == other, place == other_place);
        }
    }
}

#[test]
#[should_panic(expected = "n2 is up: crash it first")]
fn harness_panics_when_booting_a_running_node() {
    let mut harness = NodeHarness::<SampleNode>::new(ME, 3, 40, 0);
    harness.boot();
    harness.boot();
}
