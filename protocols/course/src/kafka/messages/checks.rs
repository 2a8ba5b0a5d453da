//! The history checks of `messages`.

use std::fmt;

use seedbed_checkers::{History, Process, Verdict};
use seedbed_checkers_extra::{MessageOp, MessageRet, message_log};
use seedbed_common::{CheckKind, ClientCall, calls};
use seedbed_sim::{InvariantError, InvariantResult, OpId, Outcome, VecMap, violation};

use super::history::{
    Acknowledged, Calls, LatestKeys, ReadOffsets, acknowledged, fetched, final_read, lost,
    may_have_expired, offsets,
};
use super::{Messages, MessagesOp, MessagesRet, Offset, ProducerRecord};
use crate::kafka::record::Partition;

pub(super) fn all() -> Vec<CheckKind<Messages>> {
    vec![
        CheckKind::from_calls(
            "message-log",
            "polls agree on offsets, and neither skip, repeat nor invent a message",
            consistent_log,
        )
        .needing_write(is_send),
        CheckKind::from_calls(
            "producer-order",
            "the messages of one operation keep their order in each partition",
            producer_order,
        )
        .needing_write(is_send),
        CheckKind::from_calls(
            "committed-offsets",
            "a stored offset is one that a client has committed for that partition",
            committed_offsets,
        )
        .needing_write(|op| matches!(op, MessagesOp::CommitOffset(..))),
        needing_final_read(
            "nothing-lost",
            "the last `read-all` has every acknowledged message that cleaning may not remove",
            nothing_lost,
        )
        .needing_write(is_send),
        needing_final_read(
            "atomic-transactions",
            "the last `read-all` has all or none of the messages of each transaction",
            atomic_transactions,
        )
        .needing_write(is_transaction),
    ]
}

fn is_send(op: &MessagesOp) -> bool {
    matches!(op, MessagesOp::Send(_)) || is_transaction(op)
}

fn is_transaction(op: &MessagesOp) -> bool {
    matches!(op, MessagesOp::Transact(_) | MessagesOp::Abort(_))
}

/// A check whose verdict is unknown if no `read-all` has succeeded.
fn needing_final_read(
    name: &'static str,
    about: &'static str,
    check: fn(&Calls) -> InvariantResult,
) -> CheckKind<Messages> {
    let judge = CheckKind::<Messages>::from_calls(name, about, check).checker;
    CheckKind::new(name, about, move |records| match final_read(&calls(records)) {
        Some(_) => judge(records),
        None => Verdict::nothing_to_check(format!("{name}: no `read-all` succeeded")),
    })
}

/// A partition's number, as a key for the checker `message-log`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TopicPartition(u32);

/// The checker names keys by their `Debug` output.
impl fmt::Debug for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Partition::Topic(self.0))
    }
}

/// Splits each operation into single sends and polls, for the checker `message-log`.
fn consistent_log(calls: &Calls) -> InvariantResult {
    let mut history = History::new();
    // For each entry of `history`, the operation that it is a part of.
    let mut owners = Vec::<OpId>::new();
    let mut add = |call: &ClientCall<Messages>, op, outcome| {
        owners.push(call.id);
        // The parts of an operation overlap in time, so each needs a process of its own.
        let process = Process { client: owners.len() as u32, generation: 1 };
        let id = history.invoke(process, call.invoked.nanos(), op);
        match outcome {
            Outcome::Ok(ret) => history.ok(id, call.ended.nanos(), ret),
            Outcome::Fail => history.fail(id, call.ended.nanos()),
            Outcome::Info => {}
        }
    };
    let keys = LatestKeys::of(calls);
    for call in calls {
        let must_be_invisible =
            call.outcome == Outcome::Fail || matches!(call.op, MessagesOp::Abort(_));
        for (index, record) in call.op.records().iter().enumerate() {
            let outcome = match offsets(call).get(index) {
                Some(&offset) if !keys.may_be_compacted(record, Some(offset)) => {
                    Outcome::Ok(MessageRet::Offset(offset))
                }
                _ if must_be_invisible => Outcome::Fail,
                // A poll may have the message or skip it.
                _ => Outcome::Info,
            };
            add(call, MessageOp::Send(TopicPartition(record.partition), record.value), outcome);
        }
        // A poll may end early, so an empty one proves no loss. `nothing-lost` checks the end.
        for part in fetched(call).iter().filter(|part| !part.records.is_empty()) {
            let poll = MessageOp::Poll(TopicPartition(part.partition), part.from);
            add(call, poll, Outcome::Ok(MessageRet::Messages(part.records.clone())));
        }
    }

    let Verdict::Fail(found) = message_log(&history).verdict else { return Ok(()) };
    let mut error = InvariantError::new(found.summary.clone());
    for evidence in &found.operations {
        error = error.item(owners[evidence.id.index()]);
    }
    violation(error)
}

