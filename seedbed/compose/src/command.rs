//! `test`: writes the scenario of an application, and sweeps it.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_commands::flags::{ManyRunsFlags, OutputFlags, SetFlag, VerboseFlag, with_note};
use seedbed_commands::sweeps::{Destination, Presenter, SweepChoices};
use seedbed_commands::text::{describe_services, indented, shell_path};
use seedbed_commands::watch::WatchedFiles;
use seedbed_commands::{CommandError, Console, Exit, Testbed, store};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::failure::shrink::text_of;
use seedbed_scenarios::format::imports::{IMPORT_PREFIX, ImportOrigin, name_of};
use seedbed_scenarios::format::programs::MOUNT_PREFIX;
use seedbed_scenarios::format::{Errors, Nanos, read_regular};
use seedbed_scenarios::load::{Runner, Unit};
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, SeriesOptions, Verdict};
use seedbed_scenarios::sweep::{Problem, SeedRange, Seeds};
use seedbed_server::{BootMode, NOT_SIMULATED, UPGRADE_TESTED, describe_sharing};
use serde_json::{Value, json};

use crate::listing;
use crate::report::describe_pass;
use crate::secrets::shell_variables;
use crate::translate::{Application, ProjectFlags, TestPlan, list};

/// The folder for results without `--out`.
const STORE: &str = ".seedbed";
const COMMAND_NOTE: &str =
    "the command sees a copy of this folder at /project, and no variable of your shell";
const SCENARIO_FILE: &str = "scenario.json";
const MILLISECOND: u64 = 1_000_000;
/// The time that a driver gets to report its setup, if it has done so in the trial run.
const SETUP_WAIT: Nanos = Nanos(300_000 * MILLISECOND);
/// The properties of a run whose services never came up. Other seeds would most likely repeat it.
const START_FAILURES: &[&str] = &["first-boot-failed", "never-ready", "setup-failed"];

/// The arguments of `test`.
#[derive(Debug, Args)]
#[command(mut_arg("seeds", with_note("Defaults to 16")))]
#[command(mut_arg("for", with_note("Without --seeds, the test runs until the time is up")))]
#[command(mut_arg("out", with_note("PATH is a folder. Defaults to a new one in `.seedbed`")))]
pub struct TestArgs {
    #[command(flatten)]
    project: ProjectFlags,
    /// Prints the scenario without running it.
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

/// The result of the runs without faults.
enum CalmResult {
    /// The record is that of the last one.
    Passed(Box<RunRecord>),
    NotPassed(Box<Unit>, Box<RunOutput>),
}

impl TestArgs {
    /// Executes the command.
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.verbose.check(console)?;
        let mut application =
            Application::read(&self.project, shell_variables(), &readable_paths(testbed))?;
        let imports = imports_of_project(&application).into_iter();
        // The user has typed this program.
        let typed = self.project.command.first().cloned();
        let testbed = &testbed.allowing_programs(imports.chain(typed));
        if let Some(Seeds::Range { count, .. } | Seeds::Random { count, .. }) =
            self.many.chosen_seeds()?
        {
            application.plan.seeds = count.max(1);
        }
        let mut unit = self.load(testbed, &application)?;
        application.notes.extend(describe_sharing(&unit.json["params"]));
        if !self.project.command.is_empty() {
            application.notes.push(COMMAND_NOTE.to_owned());
        }
        for note in &application.notes {
            console.print_stderr(&format!("note: {note}\n"));
        }
        let has_consent = missing_options(testbed, &unit).is_empty();
        if has_consent {
            application.find_test_commands()?;
            application.reject_unreadable_mounts()?;
            unit = self.load(testbed, &application)?;
        }
        if self.dry_run {
            if !has_consent {
                console
                    .print_stderr("note: without `--trust`, seedbed looks for no test commands\n");
            }
            console.print(&text_of(&unit.json));
            return Ok(Exit::Success);
        }
        require_consent(testbed, &application, &unit)?;
        let errors = chosen_errors(&unit).clone();
        let exit = self.run(testbed, console, &mut application, unit)?;
        if !application.ignored().is_empty() {
            console.conclude(format!("tested without {}", list(application.ignored())));
        }
        for (call, error) in errors.as_object().into_iter().flatten() {
            let error = error.as_str().unwrap_or_default();
            console.conclude(format!("with {error} wherever `{call}` is not simulated"));
        }
        Ok(exit)
    }

