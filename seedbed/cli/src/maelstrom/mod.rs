//! `maelstrom`: turns Maelstrom's command lines into scenarios, and sweeps those.

mod arguments;
mod glomers;
mod logs;
mod scenario;
mod statistics;

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use arguments::{EnvironmentFlag, read_argument};
use clap::{Args, Subcommand};
use logs::LogOptions;
use scenario::TestOptions;
use seedbed_commands::commands::doctor;
use seedbed_commands::flags::{
    ManyRunsFlags, OutputFlags, SetFlag, VerboseFlag, command_of, find_program, with_note,
};
use seedbed_commands::sweeps::{Destination, Presenter, SweepChoices};
use seedbed_commands::text::shell_path;
use seedbed_commands::{CommandError, Console, Exit, ProgramInfo, Testbed, store};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::failure::shrink::text_of;
use seedbed_scenarios::sweep::{Row, read_rows};
use serde_json::Value;

/// The logs come from a trace in memory, so a run with more events gets none.
const LOGGED_EVENTS_MAX: u64 = 500_000;

/// A subcommand of `maelstrom`.
#[derive(Debug, Subcommand)]
pub enum MaelstromCommand {
    /// Tests a node with several seeds, taking the same options as Maelstrom's own `test`.
    Test(Box<TestArgs>),
    /// Grades solutions of the Gossip Glomers challenges.
    Glomers(Box<glomers::GlomersArgs>),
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
    /// The program that each node runs.
    #[arg(long, visible_alias = "program", value_name = "PROGRAM")]
    bin: String,
    /// The arguments to pass to the program.
    #[arg(value_name = "ARGUMENT", value_parser = read_argument)]
    arguments: Vec<String>,
    /// Further arguments for the program, which may begin with a dash.
    #[arg(last = true, value_name = "ARGUMENT")]
    raw_arguments: Vec<String>,
    #[command(flatten)]
    environment: EnvironmentFlag,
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
        let command = command_of(&program, &[&self.arguments[..], &self.raw_arguments].concat());
        let name = format!("maelstrom/{}", self.test.workload);
        let mut scenario = self.test.scenario(&name, &command)?;
        self.environment.add_to(&mut scenario);
        if self.test.skips_partitions() {
            console.print_aside("note: the test has no partitions, because it has only one node\n");
        }

        let testbed = &testbed.allowing_programs([program]);
        // An invalid option must not leave a folder behind.
        let units =
            testbed.units_of_value(Path::new(&name), &scenario, &self.sweep.set.parse()?)?;
        let folder = self.sweep.claim_folder(console, &self.test.workload)?;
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

fn write_scenario(
    folder: &OutputFolder,
    stem: &str,
    scenario: &Value,
) -> Result<PathBuf, CommandError> {
    let file = folder.file(format!("{stem}.json"));
    file.write(text_of(scenario))?;
    Ok(file.to_path_buf())
}

/// The options that `maelstrom` passes on to `sweep`.
#[derive(Debug, Args)]
#[command(mut_arg("seeds", |flag| flag.alias("test-count")))]
#[command(mut_arg("seeds", with_note("Defaults to 3")))]
#[command(mut_arg("for", with_note("Without --seeds, the test runs until the time is up")))]
#[command(mut_arg("out", with_note("PATH is a folder. Defaults to a new one in `store`")))]
struct SweepOptions {
    #[command(flatten)]
    set: SetFlag,
    #[command(flatten)]
    many: ManyRunsFlags,
    #[command(flatten)]
    verbose: VerboseFlag,
    #[command(flatten)]
    output: OutputFlags,
}

struct SweepResult {
    exit: Exit,
    rows: Vec<Row>,
}

impl SweepOptions {
    /// Checks the options, and returns the folder for the results of the test `name`.
    fn claim_folder(&self, console: &Console, name: &str) -> Result<OutputFolder, CommandError> {
        self.verbose.check(console)?;
        self.many.chosen_seeds()?;
        self.output.claim_files(&self.many.junit.file)?;
        let Some(folder) = self.output.lock_folder()? else {
            return store::new_folder(&OutputFolder::default().folder("store"), name);
        };
        self.output.claim_folder(&folder)?;
        Ok(folder)
    }

    /// Sweeps scenario files that already have the settings of `--set`.
    fn run(
        &self,
        testbed: &Testbed,
        console: &Console,
        files: &[PathBuf],
        folder: &OutputFolder,
    ) -> Result<SweepResult, CommandError> {
        let overwrites = self.output.overwrite;
        let destination = Destination { folder: folder.clone(), overwrites, resumes: false };
        let choices = SweepChoices::begin(testbed, console, &self.many)?;
        let sweep = choices.sweep_of_files(files.to_vec(), destination)?;
        let presenter = Presenter {
            console,
            junit: self.many.junit.file.as_deref(),
            is_verbose: self.verbose.is_set,
            hides_protocol: false,
        };
        let exit = presenter.finish(&sweep, &mut presenter.run(&sweep)?)?;
        // Maelstrom's statistics need each run.
        let mut rows = Vec::new();
        read_rows(&folder.join("results.jsonl"), |row| {
            rows.push(row);
            Ok(())
        })?;
        Ok(SweepResult { exit, rows })
    }
}
