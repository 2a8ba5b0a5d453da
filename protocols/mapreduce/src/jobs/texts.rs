//! Text processing jobs (Dean & Ghemawat, section 2.3).

use super::{Job, MapEmitter, Record, ReduceEmitter};

/// Splits a line into runs of ASCII letters.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty())
}

fn sum(values: &[&str]) -> u64 {
    values.iter().filter_map(|value| value.parse::<u64>().ok()).sum()
}

pub(super) struct WordCount;

impl Job for WordCount {
    fn name(&self) -> &'static str {
        "wc"
    }

    fn about(&self) -> &'static str {
        "counts each word; a word is a run of ASCII letters"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        let mut count = 0;
        for word in words(line.text) {
            out.pair(word, 1);
            count += 1;
        }
        if count > 0 {
            out.count("words", count);
        }
    }

    fn combine(&self, _: &str, values: &[&str]) -> Option<String> {
        Some(sum(values).to_string())
    }

    fn reduce(&self, word: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        out.line(word, sum(values));
    }
}

pub(super) struct Indexer;

impl Job for Indexer {
    fn name(&self) -> &'static str {
        "indexer"
    }

    fn about(&self) -> &'static str {
        "builds an inverted index: the number and names of the files that contain each word"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        words(line.text).for_each(|word| out.pair(word, line.file));
    }

    /// A map task reads only one file, so its values are all the same.
    fn combine(&self, _: &str, files: &[&str]) -> Option<String> {
        files.iter().all(|file| *file == files[0]).then(|| files[0].to_owned())
    }

    fn reduce(&self, word: &str, files: &[&str], out: &mut ReduceEmitter<'_>) {
        let mut files = files.to_vec();
        files.sort_unstable();
        files.dedup();
        out.line(word, format_args!("{} {}", files.len(), files.join(",")));
    }
}

pub(super) struct Grep;

impl Job for Grep {
    fn name(&self) -> &'static str {
        "grep"
    }

    fn about(&self) -> &'static str {
        "lists the lines that contain the job's argument, with their file names"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        if line.text.contains(line.argument) {
            out.pair(format_args!("{}:{:012}", line.file, line.offset), line.text);
        }
    }

    fn reduce(&self, place: &str, lines: &[&str], out: &mut ReduceEmitter<'_>) {
        let (file, _) = place.rsplit_once(':').unwrap_or((place, ""));
        lines.iter().for_each(|line| out.plain(format_args!("{file}:{line}")));
    }

    fn yields(&self) -> [u64; 2] {
        [0, 1000]
    }
}

pub(super) struct Sort;

impl Job for Sort {
    fn name(&self) -> &'static str {
        "sort"
    }

    fn about(&self) -> &'static str {
        "sorts all lines bytewise, across all output files"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        out.pair(line.text, "");
    }

    fn reduce(&self, line: &str, times: &[&str], out: &mut ReduceEmitter<'_>) {
        times.iter().for_each(|_| out.plain(line));
    }

    /// Partitions by ranges of the first four bytes, so that the output files are in order. Assumes
    /// evenly distributed printable characters.
    fn partition(&self, line: &str, count: u32) -> u32 {
        let digit = |at: usize| {
            let byte = line.as_bytes().get(at).copied().unwrap_or_default();
            u64::from(byte.clamp(31, 127) - 31)
        };
        let place = (0..4).fold(0, |place, at| place * 97 + digit(at));
        (place * u64::from(count) / 97_u64.pow(4)) as u32
    }
}

pub(super) struct Links;

impl Job for Links {
    fn name(&self) -> &'static str {
        "links"
    }

    fn about(&self) -> &'static str {
        "reverses a link graph: reads `source target` lines and lists each target's sources"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        let mut words = line.text.split_whitespace();
        if let (Some(source), Some(target)) = (words.next(), words.next()) {
            out.pair(target, source);
        }
    }

    fn reduce(&self, target: &str, sources: &[&str], out: &mut ReduceEmitter<'_>) {
        let mut sources = sources.to_vec();
        sources.sort_unstable();
        out.line(target, sources.join(","));
    }
}
