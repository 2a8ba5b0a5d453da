//! Measures how many runs each strategy of `sweep` takes to find the planted bugs, and writes
//! `docs/reference/strategies.md`.
//!
//! ```console
//! $ cargo run --release -p seedbed-scenarios -F measuring --example strategies
//! $ cargo run --release -p seedbed-scenarios -F measuring --example strategies -- gossip storage
//! ```
//!
//! Names say which protocols are measured; the page keeps what it has about the others.
//!
//! What comes out depends on counts alone: the same build gives the same page on any machine.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load;
use seedbed_scenarios::run::{RunOptions, RunOutput, Verdict};
use seedbed_scenarios::shrink::{RegistryRunner, ScenarioLoader};
use seedbed_scenarios::sweep::{NOVELTY_RUNS_MAX, NoveltySearch, Runner, Strategy, Unit};

#[path = "../measuring/mod.rs"]
mod measuring;
#[path = "../measuring/sections.rs"]
mod sections;

use measuring::{hush_nodes, on_all_cores};
use sections::write_sections;

/// Protocols whose bugs are looked for, and a table of their own.
struct Group {
    name: &'static str,
    title: &'static str,
    /// Each protocol, and the folder of its quickstart.
    homes: &'static [(&'static str, &'static str)],
}

const GROUPS: [Group; 3] = [
    Group {
        name: "raft",
        title: "Raft and the store on it",
        homes: &[("raft", "raft"), ("kv", "kv")],
    },
    Group {
        name: "gossip",
        title: "Gossip",
        homes: &[
            ("swim", "swim"),
            ("heartbeat", "heartbeat"),
            ("epidemic", "gossip"),
            ("plumtree", "plumtree"),
            ("g-counter", "crdt"),
        ],
    },
    Group {
        name: "storage",
        title: "GFS and MapReduce",
        homes: &[("mapreduce", "mapreduce"), ("gfs", "gfs")],
    },
];
/// How often a bug is looked for; no two searches share a seed.
const SEARCHES: u64 = 10;
/// The maximum number of runs in one search.
const BUDGET: u64 = 256;
/// No new search starts after this total number of runs.
const TOTAL: u64 = 512;

/// One bug, looked for in one way.
struct Task {
    protocol: &'static str,
    bug: &'static str,
    strategy: Strategy,
    unit: Unit,
}

/// Counts runs.
struct Counting<'a> {
    bench: &'a RegistryRunner,
    runs: AtomicU64,
}

impl Runner for Counting<'_> {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.bench.run(unit, seed, options)
    }
}

impl Task {
    /// How many runs each search took; none where it was given up.
    fn measure(&self, bench: &RegistryRunner) -> Vec<Option<u64>> {
        let (mut searches, mut total) = (Vec::new(), 0);
        for number in 0..SEARCHES {
            if total >= TOTAL {
                break;
            }
            let found = self.search(bench, number * BUDGET);
            total += found.unwrap_or(BUDGET);
            searches.push(found);
        }
        searches
    }

    fn search(&self, bench: &RegistryRunner, from: u64) -> Option<u64> {
        let counting = Counting { bench, runs: AtomicU64::new(0) };
        let explorer = NoveltySearch(&counting);
        let fails = |runs: &dyn Runner, seed| {
            runs.run(&self.unit, seed, &RunOptions::default()).record.verdict == Verdict::Fail
        };
        if self.strategy != Strategy::Novelty {
            return (0..BUDGET).find(|seed| fails(&counting, from + seed)).map(|seed| seed + 1);
        }
        let found = (0..BUDGET / NOVELTY_RUNS_MAX).any(|hunt| fails(&explorer, from + hunt));
        // A hunter makes the last run once more.
        found.then(|| counting.runs.into_inner() - 1)
    }
}

/// The median of searches, given up ones last.
fn median(searches: &[Option<u64>]) -> Option<u64> {
    let mut runs: Vec<u64> = searches.iter().map(|found| found.unwrap_or(u64::MAX)).collect();
    runs.sort_unstable();
    runs.get(runs.len().saturating_sub(1) / 2).copied().filter(|runs| *runs != u64::MAX)
}

fn tasks(group: &Group, registry: &Registry, bench: &RegistryRunner) -> Vec<Task> {
    let mut tasks = Vec::new();
    for &(protocol, folder) in group.homes {
        let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("library");
        let file = library.join(folder).join("quickstart.json");
        for bug in registry.bugs(protocol) {
            for strategy in Strategy::ALL {
                let mut settings =
                    vec![format!("protocol={protocol}"), format!("params.bug={}", bug.name)];
                let setting = strategy.setting();
                settings.extend(setting.map(|(path, value)| format!("{path}={value}")));
                let loaded = load(&file, &settings, &bench.catalog).expect("the library is valid");
                let unit = bench.prepare(loaded.document.value(), protocol);
                let unit = unit.expect("quickstarts run");
                tasks.push(Task { protocol, bug: bug.name, strategy, unit });
            }
        }
    }
    tasks
}

