//! The facts that the checks and measures read from a history of operations.

use std::time::Duration;

use seedbed_common::ClientCall;
use seedbed_sim::VecMap;

use super::{Fetched, Messages, MessagesOp, MessagesRet, Offset, ProducerRecord};

/// Healthy clocks drift by up to 500 ppm, so two of them disagree on an age by one part in 1,000.
const CLOCK_ERROR_DIVISOR: u32 = 1000;

pub(super) type Calls = [ClientCall<Messages>];

/// The parts of partitions that an operation has read.
pub(super) fn fetched(call: &ClientCall<Messages>) -> &[Fetched] {
    call.ret().map_or(&[], MessagesRet::fetched)
}

/// The offsets that an operation has got for its messages. There are none with `acks: 0`.
pub(super) fn offsets(call: &ClientCall<Messages>) -> &[Offset] {
    match call.ret() {
        Some(MessagesRet::Offsets(offsets)) => offsets,
        _ => &[],
    }
}

/// The last `read-all` that has succeeded.
pub(super) fn final_read(calls: &Calls) -> Option<&ClientCall<Messages>> {
    calls.iter().rfind(|call| call.op == MessagesOp::ReadAll && call.ret().is_some())
}

/// The offsets at which reads have found messages, by partition and value.
pub(super) struct ReadOffsets(VecMap<(u32, u64), Offset>);

impl ReadOffsets {
    pub fn of(calls: &Calls) -> ReadOffsets {
        let mut found = VecMap::new();
        for part in calls.iter().flat_map(fetched) {
            for &(offset, value) in &part.records {
                found.insert((part.partition, value), offset);
            }
        }
        ReadOffsets(found)
    }

    pub fn get(&self, record: &ProducerRecord) -> Option<Offset> {
        self.0.get(&(record.partition, record.value)).copied()
    }
}

/// The highest offset at which reads have found a key, by partition and key.
pub(super) struct LatestKeys(VecMap<(u32, u32), Offset>);

impl LatestKeys {
    pub fn of(calls: &Calls) -> LatestKeys {
        let mut latest = VecMap::new();
        // Most histories have no keys, and do not need this index.
        let mut read = None;
        for record in calls.iter().flat_map(|call| call.op.records()) {
            let Some(key) = record.key else { continue };
            let read = read.get_or_insert_with(|| ReadOffsets::of(calls));
            if let Some(offset) = read.get(record) {
                let highest = latest.entry((record.partition, key)).or_insert(offset);
                *highest = offset.max(*highest);
            }
        }
        LatestKeys(latest)
    }

    /// Whether compaction may remove the message, because a read has found a later one with the
    /// same key. If the message's offset is unknown, any message with that key may be later.
    pub fn may_be_compacted(&self, record: &ProducerRecord, offset: Option<Offset>) -> bool {
        let Some(key) = record.key else { return false };
        let Some(&latest) = self.0.get(&(record.partition, key)) else { return false };
        offset.is_none_or(|offset| offset < latest)
    }
}

/// A message whose operation has succeeded.
pub(super) struct Acknowledged<'a> {
    pub call: &'a ClientCall<Messages>,
    pub record: ProducerRecord,
    pub offset: Option<Offset>,
}

pub(super) fn acknowledged(calls: &Calls) -> Vec<Acknowledged<'_>> {
    let mut messages = Vec::new();
    for call in calls {
        let Some(MessagesRet::Offsets(offsets)) = call.ret() else { continue };
        for (index, &record) in call.op.records().iter().enumerate() {
            messages.push(Acknowledged { call, record, offset: offsets.get(index).copied() });
        }
    }
    messages
}

/// Whether retention may have removed a message of `send` before `read`. The log must start after
/// the message, and the message must be old enough in real time, whatever a broker's clock shows.
pub(super) fn may_have_expired(
    send: &ClientCall<Messages>,
    record: &ProducerRecord,
    offset: Option<Offset>,
    read: &ClientCall<Messages>,
) -> bool {
    let Some(part) = fetched(read).get(record.partition as usize) else { return false };
    let age = Duration::from_nanos(read.ended.nanos().saturating_sub(send.invoked.nanos()));
    let is_old = part.retention.is_none_or(|limit| age >= limit - limit / CLOCK_ERROR_DIVISOR);
    offset.unwrap_or(0) < part.from && is_old
}

/// The messages that were acknowledged before `read`, and that it lacks without a valid reason.
pub(super) fn lost<'a>(calls: &'a Calls, read: &ClientCall<Messages>) -> Vec<Acknowledged<'a>> {
    let present = ReadOffsets::of(std::slice::from_ref(read));
    let keys = LatestKeys::of(calls);
    let mut lost = acknowledged(calls);
    lost.retain(|Acknowledged { call, record, offset }| {
        let is_missing = call.precedes(read) && present.get(record).is_none();
        is_missing
            && !may_have_expired(call, record, *offset, read)
            && !keys.may_be_compacted(record, *offset)
    });
    lost
}
