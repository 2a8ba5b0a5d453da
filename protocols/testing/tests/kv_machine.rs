//! The store's state machine executes each request once, even if the log has duplicates.

use seedbed_kv::{Machine, Request};
use seedbed_services::kv::{Keys, KvOp, KvRet};
use seedbed_sim::{NodeId, OpId};

const MINUTE: u64 = 60_000_000_000;

fn request(client: u32, number: u64, at_ns: u64, op: KvOp) -> Option<Request> {
    Some(Request { id: OpId { client: NodeId::client(client), number }, at_ns, op })
}

fn append(more: &str) -> KvOp {
    KvOp::Append("x".into(), more.into())
}

/// A state machine that has applied `requests` in order.
fn after(requests: Vec<Option<Request>>) -> Machine {
    let mut machine = Machine::default();
    for (index, request) in (1..).zip(requests) {
        machine.apply(index, request.as_ref(), MINUTE);
    }
    machine
}

fn value_of_x(machine: &Machine) -> String {
    match machine.read(&KvOp::Get("x".into())) {
        KvRet::Value(value) => value.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_repeated_request_counts_once() {
    let first = request(0, 1, 0, append("a"));
    let machine = after(vec![first.clone(), request(1, 1, 0, append("b")), None, first]);
    assert_eq!(value_of_x(&machine), "ab");
    assert_eq!(machine.applied(), 4);
}

#[test]
fn a_late_copy_of_an_earlier_request_is_skipped() {
    let first = request(0, 1, 0, append("a"));
    let second = request(0, 2, 0, append("b"));
    assert_eq!(value_of_x(&after(vec![first.clone(), second, first])), "ab");
}

/// Thesis, section 6.3: a retry gets the stored reply, not one computed from the new state.
#[test]
fn the_first_answer_is_given_again() {
    let swap = KvOp::CompareAndSet("x".into(), "".into(), "mine".into());
    let first = request(0, 1, 0, swap);
    let machine = after(vec![first.clone(), first.clone()]);
    let id = first.expect("a request").id;
    assert_eq!(machine.sessions().cached_reply(id), Some(&KvRet::Done));
}

/// Replies expire by log time, but duplicates are still detected.
#[test]
fn replies_expire_but_duplicates_are_still_detected() {
    let first = request(0, 1, 0, append("a"));
    let mut requests = vec![first.clone()];
    requests.extend((1..=130).map(|number| request(1, number, 2 * MINUTE, append("b"))));
    requests.push(first.clone());
    let machine = after(requests);
    let id = first.expect("a request").id;
    assert_eq!(machine.sessions().cached_reply(id), None);
    assert_eq!(value_of_x(&machine).matches('a').count(), 1);
}

#[test]
fn a_snapshot_round_trips() {
    let machine = after(vec![request(0, 1, 5, append("a")), request(1, 9, 7, append("b"))]);
    assert_eq!(Machine::decode(&machine.encode()), Ok(machine));
}

#[test]
fn transfers_conserve_money() {
    let transfer = |from: &str, to: &str, amount| KvOp::Transfer(from.into(), to.into(), amount);
    let machine = after(vec![
        request(0, 1, 0, transfer("a", "b", 30)),
        request(0, 2, 0, transfer("b", "c", 50)),
        request(0, 3, 0, transfer("c", "c", 7)),
    ]);
    let KvRet::All(balances) = machine.read(&KvOp::ReadAll) else { panic!("no balances") };
    let balances: Vec<String> =
        balances.iter().map(|(key, held)| format!("{key} {}", held.value)).collect();
    assert_eq!(balances, ["a -30", "b -20", "c 50"]);
}

/// An empty value is equivalent to a missing key.
#[test]
fn an_empty_value_deletes_the_key() {
    let machine = after(vec![
        request(0, 1, 0, append("a")),
        request(0, 2, 0, KvOp::CompareAndSet("x".into(), "a".into(), "".into())),
        request(0, 3, 0, KvOp::Delete("y".into())),
    ]);
    assert_eq!(machine.read(&KvOp::ReadAll), KvRet::All(Default::default()));
}

/// MIT 6.5840, lab 2 of 2025, `TestReliablePut`: a put names the version that it replaces.
#[test]
fn a_put_replaces_the_version_that_it_names() {
    let put = |value: &str, version| KvOp::PutVersioned("k".into(), value.into(), version);
    let get = |key: &str| KvOp::GetVersioned(key.into());
    let mut keys = Keys::default();
    assert_eq!(keys.apply(&put("a", 0)), KvRet::Done);
    assert_eq!(keys.apply(&get("k")), KvRet::Versioned("a".into(), 1));
    assert_eq!(keys.apply(&put("b", 0)), KvRet::Refused);
    assert_eq!(keys.apply(&KvOp::PutVersioned("y".into(), "c".into(), 1)), KvRet::NoKey);
    assert_eq!(keys.apply(&get("y")), KvRet::NoKey);
    // A versioned key survives an empty value, and every write increments its version.
    assert_eq!(keys.apply(&put("", 1)), KvRet::Done);
    assert_eq!(keys.apply(&KvOp::Append("k".into(), "z".into())), KvRet::Done);
    assert_eq!(keys.apply(&get("k")), KvRet::Versioned("z".into(), 3));
}
