//! Tests a single GFS node against statements in the paper.

use std::time::Duration;

use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};
use seedbed_sim::{CrashModel, NodeId, OpId};

use super::message::{
    CallId, ChunkLocation, GfsMessage, Mutation, Origin, Outcome, Piece, Reply, Request,
    ServerHeartbeat,
};
use super::{Gfs, GfsParams, GfsTimer, path_of};
use seedbed_common::Content;
use seedbed_common::services::files::{FileOp, FileRet};
use seedbed_common::units::{Nanos, Size};

const MASTER: NodeId = NodeId::host(0);
const A: NodeId = NodeId::host(1);
const B: NodeId = NodeId::host(2);
const C: NodeId = NodeId::host(3);
const D: NodeId = NodeId::host(4);
const CLIENT: NodeId = NodeId::host(5);
const ROLES: [&str; 6] =
    ["master", "chunkserver", "chunkserver", "chunkserver", "chunkserver", "client"];

fn desk(me: NodeId) -> NodeHarness<Gfs> {
    let params =
        GfsParams { chunk: Size(1_000), lease: Nanos::from_secs(3), ..GfsParams::default() };
    let mut desk = NodeHarness::with_roles(me, &ROLES, params, 0);
    desk.boot();
    desk
}

impl From<Vec<u8>> for Piece {
    fn from(bytes: Vec<u8>) -> Piece {
        Piece { at: 0, of: bytes.len() as u64, content: bytes.into() }
    }
}

fn call(number: u64) -> CallId {
    CallId { host: CLIENT, number, step: 1 }
}

/// The sent messages as text, with `|` for each sync.
fn describe(effects: &[EffectOf<Gfs>]) -> Vec<String> {
    let told = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some(format!("{to}: {message:?}")),
        Effect::Sync { waits: true } => Some("|".to_owned()),
        _ => None,
    });
    told.collect()
}

fn sent(effects: Vec<EffectOf<Gfs>>) -> Vec<(NodeId, GfsMessage)> {
    let sent = effects.into_iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((to, message)),
        _ => None,
    });
    sent.collect()
}

fn beat(holds: Vec<(u64, u64, bool)>) -> GfsMessage {
    let count = holds.len() as u64;
    let at = Duration::ZERO;
    GfsMessage::Beat(Box::new(ServerHeartbeat {
        incarnation: 1,
        at,
        holds,
        all: true,
        count,
        extend: vec![],
    }))
}

/// The first chunk of a master's first file.
const CHUNK: u64 = 2;

/// A master with four chunkservers and one file.
fn master() -> NodeHarness<Gfs> {
    let mut desk = desk(MASTER);
    for host in [A, B, C, D] {
        desk.message(host, beat(Vec::new()));
    }
    let create = Request::Names(FileOp::Create("log".to_owned()));
    let told = sent(desk.message(CLIENT, GfsMessage::Ask(call(1), create)));
    assert!(
        matches!(&told[..], [(_, GfsMessage::Told(_, Reply::Done(FileRet::Done)))]),
        "{told:?}"
    );
    desk
}

/// The receivers of `Prepare`, and the version offered.
fn prepared(effects: Vec<EffectOf<Gfs>>) -> (Vec<NodeId>, u64) {
    let asked = sent(effects).into_iter().filter_map(|(to, message)| match message {
        GfsMessage::Prepare(CHUNK, version, _) => Some((to, version)),
        _ => None,
    });
    let asked: Vec<(NodeId, u64)> = asked.collect();
    let version = asked.first().map_or(0, |(_, version)| *version);
    assert!(asked.iter().all(|(_, other)| *other == version));
    (asked.into_iter().map(|(host, _)| host).collect(), version)
}

fn lease(failed: Option<u64>) -> GfsMessage {
    GfsMessage::Ask(call(2), Request::Lease("log".to_owned(), None, failed))
}