    /// Makes one run without faults, and then sweeps the seeds.
    fn run(
        &self,
        testbed: &Testbed,
        console: &Console,
        application: &mut Application,
        mut unit: Unit,
    ) -> Result<Exit, CommandError> {
        let folder = self.claim_folder()?;
        let inputs = WatchedFiles::new(application.mounted_paths(), &folder);
        let mut many = self.many.clone();
        let (mut passed_run, mut finished_run) = (None, None);
        let is_disturbed = !unit.scenario.faults.is_empty() || application.plan.upgrade.is_some();
        if is_disturbed || chosen_errors(&unit).is_object() {
            match self.run_without_faults(testbed, console, application)? {
                CalmResult::Passed(record) => {
                    unit = self.load(testbed, application)?;
                    passed_run = Some(record);
                }
                CalmResult::NotPassed(calm, output) => {
                    console.print_stderr("note: that run did not pass, so it is the only one\n");
                    unit = *calm;
                    finished_run = Some(output);
                    let ManyRunsFlags { junit, jobs, .. } = many;
                    let seeds = Some(SeedRange::Count(1));
                    many = ManyRunsFlags { seeds, junit, jobs, ..ManyRunsFlags::default() };
                }
            }
        } else if self.mixes_boots(&unit)? {
            // No seed has faults, so a failure on new disks is one of the results.
            console.print_stderr("running once from the disks of the first boot\n");
            let calm = self.load_calm(testbed, application, false, BootMode::Warm)?;
            let record = testbed.run(&calm, 0, &RunOptions::default()).record;
            if record.verdict != Verdict::Pass {
                boot_afresh(console, &mut application.plan, &record);
                unit = self.load(testbed, application)?;
            }
        }

        let file = self.save_scenario(&folder, &unit)?;
        let names = Vec::from_iter(application.hosts.iter().map(|host| host.name.as_str()));
        console.print_stderr(&format!("testing {} with {}\n", names.join(", "), shell_path(&file)));
        let overwrites = self.output.overwrite;
        let destination = Destination { folder: folder.clone(), overwrites, resumes: self.resume };
        let choices = SweepChoices::begin(testbed, console, &many)?;
        let mut sweep = choices.sweep_of_files(vec![file], destination)?;
        sweep.options.fatal_properties = START_FAILURES;
        sweep.finished_run = finished_run;
        let presenter = Presenter {
            console,
            junit: many.junit.file.as_deref(),
            is_verbose: self.verbose.is_set,
            hides_protocol: true,
        };

        let mut report = presenter.run(&sweep)?;
        if let Some(changes) = inputs.describe_changes() {
            console.print_stderr(&format!("warning: {changes}, so a run may not replay\n"));
            console.conclude(changes);
            report.blame_changed_input();
        }
        let have_runs_passed = report.exit() == Exit::Success;
        if have_runs_passed && sweep.finished_run.is_some() {
            // With `--set`, the scenario may tolerate the failure of the first run.
            report.add_problem(Problem::NoFaults);
        } else if have_runs_passed
            && application.plan.upgrade.is_some()
            && report.tallies[0].reached(UPGRADE_TESTED) == 0
        {
            report.add_problem(Problem::UpgradeUntested);
        }
        let exit = presenter.finish(&sweep, &mut report)?;
        if have_runs_passed && sweep.finished_run.is_none() {
            describe_pass(console, application, &unit, passed_run.as_deref(), &folder);
        }
        Ok(exit)
    }

