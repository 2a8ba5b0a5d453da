//! The computation of map and reduce tasks, as pure functions.

use seedbed_sim::{VecMap, codec};
use serde::{Deserialize, Serialize};

use super::jobs::{Job, MapEmitter, Record, ReduceEmitter, SideEffects};
use seedbed_common::Content;

/// A byte range of a file. One map task processes the lines that start in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Split {
    /// The name of the file.
    pub(super) file: String,
    pub(super) start: u64,
    /// The exclusive end. May be beyond the end of the file.
    pub(super) end: u64,
}

impl Split {
    /// Reading starts one byte early, to see whether the split starts a new line.
    pub(super) fn read_from(&self) -> u64 {
        self.start.saturating_sub(1)
    }

    /// Whether the text read so far reaches the end of the split's last line. The text must start
    /// at [`Split::read_from`].
    pub(super) fn is_whole(&self, text: &Content) -> bool {
        let last = self.end.saturating_sub(1).saturating_sub(self.read_from());
        text.bytes().is_none_or(|bytes| {
            bytes.get(last as usize..).is_some_and(|rest| rest.contains(&b'\n'))
        })
    }

    /// The lines that start in the split, each with its offset in the file.
    fn lines<'t>(&self, text: &'t [u8]) -> impl Iterator<Item = (u64, &'t [u8])> {
        let from = self.read_from();
        // The bytes up to the first newline belong to the previous split.
        let skipped = match self.start {
            0 => 0,
            _ => text.iter().position(|byte| *byte == b'\n').map_or(text.len(), |at| at + 1),
        };
        let end = self.end;
        let mut offset = from + skipped as u64;
        text[skipped..].split_inclusive(|byte| *byte == b'\n').map_while(move |line| {
            let begins = offset;
            offset += line.len() as u64;
            (begins < end).then(|| (begins, line.strip_suffix(b"\n").unwrap_or(line)))
        })
    }
}

/// A map task's output, partitioned by reduce task.
#[derive(Debug)]
pub(super) enum Partitions {
    /// The encoded key/value pairs of each partition.
    Pairs(Vec<Content>),
    /// Blank bytes, divided evenly. Storing only the total saves memory with thousands of tasks.
    Blank { all: u64, reduces: u64 },
}

impl Partitions {
    /// The partition for one reduce task.
    pub(super) fn of(&self, reduce: u32) -> Content {
        match self {
            Partitions::Pairs(parts) => parts[reduce as usize].clone(),
            // The first partitions get the remainder.
            Partitions::Blank { all, reduces } => {
                Content::Blank(all / reduces + u64::from(u64::from(reduce) < all % reduces))
            }
        }
    }

    /// The total size in bytes.
    pub(super) fn weight(&self) -> u64 {
        match self {
            Partitions::Pairs(parts) => parts.iter().map(Content::len).sum(),
            Partitions::Blank { all, .. } => *all,
        }
    }
}

#[derive(Debug)]
pub(super) struct MapResult {
    pub(super) parts: Partitions,
    pub(super) effects: SideEffects,
    /// The offset of the line on which the map function crashed.
    pub(super) fatal: Option<u64>,
}

/// A job's functions and parameters.
#[derive(Clone, Copy)]
pub(super) struct Computation<'a> {
    pub(super) job: &'a dyn Job,
    pub(super) argument: &'a str,
    /// The number of reduce tasks.
    pub(super) reduces: u32,
}

/// Runs the map function over a split.
pub(super) fn map(
    work: Computation<'_>,
    split: &Split,
    text: &Content,
    skipped: &[u64],
    chance: u64,
) -> MapResult {
    let mut effects = SideEffects { chance, ..SideEffects::default() };
    let Some(text) = text.bytes() else {
        let all = text.len().saturating_mul(work.job.yields()[0]) / 1000;
        let parts = Partitions::Blank { all, reduces: work.reduces.into() };
        return MapResult { parts, effects, fatal: None };
    };
    let mut pairs = Vec::new();
    let file = split.file.rsplit('/').next().unwrap_or_default();
    for (offset, line) in split.lines(text) {
        if skipped.contains(&offset) {
            continue;
        }
        let text = &*String::from_utf8_lossy(line);
        let record = Record { file, offset, text, argument: work.argument };
        work.job.map(&record, &mut MapEmitter { pairs: &mut pairs, effects: &mut effects });
        if effects.crashed {
            return MapResult {
                parts: Partitions::Pairs(Vec::new()),
                effects,
                fatal: Some(offset),
            };
        }
    }
    let mut parts = vec![Vec::new(); work.reduces as usize];
    for (key, values) in grouped(pairs) {
        let part = &mut parts[work.job.partition(&key, work.reduces) as usize];
        let refs: Vec<&str> = values.iter().map(String::as_str).collect();
        match work.job.combine(&key, &refs) {
            Some(combined) => part.push((key, combined)),
            None => part.extend(values.into_iter().map(|value| (key.clone(), value))),
        }
    }
    let parts = parts.iter().map(|part| codec::encode(part).into()).collect();
    MapResult { parts: Partitions::Pairs(parts), effects, fatal: None }
}

