//! Matches each value in a read to an append that could have written it.

use std::fmt;

use super::operations::{Ack, LogOperations, Unanswered, index_at};
use super::{DisplayEntry, Findings, LogClause};
use crate::history::OperationId;

/// A value at an index, with the earliest completed read that returned it.
pub(super) struct ObservedEntry<'a, V> {
    pub(super) value: &'a V,
    pub(super) index: u64,
    pub(super) seen_ns: u64,
    pub(super) read: OperationId,
}

/// The distinct entries of all reads, sorted by value and then by index.
pub(super) fn observed_entries<'a, V: Ord + fmt::Debug>(
    survey: &LogOperations<'a, V>,
    findings: &mut Findings<'a, V>,
) -> Vec<ObservedEntry<'a, V>> {
    // Reads nearly always agree. Merging them into one log first avoids sorting the thousands of
    // entries of every read.
    let mut log: Vec<(&'a Option<V>, u64, OperationId)> = Vec::new();
    let mut places = Vec::new();
    for read in &survey.reads {
        for (offset, entry) in read.entries.iter().enumerate() {
            match log.get_mut(offset) {
                None => log.push((entry, read.ended_ns, read.id)),
                Some((first, seen_ns, seen_by)) if *first == entry => {
                    if read.ended_ns < *seen_ns {
                        (*seen_ns, *seen_by) = (read.ended_ns, read.id);
                    }
                }
                Some((first, _, seen_by)) => {
                    findings.record(LogClause::OneIndexOneCommand, [*seen_by, read.id], || {
                        let (index, one, other) =
                            (index_at(offset), DisplayEntry(*first), DisplayEntry(entry));
                        format!("at index {index} one read has {one}, another {other}")
                    });
                    places.extend(place(offset, entry, read.ended_ns, read.id));
                }
            }
        }
    }
    for (offset, (entry, seen_ns, read)) in log.into_iter().enumerate() {
        places.extend(place(offset, entry, seen_ns, read));
    }
    places.sort_by_key(|place| (place.value, place.index, place.seen_ns));
    places.dedup_by_key(|place| (place.value, place.index));
    places
}

fn place<V>(
    offset: usize,
    entry: &Option<V>,
    seen_ns: u64,
    read: OperationId,
) -> Option<ObservedEntry<'_, V>> {
    let value = entry.as_ref()?;
    Some(ObservedEntry { value, index: index_at(offset), seen_ns, read })
}

/// An entry that was read but not acknowledged, and the earliest append that could have written it.
pub(super) struct Unacknowledged<'a, V> {
    pub(super) place: ObservedEntry<'a, V>,
    pub(super) append: OperationId,
    pub(super) invoked_ns: u64,
}

/// Matches every entry to an append. Returns the entries without an acknowledgement.
pub(super) fn check_entries<'a, V: Ord + fmt::Debug>(
    survey: &LogOperations<'a, V>,
    places: Vec<ObservedEntry<'a, V>>,
    findings: &mut Findings<'a, V>,
) -> Vec<Unacknowledged<'a, V>> {
    let mut acks: Vec<&Ack<'a, V>> = survey.acks.iter().collect();
    acks.sort_by_key(|ack| (ack.value, ack.index, ack.invoked_ns));
    let mut free = Vec::new();
    // Both lists have the same order.
    let mut later = acks.iter().peekable();
    for place in places {
        while later.next_if(|ack| (ack.value, ack.index) < (place.value, place.index)).is_some() {}
        match later.peek() {
            Some(ack) if (ack.value, ack.index) == (place.value, place.index) => {
                if place.seen_ns < ack.invoked_ns {
                    record_early_read(&place, ack.id, findings);
                }
            }
            Some(_) | None => free.push(place),
        }
    }
    let mut unacknowledged = Vec::new();
    let mut rest = free.into_iter().peekable();
    while let Some(first) = rest.next() {
        let mut group = vec![first];
        while let Some(same) = rest.next_if(|place| place.value == group[0].value) {
            group.push(same);
        }
        check_unacknowledged(survey, &acks, group, &mut unacknowledged, findings);
    }
    unacknowledged
}

/// Matches the unacknowledged entries of one value to appends with an unknown outcome.
fn check_unacknowledged<'a, V: Ord + fmt::Debug>(
    survey: &LogOperations<'a, V>,
    acks: &[&Ack<'a, V>],
    mut group: Vec<ObservedEntry<'a, V>>,
    unacknowledged: &mut Vec<Unacknowledged<'a, V>>,
    findings: &mut Findings<'a, V>,
) {
    let value = group[0].value;
    let from = survey.unknown.partition_point(|append| append.value < value);
    let to = survey.unknown.partition_point(|append| append.value <= value);
    let unknown = &survey.unknown[from..to];
    let ack = acks.get(acks.partition_point(|ack| ack.value < value));
    let ack = ack.filter(|ack| ack.value == value);
    if unknown.is_empty() && ack.is_none() {
        let failed =
            survey.failed.get(survey.failed.partition_point(|append| append.value < value));
        record_not_appended(&group[0], failed.filter(|append| append.value == value), findings);
        return;
    }
    // Each entry needs an append that was invoked before the read completed. If all entries can be
    // matched, then pairing entries and appends in time order matches them.
    group.sort_by_key(|place| place.seen_ns);
    for (position, place) in group.iter().enumerate() {
        match unknown.get(position) {
            Some(append) if place.seen_ns < append.invoked_ns => {
                record_early_read(place, append.id, findings);
            }
            Some(_) => {}
            None => {
                // Cite the acknowledgement or the read that shows the value at another index.
                let other = ack.map_or(group[0].read, |ack| ack.id);
                findings.record(LogClause::OneCommandOneIndex, [other, place.read], || {
                    let index = place.index;
                    format!(
                        "{value:?} appears more often than it was submitted; the extra copy \
                         is at index {index}"
                    )
                });
            }
        }
    }
    if let Some(append) = unknown.first() {
        unacknowledged.extend(group.into_iter().map(|place| Unacknowledged {
            place,
            append: append.id,
            invoked_ns: append.invoked_ns,
        }));
    }
}

fn record_not_appended<'a, V: fmt::Debug>(
    place: &ObservedEntry<'a, V>,
    failed: Option<&Unanswered<'a, V>>,
    findings: &mut Findings<'a, V>,
) {
    let (value, index) = (place.value, place.index);
    match failed {
        Some(append) => {
            findings.record(LogClause::FailedNeverAppears, [append.id, place.read], || {
                format!("the append of {value:?} failed, but a read has it at index {index}")
            });
        }
        None => findings.record(LogClause::OnlySubmitted, [place.read], || {
            format!("a read has {value:?} at index {index}, but no client submitted it")
        }),
    }
}

fn record_early_read<V: fmt::Debug>(
    place: &ObservedEntry<'_, V>,
    append: OperationId,
    findings: &mut Findings<'_, V>,
) {
    findings.record(LogClause::OnlySubmitted, [place.read, append], || {
        let (value, index) = (place.value, place.index);
        format!("a read had {value:?} at index {index} before it was submitted")
    });
}
