//! The command `grade`, which runs the tests of a lab on a student's solution.
//!
//! The tests are data, in `labs/` beside this folder. A new one must earn its time, so plant a
//! mistake in `labs/solutions` that only it finds.

mod go;
mod lab;
mod marks;
mod problem;
mod runner;
mod sweeps;

use std::num::NonZeroU64;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, fs};

use clap::{Args, Subcommand, ValueEnum};
use go::CourseFolder;
use lab::Lab;
pub use lab::LabName;
use runner::{Grader, Solution};
use seedbed_commands::commands::doctor;
use seedbed_commands::flags::{
    ManyRunsFlags, OutputFlags, ProgramFlag, command_of, find_program, with_note,
};
use seedbed_commands::{CommandError, Console, Execute, Exit, ProgramInfo, Testbed, signals};
use seedbed_scenarios::format::names::suggest;
use serde_json::{Value, json};

/// Set for the program of a lab's package, so that it does not call cargo again.
const IN_PACKAGE: &str = "SEEDBED_GRADES_PACKAGE";

/// The advice for a program that shows only a part of its state.
const STATUS_HELP: &str = "Give each `status` line the fields `voted_for`, `commit_index` and \
    `log_terms`. Without a vote, `voted_for` is `null`.";

/// The name that chooses all edge tests.
const EDGES: &str = "edges";

/// The program of a lab's package: `seedbed::main` with the commands `grade` and `play`. It takes
/// a `seedbed::Registry`.
pub fn main(registry: impl Into<seedbed_scenarios::Registry>) -> ExitCode {
    let info = ProgramInfo {
        commit: seedbed_version::COMMIT,
        is_development_build: seedbed_version::IS_DEVELOPMENT_BUILD,
        ..ProgramInfo::default()
    };
    seedbed_commands::main::<LabCommand>(registry.into(), info)
}

/// The commands of a lab's package.
#[derive(Debug, Subcommand)]
pub enum LabCommand {
    /// Runs the tests of a lab on your solution, and prints a score.
    Grade(Box<GradeArgs>),
    /// `play`, or a command that every program has.
    #[command(flatten)]
    Common(seedbed_play::server::PlayCommand),
}

impl Execute for LabCommand {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        match self {
            LabCommand::Grade(arguments) => arguments.execute(testbed, console, info),
            LabCommand::Common(command) => command.execute(testbed, console, info),
        }
    }
}

/// The arguments of `grade`.
#[derive(Debug, Args)]
#[command(mut_arg("program", with_note("Grades this program instead of the Rust package")))]
#[command(mut_arg("seeds", with_note("Defaults to the number that each test specifies")))]
#[command(mut_arg("campaign", |flag| flag.help(
    "Derives fresh seeds from a name, such as the number of a CI run. This lets a teacher grade \
     with seeds that no student has seen"
)))]
#[command(mut_arg(
    "for",
    with_note("The tests share the time equally, and an unfinished test earns no points")
))]
#[command(mut_arg("fail_fast", with_note("Grading then continues with the next test")))]
#[command(mut_arg("out", with_note("PATH is a folder for marks.json and failures/")))]
#[command(mut_arg("program", |flag| flag.requires("lab")))]
pub struct GradeArgs {
    /// The parts or tests to run, such as `A` or `re-election`. Defaults to all.
    #[arg(value_name = "PART|TEST")]
    chosen: Vec<String>,
    /// The lab. Required with --program, and otherwise detected from the current folder.
    #[arg(long, value_enum)]
    lab: Option<LabName>,
    /// Runs MIT's own `go test` in virtual time instead of seedbed's tests. Use it in a folder of
    /// MIT's course.
    #[arg(long, conflicts_with = "program")]
    go_test: bool,
    #[command(flatten)]
    program: ProgramFlag,
    /// The arguments to pass to --program.
    #[arg(last = true, value_name = "ARGUMENT", requires = "program")]
    arguments: Vec<String>,
    /// Runs N times as many seeds of each test.
    #[arg(long, value_name = "N", default_value = "1", conflicts_with = "seeds")]
    times: NonZeroU64,
    #[command(flatten)]
    many: ManyRunsFlags,
    #[command(flatten)]
    output: OutputFlags,
}