/// Grants a lease and returns the three replicas and the version.
fn with_lease(desk: &mut NodeHarness<Gfs>) -> (Vec<NodeId>, u64) {
    let (hosts, version) = prepared(desk.message(CLIENT, lease(None)));
    assert_eq!(hosts.len(), 3);
    let mut last = Vec::new();
    for host in &hosts {
        assert!(sent(last).is_empty(), "the lease waits for all replicas");
        last = desk.message(*host, GfsMessage::Prepared(CHUNK, version, true, Duration::ZERO));
    }
    // The version must be durable before the grant is sent.
    let words = describe(&last);
    assert_eq!(words[0], "|", "{words:?}");
    let grants = sent(last);
    let [(primary, GfsMessage::Grant(CHUNK, granted, _, others))] = &grants[..] else {
        panic!("{grants:?}")
    };
    assert_eq!((*primary, *granted, &others[..]), (hosts[0], version, &hosts[1..]));
    desk.message(hosts[0], GfsMessage::Granted(CHUNK, version));
    (hosts, version)
}

/// Section 3.1: "If no one has a lease, the master grants one to a replica it chooses", and 4.5:
/// "Whenever the master grants a new lease on a chunk, it increases the chunk version number".
#[test]
fn a_lease_comes_with_a_new_version() {
    let mut desk = master();
    let (_, first) = with_lease(&mut desk);
    desk.advance(Duration::from_secs(4));
    let (hosts, second) = prepared(desk.message(CLIENT, lease(None)));
    assert_eq!((hosts.len(), second), (3, first + 1));
}

/// Section 3.1: if the master loses contact with the primary, it must wait for the old lease to
/// expire before it grants a new one.
#[test]
fn a_primary_that_does_not_answer_has_its_lease_until_its_end() {
    let mut desk = master();
    let (hosts, version) = with_lease(&mut desk);
    let asked = sent(desk.message(CLIENT, lease(Some(version))));
    assert!(
        matches!(&asked[..], [(to, GfsMessage::Revoke(CHUNK, _))] if *to == hosts[0]),
        "{asked:?}"
    );
    desk.advance(Duration::from_secs(2));
    let waits = sent(desk.timer(GfsTimer::Beat));
    assert!(
        waits.iter().all(|(_, message)| !matches!(message, GfsMessage::Prepare(..))),
        "{waits:?}"
    );
    desk.advance(Duration::from_secs(1) + Duration::from_millis(60));
    for host in [A, B, C, D] {
        desk.message(host, beat(vec![(CHUNK, version, false)]));
    }
    let (_, next) = prepared(desk.timer(GfsTimer::Beat));
    assert_eq!(next, version + 1);
}

/// A restarted master does not know which leases are still held.
#[test]
fn a_restarted_master_waits_for_old_leases_to_expire() {
    let mut desk = master();
    let (hosts, version) = with_lease(&mut desk);
    desk.complete_syncs();
    desk.crash(CrashModel::default());
    desk.boot();
    for host in &hosts {
        desk.message(*host, beat(vec![(CHUNK, version, false)]));
    }
    let waits = sent(desk.message(CLIENT, lease(None)));
    assert!(waits.is_empty(), "{waits:?}");
    desk.advance(Duration::from_secs(4));
    for host in &hosts {
        desk.message(*host, beat(vec![(CHUNK, version, false)]));
    }
    let (again, next) = prepared(desk.timer(GfsTimer::Beat));
    assert_eq!(again.len(), 3);
    assert!(next > version);
}

/// Section 4.5: "the master removes stale replicas in its regular garbage collection. Before that,
/// it effectively considers a stale replica not to exist at all when it replies to client
/// requests".
#[test]
fn stale_replicas_are_neither_named_nor_kept() {
    let mut desk = master();
    let (hosts, version) = with_lease(&mut desk);
    let away = [A, B, C, D].into_iter().find(|host| !hosts.contains(host)).expect("the fourth");
    let answer = sent(desk.message(away, beat(vec![(CHUNK, version - 1, false)])));
    let [(_, GfsMessage::Discard(list))] = &answer[..] else { panic!("{answer:?}") };
    assert_eq!(list[..], [(CHUNK, version - 1)]);
    let find = GfsMessage::Ask(call(3), Request::Find("log".to_owned(), None));
    let told = sent(desk.message(CLIENT, find));
    let [(_, GfsMessage::Told(_, Reply::Place(place)))] = &told[..] else { panic!("{told:?}") };
    assert_eq!(place.holders, hosts);
}

