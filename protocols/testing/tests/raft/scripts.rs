//! Golden tests. Each file in `scripts/` holds commands and the transcript that they must produce.
//! `cargo xtask bless` rewrites the transcripts; review the diff.
//!
//! A file starts with `#` comments that state its purpose. Commands follow, one per line. Setup and
//! output:
//!
//! - `hosts 3`: boots three hosts together. It may be followed by `spare 1` (hosts that join
//!   later), `seed 2`, and finally Raft's options as JSON.
//! - `quiet` and `show`: turn the transcript off and on. `show vote n3` keeps only the lines that
//!   contain one of the words.
//! - `status`: each host's role, term, log and commit index.
//!
//! Time:
//!
//! - `run 100ms`: advances time.
//! - `until split-vote`: runs until a milestone is first reached. `until n2 leads` and `until n2
//!   applies 5` wait for a host.
//! - `elect n2`: runs until the host is leader, dropping the requests of other candidates.
//!
//! Requests:
//!
//! - `append n1 7`: appends a number, or several; `a*900` is a text of 900 letters.
//! - `read n1`: asks for the log.
//! - `members n1 n1 n2 n3 learners n4`: asks n1 to make these the members.
//! - `lead n1 n2`: asks n1 to transfer leadership to n2.
//!
//! Faults:
//!
//! - `cut n1 n2` partitions these hosts from all others. `cut n1 -> n2` cuts one direction of a
//!   link.
//! - `lose vote n1 -> n2`, `double vote n1 -> n2`, `delay vote n1 -> n2 15ms`: drop, duplicate or
//!   delay the next message of a kind.
//! - `slow n1 30ms`: adds disk latency.
//! - `heal`: ends every `cut` and `slow`.
//! - `crash n1` loses all unsynced writes. `crash n1 torn` loses the latest ones and may tear one.
//! - `restart n1`, `pause n1`, `resume n1`.
//! - `join n4`: boots a spare host.
//!
//! A command's output is indented below it. `n1@3` is host n1 in term 3. A message is listed when
//! it leaves its host, after any sync that it waits for. Dropped messages are marked. Every message
//! takes 10 ms and every sync 1 ms. The default heartbeat interval is 100 ms.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use super::cluster::Cluster;

/// Selects the lines of the transcript.
enum LineFilter {
    All,
    Nothing,
    With(Vec<String>),
}

impl LineFilter {
    fn keeps(&self, line: &str) -> bool {
        match self {
            LineFilter::All => true,
            LineFilter::Nothing => false,
            LineFilter::With(words) => words.iter().any(|word| line.contains(word)),
        }
    }
}

/// Runs a script and writes each command's output below the command.
fn play(script: &str) -> String {
    let mut cluster: Option<Cluster> = None;
    let mut filter = LineFilter::All;
    let mut text = String::new();
    for line in script.lines().filter(|line| !line.starts_with(' ')) {
        writeln!(text, "{line}").expect("writing to a string");
        let (command, rest) = line.split_once(' ').unwrap_or((line, ""));
        match command {
            "" | "#" => {}
            "hosts" => cluster = Some(Cluster::new(rest)),
            "quiet" => filter = LineFilter::Nothing,
            "show" if rest.is_empty() => filter = LineFilter::All,
            "show" => filter = LineFilter::With(rest.split(' ').map(str::to_owned).collect()),
            _ => {
                let cluster = cluster.as_mut().expect("`hosts` comes first");
                cluster.command(line);
                let is_status = command == "status";
                for output in cluster.take_transcript() {
                    if is_status || filter.keeps(&output) {
                        writeln!(text, "    {output}").expect("writing to a string");
                    }
                }
            }
        }
    }
    text
}

#[test]
fn every_script_matches_its_transcript() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/raft/scripts");
    let files = std::fs::read_dir(folder).expect("a folder of scripts");
    let mut paths: Vec<PathBuf> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    for path in paths {
        // If the script panics, the test's output ends with its name.
        println!("playing {}", path.display());
        let script = std::fs::read_to_string(&path).expect("a script");
        snapbox::assert_data_eq!(play(&script), snapbox::Data::read_from(&path, None).raw());
    }
}
