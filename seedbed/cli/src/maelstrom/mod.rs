//! `maelstrom`: turns Maelstrom's command lines into scenarios, and sweeps those.

mod glomers;
mod logs;
mod scenario;
mod statistics;
mod store;

use std::cmp::Reverse;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};
use seedbed_commands::commands::doctor;
use seedbed_commands::commands::sweep::SweepArgs;
use seedbed_commands::files::write_file;
use seedbed_commands::selection::{command_of, find_program};
use seedbed_commands::text::shell_path;
use seedbed_commands::{CommandError, Console, Exit, ProgramInfo, Testbed};
use seedbed_scenarios::failure::shrink::text_of;
use seedbed_scenarios::sweep::{Row, read_rows};
use serde_json::Value;

use logs::LogOptions;
use scenario::TestOptions;

/// The logs come from a trace in memory, so a run with more events gets none.
const LOGGED_EVENTS_MAX: u64 = 500_000;

/// A subcommand of `maelstrom`.
#[derive(Debug, Subcommand)]
pub enum MaelstromCommand {
    /// Tests a node. It takes the options of `maelstrom test`, and runs several seeds.
    Test(Box<TestArgs>),
    /// Grades solutions of the Gossip Glomers challenges.
    Glomers(glomers::GlomersArgs),
}

impl MaelstromCommand {
    pub fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        doctor::require_ready(testbed, console, info)?;
        match self {
            MaelstromCommand::Test(arguments) => arguments.execute(testbed, console),
            MaelstromCommand::Glomers(arguments) => arguments.execute(testbed, console),
        }
    }
}

/// The arguments of `maelstrom test`.
#[derive(Debug, Args)]
pub struct TestArgs {
    /// The program of a node.
    #[arg(long, value_name = "PROGRAM")]
    bin: String,
    /// The arguments of the --bin program.
    #[arg(value_name = "ARGUMENT")]
    arguments: Vec<String>,
    #[command(flatten)]
    test: TestOptions,
    #[command(flatten)]
    logs: LogOptions,
    #[command(flatten)]
    sweep: SweepOptions,
}

impl TestArgs {
    fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let program = find_program("--bin", &self.bin)?;
        let command = command_of(&program, &self.arguments);
        let name = format!("maelstrom/{}", self.test.workload);
        let scenario = self.test.scenario(&name, &command)?;

        let testbed = &testbed.allowing_programs([program]);
        // An invalid option must not leave a folder behind.
        let units = testbed.units_of_value(Path::new(&name), &scenario, &self.sweep.set)?;
        let folder = store::new_folder(self.sweep.out.as_deref(), &self.test.workload)?;
        let file = write_scenario(&folder, "scenario", &units[0].json)?;
        let SweepResult { exit, rows } = self.sweep.run(testbed, console, &[file], &folder)?;

        let records: Vec<_> = rows.iter().map(|row| &row.record).collect();
        let shown = records.iter().min_by_key(|record| (Reverse(record.verdict), record.seed));
        if let Some(shown) = shown.filter(|_| exit != Exit::Interrupted) {
            console.print_aside(&statistics::describe(&records));
            if shown.events > LOGGED_EVENTS_MAX {
                console.print_aside("no logs: the run is too long. Lower --time-limit or --rate\n");
                return Ok(exit);
            }
            let requests = self.logs.write(testbed, console, &units[0], shown.seed, &folder)?;
            console.print_aside(&format!("  requests of seed {}\n{requests}", shown.seed));
            let folder = shell_path(&folder);
            console.print_aside(&format!("the logs of seed {} are in {folder}\n", shown.seed));
        }
        Ok(exit)
    }
}

fn write_scenario(folder: &Path, stem: &str, scenario: &Value) -> Result<PathBuf, CommandError> {
    let file = folder.join(format!("{stem}.json"));
    write_file(&file, text_of(scenario).as_bytes())?;
    Ok(file)
}

/// The options that `maelstrom` passes on to `sweep`.
#[derive(Debug, Args)]
#[command(next_help_heading = "Options that Maelstrom lacks")]
struct SweepOptions {
    /// The number or range of seeds: `20`, `5..10` (excludes 10), `random:50`. Defaults to 3.
    #[arg(long, alias = "test-count", value_name = "SEEDS")]
    seeds: Option<String>,
    /// Runs further seeds until this much real time has passed: `10m`.
    #[arg(long = "for", value_name = "TIME")]
    time_max: Option<String>,
    /// The number of seeds that run at once. Defaults to the number of cores.
    #[arg(short, long, value_name = "J")]
    jobs: Option<NonZeroUsize>,
    /// Starts no new run after the first failure.
    #[arg(long)]
    fail_fast: bool,
    /// The folder for the results. Defaults to a new one in `store`.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Sets a field of the scenario: `network.loss=2%`.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
}

struct SweepResult {
    exit: Exit,
    rows: Vec<Row>,
}

/// The command line of `sweep` alone.
#[derive(Parser)]
struct SweepLine {
    #[command(flatten)]
    arguments: SweepArgs,
}

impl SweepOptions {
    /// Sweeps scenario files that already have the settings of `--set`.
    fn run(
        &self,
        testbed: &Testbed,
        console: &Console,
        files: &[PathBuf],
        folder: &Path,
    ) -> Result<SweepResult, CommandError> {
        let mut words = vec!["sweep".to_owned(), "--series".to_owned()];
        let options = [
            ("out", Some(folder.display().to_string())),
            ("seeds", self.seeds.clone()),
            ("for", self.time_max.clone()),
            ("jobs", self.jobs.map(|jobs| jobs.to_string())),
            ("fail-fast", self.fail_fast.then(|| "1".to_owned())),
        ];
        for (name, value) in options {
            if let Some(value) = value {
                words.push(format!("--{name}={value}"));
            }
        }
        words.push("--".to_owned());
        words.extend(files.iter().map(|file| file.display().to_string()));
        let line = SweepLine::try_parse_from(words).map_err(|error| {
            let text = error.to_string();
            let problem = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
            CommandError::new(Exit::CommandLine, problem)
        })?;

        let exit = line.arguments.execute(testbed, console)?;
        let mut rows = Vec::new();
        read_rows(&folder.join("results.jsonl"), |row| {
            rows.push(row);
            Ok(())
        })?;
        Ok(SweepResult { exit, rows })
    }
}
