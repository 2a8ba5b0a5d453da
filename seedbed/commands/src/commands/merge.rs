//! `merge`: joins the results of a sweep's shards.

use std::path::PathBuf;
use std::slice;

use clap::Args;
use seedbed_reports::results;
use seedbed_scenarios::sweep::{Overview, UnitInfo, merge, peek_header};

use crate::sweep_page::{describe_study, write_index};
use crate::sweep_verdict::SweepProblems;
use crate::{CommandError, Console, Exit, Format};

use super::sweep_text;

/// The arguments of `merge`.
#[derive(Debug, Args)]
pub struct MergeArgs {
    /// The --out folders of the shards, finished or not.
    #[arg(required = true, value_name = "DIR")]
    shards: Vec<PathBuf>,
    /// Writes results.jsonl, summary.json, failures/ and index.html to this folder, as an unsharded
    /// sweep would.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Exits with 5 if no seed of any shard reached a milestone, marked place or message kind.
    #[arg(long)]
    require_reached: bool,
}

impl MergeArgs {
    pub fn execute(&self, console: &Console) -> Result<Exit, CommandError> {
        let merged = merge(&self.shards, &self.out)?;
        if merged.missing.is_none() {
            self.print_study(console);
        }
        console.print(&match console.format {
            Format::Json => merged.summary.to_text(),
            Format::Human => sweep_text::describe_merged(console, &merged),
        });
        let mut problems = SweepProblems::default();
        let describe = |unit: &UnitInfo| format!("{} ({})", unit.scenario, unit.protocol);
        if let Some((count, unit, seed)) = &merged.missing {
            let scenario = describe(unit);
            console.print_stderr(&format!(
                "missing runs: {count} (first: seed {seed} of {scenario}); finish that shard \
                 with --resume\n"
            ));
            problems.add(Exit::Unproven, "some runs are missing");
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
                format!("the shards skipped invalid files ({count}); run `check` to list them");
            let exit = CommandError::new(Exit::BadFile, message).report(console);
            problems.add(exit, SweepProblems::INVALID_FILES);
        }
        if self.require_reached {
            let exit = sweep_text::report_unreached(console, &merged.summary.require_reached());
            problems.add(exit, SweepProblems::UNREACHED);
        }
        let overview = Overview { tallies: &merged.tallies, verdicts: &merged.verdicts };
        write_index(console, &self.out, overview, &problems, merged.missing.is_none());
        Ok(problems.conclude(console, &merged.verdicts, &merged.summary))
    }

    /// Prints the question and the table, if the shards belong to a study.
    fn print_study(&self, console: &Console) {
        let header = peek_header(&self.out.join("results.jsonl"));
        if header.is_some_and(|header| header.study().is_some())
            && let Ok(results) = results::read(slice::from_ref(&self.out))
        {
            console.print_aside(&describe_study(&results, &[]));
        }
    }
}
