//! `merge`: joins the results of a sweep's shards.

use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::sweep::{Overview, UnitInfo, merge};

use crate::sweep_page::write_index;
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
        console.print(&match console.format {
            Format::Json => merged.summary.to_text(),
            Format::Human => sweep_text::describe_merged(console, &merged),
        });
        let overview = Overview { tallies: &merged.tallies, judgements: &merged.judgements };
        write_index(console, &self.out, overview, merged.missing.is_none());
        let describe = |slot: &UnitInfo| format!("{} ({})", slot.scenario, slot.protocol);
        if let Some((count, slot, seed)) = &merged.missing {
            let scenario = describe(slot);
            console.print_stderr(&format!(
                "missing runs: {count} (first: seed {seed} of {scenario}); finish that shard \
                 with --resume\n"
            ));
        }
        if let Some((slot, seed)) = merged.without_file.first() {
            let (count, scenario) = (merged.without_file.len(), describe(slot));
            console.print_stderr(&format!(
                "failures without a file: {count} (first: seed {seed} of {scenario}); their \
                 shard has not finished\n"
            ));
        }
        if merged.invalid_files > 0 {
            let count = merged.invalid_files;
            let message =
                format!("the shards skipped invalid files ({count}); run `check` to list them");
            return Err(CommandError::new(Exit::BadFile, message));
        }
        let mut exit = if merged.missing.is_some() { Exit::Unproven } else { Exit::Success };
        if self.require_reached {
            let findings = merged.summary.require_reached();
            exit = exit.or(sweep_text::report_unreached(console, &findings));
        }
        Ok(exit.or(sweep_text::exit_of(&merged.judgements, &merged.summary)))
    }
}
