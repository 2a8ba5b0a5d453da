//! `merge`: joins the results of a sweep's shards.

use std::path::PathBuf;

use clap::Args;
use seedbed_reports::results::Results;
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::format::Catalog;
use seedbed_scenarios::harness::machine::cores;
use seedbed_scenarios::sweep::{
    MergeOutcome, Overview, TimeLimit, UnitInfo, discard_results, holds_other_sweep, holds_results,
    merge, peek_header,
};

use super::sweep::DEFAULT_STUCK_AFTER;
use super::sweep_text;
use crate::campaign::Campaign;
use crate::files::{read_failure, read_results};
use crate::flags::{CampaignFlag, JunitFlag, OutputFlags, ReachedFlag, with_note};
use crate::junit::TestResult;
use crate::sweep_page::{describe_study, write_index};
use crate::sweep_verdict::SweepProblems;
use crate::text::WITH_DEFAULT_WORKLOAD;
use crate::unit_report::UnitReport;
use crate::{CommandError, Console, Exit, Format, Testbed, ci, junit};

/// The arguments of `merge`.
#[derive(Debug, Args)]
#[command(mut_arg(
    "out",
    with_note("PATH is a folder, as for `sweep`. Any runs of the same sweep in it are merged too")
))]
#[command(mut_arg("out", |flag| flag.required(true)))]
#[command(mut_arg("campaign", with_note("`merge` itself uses the seeds that the shards ran")))]
pub struct MergeArgs {
    /// The --out folders of the shards, finished or not.
    #[arg(required = true, value_name = "DIR")]
    shards: Vec<PathBuf>,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    junit: JunitFlag,
    #[command(flatten)]
    reached: ReachedFlag,
    #[command(flatten)]
    campaign: CampaignFlag,
}

impl MergeArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let out = &self.claim_outputs()?;
        let merged = merge(&self.shards, out, &testbed.runner.catalog)?;
        let results = Results::of_sweep(&peek_header(&out.join("results.jsonl"))?, &merged.summary);
        if merged.missing.is_none() && results.sources[0].study.is_some() {
            // The summary has only rounded values.
            console.print_aside(&describe_study(&read_results(&[out.to_path_buf()])?, &[]));
        }
        console.print(&match console.format {
            Format::Json => merged.summary.to_text(),
            Format::Human => sweep_text::describe_merged(console, &merged, &results),
        });
        let mut problems = SweepProblems::default();
        let describe = |unit: &UnitInfo| format!("{} ({})", unit.scenario, unit.protocol);
        if let Some((count, unit, seed)) = &merged.missing {
            let scenario = describe(unit);
            console.print_stderr(&format!(
                "missing runs: {count} (first: seed {seed} of {scenario}); finish that shard \
                 with --resume\n"
            ));
            problems.add(Exit::Unknown, "some runs are missing");
        }
        if let Some((unit, seed)) = merged.without_file.first() {
            let (count, scenario) = (merged.without_file.len(), describe(unit));
            console.print_stderr(&format!(
                "failures without a file: {count} (first: seed {seed} of {scenario}); their \
                 shard has not finished\n"
            ));
        }
        if merged.invalid_files > 0 {
            let count = merged.invalid_files;
            let message =
                format!("the shards skipped invalid files ({count}); run `validate` to list them");
            let exit = console.report(CommandError::new(Exit::BadFile, message));
            problems.add(exit, SweepProblems::INVALID_FILES);
        }
        if self.reached.is_required {
            let findings = sweep_text::require_reached(console, &merged.summary);
            let exit = sweep_text::report_unreached(console, &findings);
            problems.add(exit, SweepProblems::UNREACHED);
        }
        let mut tests = Vec::new();
        if let Some(name) = self.campaign.name() {
            let limited = testbed.with_permissions_of(&[]);
            let campaign =
                Campaign::new(Some(name), &limited, console, cores(), DEFAULT_STUCK_AFTER);
            tests = update_record(&campaign, &merged, &testbed.runner.catalog, &mut problems)?;
        }
        let reports = UnitReport::of_merge(console, &merged);
        tests.extend(problems.for_junit());
        ci::report_to_github(console, &reports, &tests);
        if let Some(file) = &self.junit.file {
            tests.extend(ci::tests_of_units(&reports));
            problems
                .add(junit::write(console, file, "scenarios", &tests), SweepProblems::UNWRITTEN);
        }
        let overview = Overview { tallies: &merged.tallies, verdicts: &merged.verdicts };
        write_index(console, out, overview, &problems, merged.missing.is_none(), None);
        let exit = problems.conclude(console, &merged.verdicts, &merged.summary);
        let mut defaults = results.sources[0].descriptions.values().flat_map(|one| &one.defaults);
        if defaults.any(|(key, _)| key == "workloads") {
            console.conclude(WITH_DEFAULT_WORKLOAD.to_owned());
        }
        Ok(exit)
    }

    /// Checks that the merge may write its files, and returns the folder of `--out`. Even
    /// `--overwrite` keeps the runs of the same sweep, because their shard may no longer exist.
    fn claim_outputs(&self) -> Result<OutputFolder, CommandError> {
        let out = self.output.out.as_deref().expect("clap requires --out");
        self.output.claim_files(&self.junit.file)?;
        if !holds_results(out) {
            self.output.claim_sweep_folder(out)?;
        }
        let is_of_other_sweep = holds_other_sweep(&self.shards, out)?;
        let out = OutputFolder::typed(out).lock()?;
        if is_of_other_sweep {
            if !self.output.overwrite {
                return Err(CommandError::usage(format!(
                    "`{}` has results of another sweep: name another folder, or add --overwrite",
                    out.display()
                )));
            }
            discard_results(&out)?;
        }
        Ok(out)
    }
}

/// Brings the record into the state in which one sweep of all seeds would have left it. Returns the
/// result of each entry that it had before.
fn update_record(
    campaign: &Campaign<'_>,
    merged: &MergeOutcome,
    catalog: &Catalog,
    problems: &mut SweepProblems,
) -> Result<Vec<TestResult>, CommandError> {
    let units = Vec::from_iter(merged.verdicts.iter().map(|verdict| verdict.unit.clone()));
    let tests = campaign.retry_entries(&units, TimeLimit::none(), problems)?;
    let mut failures = Vec::new();
    for (_, path) in &merged.failures {
        let failure = read_failure(path, catalog)?;
        let unit = units.iter().find(|unit| unit.scenario == failure.scenario_name());
        if unit.is_some_and(|unit| unit.criteria.is_bug_to_fix(&failure.point, &failure.signature))
        {
            failures.push(failure);
        }
    }
    campaign.add(failures.iter().collect(), problems);
    campaign.shrink(TimeLimit::none(), problems);
    Ok(tests)
}
