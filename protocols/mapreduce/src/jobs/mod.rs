//! MapReduce jobs. A job is a map function and a reduce function.
//!
//! To add one, implement [`Job`], put it into a [`JobSet`] and register the protocol with it:
//!
//! ```
//! use seedbed_mapreduce::directory::Directory;
//! use seedbed_mapreduce::{
//!     Job, JobSet, MapEmitter, MapReduce, Record, ReduceEmitter, Standard,
//! };
//!
//! /// Counts lines by their first letter.
//! struct Initials;
//!
//! impl Job for Initials {
//!     fn name(&self) -> &'static str {
//!         "initials"
//!     }
//!
//!     fn about(&self) -> &'static str {
//!         "counts lines by their first letter"
//!     }
//!
//!     fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
//!         if let Some(letter) = line.text.chars().next() {
//!             out.pair(letter, "");
//!         }
//!     }
//!
//!     fn reduce(&self, letter: &str, lines: &[&str], out: &mut ReduceEmitter<'_>) {
//!         out.line(letter, lines.len());
//!     }
//! }
//!
//! struct Mine;
//!
//! impl JobSet for Mine {
//!     fn jobs() -> Vec<Box<dyn Job>> {
//!         let mut jobs = Standard::jobs();
//!         jobs.push(Box::new(Initials));
//!         jobs
//!     }
//! }
//!
//! // seedbed::main(Registry::new().with::<MapReduce<Directory, Mine>>())
//! # fn is_a_protocol<P: seedbed_common::Protocol>() {}
//! # is_a_protocol::<MapReduce<Directory, Mine>>();
//! ```

mod labs;
mod texts;

use std::fmt::{self, Display, Write as _};
use std::marker::PhantomData;
use std::time::Duration;

use seedbed_services::jobs::Programs;
use seedbed_sim::digest::Digest;
use seedbed_sim::rng::mix;

use crate::message::Counters;
use crate::pairs::PairBuffer;
use crate::streaming::STREAMING;

/// A map function and a reduce function (section 2).
///
/// Both must be deterministic, because a task may run several times and on several workers at once.
pub trait Job {
    /// The job's name in scenario files, in lower case with hyphens.
    fn name(&self) -> &'static str;

    /// A one-line description.
    fn about(&self) -> &'static str;

    /// Processes one input line.
    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>);

    /// Processes all values of a key, in sorted order.
    fn reduce(&self, key: &str, values: &[&str], out: &mut ReduceEmitter<'_>);

    /// Combines a map task's values for a key before they are sent (section 4.3). This must not
    /// change the result of [`Job::reduce`]. The default returns `None`, which leaves the values as
    /// they are.
    fn combine(&self, key: &str, values: &[&str]) -> Option<String> {
        let _ = (key, values);
        None
    }

    /// Assigns a key to one of `count` reduce tasks (section 4.1). The default hashes the key.
    fn partition(&self, key: &str, count: u32) -> u32 {
        hash_partition(key.as_bytes(), count)
    }

    /// The size of the output for blank input, which has a size but no data. By default, both
    /// functions produce as much as they consume.
    fn yields(&self) -> Yields {
        Yields { map: 1000, reduce: 1000 }
    }
}

/// The default partitioning function.
pub(crate) fn hash_partition(key: &[u8], count: u32) -> u32 {
    let mut digest = Digest::new();
    digest.fold_bytes(key);
    (mix(digest.value(), 0) % u64::from(count)) as u32
}

/// The bytes that a job's functions produce per 1000 bytes of blank input.
#[derive(Clone, Copy, Debug)]
pub struct Yields {
    /// The yield of the map function.
    pub map: u64,
    /// The yield of the reduce function.
    pub reduce: u64,
}

/// The jobs that scenarios can run.
pub trait JobSet: 'static {
    /// All jobs in the set.
    fn jobs() -> Vec<Box<dyn Job>>;

    /// Finds a job by name.
    fn find(name: &str) -> Option<Box<dyn Job>> {
        Self::jobs().into_iter().find(|job| job.name() == name)
    }
}

/// The names of a set of jobs, for the service.
#[derive(Debug)]
pub struct JobNames<J>(PhantomData<J>);

impl<J: JobSet> Programs for JobNames<J> {
    fn known() -> Vec<(&'static str, &'static str)> {
        let mut known = vec![(STREAMING, "runs the commands `params.map` and `params.reduce`")];
        known.extend(J::jobs().iter().map(|job| (job.name(), job.about())));
        known
    }
}

/// The jobs that come with seedbed.
#[derive(Debug)]
pub enum Standard {}

