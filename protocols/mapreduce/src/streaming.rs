//! The job that runs the user's commands, with the line protocol of Hadoop Streaming.
//!
//! The map command reads the lines of one split. Each line that it prints is a pair: the key ends
//! at the first tab. The reduce command reads the pairs of one partition, sorted by key. A command
//! without input is not started.

use std::sync::Arc;

use seedbed_common::Content;
use seedbed_common::filter::FilterCall;
use seedbed_services::jobs::JobSpec;
use seedbed_sim::VecMap;

use crate::compute::{Partitions, Split, TaskError};
use crate::jobs::hash_partition;
use crate::params::MapReduceParams;

/// The name of the job in scenario files.
pub(crate) const STREAMING: &str = "streaming";
/// Hadoop's name for the variable with the input file of a map task.
const INPUT_FILE_VARIABLE: &str = "mapreduce_map_input_file";

pub(crate) struct StreamingJob<'a> {
    spec: &'a JobSpec,
    map: Option<&'a str>,
    reduce: Option<&'a str>,
}

impl<'a> StreamingJob<'a> {
    pub(crate) fn new<F>(spec: &'a JobSpec, params: &'a MapReduceParams<F>) -> Self {
        StreamingJob { spec, map: params.map.as_deref(), reduce: params.reduce.as_deref() }
    }

    pub(crate) fn map(&self, split: &Split, text: &Content) -> Result<Partitions, TaskError> {
        let mut input = Vec::new();
        for (_, line) in split.lines(bytes_of(text)?) {
            push_line(&mut input, line);
        }
        let mut partitions = vec![Vec::new(); self.spec.reduces as usize];
        self.map_into(&mut partitions, &split.file, input)?;
        Ok(Partitions::Pairs(partitions.into_iter().map(Content::from).collect()))
    }

    /// Calls the map command, and appends each line of its output to the partition of its key.
    fn map_into(
        &self,
        partitions: &mut [Vec<u8>],
        path: &str,
        input: Vec<u8>,
    ) -> Result<(), TaskError> {
        let file = path.rsplit('/').next().unwrap_or_default().to_owned();
        for line in lines(&call(self.map, vec![(INPUT_FILE_VARIABLE, file)], input)?) {
            let (key, _) = pair_of(line);
            push_line(&mut partitions[hash_partition(key, self.spec.reduces) as usize], line);
        }
        Ok(())
    }

    pub(crate) fn reduce(&self, partitions: &[Content]) -> Result<Content, TaskError> {
        let fetched = partitions.iter().filter_map(Content::bytes).flat_map(lines);
        let mut pairs: Vec<_> = fetched.map(pair_of).collect();
        // The values are sorted too, so the input does not depend on the order of the fetches.
        pairs.sort_unstable();
        let mut input = Vec::new();
        for (key, value) in pairs {
            input.extend_from_slice(key);
            input.push(b'\t');
            push_line(&mut input, value);
        }
        Ok(call(self.reduce, Vec::new(), input)?.to_vec().into())
    }

    /// The expected output of each reduce task. A correct command may depend on the extent of its
    /// input, as `wc -l` does, so this run has the same splits as the job.
    pub(crate) fn run_sequentially(
        &self,
        inputs: &[(String, Content)],
    ) -> Result<Vec<Content>, TaskError> {
        let split_size = self.spec.split.map_or(u64::MAX, |size| size.0);
        let mut partitions = vec![Vec::new(); self.spec.reduces as usize];
        for (path, text) in inputs {
            // This does not use `Split::lines`, so that a mistake there shows as a difference.
            let mut splits: VecMap<u64, Vec<u8>> = VecMap::new();
            let mut offset = 0;
            for line in lines(bytes_of(text)?) {
                push_line(splits.entry(offset / split_size).or_default(), line);
                offset += line.len() as u64 + 1;
            }
            for input in splits.into_values() {
                self.map_into(&mut partitions, path, input)?;
            }
        }
        partitions.into_iter().map(|pairs| self.reduce(&[pairs.into()])).collect()
    }
}

fn call(
    command: Option<&str>,
    variables: Vec<(&'static str, String)>,
    input: Vec<u8>,
) -> Result<Arc<[u8]>, TaskError> {
    let Some(command) = command else {
        let message = "the job `streaming` has no commands: set `params.map` and `params.reduce`";
        return Err(TaskError::Command(message.to_owned()));
    };
    if input.is_empty() {
        return Ok(Arc::default());
    }
    FilterCall { command: command.to_owned(), variables, input }
        .output()
        .map_err(TaskError::Command)
}

fn bytes_of(text: &Content) -> Result<&[u8], TaskError> {
    let message = "a command cannot read a `blank` input: use `files` or `random_text`";
    match text.bytes() {
        Some(bytes) => Ok(bytes),
        None if text.is_empty() => Ok(&[]),
        None => Err(TaskError::Command(message.to_owned())),
    }
}

/// The lines of a text, without their newlines.
fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\n").unwrap_or(line))
}

fn push_line(text: &mut Vec<u8>, line: &[u8]) {
    text.extend_from_slice(line);
    text.push(b'\n');
}

/// The key and the value. A line without a tab is a key with an empty value.
fn pair_of(line: &[u8]) -> (&[u8], &[u8]) {
    match line.iter().position(|byte| *byte == b'\t') {
        Some(tab) => (&line[..tab], &line[tab + 1..]),
        None => (line, &[]),
    }
}
