//! Shrinks a failure of every planted bug, and makes a page of them: `docs/reference/gallery.md`.
//!
//! ```console
//! $ cargo run --release -p seedbed-scenarios -F measuring --example gallery
//! $ cargo run --release -p seedbed-scenarios -F measuring --example gallery -- gfs kv/bugs
//! ```
//!
//! Names, or how they begin, say which are shrunk; the others stay as the page has them.
//! What comes out depends on counts alone: the same build gives the same page on any machine.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use seedbed_scenarios::Registry;
use seedbed_scenarios::failure::{Build, Failure, FailureReport};
use seedbed_scenarios::format::{Expect, load};
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel, Verdict};
use seedbed_scenarios::shrink::{
    Extent, RegistryRunner, ScenarioLoader, ShrinkOptions, shrink, text_of,
};
use seedbed_scenarios::sweep::{Runner, Unit};
use serde_json::Value;

#[path = "../measuring/mod.rs"]
mod measuring;
#[path = "../measuring/sections.rs"]
mod sections;

use measuring::{hush_nodes, on_all_cores};
use sections::write_sections;

/// How many runs shrinking one failure may take.
const RUNS: u64 = 10_000;

const HEAD: &str = "# A gallery of classic mistakes

<!-- `cargo run --release -p seedbed-scenarios -F measuring --example gallery` writes it. -->

Each of these bugs was published, and is planted by `params.bug`. A sweep has found it in a storm \
    of faults; `seedbed shrink` has left what it takes. The first sentence is what the run says, \
    and the scenario can be run as it stands.
";

/// A planted bug, and the least that shows it.
struct Entry {
    before: Extent,
    after: Extent,
    scenario: Value,
}

/// The scenarios of planted bugs, in order.
fn bug_files(library: &Path) -> Vec<PathBuf> {
    let folders = |path: &Path| -> Vec<PathBuf> {
        let entries = fs::read_dir(path).expect("a folder of the library");
        let mut paths: Vec<PathBuf> =
            entries.map(|entry| entry.expect("an entry").path()).collect();
        paths.sort();
        paths
    };
    let bugs = folders(library).into_iter().map(|folder| folder.join("bugs"));
    let bugs = bugs.filter(|bugs| bugs.is_dir()).flat_map(|bugs| folders(&bugs));
    // Those of a hosted protocol are in a folder of their own.
    bugs.flat_map(|path| if path.is_dir() { folders(&path) } else { vec![path] }).collect()
}

/// The first failure that the scenario expects.
fn failure(bench: &RegistryRunner, file: &Path) -> Option<Failure> {
    let loaded = load(file, &[], &bench.catalog).ok()?;
    let Expect::Violation(expected) = &loaded.scenario.expect else {
        return None;
    };
    let protocol = loaded.scenario.protocol.names().next()?.to_owned();
    let unit = bench.prepare(loaded.document.value(), &protocol)?;
    let seed = (0..expected.within_seeds).find(|seed| {
        let record = bench.run(&unit, *seed, &RunOptions::default()).record;
        record.verdict == Verdict::Fail && record.property.as_ref() == Some(&expected.property)
    })?;
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let build = Build::current("", "").ok()?;
    Some(FailureReport::of(&unit, seed, &bench.run(&unit, seed, &options), &build).failure)
}

/// `raft/bugs/stale-vote-counted`.
fn name_of(library: &Path, file: &Path) -> String {
    let name = file.strip_prefix(library).expect("it is in the library");
    name.with_extension("").display().to_string()
}

/// Counts a run as failed only if it needs the planted bug. Otherwise shrinking may end at a
/// scenario that the correct protocol fails, too.
struct NeedsBug<'b>(&'b RegistryRunner);

impl ScenarioLoader for NeedsBug<'_> {
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        self.0.prepare(scenario, protocol)
    }
}

impl Runner for NeedsBug<'_> {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let mut output = self.0.run(unit, seed, options);
        if output.record.verdict == Verdict::Fail {
            let mut correct = Value::clone(&unit.json);
            remove_bugs(&mut correct);
            let correct = self.prepare(&correct, &unit.protocol).expect("a bug is optional");
            if self.0.run(&correct, seed, &RunOptions::default()).record.verdict == Verdict::Fail {
                output.record.verdict = Verdict::Unknown;
            }
        }
        output
    }
}

fn remove_bugs(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.remove("bug");
        fields.values_mut().for_each(remove_bugs);
    }
}

fn entry(bench: &RegistryRunner, file: &Path) -> Option<Entry> {
    let failure = failure(bench, file)?;
    let options = ShrinkOptions { seconds: f64::MAX, runs: RUNS, jobs: 1 };
    let shrunk = shrink(&NeedsBug(bench), &failure, None, options, &mut |_| ())?;
    let (before, after) = (shrunk.before.extent(), shrunk.after.extent());
    Some(Entry { before, after, scenario: shrunk.after.scenario })
}

/// What the page says about a bug.
fn section(name: &str, entry: &Entry) -> String {
    let Entry { before, after, scenario } = entry;
    let about = scenario["about"].as_str().unwrap_or_default();
    let mut shown = scenario.clone();
    if let Some(fields) = shown.as_object_mut() {
        fields.remove("about");
        fields.remove("expect");
    }
    format!(
        "\n{about} ([{} events and {} faults](<../../scenarios/library/{name}.json>), {} and {} \
         left.)\n\n```json\n{}```\n",
        before.events,
        before.faults,
        after.events,
        after.faults,
        text_of(&shown)
    )
}

fn main() -> ExitCode {
    hush_nodes();
    let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("library");
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let asked: Vec<String> = std::env::args().skip(1).collect();
    let is_asked = |name: &str| asked.is_empty() || asked.iter().any(|it| name.starts_with(&**it));
    let title = |name: &str| name.replace("/bugs/", ": ").replace('-', " ");
    let (mut files, mut titles) = (Vec::new(), Vec::new());
    for file in bug_files(&library) {
        let name = name_of(&library, &file);
        titles.push(title(&name));
        if is_asked(&name) {
            files.push((name, file));
        }
    }
    if let Some(odd) =
        asked.iter().find(|it| !files.iter().any(|(name, _)| name.starts_with(&***it)))
    {
        eprintln!("no planted bug begins with `{odd}`: name them as `raft/bugs/commit-by-half`");
        return ExitCode::from(2);
    }
    let mut sections = BTreeMap::new();
    let mut done = 0;
    on_all_cores(
        &files,
        |(_, file)| entry(&bench, file),
        |index, entry| {
            done += 1;
            let name = &files[index].0;
            let what = if entry.is_some() { "" } else { " does not fail any more" };
            eprintln!("{done} of {}: {name}{what}", files.len());
            // A section without a text goes.
            let text = entry.map_or_else(String::new, |entry| section(name, &entry));
            sections.insert(title(name), text);
        },
    );
    write_sections("gallery.md", HEAD, &titles, &sections);
    ExitCode::SUCCESS
}
