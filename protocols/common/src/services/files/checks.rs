//! History checks of the `files` service.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use seedbed_checkers::{Explanation, History, OperationId, Outcome, Verdict};
use seedbed_sim::OpId;

use super::workloads::{LOG, NAMES, REGIONS};
use super::{FileOp, FileRet, Files};
use crate::{HistoryRecord, translate_history};

struct TaggedOp {
    op: FileOp,
    is_final: bool,
}

impl fmt::Display for TaggedOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.op, f)
    }
}

type FileHistory = History<TaggedOp, FileRet>;

fn file_history(records: &[HistoryRecord<Files>]) -> FileHistory {
    let final_ids: BTreeSet<OpId> =
        records.iter().filter(|record| record.last).map(|record| record.op).collect();
    let ask =
        |id, op: &FileOp| Some(TaggedOp { op: op.clone(), is_final: final_ids.contains(&id) });
    translate_history(records, ask, FileRet::clone)
}

/// The successful final reads of `file`, with the bytes that they returned.
fn final_reads<'h>(
    history: &'h FileHistory,
    file: &'h str,
) -> impl Iterator<Item = (OperationId, &'h [u8])> {
    history.iter().filter_map(move |(id, it)| match (&it.op.op, &it.outcome) {
        (FileOp::Read(name, ..), Outcome::Ok(ret)) if it.op.is_final && name == file => match ret {
            FileRet::Content(content) => Some((id, content.bytes()?)),
            FileRet::NoFile => Some((id, &[][..])),
            _ => None,
        },
        _ => None,
    })
}

/// Whether the first operation succeeded before the second one was invoked.
fn is_before(history: &FileHistory, id: OperationId, later: OperationId) -> bool {
    let (it, later) = (history.operation(id), history.operation(later));
    let is_ok = matches!(it.outcome, Outcome::Ok(_));
    is_ok && it.ended_ns.is_some_and(|ended_ns| ended_ns <= later.invoked_ns)
}

fn nothing_to_judge(check: &str, what: &str) -> Verdict {
    Verdict::unknown(format!("{check}: needs {what} followed by a read"))
}

/// Checks that each acknowledged record is at the offset that its append returned.
pub(super) fn appends_kept(records: &[HistoryRecord<Files>]) -> Verdict {
    const CHECK: &str = "appends-kept";
    let history = file_history(records);
    let acknowledged = history.iter().filter_map(|(id, it)| match (&it.op.op, &it.outcome) {
        (FileOp::Append(file, record), Outcome::Ok(FileRet::At(offset))) if file == LOG => {
            Some((id, *offset as usize, record.bytes()?))
        }
        _ => None,
    });
    let acknowledged: Vec<_> = acknowledged.collect();
    let mut checked = false;
    for (read, content) in final_reads(&history, LOG) {
        for (append, offset, record) in &acknowledged {
            if !is_before(&history, *append, read) {
                continue;
            }
            checked = true;
            if content.get(*offset..offset + record.len()) != Some(record) {
                let summary =
                    format!("the final read is missing the record appended at offset {offset}");
                return Verdict::Fail(Explanation::new(CHECK, summary, &history, [*append, read]));
            }
        }
    }
    if checked { Verdict::Pass } else { nothing_to_judge(CHECK, "an append") }
}

/// Each region holds its last acknowledged write, or a write whose outcome is unknown.
pub(super) fn writes_kept(records: &[HistoryRecord<Files>]) -> Verdict {
    const CHECK: &str = "writes-kept";
    let history = file_history(records);
    let writes = history.iter().filter_map(|(id, it)| match &it.op.op {
        FileOp::Write(file, offset, content) if file == REGIONS => {
            let took_place = !matches!(it.outcome, Outcome::Fail);
            took_place.then(|| Some((id, *offset, content.bytes()?))).flatten()
        }
        _ => None,
    });
    let writes: Vec<_> = writes.collect();
    let mut checked = false;
    for (read, content) in final_reads(&history, REGIONS) {
        // For each offset: the last acknowledged write, and all contents that are still possible.
        let mut regions: BTreeMap<u64, (Option<OperationId>, Vec<&[u8]>)> = BTreeMap::new();
        for (id, offset, written) in &writes {
            let region = regions.entry(*offset).or_default();
            if is_before(&history, *id, read) {
                // Earlier writes with an unknown outcome may still take effect.
                region
                    .1
                    .retain(|other| region.0.is_none_or(|last| text_of(&history, last) != *other));
                region.0 = Some(*id);
            }
            region.1.push(written);
        }
        for (offset, (last, possible)) in &regions {
            let Some(last) = last else { continue };
            checked = true;
            let rest = content.get(*offset as usize..).unwrap_or_default();
            if !possible.iter().any(|written| rest.starts_with(written)) {
                let summary = format!("the region at offset {offset} does not hold its last write");
                return Verdict::Fail(Explanation::new(CHECK, summary, &history, [*last, read]));
            }
        }
    }
    if checked { Verdict::Pass } else { nothing_to_judge(CHECK, "a write") }
}

fn text_of(history: &FileHistory, id: OperationId) -> &[u8] {
    match &history.operation(id).op.op {
        FileOp::Write(_, _, content) => content.bytes().unwrap_or_default(),
        _ => &[],
    }
}

