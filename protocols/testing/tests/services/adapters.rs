//! Tests the parts from which an adapter for another crate is built.

use std::collections::BTreeMap;

use seedbed_common::parts::journal::JournalFile;
use seedbed_services::log::{AppliedLog, Command, Committed, Log, LogOp, LogRet, Proposal};
use seedbed_sim::testing::{Effect, NodeHarness};
use seedbed_sim::{Answer, Context, CrashModel, Foreign, Never, Node, NodeId, OpId};
use serde_json::json;

/// A log on one host.
#[derive(serde::Serialize)]
struct Single {
    #[serde(skip)]
    journal: JournalFile<Proposal>,
    log: AppliedLog,
}

impl Node for Single {
    type Service = Log;
    type Message = Foreign<()>;
    type Timer = Never;
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Single {
        let (journal, proposals) = JournalFile::open(&ctx.file_system(), "log").unwrap();
        let mut log = AppliedLog::default();
        log.install(ctx, proposals.into_iter().map(Some).collect());
        Single { journal, log }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Foreign<()>) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        let proposal = self.log.wait_for(id, op).unwrap();
        self.journal.append(&proposal).unwrap();
        self.journal.sync().unwrap();
        self.log.apply(ctx, Some(proposal));
    }
}

fn append(number: u64) -> Proposal {
    let id = OpId { client: NodeId::client(0), number };
    Proposal { id, command: Some(Command::Number(number)) }
}

fn with_one_entry() -> NodeHarness<Single> {
    let mut harness = NodeHarness::<Single>::new(NodeId::host(0), 1, (), 0);
    harness.boot();
    harness.request(append(1).id, LogOp::Append(Command::Number(1)));
    harness.complete_syncs();
    harness
}

#[test]
fn a_journal_keeps_its_synced_records_and_cuts_off_a_torn_one() {
    let mut harness = with_one_entry();
    harness.step(|_, ctx| {
        ctx.disk().append("log", b"torn").unwrap();
        ctx.sync();
    });
    harness.complete_syncs();
    harness.step(|node, _| node.journal.append(&append(2)).unwrap());
    harness.crash(CrashModel::Strict);
    harness.boot();
    assert_eq!(harness.node().log.entries(), [Some(append(1))]);

    let effects = harness.request(append(3).id, LogOp::Append(Command::Number(3)));
    let answer = Answer::Done(LogRet::Index(2));
    assert!(effects.contains(&Effect::Reply { id: append(3).id, answer }), "{effects:?}");
    harness.complete_syncs();
    harness.crash(CrashModel::Strict);
    harness.boot();
    assert_eq!(harness.node().log.entries(), [Some(append(1)), Some(append(3))]);
}

#[test]
fn a_snapshot_delivers_its_new_entries_and_the_first_changed_one() {
    let delivered = |index, number| {
        Effect::Deliver(Committed { index, term: 0, command: Some(Command::Number(number)) })
    };
    let install = |numbers: [u64; 2]| {
        let snapshot = numbers.map(|number| Some(append(number))).to_vec();
        with_one_entry().step(|node, ctx| node.log.install(ctx, snapshot))
    };
    assert_eq!(install([1, 2]), [delivered(2, 2)]);
    assert_eq!(install([7, 2]), [delivered(1, 7), delivered(2, 2)]);
}

#[test]
#[should_panic(expected = "a snapshot has 0 entries, but 1 were applied")]
fn a_snapshot_must_not_lack_applied_entries() {
    with_one_entry().step(|node, ctx| node.log.install(ctx, Vec::new()));
}

#[test]
fn a_foreign_state_shows_its_fields() {
    #[derive(Debug)]
    #[expect(dead_code, reason = "only `Debug` reads the fields")]
    struct Peer {
        term: u64,
        vote: Option<&'static str>,
        last: Result<bool, ()>,
        matched: BTreeMap<u8, Vec<u8>>,
    }
    let peer = Peer { term: 3, vote: Some("a, b"), last: Ok(true), matched: [(1, vec![2])].into() };
    let fields =
        json!({ "term": 3, "vote": "a, b", "last": { "Ok": true }, "matched": { "1": [2] } });
    assert_eq!(json!(Foreign(peer)), fields);
}
