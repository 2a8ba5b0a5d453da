//! The computation of map and reduce tasks, as pure functions.

use seedbed_common::Content;
use seedbed_services::jobs::JobSpec;
use seedbed_sim::codec;
use serde::{Deserialize, Serialize};

use crate::jobs::{Job, MapEmitter, Record, ReduceEmitter, SideEffects};
use crate::message::Counters;
use crate::pairs::{Pair, PairBuffer, for_each_key};

/// A byte range of a file. One map task processes the lines that *start* in it, so every line
/// belongs to exactly one split (section 4.4).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Split {
    pub(crate) file: String,
    pub(crate) start: u64,
    /// The exclusive end, or [`Split::END_OF_FILE`].
    pub(crate) end: u64,
}

impl Split {
    pub(crate) const END_OF_FILE: u64 = u64::MAX;

    fn whole_file(file: &str) -> Split {
        Split { file: file.to_owned(), start: 0, end: Split::END_OF_FILE }
    }

    /// Reading starts one byte early, to see whether the split starts a new line.
    pub(crate) fn read_offset(&self) -> u64 {
        self.start.saturating_sub(1)
    }

    /// Whether `text` reaches the end of the split's last line. It must start at `read_offset`.
    pub(crate) fn is_covered_by(&self, text: &Content) -> bool {
        // Blank content has no lines.
        let Some(bytes) = text.bytes() else { return true };
        let last_byte = self.end.saturating_sub(1).saturating_sub(self.read_offset());
        bytes.get(last_byte as usize..).is_some_and(|rest| rest.contains(&b'\n'))
    }

    /// The split's lines, each with its offset in the file. `text` must start at `read_offset`.
    fn lines<'t>(&self, text: &'t [u8]) -> impl Iterator<Item = (u64, &'t [u8])> {
        let mut lines = text.split_inclusive(|byte| *byte == b'\n');
        let mut next_offset = self.read_offset();
        // The bytes up to the first newline belong to the previous split.
        if self.start > 0
            && let Some(foreign) = lines.next()
        {
            next_offset += foreign.len() as u64;
        }
        let end = self.end;
        lines.map_while(move |line| {
            let offset = next_offset;
            next_offset += line.len() as u64;
            (offset < end).then(|| (offset, line.strip_suffix(b"\n").unwrap_or(line)))
        })
    }
}

/// A map task's output: one partition for each reduce task.
#[derive(Debug)]
pub(crate) enum Partitions {
    /// The encoded key/value pairs of each partition.
    Pairs(Vec<Content>),
    /// Blank bytes, divided evenly. Storing only the total saves memory with thousands of tasks.
    Blank { total_len: u64, count: u64 },
}

impl Partitions {
    pub(crate) fn get(&self, reduce: u32) -> Content {
        match self {
            Partitions::Pairs(partitions) => partitions[reduce as usize].clone(),
            Partitions::Blank { total_len, count } => {
                let share = total_len / count;
                let gets_extra_byte = u64::from(reduce) < total_len % count;
                Content::Blank(if gets_extra_byte { share + 1 } else { share })
            }
        }
    }

    pub(crate) fn total_len(&self) -> u64 {
        match self {
            Partitions::Pairs(partitions) => partitions.iter().map(Content::len).sum(),
            Partitions::Blank { total_len, .. } => *total_len,
        }
    }
}

/// The job's map or reduce function has crashed.
#[derive(Debug)]
pub(crate) struct UserCrash {
    /// For the map function: the offset of the line that it was processing.
    pub(crate) line: Option<u64>,
}

/// A job's functions and parameters.
#[derive(Clone, Copy)]
pub(crate) struct Computation<'a> {
    job: &'a dyn Job,
    argument: &'a str,
    reduce_count: u32,
}

impl<'a> Computation<'a> {
    pub(crate) fn new(job: &'a dyn Job, spec: &'a JobSpec) -> Self {
        Computation { job, argument: &spec.argument, reduce_count: spec.reduces }
    }

    /// Section 3.1, step 3: passes each line of a split to the map function.
    pub(crate) fn map(
        self,
        split: &Split,
        text: &Content,
        skipped_lines: &[u64],
        seed: u64,
    ) -> Result<(Partitions, SideEffects), UserCrash> {
        let mut effects = SideEffects::with_seed(seed);
        let Some(bytes) = text.bytes() else {
            let total_len = text.len().saturating_mul(self.job.yields().map) / 1000;
            return Ok((Partitions::Blank { total_len, count: self.reduce_count.into() }, effects));
        };
        let mut pairs = PairBuffer::default();
        for (offset, line) in split.lines(bytes) {
            if skipped_lines.contains(&offset) {
                continue;
            }
            let mut emitter = MapEmitter { pairs: &mut pairs, effects: &mut effects };
            self.map_line(split, offset, line, &mut emitter);
            if effects.has_crashed {
                return Err(UserCrash { line: Some(offset) });
            }
        }
        Ok((self.partition(&pairs.pairs()), effects))
    }

    fn map_line(self, split: &Split, offset: u64, line: &[u8], emitter: &mut MapEmitter<'_>) {
        let file = split.file.rsplit('/').next().unwrap_or_default();
        let text = &*String::from_utf8_lossy(line);
        self.job.map(&Record { file, offset, text, argument: self.argument }, emitter);
    }