/// Section 4.3: "The first is how far it is from its replication goal. [..] we give higher priority
/// to a chunk that has lost two replicas than to a chunk that has lost only one."
#[test]
fn the_chunk_in_danger_is_copied_first() {
    let mut desk = master();
    let mut chunks = Vec::new();
    for index in [0, 1] {
        let ask = Request::Lease("log".to_owned(), Some(index), None);
        let asked = sent(desk.message(CLIENT, GfsMessage::Ask(call(u64::from(index) + 10), ask)));
        for (host, message) in asked {
            let GfsMessage::Prepare(chunk, version, _) = message else { continue };
            desk.message(host, GfsMessage::Prepared(chunk, version, true, Duration::ZERO));
            chunks.push((chunk, version, false));
        }
    }
    chunks.dedup();
    let [one, other] = chunks[..] else { panic!("{chunks:?}") };
    desk.advance(Duration::from_secs(4));
    // The first chunk has two replicas left, and the second has one.
    desk.message(A, beat(vec![one, other]));
    desk.message(B, beat(vec![one]));
    desk.message(C, beat(Vec::new()));
    desk.message(D, beat(Vec::new()));
    let copies: Vec<u64> = sent(desk.timer(GfsTimer::Beat))
        .into_iter()
        .filter_map(|(_, message)| match message {
            GfsMessage::Clone(chunk, ..) => Some(chunk),
            _ => None,
        })
        .collect();
    assert_eq!(copies, [other.0, one.0]);
}

/// The primary of an empty chunk, with secondaries B and C and one pushed record.
fn primary(record: usize) -> NodeHarness<Gfs> {
    let mut desk = desk(A);
    desk.message(MASTER, GfsMessage::Prepare(1, 7, Some(Origin::Empty)));
    desk.message(MASTER, GfsMessage::Grant(1, 7, Duration::ZERO, vec![B, C]));
    desk.message(CLIENT, GfsMessage::Push(call(1), vec![1; record].into(), vec![B, C]));
    desk
}

fn change() -> GfsMessage {
    GfsMessage::Change(call(1), 1, 7, None)
}

fn outcome(effects: Vec<EffectOf<Gfs>>) -> Option<Outcome> {
    sent(effects).into_iter().find_map(|(_, message)| match message {
        GfsMessage::Changed(_, outcome) => Some(outcome),
        _ => None,
    })
}

/// Section 3.1, steps 4 to 7: "The secondaries all reply to the primary indicating that they have
/// completed the operation. The primary replies to the client."
#[test]
fn the_client_hears_when_every_replica_has_it() {
    let mut desk = primary(10);
    let told = describe(&desk.message(CLIENT, change()));
    assert!(told[0].starts_with("n3: Apply") && told[1].starts_with("n4: Apply"), "{told:?}");
    assert_eq!(told[2], "|", "its own copy is durable before it counts");
    assert!(told[3].starts_with("n2: Durable"), "{told:?}");
    assert_eq!(outcome(desk.message(A, GfsMessage::Durable(call(1)))), None);
    assert_eq!(outcome(desk.message(B, GfsMessage::Applied(call(1), true))), None);
    let last = desk.message(C, GfsMessage::Applied(call(1), true));
    assert_eq!(outcome(last), Some(Outcome::At(0)));
}

/// Section 3.1: "Any errors encountered at any of the replicas are reported to the client."
#[test]
fn one_replica_that_fails_is_enough() {
    let mut desk = primary(10);
    desk.message(CLIENT, change());
    let failed = desk.message(C, GfsMessage::Applied(call(1), false));
    assert_eq!(outcome(failed), Some(Outcome::Failed));
}

/// Replicas cloned after the lease ended may lack a mutation that was still pending.
#[test]
fn a_former_primary_does_not_acknowledge() {
    let mut desk = primary(10);
    desk.message(CLIENT, change());
    desk.message(MASTER, GfsMessage::Revoke(1, 7));
    desk.message(A, GfsMessage::Durable(call(1)));
    desk.message(B, GfsMessage::Applied(call(1), true));
    let last = desk.message(C, GfsMessage::Applied(call(1), true));
    assert_eq!(outcome(last), Some(Outcome::Failed));
}