/// Measures a group, and says what came out.
fn measure(group: &Group, registry: &Registry, bench: &RegistryRunner) -> String {
    let tasks = tasks(group, registry, bench);
    let mut results: Vec<Option<u64>> = vec![None; tasks.len()];
    let mut done = 0;
    on_all_cores(
        &tasks,
        |task| median(&task.measure(bench)),
        |index, found| {
            done += 1;
            let (task, count) = (&tasks[index], tasks.len());
            eprintln!("{done} of {count}: {} {}: {found:?}", task.bug, task.strategy.name());
            results[index] = found;
        },
    );
    section(&tasks, &results)
}

fn main() -> ExitCode {
    let asked: Vec<String> = std::env::args().skip(1).collect();
    let names = GROUPS.map(|group| group.name);
    if let Some(odd) = asked.iter().find(|name| !names.contains(&&***name)) {
        eprintln!("there is no group `{odd}`, but {}", names.join(", "));
        return ExitCode::from(2);
    }
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let bench = RegistryRunner::new(registry.clone());
    hush_nodes();
    let head = format!(
        "# How soon each strategy finds the planted bugs\n\n\
         <!-- Measured: `cargo run --release -p seedbed-scenarios -F measuring --example \
         strategies` writes it. -->\n\n\
         Each bug is planted into the quickstart of its protocol, whose faults know nothing of it, \
         and looked for {SEARCHES} times with `sweep --strategy`; the numbers are the medians of \
         how many runs it took. A search is given up after {BUDGET} runs, and after {TOTAL} runs \
         in all no further one is begun. A seed of `novelty` is a hunt of up to \
         {NOVELTY_RUNS_MAX} runs, and \
         each of them counts.\n"
    );
    let titles = GROUPS.map(|group| group.title.to_owned());
    let mut sections = BTreeMap::new();
    for group in GROUPS.iter().filter(|it| asked.is_empty() || asked.iter().any(|a| a == it.name)) {
        let text = measure(group, &registry, &bench);
        sections.insert(group.title.to_owned(), text);
        write_sections("strategies.md", &head, &titles, &sections);
    }
    ExitCode::SUCCESS
}

/// The table of a group: bugs that none found are only counted, and so are those that all found
/// at once.
fn section(tasks: &[Task], results: &[Option<u64>]) -> String {
    let each = Strategy::ALL.len();
    let rows: Vec<(&Task, &[Option<u64>])> =
        tasks.iter().step_by(each).zip(results.chunks(each)).collect();
    let is_told = |(_, found): &&(&Task, &[Option<u64>])| {
        found.iter().any(Option::is_some) && found.iter().any(|found| *found != Some(1))
    };
    let told: Vec<_> = rows.iter().filter(is_told).collect();
    let at_once = rows.iter().filter(|(_, found)| found.iter().all(|it| *it == Some(1))).count();
    let names = Strategy::ALL.map(Strategy::name);
    let mut text = format!(
        "\nOf {} bugs, {at_once} are found by the first run whatever the strategy, and {} by none: \
         most of these need what the quickstarts do not switch on. The others:\n\n\
         | bug | {} |\n|---|{}\n",
        rows.len(),
        rows.len() - at_once - told.len(),
        names.join(" | "),
        "---:|".repeat(each),
    );
    for (task, found) in &told {
        let cells = found.iter().map(|it| it.map_or("-".to_owned(), |runs| runs.to_string()));
        let cells: Vec<String> = cells.collect();
        let _ = writeln!(text, "| `{}` ({}) | {} |", task.bug, task.protocol, cells.join(" | "));
    }
    let of_strategy =
        |place: usize| -> Vec<Option<u64>> { told.iter().map(|(_, found)| found[place]).collect() };
    let summary = |name: &str, of: &dyn Fn(&[Option<u64>]) -> String| {
        let cells: Vec<String> = (0..each).map(|place| of(&of_strategy(place))).collect();
        format!("| **{name}** | {} |\n", cells.join(" | "))
    };
    text.push_str(&summary("median", &|all| {
        median(all).map_or("-".to_owned(), |runs| runs.to_string())
    }));
    text.push_str(&summary("found", &|all| all.iter().flatten().count().to_string()));
    text
}