    /// Section 3.1, step 4: divides the pairs into R partitions. All map tasks use the same
    /// partitioning function, so all values of a key meet at one reduce task.
    fn partition(self, pairs: &[Pair<'_>]) -> Partitions {
        let mut partitions = vec![PairBuffer::default(); self.reduce_count as usize];
        for_each_key(pairs, |key, values| {
            let partition = &mut partitions[self.job.partition(key, self.reduce_count) as usize];
            // Section 4.3: a combiner merges the values before they cross the network.
            match self.job.combine(key, values) {
                Some(value) => partition.push(key, &value),
                None => {
                    for value in values {
                        partition.push(key, value);
                    }
                }
            }
        });
        let encode = |partition: &PairBuffer| codec::encode(&partition.pairs()).into();
        Partitions::Pairs(partitions.iter().map(encode).collect())
    }

    /// Section 3.1, steps 5 and 6: sorts the fetched pairs, and passes each key with all its values
    /// to the reduce function.
    pub(crate) fn reduce(
        self,
        partitions: &[Content],
        seed: u64,
    ) -> Result<(Content, SideEffects), UserCrash> {
        let mut effects = SideEffects::with_seed(seed);
        if let Content::Blank(input_len) = Content::joined(partitions) {
            let output_len = input_len.saturating_mul(self.job.yields().reduce) / 1000;
            return Ok((Content::Blank(output_len), effects));
        }
        let mut pairs = Vec::new();
        for partition in partitions {
            let bytes = partition.bytes().unwrap_or_default();
            let decoded: Vec<Pair<'_>> =
                codec::decode(bytes).expect("map tasks encode valid pairs");
            pairs.extend(decoded);
        }
        // Section 4.2: keys are processed in increasing order, so each output file is sorted.
        let mut text = String::new();
        for_each_key(&pairs, |key, values| {
            let mut emitter = ReduceEmitter { text: &mut text, effects: &mut effects };
            self.job.reduce(key, values, &mut emitter);
        });
        if effects.has_crashed {
            return Err(UserCrash { line: None });
        }
        Ok((text.into_bytes().into(), effects))
    }

    /// The expected output of each reduce task and the counters, computed without splits, combiners
    /// or failures. Ignores the crashes and pauses that the functions ask for.
    pub(crate) fn run_sequentially(self, inputs: &[(String, Content)]) -> (Vec<Content>, Counters) {
        let mut pairs = PairBuffer::default();
        let mut effects = SideEffects::default();
        for (file, text) in inputs {
            let split = Split::whole_file(file);
            // This does not use `Split::lines`, so that a mistake there shows as a difference.
            let mut offset = 0;
            for line in text.bytes().unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
                let mut emitter = MapEmitter { pairs: &mut pairs, effects: &mut effects };
                self.map_line(
                    &split,
                    offset,
                    line.strip_suffix(b"\n").unwrap_or(line),
                    &mut emitter,
                );
                offset += line.len() as u64;
            }
        }
        let mut outputs = vec![String::new(); self.reduce_count as usize];
        for_each_key(&pairs.pairs(), |key, values| {
            let text = &mut outputs[self.job.partition(key, self.reduce_count) as usize];
            let mut emitter = ReduceEmitter { text, effects: &mut effects };
            self.job.reduce(key, values, &mut emitter);
        });
        (outputs.into_iter().map(|text| text.into_bytes().into()).collect(), effects.counters)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::jobs::{JobSet, Standard};

    fn lines<'f>(split: &Split, file: &'f str) -> Vec<(u64, &'f [u8])> {
        let text = file.as_bytes().get(split.read_offset() as usize..).unwrap_or_default();
        split.lines(text).collect()
    }

    fn map_file(computation: Computation<'_>, file: &str, text: &Content) -> Partitions {
        let (partitions, _) = computation.map(&Split::whole_file(file), text, &[], 0).unwrap();
        partitions
    }

    proptest! {
        #[test]
        fn each_line_is_in_one_split(file in "([a-c]{0,5}\n?){0,9}", size in 1..12_u64) {
            let mut seen = Vec::new();
            for start in (0..file.len() as u64 + size).step_by(size as usize) {
                let split = Split { file: "f".into(), start, end: start + size };
                seen.extend(lines(&split, &file));
            }
            prop_assert_eq!(seen, lines(&Split::whole_file("f"), &file));
        }

        #[test]
        fn map_outputs_in_any_order_give_the_sequential_result(
            texts in proptest::collection::vec("([a-d ]{0,9}\n){0,6}", 1..5),
            reduce_count in 1..4_u32,
            rotation in 0..5_usize,
        ) {
            let mut inputs: Vec<(String, Content)> = Vec::new();
            for (number, text) in texts.into_iter().enumerate() {
                inputs.push((format!("in/{number}"), text.into_bytes().into()));
            }
            for name in ["wc", "indexer", "sort", "links"] {
                let job = Standard::find(name).unwrap();
                let computation = Computation { job: &*job, argument: "", reduce_count };
                let mut map_outputs: Vec<Partitions> =
                    inputs.iter().map(|(file, text)| map_file(computation, file, text)).collect();
                map_outputs.rotate_left(rotation % inputs.len());
                for (reduce, expected) in (0..).zip(computation.run_sequentially(&inputs).0) {
                    let fetched: Vec<Content> =
                        map_outputs.iter().map(|output| output.get(reduce)).collect();
                    let (output, _) = computation.reduce(&fetched, 0).unwrap();
                    prop_assert_eq!(output, expected, "{}, reduce {}", name, reduce);
                }
            }
        }
    }

    #[test]
    fn blank_input_is_divided_evenly() {
        let job = Standard::find("sort").unwrap();
        let computation = Computation { job: &*job, argument: "", reduce_count: 3 };
        let map_output = map_file(computation, "in/blank", &Content::Blank(100));
        assert_eq!(map_output.total_len(), 100);
        let partitions = [0, 1, 2].map(|reduce| map_output.get(reduce));
        assert_eq!(partitions, [Content::Blank(34), Content::Blank(33), Content::Blank(33)]);
        let (output, _) = computation.reduce(&partitions, 0).unwrap();
        assert_eq!(output, Content::Blank(100));
    }
}
