//! `test`: writes the scenario of an application, and sweeps it.

use std::path::{Path, PathBuf};
use std::{env, fs};

use clap::Args;
use seedbed_commands::commands::sweep::{FrontEndOptions, SweepArgs};
use seedbed_commands::flags::{ManyRunsFlags, OutputFlags, SetFlag, VerboseFlag, with_note};
use seedbed_commands::text::shell_path;
use seedbed_commands::{CommandError, Console, Exit, Testbed, store};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::failure::shrink::text_of;
use seedbed_scenarios::format::{Errors, Nanos, read_regular};
use seedbed_scenarios::load::{Runner, Unit};
use seedbed_scenarios::run::{RunOptions, RunRecord, SeriesOptions, Verdict};
use seedbed_scenarios::sweep::{SeedRange, Seeds};
use serde_json::{Value, json};

use crate::listing;
use crate::translate::{Application, ProjectFlags, TestPlan, list};

/// The folder for results without `--out`.
const STORE: &str = ".seedbed";
const SCENARIO_FILE: &str = "scenario.json";
const MILLISECOND: u64 = 1_000_000;
/// The time that a driver gets to report its setup, if it has done so in the trial run.
const SETUP_WAIT: Nanos = Nanos(300_000 * MILLISECOND);
/// The properties of a run whose services never came up. Other seeds would most likely repeat it.
const START_FAILURES: &[&str] = &["never-ready", "setup-failed"];

const DRIVER_HELP: &str = "\
help: to check your data too, add a service that uses the application, and exits with 1 if an
  answer is wrong. Mark it with `x-seedbed: { driver: true }`. See docs/guides/compose.md.
";

/// The arguments of `test`.
#[derive(Debug, Args)]
#[command(mut_arg("seeds", with_note("Defaults to 20")))]
#[command(mut_arg("for", with_note("Without --seeds, the test uses all of the time")))]
#[command(mut_arg("out", with_note("PATH is a folder. Defaults to a new one in `.seedbed`")))]
pub struct TestArgs {
    #[command(flatten)]
    project: ProjectFlags,
    /// Prints the scenario, and runs nothing.
    #[arg(long, conflicts_with_all = ["out", "junit"])]
    dry_run: bool,
    #[command(flatten)]
    many: ManyRunsFlags,
    #[command(flatten)]
    set: SetFlag,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    verbose: VerboseFlag,
    /// Resumes the unfinished sweep in the --out folder, and updates its --junit file. Without
    /// --out, resumes the latest one.
    #[arg(long, conflicts_with = "overwrite", help_heading = "Output")]
    resume: bool,
}

impl TestArgs {
    /// Executes the command.
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.verbose.check(console)?;
        let shell = env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let application =
            Application::read(&self.project, shell.collect(), &readable_paths(testbed))?;
        let mut plan = application.plan.clone();
        if let Some(Seeds::Range { count, .. } | Seeds::Random { count, .. }) =
            self.many.chosen_seeds()?
        {
            plan.seeds = count.max(1);
        }
        let mut unit = self.load(testbed, &application, &plan)?;
        for note in &application.notes {
            console.print_stderr(&format!("note: {note}\n"));
        }
        if self.dry_run {
            console.print(&text_of(&unit.json));
            return Ok(Exit::Success);
        }
        require_consent(testbed, &application, &unit)?;
        let folder = self.claim_folder()?;

        let mut many = self.many.clone();
        let mut finished_run = None;
        let knows_timing = plan.window.is_some() && plan.setup_wait.is_some();
        if application.has_driver() && plan.has_faults && !knows_timing {
            console.print_stderr("running once without faults, to time the driver\n");
            let calm = without_faults(testbed, &unit)?;
            let series = Some(SeriesOptions::default());
            let trial = testbed.run(&calm, 0, &RunOptions { series, ..RunOptions::default() });
            if trial.record.verdict == Verdict::Pass {
                fit_to_driver(console, &mut plan, &trial.record);
                unit = self.load(testbed, &application, &plan)?;
            } else {
                console.print_stderr("note: that run did not pass, so it is the only one\n");
                unit = calm;
                finished_run = Some(Box::new(trial));
                let (seeds, junit) = (Some(SeedRange::Count(1)), self.many.junit.clone());
                many = ManyRunsFlags { seeds, junit, ..ManyRunsFlags::default() };
            }
        }

