//! Measures which kinds of faults find which planted bugs, and writes
//! `docs/reference/faults-and-bugs.md`. It takes minutes, so no test runs it:
//!
//! ```console
//! $ cargo xtask bug-table
//! ```
//!
//! Append `20 3` to try 3 ranges of 20 seeds each. The page is then printed and not saved. The
//! same build gives the same page on any number of cores.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use seedbed_scenarios::format::{FaultKind, load, load_text, schema};
use seedbed_scenarios::{Registry, RunPlan};
use serde_json::{Value, json};

use super::reference;
use super::search::search;
use crate::parallel::on_all_cores;

/// The default number of seeds in a range.
const BUDGET: u64 = 200;
/// The default number of disjoint seed ranges. It is odd, so that one range is the median.
const RANGES: u64 = 5;

/// One fault kind in the table.
struct Column {
    name: String,
    source: Source,
}

enum Source {
    /// No faults.
    Nothing,
    /// A `random` fault that draws only this kind.
    Drawn,
    /// The kind's example from the fault reference.
    Example { faults: &'static str, needs: &'static str },
    /// A scenario of the library.
    Library(PathBuf),
}

/// The base scenario: clients, network latency and disk latency, but no faults.
fn base() -> Value {
    json!({
        "format_version": 1, "name": "bug-table", "protocol": "raft", "nodes": 5,
        "network": { "latency": { "exponential": { "mean": "8ms", "min": "1ms" } } },
        "hosts": [ { "select": "all", "disk": { "latency": { "uniform": ["2ms", "20ms"] } } } ],
        "workloads": [ { "log": { "clients": 4, "rate": "40/s" } } ],
        "end": { "heal_at": "9s", "settle": "4s" },
        "limits": { "events": 500_000 },
        "checks": [ "log-consistent" ],
    })
}

fn library() -> PathBuf {
    super::library().join("raft/faults")
}

/// The columns: `none`, then the kinds that `random` can draw, then the other kinds.
fn columns() -> Vec<Column> {
    let schema = schema();
    let drawn = schema["$defs"]["RandomKind"]["oneOf"].as_array().expect("kinds to draw");
    let drawn = drawn.iter().filter_map(|kind| kind["const"].as_str());
    let drawn =
        drawn.filter(|name| !FaultKind::from_key(name).is_some_and(FaultKind::needs_sockets));
    let mut columns = vec![Column { name: "none".to_owned(), source: Source::Nothing }];
    columns.extend(drawn.map(|name| Column { name: name.to_owned(), source: Source::Drawn }));
    for kind in FaultKind::ALL {
        let Some(manual) = kind.manual() else { continue };
        let name = kind.key();
        if kind.as_random().is_some() || kind.is_composite() || kind.is_repair() {
            continue;
        }
        let file = library().join(format!("{}.json", name.replace('_', "-")));
        let source = if file.is_file() {
            Source::Library(file)
        } else {
            Source::Example { faults: manual.example, needs: manual.needs }
        };
        columns.push(Column { name: name.to_owned(), source });
    }
    columns
}

/// How a column's faults relate to the protocol's contract.
#[derive(Clone, Copy)]
enum ContractFit {
    /// Within the contract.
    Within,
    /// Within the contract only if the network verifies checksums and addressees.
    WithNetworkChecks,
    /// Beyond the contract, so a run may fail without the bug.
    Beyond,
}

