//! Test jobs: the programs from lab 1 of MIT 6.5840, and jobs that crash or stall on bad lines.

use std::time::Duration;

use super::texts::WordCount;
use super::{Job, MapEmitter, Record, ReduceEmitter};

/// Whether this is the first line of its file. Jobs use this to act once per file.
fn is_first(line: &Record<'_>) -> bool {
    line.offset == 0
}

/// Each map task takes a second.
pub(super) struct MapTiming;

impl Job for MapTiming {
    fn name(&self) -> &'static str {
        "map-timing"
    }

    fn about(&self) -> &'static str {
        "each file takes a second to map"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if is_first(line) {
            out.pause(Duration::from_secs(1));
            out.pair(line.file, 1);
        }
    }

    fn reduce(&self, file: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        out.line(file, values.len());
    }
}

/// Ten keys, each of which takes a second to reduce.
pub(super) struct ReduceTiming;

impl Job for ReduceTiming {
    fn name(&self) -> &'static str {
        "reduce-timing"
    }

    fn about(&self) -> &'static str {
        "ten keys, each of which takes a second to reduce"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if is_first(line) {
            for key in 'a'..='j' {
                out.pair(key, 1);
            }
        }
    }

    fn reduce(&self, key: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        out.pause(Duration::from_secs(1));
        out.line(key, values.len());
    }

    /// Spreads the keys evenly over the reduce tasks.
    fn partition(&self, key: &str, count: u32) -> u32 {
        u32::from(key.as_bytes()[0] - b'a') % count
    }
}

/// Each map task takes two to five seconds.
pub(super) struct Long;

impl Job for Long {
    fn name(&self) -> &'static str {
        "long"
    }

    fn about(&self) -> &'static str {
        "each file takes 2 to 5 seconds to map"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if is_first(line) {
            let millis = 2_000 + out.random(3_000);
            out.pause(Duration::from_millis(millis));
            out.pair("files", 1);
        }
    }

    fn reduce(&self, key: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        out.line(key, values.len());
    }
}

/// A word count in which one reduce task takes three seconds longer.
pub(super) struct LateReduce;

impl Job for LateReduce {
    fn name(&self) -> &'static str {
        "late-reduce"
    }

    fn about(&self) -> &'static str {
        "like `wc`, but the word given as the argument takes 3 seconds longer to reduce"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        WordCount.map(line, out);
        if is_first(line) {
            out.pair(line.argument, 0);
        }
    }

    fn reduce(&self, word: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        // Only the word given as the job's argument has a value of 0 (see `map`).
        if values.contains(&"0") {
            out.pause(Duration::from_secs(3));
        }
        WordCount.reduce(word, values, out);
    }
}

/// A third of the calls crash the worker, and a third take up to ten seconds.
pub(super) struct Crash;

/// A macro, because the two emitters have no common type.
macro_rules! maybe_crash {
    ($out:ident) => {
        match $out.random(1_000) {
            0..330 => $out.crash(),
            330..660 => {
                let millis = $out.random(10_000);
                $out.pause(Duration::from_millis(millis));
            }
            _ => {}
        }
    };
}

impl Job for Crash {
    fn name(&self) -> &'static str {
        "crash"
    }

    fn about(&self) -> &'static str {
        "a third of the calls crash the worker, and a third take up to 10 seconds"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if is_first(line) {
            maybe_crash!(out);
            for key in ["a", "b", "c", "d"] {
                out.pair(key, line.file);
            }
        }
    }

    fn reduce(&self, key: &str, files: &[&str], out: &mut ReduceEmitter<'_>) {
        maybe_crash!(out);
        let mut files = files.to_vec();
        files.sort_unstable();
        out.line(key, files.join(" "));
    }
}

/// A word count that crashes on lines containing the argument.
pub(super) struct Poison;

impl Job for Poison {
    fn name(&self) -> &'static str {
        "poison"
    }

    fn about(&self) -> &'static str {
        "like `wc`, but a line that contains the argument always crashes the worker"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if line.text.contains(line.argument) {
            return out.crash();
        }
        WordCount.map(line, out);
    }

    fn combine(&self, word: &str, values: &[&str]) -> Option<String> {
        WordCount.combine(word, values)
    }

    fn reduce(&self, word: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        WordCount.reduce(word, values, out);
    }
}

/// A word count that is silent for a quarter of an hour on lines containing the argument.
pub(super) struct SlowLine;

impl Job for SlowLine {
    fn name(&self) -> &'static str {
        "slow-line"
    }

    fn about(&self) -> &'static str {
        "like `wc`, but a line that contains the argument takes 15 minutes, without any progress"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if line.text.contains(line.argument) {
            out.pause(Duration::from_mins(15));
        }
        WordCount.map(line, out);
    }

    fn combine(&self, word: &str, values: &[&str]) -> Option<String> {
        WordCount.combine(word, values)
    }

    fn reduce(&self, word: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        WordCount.reduce(word, values, out);
    }
}
