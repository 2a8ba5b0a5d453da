//! The computation of map and reduce tasks, as pure functions.

use std::borrow::Cow;
use std::ops::Range;

use seedbed_common::Content;
use seedbed_services::jobs::JobSpec;
use seedbed_sim::codec;
use serde::{Deserialize, Serialize};

use crate::jobs::{Job, MapEmitter, Record, ReduceEmitter, SideEffects};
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
    pub(crate) fn lines<'t>(&self, text: &'t [u8]) -> impl Iterator<Item = (u64, &'t [u8])> {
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Partitions {
    /// The encoded key/value pairs of each partition.
    Pairs(Vec<Content>),
    /// A range of the blank bytes that the whole input file yields. They are dealt to the `count`
    /// partitions in turn, so the job's output does not depend on how the file is split.
    Blank { range: Range<u64>, count: u64 },
}

impl Partitions {
    pub(crate) fn get(&self, reduce: u32) -> Content {
        match self {
            Partitions::Pairs(partitions) => partitions[reduce as usize].clone(),
            Partitions::Blank { range, count } => {
                let share_of_first = |len: u64| len.saturating_sub(reduce.into()).div_ceil(*count);
                Content::Blank(share_of_first(range.end) - share_of_first(range.start))
            }
        }
    }

    pub(crate) fn total_len(&self) -> u64 {
        match self {
            Partitions::Pairs(partitions) => partitions.iter().map(Content::len).sum(),
            Partitions::Blank { range, .. } => range.end - range.start,
        }
    }
}

/// The reason why a task has no output.
#[derive(Debug)]
pub(crate) enum TaskError {
    /// The function has crashed. A map function was processing the line at this offset.
    Crash { line: Option<u64> },
    /// The user's command cannot be used. The text says why.
    Command(String),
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
    ) -> Result<(Partitions, SideEffects), TaskError> {
        let mut effects = SideEffects::with_seed(seed);
        let Some(bytes) = text.bytes() else {
            // The text may reach beyond the split on both sides. Those bytes belong to other tasks.
            let end = split.end.min(split.read_offset() + text.len());
            let start = split.start.min(end);
            let per_thousand = self.job.yields().map;
            let range = blank_yield(start, per_thousand)..blank_yield(end, per_thousand);
            return Ok((Partitions::Blank { range, count: self.reduce_count.into() }, effects));
        };
        let mut pairs = PairBuffer::default();
        for (offset, line) in split.lines(bytes) {
            if skipped_lines.contains(&offset) {
                continue;
            }
            effects.record_progress();
            let mut emitter = MapEmitter { pairs: &mut pairs, effects: &mut effects };
            self.map_line(split, offset, line, &mut emitter);
            if effects.has_crashed {
                return Err(TaskError::Crash { line: Some(offset) });
            }
        }
        Ok((self.partition(&pairs.pairs()), effects))
    }

    fn map_line(self, split: &Split, offset: u64, line: &[u8], emitter: &mut MapEmitter<'_>) {
        let file = split.file.rsplit('/').next().unwrap_or_default();
        // Nearly all lines are valid, and the strict check is several times faster.
        let text = &*str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Cow::from);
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
    ) -> Result<(Content, SideEffects), TaskError> {
        let mut effects = SideEffects::with_seed(seed);
        let mut pairs = Vec::new();
        for bytes in partitions.iter().filter_map(Content::bytes) {
            let decoded: Vec<Pair<'_>> =
                codec::decode(bytes).expect("map tasks encode valid pairs");
            pairs.extend(decoded);
        }
        // Section 4.2: keys are processed in increasing order, so each output file is sorted.
        let mut text = String::new();
        for_each_key(&pairs, |key, values| {
            effects.record_progress();
            let mut emitter = ReduceEmitter { text: &mut text, effects: &mut effects };
            self.job.reduce(key, values, &mut emitter);
        });
        if effects.has_crashed {
            return Err(TaskError::Crash { line: None });
        }
        let blank_len = partitions.iter().map(Content::weight).sum();
        Ok((self.output_file(text, blank_len), effects))
    }

    /// The output of a reduce task that has also fetched `blank_len` blank bytes. A file cannot be
    /// partly blank, so only its size remains if these yield anything.
    fn output_file(self, text: String, blank_len: u64) -> Content {
        match blank_yield(blank_len, self.job.yields().reduce) {
            0 => text.into_bytes().into(),
            yielded => Content::Blank(yielded + text.len() as u64),
        }
    }

    /// The expected output of each reduce task and the counters, computed without splits, combiners
    /// or failures. Ignores the crashes and pauses that the functions ask for.
    pub(crate) fn run_sequentially(
        self,
        inputs: &[(String, Content)],
    ) -> (Vec<Content>, SideEffects) {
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
        let file = |(reduce, text)| self.output_file(text, self.blank_share(inputs, reduce));
        ((0..).zip(outputs).map(file).collect(), effects)
    }

    /// The blank bytes that one reduce task gets from these whole files.
    fn blank_share(self, inputs: &[(String, Content)], reduce: u64) -> u64 {
        let per_thousand = self.job.yields().map;
        let mapped = inputs.iter().map(|(_, input)| blank_yield(input.weight(), per_thousand));
        mapped.map(|len| len.saturating_sub(reduce).div_ceil(self.reduce_count.into())).sum()
    }
}

