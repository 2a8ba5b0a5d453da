//! Text processing jobs (Dean & Ghemawat, section 2.3).

use super::{Job, MapEmitter, Record, ReduceEmitter, Yields};

/// Splits a line into runs of ASCII letters.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty())
}

fn sum(values: &[&str]) -> u64 {
    values.iter().filter_map(|value| value.parse::<u64>().ok()).sum()
}

/// The example of section 2.1.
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
            out.text_pair(word, "1");
            count += 1;
        }
        if count > 0 {
            out.count("words", count);
        }
    }

    /// Addition is commutative and associative, so partial sums do not change the total.
    fn combine(&self, _: &str, values: &[&str]) -> Option<String> {
        Some(sum(values).to_string())
    }

    fn reduce(&self, word: &str, values: &[&str], out: &mut ReduceEmitter<'_>) {
        out.line(word, sum(values));
    }
}

/// The paper's "Inverted Index".
pub(super) struct Indexer;

impl Job for Indexer {
    fn name(&self) -> &'static str {
        "indexer"
    }

    fn about(&self) -> &'static str {
        "builds an inverted index: the number and names of the files that contain each word"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        for word in words(line.text) {
            out.text_pair(word, line.file);
        }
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

/// The paper's "Distributed Grep".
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
            // The padded offset keeps the matches of a file in their original order.
            out.pair(format_args!("{}:{:012}", line.file, line.offset), line.text);
        }
    }

    fn reduce(&self, key: &str, lines: &[&str], out: &mut ReduceEmitter<'_>) {
        let (file, _) = key.rsplit_once(':').unwrap_or((key, ""));
        for line in lines {
            out.plain(format_args!("{file}:{line}"));
        }
    }

    /// Blank input has no matches.
    fn yields(&self) -> Yields {
        Yields { map: 0, reduce: 1000 }
    }
}

/// The paper's "Distributed Sort". Neither function sorts: the partitioning and the order of keys
/// within a reduce task do (sections 4.1 and 4.2).
pub(super) struct Sort;

impl Job for Sort {
    fn name(&self) -> &'static str {
        "sort"
    }

    fn about(&self) -> &'static str {
        "sorts all lines bytewise, across all output files"
    }

    fn map(&self, line: &Record<'_>, out: &mut MapEmitter<'_>) {
        out.text_pair(line.text, "");
    }

    fn reduce(&self, line: &str, occurrences: &[&str], out: &mut ReduceEmitter<'_>) {
        for _ in occurrences {
            out.plain(line);
        }
    }

    /// Partitions by ranges of the first four bytes, so that the output files are in order. Assumes
    /// evenly distributed printable characters.
    fn partition(&self, line: &str, count: u32) -> u32 {
        // The bytes are the digits of a number. Each of the 95 printable characters is one digit,
        // with one more for all lower bytes and one for all higher bytes.
        const BASE: u64 = 97;
        const DIGITS: usize = 4;
        let mut prefix = 0;
        for index in 0..DIGITS {
            let byte = line.as_bytes().get(index).copied().unwrap_or_default();
            prefix = prefix * BASE + u64::from(byte.clamp(31, 127) - 31);
        }
        (prefix * u64::from(count) / BASE.pow(DIGITS as u32)) as u32
    }
}

/// The paper's "Reverse Web-Link Graph".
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
            out.text_pair(target, source);
        }
    }

    fn reduce(&self, target: &str, sources: &[&str], out: &mut ReduceEmitter<'_>) {
        let mut sources = sources.to_vec();
        sources.sort_unstable();
        out.line(target, sources.join(","));
    }
}
