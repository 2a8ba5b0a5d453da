//! The job: its input, its two functions, and its correct output.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_common::options;
use seedbed_common::units::{Nanos, Probability};
use seedbed_sim::{Rng, codec};
use serde::{Deserialize, Serialize};

use super::files::SharedFiles;

const WORDS: [&str; 24] = [
    "ack", "ballot", "chunk", "clock", "commit", "crash", "disk", "epoch", "gossip", "host", "key",
    "leader", "lease", "log", "map", "master", "merge", "quorum", "reduce", "replica", "retry",
    "shard", "term", "vote",
];
const WORDS_PER_INPUT: usize = 40;

options! {
    /// The options of the MapReduce lab.
    pub struct JobParams {
        /// The functions `map` and `reduce`: `word-count` or `index`.
        pub(super) application: Application = Application::WordCount,
        /// The number of input files. Each is one map task.
        #[range("1..100", usual = "1..20")]
        pub(super) inputs: usize = 8,
        /// The number of reduce tasks.
        #[range("1..100", usual = "1..20")]
        pub(super) reduces: usize = 3,
        /// The time of one call of `map`.
        #[range("0s..1h", usual = "10ms..5s")]
        pub(super) map_time: Nanos = Nanos(500_000_000),
        /// The time of one call of `reduce`.
        #[range("0s..1h", usual = "10ms..1s")]
        pub(super) reduce_time: Nanos = Nanos(50_000_000),
        /// The chance that a handler runs 15 to 40 times slower.
        #[range("0%..100%", usual = "0%..40%")]
        pub(super) stragglers: Probability = Probability::default(),
    }
}

/// The options, and the files that all hosts of a run share.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "JobParams")]
pub struct JobSetup {
    pub(super) params: JobParams,
    pub(super) files: SharedFiles,
}

impl From<JobParams> for JobSetup {
    fn from(params: JobParams) -> JobSetup {
        JobSetup { params, files: SharedFiles::default() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Application {
    /// How often each word occurs.
    WordCount,
    /// The files in which each word occurs.
    Index,
}

impl Application {
    pub(super) fn map(self, name: &str, content: &str) -> Vec<(String, String)> {
        let value = if self == Application::WordCount { "1" } else { name };
        content.split_whitespace().map(|word| (word.to_owned(), value.to_owned())).collect()
    }

    pub(super) fn reduce(self, values: &[String]) -> String {
        match self {
            Application::WordCount => values.len().to_string(),
            Application::Index => {
                Vec::from_iter(BTreeSet::from_iter(values.iter().map(String::as_str))).join(",")
            }
        }
    }
}

/// The reduce task, from 0, that is responsible for a key (section 3.1: `hash(key) mod R`).
///
/// # Panics
/// If `reduces` is 0.
#[must_use]
pub fn partition(key: &str, reduces: usize) -> usize {
    (codec::digest_of(key) % reduces as u64) as usize
}

/// The name of the output file of a reduce task: `out-0`, `out-1` and so on.
#[must_use]
pub fn output_name(reduce: usize) -> String {
    format!("out-{reduce}")
}

impl JobParams {
    pub(super) fn input_names(&self) -> Vec<String> {
        (0..self.inputs).map(|number| format!("input-{number}")).collect()
    }

    /// Random words for each input file, by its name.
    pub(super) fn draw_inputs(&self, rng: &mut Rng) -> BTreeMap<String, String> {
        let mut draw_text = || {
            let words = (0..WORDS_PER_INPUT).map(|_| *rng.pick(&WORDS).expect("a word"));
            Vec::from_iter(words).join(" ")
        };
        self.input_names().into_iter().map(|name| (name, draw_text())).collect()
    }

    /// The sorted lines of each output file, as a sequential program would compute them.
    pub(super) fn correct_output(&self, inputs: &BTreeMap<String, String>) -> Vec<Vec<String>> {
        let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, content) in inputs {
            for (key, value) in self.application.map(name, content) {
                values.entry(key).or_default().push(value);
            }
        }
        let mut files = vec![Vec::new(); self.reduces];
        for (key, values) in values {
            let line = format!("{key} {}", self.application.reduce(&values));
            files[partition(&key, self.reduces)].push(line);
        }
        files
    }
}
