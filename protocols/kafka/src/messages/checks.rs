//! The history checks and measures of `messages`.

use seedbed_checkers::scans::{MessageOp, MessageRet, message_log};
use seedbed_checkers::{History, Process, Verdict};
use seedbed_common::{Call, CheckKind, HistoryMeasure, calls};
use seedbed_sim::{InvariantError, InvariantResult, OpId, Outcome, VecMap, ensure, violation};

use super::{Fetched, Messages, MessagesOp, MessagesRet, Offset, ProducerRecord};

type Calls = [Call<Messages>];

pub(super) fn checks() -> Vec<CheckKind<Messages>> {
    let with_final_read = |name, about, check| {
        let judge = CheckKind::<Messages>::from_calls(name, about, check).judge;
        CheckKind::new(name, about, move |records| match final_read(&calls(records)) {
            Some(_) => judge(records),
            None => Verdict::unknown(format!("{name}: no `read-all` succeeded")),
        })
    };
    vec![
        CheckKind::from_calls(
            "message-log",
            "polls agree on offsets, and neither skip, repeat nor invent a message",
            consistent_log,
        ),
        CheckKind::from_calls(
            "producer-order",
            "the messages of one operation keep their order in each partition",
            producer_order,
        ),
        with_final_read(
            "nothing-lost",
            "the last `read-all` has every acknowledged message that cleaning may not remove",
            nothing_lost as fn(&Calls) -> InvariantResult,
        ),
        with_final_read(
            "atomic-transactions",
            "the last `read-all` has all or none of the messages of each transaction",
            atomic_transactions,
        ),
    ]
}

pub(super) fn measures() -> Vec<HistoryMeasure<Messages>> {
    let measure = |name, about, of: fn(&Calls) -> Option<f64>| {
        HistoryMeasure::new(name, about, move |records| of(&calls::<Messages>(records)))
    };
    vec![
        measure("lost_share", "the share of acknowledged messages that are lost", |calls| {
            let (count, lost) = (acknowledged(calls).len(), lost(calls, final_read(calls)?).len());
            (count > 0).then(|| lost as f64 / count as f64)
        }),
        measure("refused_share", "the share of sends that failed without an effect", |calls| {
            let sends = || calls.iter().filter(|call| !call.op.records().is_empty());
            let refused = sends().filter(|call| call.outcome == Outcome::Fail).count();
            sends().next().map(|_| refused as f64 / sends().count() as f64)
        }),
        measure("messages_per_second", "the rate of acknowledged messages", |calls| {
            let times: Vec<_> = acknowledged(calls).iter().map(|it| it.call.ended).collect();
            let (first, last) = (*times.iter().min()?, *times.iter().max()?);
            let count = times.iter().filter(|time| **time > first).count();
            (count > 0).then(|| count as f64 / (last - first).as_secs_f64())
        }),
        measure("redelivered", "how often the consumer group got a message again", |calls| {
            let mut deliveries = VecMap::<(u32, Offset), u32>::new();
            for call in calls.iter().filter(|call| call.op == MessagesOp::Consume) {
                for part in fetched(call) {
                    for (offset, _) in &part.records {
                        *deliveries.entry((part.partition, *offset)).or_default() += 1;
                    }
                }
            }
            deliveries.first().map(|_| deliveries.values().map(|it| f64::from(it - 1)).sum())
        }),
    ]
}

fn fetched(call: &Call<Messages>) -> &[Fetched] {
    call.ret().map_or(&[], MessagesRet::fetched)
}

fn offsets(call: &Call<Messages>) -> &[Offset] {
    if let Some(MessagesRet::Offsets(offsets)) = call.ret() { offsets } else { &[] }
}

fn final_read(calls: &Calls) -> Option<&Call<Messages>> {
    calls.iter().rfind(|call| call.op == MessagesOp::ReadAll && call.ret().is_some())
}

/// The offset of each partition and value that these operations have read.
fn positions(calls: &Calls) -> VecMap<(u32, u64), Offset> {
    let mut positions = VecMap::new();
    for part in calls.iter().flat_map(fetched) {
        positions.extend(part.records.iter().map(|(at, value)| ((part.partition, *value), *at)));
    }
    positions
}

struct Acknowledged<'a> {
    call: &'a Call<Messages>,
    record: ProducerRecord,
    offset: Option<Offset>,
}

fn acknowledged(calls: &Calls) -> Vec<Acknowledged<'_>> {
    let mut sent = Vec::new();
    for call in calls.iter().filter(|call| matches!(call.ret(), Some(MessagesRet::Offsets(_)))) {
        for (index, &record) in call.op.records().iter().enumerate() {
            sent.push(Acknowledged { call, record, offset: offsets(call).get(index).copied() });
        }
    }
    sent
}

/// Compaction may remove a message once a reader has seen a later one with the same key.
struct LatestKeys(VecMap<(u32, u32), Offset>);