/// Plans the scenario of a table cell. Uses the first `ContractFit` that gives a valid scenario.
fn plan(registry: &Registry, column: &Column, bug: Option<&str>) -> (RunPlan, ContractFit) {
    let catalog = registry.catalog();
    let mut settings = vec![r#"params.election_timeout=["150ms","250ms"]"#.to_owned()];
    settings.extend(bug.map(|bug| format!("params.bug={bug}")));
    let mut scenario = base();
    match &column.source {
        Source::Nothing => {}
        Source::Drawn => {
            let random = json!({ "from": "1s", "until": "8s", "kinds": [column.name],
                "times": [6, 10], "for": ["200ms", "2s"] });
            scenario["faults"] = json!([{ "random": random }]);
        }
        Source::Example { faults, needs } => {
            let needs: Value = serde_json::from_str(&format!("{{ {needs} }}")).expect("fields");
            for (key, value) in needs.as_object().expect("an object") {
                scenario[key] = value.clone();
            }
            scenario["faults"] = serde_json::from_str(&format!("[{faults}]")).expect("faults");
        }
        Source::Library(path) => {
            let loaded = load(path, &settings, &catalog).expect("the library loads");
            let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
            return (plan, ContractFit::Within);
        }
    }
    let mut last = None;
    for fit in [ContractFit::Within, ContractFit::WithNetworkChecks, ContractFit::Beyond] {
        let mut tried = scenario.clone();
        match fit {
            ContractFit::Within => {}
            ContractFit::WithNetworkChecks => {
                tried["network"]["checksum"] = json!(true);
                tried["network"]["addressee"] = json!(true);
            }
            ContractFit::Beyond => tried["contract"] = json!("beyond"),
        }
        match load_text(Path::new("cell.json"), &tried.to_string(), &settings, &catalog) {
            Ok(loaded) => {
                return (registry.plans(&loaded.scenario).expect("a plan").remove(0), fit);
            }
            Err(errors) => last = Some(errors),
        }
    }
    panic!("{}: {:?}", column.name, last.map(|errors| errors.reports()));
}

/// The median number of seeds until a run fails, or `None` if most ranges have no failure.
fn seeds_to_find(plan: &RunPlan, budget: u64, ranges: u64) -> Option<u64> {
    let needed = (ranges / 2 + 1) as usize;
    let mut found = Vec::new();
    let mut missed = 0;
    for range in 0..ranges {
        match search(plan, range, budget).found() {
            Some(count) => found.push(count),
            None => missed += 1,
        }
        if missed >= needed {
            return None;
        }
    }
    found.sort_unstable();
    found.get(needed - 1).copied()
}

/// The median seed count for each (row, column). Row 0 is the control, without a bug.
type Cells = BTreeMap<(usize, usize), Option<u64>>;

fn measure(plans: &[Vec<RunPlan>], budget: u64, ranges: u64) -> Cells {
    let cells: Vec<(usize, usize)> = plans
        .iter()
        .enumerate()
        .flat_map(|(row, columns)| (0..columns.len()).map(move |column| (row, column)))
        .collect();
    let mut measured = Cells::new();
    let work = |&(row, column): &(usize, usize)| {
        // The control row should find nothing, so it needs no median and one range is enough.
        let ranges = if row == 0 { 1 } else { ranges };
        seeds_to_find(&plans[row][column], budget, ranges)
    };
    on_all_cores(&cells, work, |index, count| {
        measured.insert(cells[index], count);
        if measured.len().is_multiple_of(50) {
            eprintln!("{} of {} cells", measured.len(), cells.len());
        }
    });
    measured
}

fn page(
    columns: &[(Column, ContractFit)],
    bugs: &[&str],
    cells: &Cells,
    budget: u64,
    ranges: u64,
) -> String {
    let mut text = String::from("# Which faults find which planted bugs\n\n");
    let _ = write!(
        text,
        "<!-- Generated by `cargo xtask bug-table`. -->\n\n\
         Each row is a bug that `params.bug` plants in Raft (`seedbed list bugs`). Each column \
         is a [fault kind](faults.md). A cell shows the number of seeds until a run fails, as \
         the median of {ranges} disjoint ranges of {budget} seeds (seeds 0 to {last}). `-` \
         means that most ranges have no failure. The row *no bug* is the control and uses one \
         range. It may fail only if the faults go beyond Raft's contract.\n\n\
         The base scenario has five hosts, and four clients that append 40 commands per second \
         in total. The mean network latency is 8 ms, and the disk latency is 2 to 20 ms.\n\n\
         Each column adds only its own faults, so a bug found under `none` needs no fault. \
         Faults that `random` draws occur 6 to 10 times in 7 s and last 200 ms to 2 s each. The \
         list below the table gives the source of each column's faults.\n\n",
        last = ranges * budget - 1
    );
    let names: Vec<String> =
        columns.iter().map(|(column, _)| format!("`{}`", column.name)).collect();
    let _ = writeln!(text, "| bug | {} |", names.join(" | "));
    let _ = writeln!(text, "|---|{}", "---:|".repeat(columns.len()));
    for (row, bug) in std::iter::once("*no bug*".to_owned())
        .chain(bugs.iter().map(|bug| format!("`{bug}`")))
        .enumerate()
    {
        let counts = (0..columns.len()).map(|column| {
            cells[&(row, column)].map_or_else(|| "-".to_owned(), |count| count.to_string())
        });
        let _ = writeln!(text, "| {bug} | {} |", counts.collect::<Vec<String>>().join(" | "));
    }
    text.push('\n');
    for (column, fit) in columns {
        let source = match &column.source {
            Source::Nothing => continue,
            Source::Drawn => "drawn by `random`".to_owned(),
            Source::Example { .. } => {
                "the example from the [fault reference](faults.md), once per run".to_owned()
            }
            Source::Library(path) => {
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                format!("`scenarios/library/raft/faults/{name}`, with its own hosts and load")
            }
        };
        let note = match fit {
            ContractFit::Within => "",
            ContractFit::WithNetworkChecks => ", on a network with `checksum` and `addressee`",
            ContractFit::Beyond => ", beyond Raft's contract, so a run may fail without the bug",
        };
        let _ = writeln!(text, "- `{}`: {source}{note}.", column.name);
    }
    text
}

#[derive(Args)]
pub struct TableArgs {
    /// The number of seeds in a range. With this argument, the page is printed and not saved.
    seeds: Option<u64>,
    /// The number of ranges.
    ranges: Option<u64>,
}

impl TableArgs {
    pub fn run(&self) -> Result<()> {
        let text = measure_page(self.seeds.unwrap_or(BUDGET), self.ranges.unwrap_or(RANGES));
        match self.seeds {
            Some(_) => print!("{text}"),
            None => std::fs::write(reference("faults-and-bugs.md"), text)?,
        }
        Ok(())
    }
}

fn measure_page(budget: u64, ranges: u64) -> String {
    let registry = crate::registry();
    let bugs: Vec<&str> = registry.bugs("raft").iter().map(|bug| bug.name).collect();
    let columns = columns();
    let rows = std::iter::once(None).chain(bugs.iter().copied().map(Some));
    let mut plans = Vec::new();
    let mut fits = Vec::new();
    for bug in rows {
        let row: Vec<(RunPlan, ContractFit)> =
            columns.iter().map(|column| plan(&registry, column, bug)).collect();
        fits = row.iter().map(|(_, fit)| *fit).collect();
        plans.push(row.into_iter().map(|(plan, _)| plan).collect::<Vec<RunPlan>>());
    }
    let cells = measure(&plans, budget, ranges);
    let columns: Vec<(Column, ContractFit)> = columns.into_iter().zip(fits).collect();
    page(&columns, &bugs, &cells, budget, ranges)
}
