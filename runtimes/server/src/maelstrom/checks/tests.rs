//! Each check passes a correct history, and fails one with a planted mistake.

use seedbed_checkers::Verdict;
use seedbed_sim::{ClientRecord, HistoryEvent, NodeId, OpId, SimTime};

use super::all;
use crate::maelstrom::replies::{CompletedStep, Reply};
use crate::maelstrom::requests::{Request, TxnStep};

/// A request of a client, and its reply. `None` stands for a definite error.
struct RequestAndReply {
    client: u32,
    request: Request,
    reply: Option<Reply>,
    is_final: bool,
}

fn ok(request: Request, reply: Reply) -> RequestAndReply {
    RequestAndReply { client: 0, request, reply: Some(reply), is_final: false }
}

fn acknowledged(request: Request) -> RequestAndReply {
    let reply = Reply::Acknowledged(request.kind().to_owned());
    ok(request, reply)
}

fn refused(request: Request) -> RequestAndReply {
    RequestAndReply { reply: None, ..acknowledged(request) }
}

fn at_the_end(request: Request, reply: Reply) -> RequestAndReply {
    RequestAndReply { is_final: true, ..ok(request, reply) }
}

/// Judges a history in which the exchanges follow each other.
fn judge(check: &str, exchanges: Vec<RequestAndReply>) -> Verdict {
    let mut records = Vec::new();
    for (number, RequestAndReply { client, request, reply, is_final }) in (1..).zip(exchanges) {
        let invocation =
            HistoryEvent::Invoke { op: request, intended: SimTime::ZERO, is_retry: false };
        for event in [invocation, reply.map_or(HistoryEvent::Fail, HistoryEvent::Ok)] {
            let time = SimTime::from_nanos(records.len() as u64);
            let op = OpId { client: NodeId::client(client), number };
            records.push(ClientRecord {
                time,
                op,
                generation: 0,
                last: is_final,
                timed_out: false,
                event,
            });
        }
    }
    (all().into_iter().find(|kind| kind.name == check).unwrap().checker)(&records)
}

/// Checks the history for a correct and for a wrong value.
#[track_caller]
fn tells_apart<T>(
    check: &str,
    [correct, wrong]: [T; 2],
    history: impl Fn(T) -> Vec<RequestAndReply>,
) {
    assert_eq!(judge(check, history(correct)), Verdict::Pass);
    let verdict = judge(check, history(wrong));
    assert!(matches!(verdict, Verdict::Fail(_)), "{verdict}");
}

#[test]
fn echoes_and_ids() {
    tells_apart("echoed", ["\"a\"", "\"b\""], |echo| {
        vec![ok(Request::Echo("a".into()), Reply::Echoed(echo.into()))]
    });
    tells_apart("unique-ids", ["2", "1"], |second| {
        ["1", second].map(|id| ok(Request::Generate, Reply::Id(id.into()))).into()
    });
}

#[test]
fn replies_and_availability() {
    tells_apart("replies-fit", ["broadcast", "add"], |kind| {
        vec![ok(Request::Broadcast(1), Reply::Acknowledged(kind.into()))]
    });
    let with_refusals = |count| {
        let refusals = (0..count).map(|value| refused(Request::Broadcast(value)));
        refusals.chain([ok(Request::Read, Reply::Members(vec![]))]).collect()
    };
    tells_apart("totally-available", [0, 1], with_refusals);
    tells_apart("each-type-succeeds", [4, 5], with_refusals);
}

#[test]
fn every_final_read_counts() {
    let history = |first_read| {
        vec![
            acknowledged(Request::Broadcast(1)),
            at_the_end(Request::Read, Reply::Members(first_read)),
            at_the_end(Request::Read, Reply::Members(vec![1])),
        ]
    };
    tells_apart("nothing-lost", [vec![1], vec![]], history);
    tells_apart("replicas-equal", [vec![1], vec![1, 2]], history);
    tells_apart("reads-sound", [vec![1], vec![1, 2]], history);
    tells_apart("final-count", [3, 0], |count| {
        vec![
            acknowledged(Request::AddDelta(3)),
            refused(Request::AddDelta(1)),
            ok(Request::Read, Reply::Count(0)),
            at_the_end(Request::Read, Reply::Count(count)),
            at_the_end(Request::Read, Reply::Count(3)),
        ]
    });
}

#[test]
fn the_errors_of_a_register_are_observations() {
    let write = || acknowledged(Request::Write { key: 0, value: 1 });
    tells_apart("linearizable", [Reply::Value(Some(1)), Reply::KeyMissing], |reply| {
        vec![write(), ok(Request::ReadKey(0), reply)]
    });
    tells_apart("linearizable", [2, 1], |from| {
        let read = ok(Request::ReadKey(0), Reply::Value(Some(1)));
        vec![write(), ok(Request::Cas { key: 0, from, to: 3 }, Reply::NotSwapped), read]
    });
    tells_apart("linearizable", [Reply::NotSwapped, Reply::KeyMissing], |reply| {
        let read = ok(Request::ReadKey(0), Reply::Value(Some(1)));
        vec![write(), read, ok(Request::Cas { key: 0, from: 2, to: 3 }, reply)]
    });
}

#[test]
fn a_write_that_gets_an_error_has_not_succeeded() {
    for check in ["each-type-succeeds", "totally-available"] {
        let replies = [Reply::Acknowledged("write".to_owned()), Reply::KeyMissing];
        tells_apart(check, replies, |reply| vec![ok(Request::Write { key: 0, value: 1 }, reply)]);
    }
}

#[test]
fn a_stale_list_is_only_serializable() {
    tells_apart("strict-serializable", [vec![1], vec![]], stale_read);
    assert_eq!(judge("serializable", stale_read(vec![])), Verdict::Pass);

    fn stale_read(values: Vec<u64>) -> Vec<RequestAndReply> {
        let append = TxnStep::Append { key: 0, value: 1 };
        let read = Reply::Txn(vec![CompletedStep::ReadList { key: 0, values }]);
        vec![
            ok(Request::Txn(vec![append]), Reply::Txn(vec![CompletedStep::Updated(append)])),
            ok(Request::Txn(vec![TxnStep::Read { key: 0 }]), read),
        ]
    }
}

#[test]
fn a_log_may_have_gaps_and_interleaved_producers_but_no_losses() {
    tells_apart("logs-consistent", [vec![(3, 2), (7, 1)], vec![(7, 1)]], |polled| {
        let send = |message, offset| ok(Request::Send { key: 0, message }, Reply::Offset(offset));
        vec![
            send(1, 7),
            RequestAndReply { client: 1, ..send(2, 3) },
            at_the_end(Request::ListCommittedOffsets(vec![0]), Reply::CommittedOffsets([].into())),
            at_the_end(Request::Poll([(0, 0)].into()), Reply::Messages([(0, polled)].into())),
        ]
    });
}