fn producer_order(calls: &Calls) -> InvariantResult {
    for call in calls {
        let mut last_offsets = VecMap::<u32, Offset>::new();
        for (record, &offset) in call.op.records().iter().zip(offsets(call)) {
            let previous = last_offsets.insert(record.partition, offset);
            if previous.is_some_and(|previous| offset <= previous) {
                let text = format!("{} overtook an earlier message of its producer", record.value);
                return violation(InvariantError::new(text).item(call.id));
            }
        }
    }
    Ok(())
}

/// The offset may be stale or missing: a late copy of a commit restores an earlier offset, and a
/// deposed coordinator answers from its own log.
fn committed_offsets(calls: &Calls) -> InvariantResult {
    for read in calls {
        let MessagesOp::CommittedOffset(partition) = read.op else { continue };
        let Some(&MessagesRet::Committed(Some(offset))) = read.ret() else { continue };
        let commit = MessagesOp::CommitOffset(partition, offset);
        if !calls.iter().any(|call| call.op == commit && call.invoked <= read.ended) {
            let partition = Partition::Topic(partition);
            let text = format!("{partition} has offset {offset}, which no client committed");
            return violation(InvariantError::new(text).item(read.id));
        }
    }
    Ok(())
}

fn nothing_lost(calls: &Calls) -> InvariantResult {
    let Some(read) = final_read(calls) else { return Ok(()) };
    let lost = lost(calls, read);
    let Some(first) = lost.first() else { return Ok(()) };
    let text = format!(
        "{} of {} acknowledged messages are lost, starting with {}; {}",
        lost.len(),
        acknowledged(calls).len(),
        first.record.value,
        describe_loss(calls, first, read)
    );
    violation(InvariantError::new(text).item(first.call.id).item(read.id))
}

/// Names the kind of a loss, so that losses with different causes get different signatures.
fn describe_loss(calls: &Calls, lost: &Acknowledged<'_>, read: &ClientCall<Messages>) -> String {
    let part = fetched(read).iter().find(|part| part.partition == lost.record.partition);
    let mut kept = part.into_iter().flat_map(|part| &part.records).map(|(offset, _)| *offset);
    let place = match lost.offset {
        None => "it never got an offset",
        Some(offset) => match kept.find(|other| *other >= offset) {
            Some(other) if other == offset => "another message has its offset",
            Some(_) => "the log has a gap there",
            None => "the log ends before it",
        },
    };
    let was_read = ReadOffsets::of(calls).get(&lost.record).is_some();
    format!("{place}, and it was {}", if was_read { "read earlier" } else { "never read" })
}

fn atomic_transactions(calls: &Calls) -> InvariantResult {
    let Some(read) = final_read(calls) else { return Ok(()) };
    let present = ReadOffsets::of(std::slice::from_ref(read));
    let is_visible = |record: &&ProducerRecord| present.get(record).is_some();

    for call in calls.iter().filter(|call| matches!(call.op, MessagesOp::Transact(_))) {
        // The read visits the partitions one by one, so it may see a part of a later transaction.
        let has_timed_out_earlier = call.outcome == Outcome::Info && call.invoked < read.invoked;
        if !call.precedes(read) && !has_timed_out_earlier {
            continue;
        }
        // Retention and compaction may remove a part of a transaction.
        let is_missing = |(index, record): &(usize, &ProducerRecord)| {
            let offset = offsets(call).get(*index).copied();
            record.key.is_none()
                && !is_visible(record)
                && !may_have_expired(call, record, offset, read)
        };
        let records = call.op.records();
        if let Some(visible) = records.iter().find(is_visible)
            && let Some((_, missing)) = records.iter().enumerate().find(is_missing)
        {
            let text = format!(
                "a transaction is torn: {} is visible, but {} is not",
                visible.value, missing.value
            );
            return violation(InvariantError::new(text).item(call.id).item(read.id));
        }
    }
    Ok(())
}