/// Section 3.3: "If so, it pads the chunk to the maximum size, tells secondaries to do the same,
/// and replies to the client indicating that the operation should be retried on the next chunk."
#[test]
fn a_record_that_does_not_fit_fills_the_chunk_up() {
    let mut desk = primary(600);
    desk.message(CLIENT, change());
    let again = CallId { number: 2, ..call(1) };
    desk.message(CLIENT, GfsMessage::Push(again, vec![2; 600].into(), vec![B, C]));
    let orders = sent(desk.message(CLIENT, GfsMessage::Change(again, 1, 7, None)));
    let Some((_, GfsMessage::Apply(order))) = orders.first() else { panic!("{orders:?}") };
    assert!(order.fills);
    for host in [A, B] {
        desk.message(host, GfsMessage::Applied(again, true));
    }
    let last = desk.message(C, GfsMessage::Applied(again, true));
    assert_eq!(outcome(last), Some(Outcome::Full));
    let replica = desk.node().chunkserver().and_then(|it| it.replicas.get(&1)).expect("the chunk");
    assert_eq!(replica.extents.len(), 1_000);
}

#[test]
fn orders_of_another_version_are_refused() {
    let mut desk = primary(10);
    for (version, is_done) in [(6, false), (7, true)] {
        let number = version;
        let call = CallId { number, ..call(1) };
        desk.message(CLIENT, GfsMessage::Push(call, vec![1; 10].into(), Vec::new()));
        let order = Mutation { call, chunk: 1, version, offset: 0, serial: 1, fills: false };
        let told = sent(desk.message(B, GfsMessage::Apply(Box::new(order))));
        let [(_, GfsMessage::Applied(_, done))] = &told[..] else { panic!("{told:?}") };
        assert_eq!(*done, is_done, "version {version}");
    }
}

/// A delayed request to create a chunk can arrive while that chunk is being cloned.
#[test]
fn a_copy_is_not_mixed_with_a_new_chunk() {
    let mut desk = desk(A);
    desk.message(MASTER, GfsMessage::Clone(1, 8, B));
    let late = sent(desk.message(MASTER, GfsMessage::Prepare(1, 7, Some(Origin::Empty))));
    assert!(matches!(&late[..], [(_, GfsMessage::Prepared(1, 7, false, _))]), "{late:?}");
    let whole: Content = vec![5; 20].into();
    let told = sent(desk.message(B, GfsMessage::Copied(1, 0, Some((whole, 20)))));
    assert!(matches!(&told[..], [(_, GfsMessage::Cloned(1, 8, true))]), "{told:?}");
    let found = sent(desk.message(B, GfsMessage::Copy(1, 8, 0)));
    assert!(matches!(&found[..], [(_, GfsMessage::Copied(_, _, Some((_, 20))))]), "{found:?}");
}

/// Section 5.2: "During idle periods, chunkservers can scan and verify the contents of inactive
/// chunks."
#[test]
fn background_scans_detect_corruption() {
    let params = GfsParams { scan: Some(Nanos::from_secs(1)), ..GfsParams::default() };
    let mut desk = NodeHarness::<Gfs>::with_roles(A, &ROLES, params, 0);
    desk.boot();
    desk.message(MASTER, GfsMessage::Prepare(1, 7, Some(Origin::Empty)));
    desk.message(CLIENT, GfsMessage::Push(call(1), vec![1; 100].into(), Vec::new()));
    let order =
        Mutation { call: call(1), chunk: 1, version: 7, offset: 0, serial: 1, fills: false };
    desk.message(B, GfsMessage::Apply(Box::new(order)));
    desk.timer(GfsTimer::Scan);
    let has = |desk: &NodeHarness<Gfs>| {
        let server = desk.node().chunkserver().expect("a chunkserver");
        server.replicas.contains_key(&1)
    };
    assert!(has(&desk), "the replica is intact");
    let mut bytes = desk.disk_mut().read(&path_of(1)).expect("a file").to_vec();
    let middle = bytes.len() - 50;
    bytes[middle] ^= 1;
    desk.disk_mut().write_at(&path_of(1), 0, &bytes).expect("a write");
    desk.timer(GfsTimer::Scan);
    assert!(!has(&desk));
}

