//! Tests the checks and the script syntax of the `kv` service.

use seedbed_checkers::Verdict;
use seedbed_common::{HistoryRecord, TestableService};
use seedbed_services::kv::{Keys, Kv, KvOp, KvRet};
use seedbed_sim::{HistoryEvent, NodeId, OpId, SimTime};
use serde_json::json;

/// Builds a history from rows of (client, start, end, operation, result). `None` means `info`.
fn history(lines: Vec<(u32, u64, u64, KvOp, Option<KvRet>)>) -> Vec<HistoryRecord<Kv>> {
    let mut records = Vec::new();
    for (number, (client, from, until, op, ret)) in lines.into_iter().enumerate() {
        let record = |time, event| HistoryRecord::<Kv> {
            time: SimTime::from_nanos(time),
            op: OpId { client: NodeId::client(client), number: number as u64 + 1 },
            generation: 0,
            last: false,
            timed_out: false,
            event,
        };
        let intended = SimTime::from_nanos(from);
        records.push(record(from, HistoryEvent::Invoke { op, intended, is_retry: false }));
        let end = ret.map_or(HistoryEvent::Info, HistoryEvent::Ok);
        records.push(record(until, end));
    }
    records.sort_by_key(|record| record.time);
    records
}

fn judge(check: &str, records: &[HistoryRecord<Kv>]) -> Verdict {
    let checks = Kv::checks();
    (checks.iter().find(|kind| kind.name == check).expect("a check").checker)(records)
}

fn put(value: &str) -> KvOp {
    KvOp::Put("x".into(), value.into())
}

fn get(value: &str) -> (KvOp, Option<KvRet>) {
    (KvOp::Get("x".into()), Some(KvRet::Value(value.into())))
}

fn all(pairs: &[(&str, &str)]) -> Option<KvRet> {
    let mut keys = Keys::default();
    for (key, value) in pairs {
        keys.apply(&KvOp::Put((*key).into(), (*value).into()));
    }
    Some(KvRet::All(keys))
}

#[test]
fn a_stale_read_is_not_linearizable() {
    let story = |value| {
        let (read, found) = get(value);
        history(vec![
            (0, 0, 10, put("old"), Some(KvRet::Done)),
            (0, 20, 30, put("new"), Some(KvRet::Done)),
            (1, 40, 50, read, found),
        ])
    };
    assert_eq!(judge("linearizable", &story("new")), Verdict::Pass);
    assert!(matches!(judge("linearizable", &story("old")), Verdict::Fail(_)));
}

/// A `ReadAll` counts as a read of every key, including keys that are missing from its result.
#[test]
fn a_read_of_all_keys_counts_for_each() {
    let story = |found| {
        history(vec![(0, 0, 10, put("a"), Some(KvRet::Done)), (1, 20, 30, KvOp::ReadAll, found)])
    };
    assert_eq!(judge("linearizable", &story(all(&[("x", "a")]))), Verdict::Pass);
    assert!(matches!(judge("linearizable", &story(all(&[]))), Verdict::Fail(_)));
}

#[test]
fn a_bank_keeps_its_total() {
    let story = |found| {
        let transfer = KvOp::Transfer("a".into(), "b".into(), 5);
        history(vec![(0, 0, 10, transfer, Some(KvRet::Done)), (1, 20, 30, KvOp::ReadAll, found)])
    };
    assert_eq!(judge("bank", &story(all(&[("a", "-5"), ("b", "5")]))), Verdict::Pass);
    assert!(matches!(judge("bank", &story(all(&[("b", "5")]))), Verdict::Fail(_)));
}

#[test]
fn two_holders_of_a_lock_are_detected() {
    let swap = |old: &str, new: &str| KvOp::CompareAndSet("lock".into(), old.into(), new.into());
    let story = |second| {
        history(vec![
            (0, 0, 10, swap("", "c1-1"), Some(KvRet::Done)),
            (1, 20, 30, swap("", "c2-1"), Some(second)),
            (0, 40, 50, swap("c1-1", ""), Some(KvRet::Done)),
        ])
    };
    assert_eq!(judge("mutual-exclusion", &story(KvRet::Refused)), Verdict::Pass);
    assert!(matches!(judge("mutual-exclusion", &story(KvRet::Done)), Verdict::Fail(_)));
}

/// A put that returns `NoKey` has not acquired the lock.
#[test]
fn a_missing_lock_is_not_held() {
    let put = |token: &str, version| KvOp::PutVersioned("lock".into(), token.into(), version);
    let story = |second| {
        history(vec![
            (0, 0, 10, put("c1-1", 0), Some(KvRet::Done)),
            (1, 20, 30, put("c2-1", 3), Some(second)),
        ])
    };
    assert_eq!(judge("mutual-exclusion", &story(KvRet::NoKey)), Verdict::Pass);
    assert!(matches!(judge("mutual-exclusion", &story(KvRet::Done)), Verdict::Fail(_)));
}

#[test]
fn operations_are_read_as_scripts_write_them() {
    let op = |value| Kv::parse_op(&value);
    assert_eq!(op(json!({ "put": ["x", "1"] })), Ok(put("1")));
    assert_eq!(op(json!({ "get": "x" })), Ok(KvOp::Get("x".into())));
    assert_eq!(op(json!("read-all")), Ok(KvOp::ReadAll));
    let swap = KvOp::CompareAndSet("x".into(), "1".into(), "2".into());
    assert_eq!(op(json!({ "compare_and_set": ["x", "1", "2"] })), Ok(swap));
    assert_eq!(
        op(json!({ "transfer": ["a", "b", 5] })),
        Ok(KvOp::Transfer("a".into(), "b".into(), 5))
    );
    for wrong in [json!(5), json!({ "put": "x" }), json!({ "get": "x", "put": ["x", "1"] })] {
        assert!(op(wrong).expect_err("no operation").message.contains("write `{\"get\""));
    }
}