impl GradeArgs {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        let current = env::current_dir().unwrap_or_default();
        let (solution, lab) = match (self.find_solution(testbed)?, CourseFolder::around(&current)) {
            (None, Some(course)) => {
                doctor::require_ready(testbed, console, info)?;
                go::prepare(&course, self.lab, self.go_test, testbed, console)?
            }
            _ if self.go_test => return Err(go::unknown_layout("found no folder `labrpc`")),
            (None, None) => return grade_with_cargo(&current),
            (Some(solution), _) => {
                if solution.program.is_some() {
                    doctor::require_ready(testbed, console, info)?;
                }
                let lab = solution.lab.load();
                (solution, lab)
            }
        };
        let lab = self.choose_tests(lab)?;
        if let Some(folder) = &self.output.out {
            self.output.claim_folder(folder)?;
        }
        self.output.claim_files(&self.many.junit.file)?;
        signals::catch().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let grader = Grader {
            testbed: &testbed.allowing_programs(solution.program.clone()),
            console,
            solution: &solution,
            many: &self.many,
            out: self.output.lock_folder()?,
            times: self.times.get(),
        };
        let marks = grader.grade(&lab)?;
        grader.publish(&marks)?;
        Ok(marks.exit())
    }

    /// Returns `None` if this program has no lab.
    fn find_solution(&self, testbed: &Testbed) -> Result<Option<Solution>, CommandError> {
        if let Some((program, lab)) = self.program.name.as_ref().zip(self.lab) {
            let protocol = lab.program_protocol().map_err(CommandError::usage)?;
            let command = command_of(&find_program("--program", program)?, &self.arguments);
            return Ok(Some(Solution {
                lab,
                protocol,
                program: command.first().cloned(),
                params: json!({ "command": command }),
                how_to_show_state: STATUS_HELP.to_owned(),
            }));
        }
        let protocols = &testbed.runner.catalog.protocols;
        let mut labs = LabName::value_variants().to_vec();
        labs.retain(|lab| protocols.contains_key(&lab.protocol()));
        // The package of the key/value lab can also grade its Raft.
        let Some(lab) = self.lab.or(labs.last().copied()).filter(|_| !labs.is_empty()) else {
            return Ok(None);
        };
        if !labs.contains(&lab) {
            return Err(CommandError::usage(format!(
                "this package has no solution of `{}`",
                lab.as_str()
            )));
        }
        Ok(Some(Solution {
            lab,
            protocol: lab.protocol(),
            program: None,
            params: Value::Null,
            how_to_show_state: String::new(),
        }))
    }

    /// Removes the tests that the command line does not ask for.
    fn choose_tests(&self, mut lab: Lab) -> Result<Lab, CommandError> {
        let mut known = Vec::new();
        for part in &lab.parts {
            known.push(part.name.as_str());
            known.extend(part.tests.iter().map(|test| test.name.as_str()));
        }
        if lab.tests().any(|test| test.is_edge) {
            known.push(EDGES);
        }
        for name in &self.chosen {
            if !known.iter().any(|other| other.eq_ignore_ascii_case(name)) {
                let help = suggest(name, known.iter().copied()).unwrap_or_default();
                return Err(CommandError::usage(format!("unknown part or test `{name}`; {help}")));
            }
        }
        let is_chosen = |name: &str| self.chosen.iter().any(|own| own.eq_ignore_ascii_case(name));
        for part in &mut lab.parts {
            if !self.chosen.is_empty() && !is_chosen(&part.name) {
                part.tests
                    .retain(|test| is_chosen(&test.name) || (test.is_edge && is_chosen(EDGES)));
            }
        }
        lab.parts.retain(|part| !part.tests.is_empty());
        Ok(lab)
    }
}

/// An installed `seedbed` has no student's code, so it passes its arguments on to the package in
/// the current folder.
fn grade_with_cargo(folder: &Path) -> Result<Exit, CommandError> {
    let manifest_in = |folder: &Path| fs::read_to_string(folder.join("Cargo.toml")).ok();
    let manifest = folder.ancestors().find_map(manifest_in).unwrap_or_default();
    let is_lab = manifest.contains("seedbed-labs") && manifest.contains("[package]");
    if !is_lab && folder.ancestors().any(|folder| folder.join("go.mod").exists()) {
        return Err(go::unknown_layout("this Go module has no folder `labrpc`"));
    }
    if !is_lab || env::var_os(IN_PACKAGE).is_some() {
        return Err(CommandError::usage(
            "found no solution to grade\n  \
             help: run this in a package from `seedbed new --lab` or a folder of MIT's course, or \
             pass `--lab NAME --program PATH`",
        ));
    }
    let mut cargo = Command::new("cargo");
    cargo.args(["run", "--"]).args(env::args_os().skip(1)).env(IN_PACKAGE, "1");
    let status = cargo.status().map_err(CommandError::disk(Path::new("cargo")))?;
    // Cargo itself exits with 101 if the package does not compile.
    Ok(status.code().and_then(Exit::of_code).unwrap_or(Exit::Internal))
}