impl LatestKeys {
    fn of(calls: &Calls) -> LatestKeys {
        let (mut latest, mut read) = (VecMap::new(), None);
        for record in calls.iter().flat_map(|call| call.op.records()) {
            let Some(key) = record.key else { continue };
            let read = read.get_or_insert_with(|| positions(calls));
            if let Some(&offset) = read.get(&(record.partition, record.value)) {
                let newest = latest.entry((record.partition, key)).or_insert(offset);
                *newest = offset.max(*newest);
            }
        }
        LatestKeys(latest)
    }

    fn overwrites(&self, record: &ProducerRecord, offset: Option<Offset>) -> bool {
        record.key.and_then(|key| self.0.get(&(record.partition, key))).copied() > offset
    }
}

/// Names the partition in the checker's messages.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct TopicPartition(u32);

/// Splits each operation into single sends and polls, for the checker `message-log`.
fn consistent_log(calls: &Calls) -> InvariantResult {
    let (mut history, mut owners) = (History::new(), Vec::<OpId>::new());
    let mut add = |call: &Call<Messages>, op, outcome| {
        owners.push(call.id);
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
        for (index, record) in call.op.records().iter().enumerate() {
            let outcome = match offsets(call).get(index) {
                Some(&at) if !keys.overwrites(record, Some(at)) => {
                    Outcome::Ok(MessageRet::Offset(at))
                }
                _ if call.outcome == Outcome::Fail => Outcome::Fail,
                _ if matches!(call.op, MessagesOp::Abort(_)) => Outcome::Fail,
                _ => Outcome::Info,
            };
            add(call, MessageOp::Send(TopicPartition(record.partition), record.value), outcome);
        }
        for part in fetched(call) {
            let messages = MessageRet::Messages(part.records.clone());
            add(
                call,
                MessageOp::Poll(TopicPartition(part.partition), part.from),
                Outcome::Ok(messages),
            );
        }
    }
    let Verdict::Fail(found) = message_log(&history).verdict else { return Ok(()) };
    let cited = found.operations.iter().map(|evidence| owners[evidence.id.index()]);
    violation(cited.fold(InvariantError::new(found.summary.clone()), InvariantError::item))
}

fn producer_order(calls: &Calls) -> InvariantResult {
    for call in calls {
        let mut previous = VecMap::new();
        for (record, offset) in call.op.records().iter().zip(offsets(call)) {
            ensure(previous.insert(record.partition, offset) < Some(offset), || {
                let text = format!("{} overtook an earlier message of its producer", record.value);
                InvariantError::new(text).item(call.id)
            })?;
        }
    }
    Ok(())
}

fn lost<'a>(calls: &'a Calls, read: &Call<Messages>) -> Vec<Acknowledged<'a>> {
    let (present, keys) = (positions(std::slice::from_ref(read)), LatestKeys::of(calls));
    let mut lost = acknowledged(calls);
    lost.retain(|Acknowledged { call, record, offset }| {
        let start = fetched(read).get(record.partition as usize).map_or(0, |part| part.from);
        call.precedes(read)
            && !present.contains_key(&(record.partition, record.value))
            && offset.unwrap_or(0) >= start
            && !keys.overwrites(record, *offset)
    });
    lost
}

fn nothing_lost(calls: &Calls) -> InvariantResult {
    let Some(read) = final_read(calls) else { return Ok(()) };
    let lost = lost(calls, read);
    let Some(first) = lost.first() else { return Ok(()) };
    let (count, all, value) = (lost.len(), acknowledged(calls).len(), first.record.value);
    let text = format!("{count} of {all} acknowledged messages are lost, starting with {value}");
    violation(InvariantError::new(text).item(first.call.id).item(read.id))
}

fn atomic_transactions(calls: &Calls) -> InvariantResult {
    let Some(read) = final_read(calls) else { return Ok(()) };
    let present = positions(std::slice::from_ref(read));
    let is_present = |it: &&ProducerRecord| present.contains_key(&(it.partition, it.value));
    let is_missing = |it: &&ProducerRecord| {
        let is_whole = fetched(read).get(it.partition as usize).is_some_and(|part| part.from == 0);
        is_whole && it.key.is_none() && !is_present(it)
    };
    let transactions = calls.iter().filter(|call| matches!(call.op, MessagesOp::Transact(_)));
    let has_ended = |call: &&Call<Messages>| {
        call.precedes(read) || (call.outcome == Outcome::Info && call.invoked < read.invoked)
    };
    for call in transactions.filter(has_ended) {
        let records = call.op.records();
        if let Some((seen, missing)) =
            records.iter().find(is_present).zip(records.iter().find(is_missing))
        {
            let text = format!(
                "a transaction is torn: {} is visible, but {} is not",
                seen.value, missing.value
            );
            return violation(InvariantError::new(text).item(call.id).item(read.id));
        }
    }
    Ok(())
}