    /// Runs the new version alone, and fits the plan to that run. Then runs the upgrade, if any.
    fn run_without_faults(
        &self,
        testbed: &Testbed,
        console: &Console,
        application: &mut Application,
    ) -> Result<CalmResult, CommandError> {
        let alone = self.run_calm(testbed, console, application, false)?;
        let CalmResult::Passed(record) = &alone else { return Ok(alone) };
        if application.has_driver() && application.plan.workload.is_none() {
            fit_to_driver(console, &mut application.plan, record);
        }
        let finished = record
            .services
            .iter()
            .filter(|(_, activity)| activity.exits.values().sum::<u64>() == activity.starts);
        application.plan.finished = finished.map(|(name, _)| name.clone()).collect();
        if application.plan.upgrade.is_none() {
            return Ok(alone);
        }
        mark_jobs(application);
        self.run_calm(testbed, console, application, true)
    }

    /// Makes one run without faults. If the seeds may start from the disks of the first boot, so
    /// does this run, because it must show that they work. It then also pays for no second boot.
    fn run_calm(
        &self,
        testbed: &Testbed,
        console: &Console,
        application: &mut Application,
        upgrades: bool,
    ) -> Result<CalmResult, CommandError> {
        let circumstances =
            if upgrades { "with the upgrade, without faults" } else { "without faults" };
        let run = |application: &Application, boot| -> Result<_, CommandError> {
            let unit = self.load_calm(testbed, application, upgrades, boot)?;
            let series = Some(SeriesOptions::default());
            let output = testbed.run(&unit, 0, &RunOptions { series, ..RunOptions::default() });
            Ok((unit, output))
        };
        // With an upgrade, the first boot is that of the old version.
        let is_as_in_seeds = upgrades == application.plan.upgrade.is_some();
        let is_warm = is_as_in_seeds && self.mixes_boots(&self.load(testbed, application)?)?;

        console.print_stderr(&format!("running once {circumstances}\n"));
        let (mut unit, mut output) =
            run(application, if is_warm { BootMode::Warm } else { BootMode::Fresh })?;
        if is_warm && output.record.verdict != Verdict::Pass {
            console.print_stderr("that run did not pass; trying again on new disks\n");
            let warm = output.record;
            (unit, output) = run(application, BootMode::Fresh)?;
            if output.record.verdict == Verdict::Pass {
                boot_afresh(console, &mut application.plan, &warm);
            }
        }
        if output.record.verdict != Verdict::Pass {
            excuse_chosen_errors(&unit, &mut output.record);
            return Ok(CalmResult::NotPassed(Box::new(unit), Box::new(output)));
        }
        let title = format!("services {circumstances}:");
        console.print_aside(&describe_services(&title, &output.record.services, 1));
        Ok(CalmResult::Passed(Box::new(output.record)))
    }

    /// Whether a seed of the sweep may choose a warm boot.
    fn mixes_boots(&self, unit: &Unit) -> Result<bool, CommandError> {
        let has_warm_seed = match self.many.chosen_seeds()? {
            Some(Seeds::Range { from, count: 1 }) => BootMode::Mixed.is_warm(from),
            _ => true,
        };
        Ok(has_warm_seed && unit.json["params"]["boot"] == json!(BootMode::Mixed))
    }

    fn load_calm(
        &self,
        testbed: &Testbed,
        application: &Application,
        upgrades: bool,
        boot: BootMode,
    ) -> Result<Unit, CommandError> {
        let mut plan = application.plan.clone();
        plan.upgrade = plan.upgrade.filter(|_| upgrades);
        plan.has_faults = false;
        plan.params["boot"] = json!(boot);
        let mut settings = self.set.parse()?;
        settings.retain(|setting| {
            let path = setting.path.to_string();
            !["faults", "params.upgrade", "params.boot"].iter().any(|own| path.starts_with(own))
        });
        let scenario = application.scenario_with(&plan);
        Ok(testbed.units_of_value(Path::new(SCENARIO_FILE), &scenario, &settings)?.remove(0))
    }

    fn load(&self, testbed: &Testbed, application: &Application) -> Result<Unit, CommandError> {
        let scenario = application.scenario();
        match testbed.units_of_value(Path::new(SCENARIO_FILE), &scenario, &self.set.parse()?) {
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
            self.output.claim_resumed_report(&self.many.junit)?;
            let latest = store.folder(fs::read_link(store.join("latest")).unwrap_or_default());
            return Ok(self.output.out.as_ref().map_or(latest, OutputFolder::typed).lock()?);
        }
        self.output.claim_files(&self.many.junit.file)?;
        if let Some(folder) = self.output.lock_folder()? {
            self.output.claim_sweep_folder(&folder)?;
            self.output.claim_files([&folder.join(SCENARIO_FILE)])?;
            return Ok(folder);
        }
        // Results and images are large, and do not belong in a repository.
        let ignore_file = store.file(".gitignore");
        if ignore_file.symlink_metadata().is_err() {
            ignore_file.write("*\n")?;
        }
        store::new_folder(&store, "results")
    }
}