        let file = self.save_scenario(&folder, &unit)?;
        announce(console, &application, &file);
        let output = OutputFlags { out: Some(folder.to_path_buf()), ..self.output };
        let mut sweep = SweepArgs::of_files(vec![file], many, output, self.verbose);
        sweep.resume = self.resume;
        sweep.front_end = FrontEndOptions {
            folder: Some(folder),
            fatal_properties: START_FAILURES,
            hides_protocol: true,
            finished_run,
        };
        let exit = sweep.execute(testbed, console)?;
        // With `--set`, the scenario may tolerate the failure of the trial run.
        if sweep.front_end.finished_run.is_some() && exit == Exit::Success {
            console.conclude("no run had faults, because the first did not pass".to_owned());
            return Ok(Exit::Unproven);
        }
        conclude(console, &application, &unit, exit);
        Ok(exit)
    }

    fn load(
        &self,
        testbed: &Testbed,
        application: &Application,
        plan: &TestPlan,
    ) -> Result<Unit, CommandError> {
        let scenario = application.scenario_with(plan);
        match testbed.units_of_value(Path::new(SCENARIO_FILE), &scenario, &self.set.settings) {
            Ok(mut units) => Ok(units.remove(0)),
            Err(CommandError::Scenarios(all)) => {
                let errors = all.iter().flat_map(Errors::list);
                Err(CommandError::Scenarios(
                    errors.map(|error| application.locate(error)).collect(),
                ))
            }
            Err(other) => Err(other),
        }
    }

    fn save_scenario(&self, folder: &OutputFolder, unit: &Unit) -> Result<PathBuf, CommandError> {
        let (file, text) = (folder.file(SCENARIO_FILE), text_of(&unit.json));
        if !self.resume {
            file.write(text)?;
        } else if !read_regular(&file).is_ok_and(|old| old == text.as_bytes()) {
            let message =
                format!("{} has no results of this test: omit --resume", folder.display());
            return Err(CommandError::usage(message));
        }
        Ok(file.to_path_buf())
    }

    fn claim_folder(&self) -> Result<OutputFolder, CommandError> {
        let store = OutputFolder::default().folder(STORE);
        if self.resume {
            let latest = store.folder(fs::read_link(store.join("latest")).unwrap_or_default());
            return Ok(self.output.out.as_ref().map_or(latest, OutputFolder::typed).lock()?);
        }
        self.output.claim_files(&self.many.junit.file)?;
        if let Some(folder) = &self.output.out {
            self.output.claim_sweep_folder(folder)?;
            self.output.claim_files([&folder.join(SCENARIO_FILE)])?;
            return Ok(OutputFolder::typed(folder).lock()?);
        }
        // Logs may have secrets, and images are large.
        let ignore_file = store.file(".gitignore");
        if ignore_file.symlink_metadata().is_err() {
            ignore_file.write("*\n")?;
        }
        store::new_folder(&store, "results")
    }
}

fn readable_paths(testbed: &Testbed) -> Vec<PathBuf> {
    if testbed.runner.registry.allowed_programs().is_unlimited {
        return vec![PathBuf::from("/")];
    }
    testbed.files.disk.allowed.clone()
}

fn require_consent(
    testbed: &Testbed,
    application: &Application,
    unit: &Unit,
) -> Result<(), CommandError> {
    let registry = &testbed.runner.registry;
    for plan in registry.plans(&unit.scenario).unwrap_or_default() {
        let missing = registry.allowed_programs().missing_options(&plan.programs);
        if !missing.is_empty() {
            return Err(CommandError::usage(format!(
                "the test needs your consent to start these services:\n{}  help: add `--trust` to \
                 allow all of this, or `{}`",
                listing::describe(application),
                missing.join(" ")
            )));
        }
    }
    testbed.require_consent(std::slice::from_ref(unit))
}

fn without_faults(testbed: &Testbed, unit: &Unit) -> Result<Unit, CommandError> {
    let mut scenario = Value::clone(&unit.json);
    scenario["faults"] = json!([]);
    Ok(testbed.units_of_value(Path::new(SCENARIO_FILE), &scenario, &[])?.remove(0))
}

/// Places the faults in the time in which the driver has worked, unless the file says otherwise.
fn fit_to_driver(console: &Console, plan: &mut TestPlan, trial: &RunRecord) {
    let time_of = |milestone: &str| trial.milestones.get(milestone).copied();
    let reported = time_of("setup-reported");
    if reported.is_some() {
        plan.setup_wait.get_or_insert(SETUP_WAIT);
    }
    let start = reported.max(time_of("setup-complete"));
    if let Some((start, end)) = start.zip(time_of("drivers-done")) {
        let milliseconds = (end.saturating_sub(start) / MILLISECOND).max(1);
        if milliseconds < 1_000 {
            console.print_stderr(&format!(
                "note: the driver works for only {milliseconds} ms, so faults may miss it; let it \
                 repeat its requests for a few seconds\n"
            ));
        }
        plan.window.get_or_insert(Nanos(milliseconds * MILLISECOND));
    }
}

fn announce(console: &Console, application: &Application, file: &Path) {
    let names = Vec::from_iter(application.hosts.iter().map(|host| host.name.as_str()));
    console.print_stderr(&format!("testing {} with {}\n", names.join(", "), shell_path(file)));
    if !application.imported.is_empty() {
        console.print_stderr(&format!(
            "note: the results contain the values of {}; do not publish real secrets\n",
            list(&application.imported)
        ));
    }
}

/// Says how much the verdict means.
fn conclude(console: &Console, application: &Application, unit: &Unit, exit: Exit) {
    if !application.ignored.is_empty() {
        console.conclude(format!("tested without {}", list(&application.ignored)));
    }
    if exit != Exit::Success {
        return;
    }
    if unit.scenario.faults.is_empty() {
        console.conclude("without faults".to_owned());
    }
    for sentence in seedbed_server::describe_application(&unit.json["params"]) {
        console.print_aside(&format!("{sentence}\n"));
    }
    if !application.has_driver() && !application.has_test_commands() {
        console.print_aside(DRIVER_HELP);
        console.conclude("no driver: only the health of the services was checked".to_owned());
    }
}