/// The file name that an operation removes, and the name that it creates.
fn names_of(op: &FileOp) -> (Option<&str>, Option<&str>) {
    match op {
        FileOp::Create(name) | FileOp::Snapshot(_, name) => (None, Some(name)),
        FileOp::Rename(from, to) => (Some(from), Some(to)),
        FileOp::Remove(name) => (Some(name), None),
        _ => (None, None),
    }
}

/// The final listing has exactly the files that were created and not removed. Assumes that names
/// are never reused or shared between clients.
pub(super) fn names_kept(records: &[HistoryRecord<Files>]) -> Verdict {
    const CHECK: &str = "names-kept";
    let history = file_history(records);
    let mut checked = false;
    for (read, it) in history.iter() {
        let (FileOp::List(prefix), Outcome::Ok(FileRet::Listed(files))) = (&it.op.op, &it.outcome)
        else {
            continue;
        };
        if !it.op.is_final || prefix != NAMES {
            continue;
        }
        let listed: BTreeSet<&str> = files.iter().map(|file| &*file.name).collect();
        // For each name: whether the file must exist (if known), and which operation decided that.
        let mut names: BTreeMap<&str, (Option<bool>, OperationId)> = BTreeMap::new();
        for (id, it) in history.iter() {
            if matches!(it.outcome, Outcome::Fail | Outcome::Ok(FileRet::NoFile)) {
                continue;
            }
            let is_sure = is_before(&history, id, read);
            let (gone, there) = names_of(&it.op.op);
            gone.map(|name| names.insert(name, (is_sure.then_some(false), id)));
            there.map(|name| names.insert(name, (is_sure.then_some(true), id)));
        }
        for (name, (must_be_there, id)) in &names {
            checked |= must_be_there.is_some();
            if must_be_there.is_some_and(|must| must != listed.contains(name)) {
                let is = if listed.contains(name) { "still contains" } else { "is missing" };
                let summary = format!("the final listing {is} `{name}`");
                return Verdict::Fail(Explanation::new(CHECK, summary, &history, [*id, read]));
            }
        }
        if let Some(name) = listed.iter().find(|name| !names.contains_key(**name)) {
            let summary = format!("the final listing contains `{name}`, which no client created");
            return Verdict::Fail(Explanation::new(CHECK, summary, &history, [read]));
        }
    }
    if checked { Verdict::Pass } else { nothing_to_judge(CHECK, "a file creation") }
}

/// Each line of the log that looks like a record must equal an appended record. A line looks like a
/// record if it has the right length and first byte.
pub(super) fn records_sound(records: &[HistoryRecord<Files>]) -> Verdict {
    const CHECK: &str = "records-sound";
    let history = file_history(records);
    let mut known: BTreeMap<&[u8], &[u8]> = BTreeMap::new();
    for (_, it) in history.iter() {
        if let FileOp::Append(file, record) = &it.op.op
            && let Some(record) = record.bytes().filter(|_| file == LOG)
        {
            known.insert(head(record), record);
        }
    }
    let len = known.values().next().map_or(0, |record| record.len());
    let mut checked = false;
    for (read, it) in history.iter() {
        let (FileOp::Read(file, ..), Outcome::Ok(FileRet::Content(content))) =
            (&it.op.op, &it.outcome)
        else {
            continue;
        };
        let Some(content) = content.bytes().filter(|_| file == LOG) else { continue };
        for line in content.split_inclusive(|byte| *byte == b'\n') {
            // Skip any padding or partial record that precedes this record.
            let line = &line[line.len().saturating_sub(len)..];
            if line.len() < len || line.first() != Some(&b'c') {
                continue;
            }
            checked = true;
            if known.get(head(line)) != Some(&line) {
                let text = String::from_utf8_lossy(line);
                let summary = format!("a read returned {text:?}, which no client appended");
                return Verdict::Fail(Explanation::new(CHECK, summary, &history, [read]));
            }
        }
    }
    if checked { Verdict::Pass } else { nothing_to_judge(CHECK, "an append") }
}

/// The unique prefix of a record.
fn head(line: &[u8]) -> &[u8] {
    line.split_inclusive(|byte| *byte == b';').next().unwrap_or_default()
}

/// The throughput in bytes per second, from the first invocation to the last completion.
pub(super) fn rate(
    records: &[HistoryRecord<Files>],
    bytes: impl Fn(&FileOp, &FileRet) -> u64,
) -> Option<f64> {
    let history = file_history(records);
    let (mut sum, mut first_ns, mut last_ns) = (0, u64::MAX, 0);
    for operation in history.operations().iter().filter(|it| !it.op.is_final) {
        if let Outcome::Ok(ret) = &operation.outcome {
            let moved = bytes(&operation.op.op, ret);
            if moved > 0 {
                sum += moved;
                first_ns = first_ns.min(operation.invoked_ns);
                last_ns = last_ns.max(operation.ended_ns.unwrap_or(0));
            }
        }
    }
    let span_ns = last_ns.saturating_sub(first_ns);
    (sum > 0 && span_ns > 0).then(|| sum as f64 * 1e9 / span_ns as f64)
}