/// The paths outside the project that the command line has allowed.
fn readable_paths(testbed: &Testbed) -> Vec<PathBuf> {
    let allowed = testbed.runner.registry.allowed_programs();
    if allowed.is_unlimited {
        return vec![PathBuf::from("/")];
    }
    let mounts = allowed.names.iter().filter_map(|name| name.strip_prefix(MOUNT_PREFIX));
    mounts.map(PathBuf::from).chain(testbed.files.disk.allowed.clone()).collect()
}

fn missing_options(testbed: &Testbed, unit: &Unit) -> Vec<String> {
    let registry = &testbed.runner.registry;
    let plans = registry.plans(&unit.scenario).expect("the unit is valid");
    registry.allowed_programs().missing_options(plans.iter().flat_map(|plan| &plan.programs))
}

/// Consent to the services covers the values in the project's files. The shell of a CI job may have
/// unrelated secrets, so each of its variables needs consent, even if a file has the same name.
fn imports_of_project(application: &Application) -> Vec<String> {
    let mut names = Vec::from_iter(application.imports.keys().map(|key| name_of(key)));
    for (key, import) in &application.imports {
        if import.from == ImportOrigin::Shell {
            names.retain(|name| *name != name_of(key));
        }
    }
    names.iter().map(|name| format!("{IMPORT_PREFIX}{name}")).collect()
}

fn require_consent(
    testbed: &Testbed,
    application: &Application,
    unit: &Unit,
) -> Result<(), CommandError> {
    let missing = missing_options(testbed, unit);
    if missing.is_empty() {
        return testbed.require_consent(std::slice::from_ref(unit));
    }
    Err(CommandError::usage(format!(
        "the test needs your consent to start these services:\n{}  help: add `--trust` to allow \
         all of this, or `{}`",
        listing::describe(application),
        missing.join(" ")
    )))
}

/// Gives up on the disks of the first boot, with which this run has not passed. For example, a job
/// may have filled a cache that a stop loses.
fn boot_afresh(console: &Console, plan: &mut TestPlan, warm: &RunRecord) {
    plan.params["boot"] = json!(BootMode::Fresh);
    console.print_stderr(&format!(
        "note: the disks of the first boot do not work, so every seed boots afresh:\n{}  \
         help: `x-seedbed: {{ boot: fresh }}` skips this attempt; `boot: warm` explains it\n",
        indented(warm.message.as_deref().unwrap_or_default(), 4)
    ));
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
        plan.fit_to(Nanos(milliseconds * MILLISECOND));
    }
}

/// An upgrade must know its jobs in advance. They are the services that have ended in a pass.
fn mark_jobs(application: &mut Application) {
    for host in application.hosts.iter_mut().filter(|host| !host.params.is_driver) {
        if application.plan.finished.contains(&host.name) {
            host.params.is_job.get_or_insert(true);
        }
    }
}

fn chosen_errors(unit: &Unit) -> &Value {
    &unit.json["params"]["process"]["errors"]
}

/// An application that fails even without faults may need a call that `process.errors` lets fail.
fn excuse_chosen_errors(unit: &Unit, calm: &mut RunRecord) {
    let has_chosen_errors = chosen_errors(unit).is_object();
    if calm.verdict != Verdict::Fail || !has_chosen_errors || calm.refused_calls.is_empty() {
        return;
    }
    calm.verdict = Verdict::Unknown;
    calm.property = Some(NOT_SIMULATED.to_owned());
    calm.message = Some(format!(
        "the run without faults has failed, but the application may need a refused call: {}\n{}",
        calm.refused_calls.join(", "),
        calm.message.as_deref().unwrap_or_default()
    ));
}