impl JobSet for Standard {
    fn jobs() -> Vec<Box<dyn Job>> {
        vec![
            Box::new(texts::WordCount),
            Box::new(texts::Indexer),
            Box::new(texts::Grep),
            Box::new(texts::Sort),
            Box::new(texts::Links),
            Box::new(labs::MapTiming),
            Box::new(labs::ReduceTiming),
            Box::new(labs::Long),
            Box::new(labs::LateReduce),
            Box::new(labs::Crash),
            Box::new(labs::Poison),
            Box::new(labs::SlowLine),
        ]
    }
}

/// A line of the input.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// The file's name, without directories.
    pub file: &'a str,
    /// The line's byte offset in the file.
    pub offset: u64,
    /// The line, without the newline.
    pub text: &'a str,
    /// The argument that the client passed to the job.
    pub argument: &'a str,
}

/// The side effects of a task's map or reduce calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SideEffects {
    pub(crate) counters: Counters,
    /// The total time requested with `pause`.
    pub(crate) pause: Duration,
    /// The longest part of `pause` without progress in between.
    pub(crate) longest_pause: Duration,
    /// The part of `pause` since the last progress.
    current_pause: Duration,
    /// Whether a function called `crash`.
    pub(crate) has_crashed: bool,
    /// The random state, seeded differently for each attempt.
    random_state: u64,
    has_drawn: bool,
}

impl SideEffects {
    pub(crate) fn with_seed(seed: u64) -> SideEffects {
        SideEffects { random_state: seed, ..SideEffects::default() }
    }

    /// The effects that any seed would give. `None` if a function has drawn a random number.
    pub(crate) fn without_seed(&self) -> Option<SideEffects> {
        (!self.has_drawn).then(|| SideEffects { random_state: 0, ..self.clone() })
    }

    /// As in Hadoop, a task makes progress when it reads a record, emits one, or counts something.
    pub(crate) fn record_progress(&mut self) {
        self.current_pause = Duration::ZERO;
    }
}

/// Defines the methods that both map and reduce functions can call.
macro_rules! shared_emitter_methods {
    ($name:ident) => {
        impl $name<'_> {
            /// Adds to one of the job's counters (section 4.9). Only one attempt of each task is
            /// counted.
            pub fn count(&mut self, counter: &str, by: u64) {
                *self.effects.counters.entry(counter.to_owned()).or_default() += by;
                self.effects.record_progress();
            }

            /// Adds simulated time to the task, in which it makes no progress. To survive
            /// `task_timeout`, pause in steps and emit or count something in between.
            pub fn pause(&mut self, time: Duration) {
                let effects = &mut *self.effects;
                effects.pause += time;
                effects.current_pause += time;
                effects.longest_pause = effects.longest_pause.max(effects.current_pause);
            }

            /// Crashes the worker, like a segmentation fault.
            pub fn crash(&mut self) {
                self.effects.has_crashed = true;
            }

            /// A random number below `bound` that varies between attempts. Use it only to simulate
            /// failures and delays: the output must not depend on it.
            pub fn random(&mut self, bound: u64) -> u64 {
                self.effects.has_drawn = true;
                self.effects.random_state = mix(self.effects.random_state, 1);
                self.effects.random_state % bound.max(1)
            }
        }

        impl fmt::Debug for $name<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($name)).finish_non_exhaustive()
            }
        }
    };
}

/// Collects the output of a map function.
pub struct MapEmitter<'t> {
    pub(crate) pairs: &'t mut PairBuffer,
    pub(crate) effects: &'t mut SideEffects,
}

impl MapEmitter<'_> {
    /// Emits a key/value pair.
    pub fn pair(&mut self, key: impl Display, value: impl Display) {
        self.text_pair(&key.to_string(), &value.to_string());
    }

    /// Like [`MapEmitter::pair`], but faster, because texts need no formatting.
    pub fn text_pair(&mut self, key: &str, value: &str) {
        self.pairs.push(key, value);
        self.effects.record_progress();
    }
}

/// Collects the output of a reduce function.
pub struct ReduceEmitter<'t> {
    pub(crate) text: &'t mut String,
    pub(crate) effects: &'t mut SideEffects,
}

impl ReduceEmitter<'_> {
    /// Emits a line with the key and the value, separated by a space.
    pub fn line(&mut self, key: impl Display, value: impl Display) {
        let _ = writeln!(self.text, "{key} {value}");
        self.effects.record_progress();
    }

    /// Emits a line unchanged.
    pub fn plain(&mut self, line: impl Display) {
        let _ = writeln!(self.text, "{line}");
        self.effects.record_progress();
    }
}

shared_emitter_methods!(MapEmitter);
shared_emitter_methods!(ReduceEmitter);