/// The values of each key, in order.
fn grouped(mut pairs: Vec<(String, String)>) -> VecMap<String, Vec<String>> {
    pairs.sort_unstable();
    let mut groups: VecMap<String, Vec<String>> = VecMap::new();
    for (key, value) in pairs {
        groups.entry(key).or_default().push(value);
    }
    groups
}

/// Runs the reduce function over the fetched map outputs. Their order does not affect the result.
pub(super) fn reduce(
    work: Computation<'_>,
    parts: &[Content],
    chance: u64,
) -> (Content, SideEffects) {
    let mut effects = SideEffects { chance, ..SideEffects::default() };
    if let Content::Blank(all) = Content::joined(parts) {
        return (Content::Blank(all.saturating_mul(work.job.yields()[1]) / 1000), effects);
    }
    let mut pairs = Vec::new();
    for part in parts {
        let more: Vec<(String, String)> =
            codec::decode(part.bytes().unwrap_or_default()).expect("map tasks encode valid pairs");
        pairs.extend(more);
    }
    let mut text = String::new();
    for (key, values) in grouped(pairs) {
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        work.job.reduce(
            &key,
            &values,
            &mut ReduceEmitter { text: &mut text, effects: &mut effects },
        );
    }
    (text.into_bytes().into(), effects)
}

/// Computes each reduce task's expected output sequentially. Skips lines that crash the map
/// function, and ignores pauses.
pub(super) fn sequentially(work: Computation<'_>, inputs: &[(String, Content)]) -> Vec<Content> {
    let mut pairs = Vec::new();
    let mut effects = SideEffects::default();
    for (name, text) in inputs {
        let split = Split { file: name.clone(), start: 0, end: u64::MAX };
        let file = name.rsplit('/').next().unwrap_or_default();
        for (offset, line) in split.lines(text.bytes().unwrap_or_default()) {
            let text = &*String::from_utf8_lossy(line);
            let record = Record { file, offset, text, argument: work.argument };
            work.job.map(&record, &mut MapEmitter { pairs: &mut pairs, effects: &mut effects });
        }
    }
    let mut outputs = vec![String::new(); work.reduces as usize];
    for (key, values) in grouped(pairs) {
        let text = &mut outputs[work.job.partition(&key, work.reduces) as usize];
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        work.job.reduce(&key, &values, &mut ReduceEmitter { text, effects: &mut effects });
    }
    outputs.into_iter().map(|text| text.into_bytes().into()).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::jobs::{JobSet, Standard};

    fn lines(split: &Split, file: &str) -> Vec<(u64, String)> {
        let text = &file.as_bytes()[(split.read_from() as usize).min(file.len())..];
        let line = |(offset, line): (u64, &[u8])| (offset, String::from_utf8(line.into()).unwrap());
        split.lines(text).map(line).collect()
    }

    proptest! {
        #[test]
        fn each_line_is_in_one_split(file in "([a-c]{0,5}\n?){0,9}", size in 1..12_u64) {
            let mut seen = Vec::new();
            for start in (0..file.len() as u64 + size).step_by(size as usize) {
                let split = Split { file: "f".into(), start, end: start + size };
                seen.extend(lines(&split, &file));
            }
            let whole = Split { file: "f".into(), start: 0, end: u64::MAX };
            prop_assert_eq!(seen, lines(&whole, &file));
        }

        /// The distributed result equals the sequential one, regardless of the order of map
        /// outputs.
        #[test]
        fn parts_come_to_the_same_as_the_whole(
            texts in proptest::collection::vec("([a-d ]{0,9}\n){0,6}", 1..5),
            reduces in 1..4_u32,
            turn in 0..5_usize,
        ) {
            for name in ["wc", "indexer", "sort", "links"] {
                let job = Standard::find(name).unwrap();
                let work = Computation { job: &*job, argument: "", reduces };
                let file = |(number, text): (usize, &String)| {
                    (format!("in/{number}"), Content::from(text.clone().into_bytes()))
                };
                let inputs: Vec<_> = texts.iter().enumerate().map(file).collect();
                let mut mapped: Vec<Partitions> = Vec::new();
                for (file, text) in &inputs {
                    let split = Split { file: file.clone(), start: 0, end: u64::MAX };
                    mapped.push(map(work, &split, text, &[], 0).parts);
                }
                let count = mapped.len();
                mapped.rotate_left(turn % count);
                for (part, expected) in (0..).zip(sequentially(work, &inputs)) {
                    let parts: Vec<Content> = mapped.iter().map(|it| it.of(part)).collect();
                    prop_assert_eq!(&reduce(work, &parts, 0).0, &expected, "{} {}", name, part);
                }
            }
        }
    }

    #[test]
    fn blank_input_has_a_size_and_nothing_else() {
        let job = Standard::find("sort").unwrap();
        let work = Computation { job: &*job, argument: "", reduces: 3 };
        let split = Split { file: "in/blank".into(), start: 0, end: u64::MAX };
        let parts = map(work, &split, &Content::Blank(100), &[], 0).parts;
        assert_eq!(parts.weight(), 100);
        let parts = [0, 1, 2].map(|reduce| parts.of(reduce));
        assert_eq!(parts, [Content::Blank(34), Content::Blank(33), Content::Blank(33)]);
        assert_eq!(reduce(work, &parts, 0).0, Content::Blank(100));
    }
}