/// The bytes that a function produces from `len` blank bytes.
fn blank_yield(len: u64, per_thousand: u64) -> u64 {
    len.saturating_mul(per_thousand) / 1000
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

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

        #[test]
        fn blank_splits_beside_text_give_the_sequential_result(
            len in 1..200_u64,
            size in 1..50_u64,
            reduce_count in 1..5_u32,
        ) {
            let blank = Content::Blank(len);
            let text: Content = b"b\na\n".to_vec().into();
            let job = Standard::find("sort").unwrap();
            let computation = Computation { job: &*job, argument: "", reduce_count };
            let mut map_outputs = vec![map_file(computation, "text", &text)];
            for start in (0..len).step_by(size as usize) {
                let split = Split { file: "blank".into(), start, end: start + size };
                let read = blank.part(split.read_offset()..len);
                map_outputs.push(computation.map(&split, &read, &[], 0).unwrap().0);
            }
            let inputs = [("blank".to_owned(), blank), ("text".to_owned(), text)];
            for (reduce, expected) in (0..).zip(computation.run_sequentially(&inputs).0) {
                let fetched: Vec<Content> =
                    map_outputs.iter().map(|output| output.get(reduce)).collect();
                prop_assert_eq!(computation.reduce(&fetched, 0).unwrap().0, expected);
            }
        }
    }

    #[test]
    fn progress_ends_a_pause() {
        /// Pauses for a second at each `p` of a line, emits at each `e`, and counts at each `c`.
        struct Scripted;

        impl Job for Scripted {
            fn name(&self) -> &'static str {
                "scripted"
            }

            fn about(&self) -> &'static str {
                "does what its input says"
            }

            fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
                for step in line.text.chars() {
                    match step {
                        'p' => out.pause(Duration::from_secs(1)),
                        'e' => out.pair("key", 1),
                        _ => out.count("steps", 1),
                    }
                }
            }

            fn reduce(&self, _: &str, _: &[&str], _: &mut ReduceEmitter<'_>) {}
        }

        let computation = Computation { job: &Scripted, argument: "", reduce_count: 1 };
        for (text, longest) in [("pppp", 4), ("p\nppp", 3), ("ppepp", 2), ("pppcp", 3)] {
            let input = text.as_bytes().to_vec().into();
            let (_, effects) = computation.map(&Split::whole_file("f"), &input, &[], 0).unwrap();
            assert_eq!(effects.pause, Duration::from_secs(4));
            assert_eq!(effects.longest_pause, Duration::from_secs(longest), "{text}");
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