/// Section 3.2: "Once a chunkserver receives some data, it starts forwarding immediately."
#[test]
fn data_is_passed_on_while_the_rest_is_on_its_way() {
    let mut desk = desk(A);
    let pieces = Piece::all_of(&vec![1; 250].into(), Some(100));
    let mut said = Vec::new();
    for piece in pieces {
        said.push(sent(desk.message(CLIENT, GfsMessage::Push(call(1), piece, vec![B, C]))));
    }
    let passed_on = |told: &[(NodeId, GfsMessage)], at: u64| match &told[0] {
        (B, GfsMessage::Push(_, piece, rest)) => piece.at == at && rest[..] == [C],
        _ => false,
    };
    let [first, second, last] = &said[..] else { panic!("{said:?}") };
    assert!(first.len() == 1 && passed_on(first, 0), "{first:?}");
    assert!(second.len() == 1 && passed_on(second, 100), "{second:?}");
    assert!(passed_on(last, 200), "{last:?}");
    assert!(
        matches!(last[1], (CLIENT, GfsMessage::Pushed(_))),
        "acknowledged after the last piece"
    );
}

/// Section 2.6.3: "we replicate it on multiple remote machines and respond to a client operation
/// only after flushing the corresponding log record to disk both locally and remotely".
#[test]
fn shadows_hear_of_a_change_at_once() {
    let roles = ["master", "shadow", "chunkserver", "chunkserver", "chunkserver", "client"];
    let (shadow, params) = (NodeId::host(1), GfsParams::default());
    let mut desk = NodeHarness::<Gfs>::with_roles(MASTER, &roles, params, 0);
    desk.boot();
    desk.message(shadow, GfsMessage::Followed(0));
    let create = |name: &str| Request::Names(FileOp::Create(name.to_owned()));
    let first = sent(desk.message(CLIENT, GfsMessage::Ask(call(1), create("one"))));
    assert!(matches!(&first[..], [(_, GfsMessage::Log(0, _))]), "{first:?}");
    // The second change waits until the first is acknowledged.
    let second = sent(desk.message(CLIENT, GfsMessage::Ask(call(2), create("two"))));
    assert!(second.is_empty(), "{second:?}");
    let then = sent(desk.message(shadow, GfsMessage::Followed(1)));
    let answers = |told: &[(NodeId, GfsMessage)], wanted: u64| {
        told.iter().any(|(_, it)| matches!(it, GfsMessage::Told(call, _) if call.number == wanted))
    };
    assert!(answers(&then, 1) && !answers(&then, 2), "{then:?}");
    assert!(then.iter().any(|(_, it)| matches!(it, GfsMessage::Log(1, _))), "{then:?}");
    assert!(answers(&sent(desk.message(shadow, GfsMessage::Followed(2))), 2));
}

/// A client accepts a late reply to a read that it has retried. Otherwise reads from a slow disk
/// would never succeed, and each retry would lengthen the disk's queue (found by seed 6 of
/// `papers/mapreduce/sort-workers-killed`).
#[test]
fn the_late_answer_to_a_repeated_read_counts() {
    let mut desk = desk(CLIENT);
    let id = OpId { client: CLIENT, number: 1 };
    let asked = sent(desk.request(id, FileOp::Read("log".to_owned(), 0, 3)));
    let place = ChunkLocation { chunk: CHUNK, version: 1, index: 0, count: 1, holders: vec![A, B] };
    let read = |desk: &mut NodeHarness<Gfs>, asked: &[(NodeId, GfsMessage)]| {
        let [(MASTER, GfsMessage::Ask(call, _))] = asked else { panic!("{asked:?}") };
        let read = sent(desk.message(MASTER, GfsMessage::Told(*call, Reply::Place(place.clone()))));
        let [(_, GfsMessage::Read(call, ..))] = &read[..] else { panic!("{read:?}") };
        *call
    };
    let first = read(&mut desk, &asked);
    let asked_again = sent(desk.timer(GfsTimer::Operation(first.number)));
    read(&mut desk, &asked_again);
    let content: Content = b"abc".to_vec().into();
    let effects = desk.message(A, GfsMessage::Found(first, Some((content, 3))));
    let is_answer = |effect: &EffectOf<Gfs>| matches!(effect, Effect::Reply { .. });
    assert!(effects.iter().any(is_answer), "{effects:?}");
}

#[test]
fn a_shadow_is_not_the_master() {
    let roles = ["master", "shadow"];
    for host in [MASTER, A] {
        let mut desk = NodeHarness::<Gfs>::with_roles(host, &roles, GfsParams::default(), 0);
        desk.boot();
        assert_eq!(desk.node().master().is_some(), host == MASTER);
    }
}
