//! `merge`: joins the results of a sweep's shards.

use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::sweep::{Slot, merge};

use crate::{Console, Exit, Format, Halt};

use super::sweep_text;

/// The arguments of `merge`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The --out folders of the shards, finished or not.
    #[arg(required = true, value_name = "DIR")]
    shards: Vec<PathBuf>,
    /// Writes results.jsonl, summary.json and failures/ there: what one sweep would have written.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

impl Arguments {
    pub fn execute(&self, console: &Console) -> Result<Exit, Halt> {
        let merged = merge(&self.shards, &self.out)?;
        console.print(&match console.format {
            Format::Json => merged.summary.to_text(),
            Format::Human => sweep_text::describe_merged(console, &merged),
        });
        let describe = |slot: &Slot| format!("{} ({})", slot.scenario, slot.protocol);
        if let Some((count, slot, seed)) = &merged.missing {
            let scenario = describe(slot);
            console.complain(&format!(
                "{count} runs are missing: seed {seed} of {scenario} is the first; the shard that \
                 lacks it goes on with --resume\n"
            ));
        }
        if let Some((slot, seed)) = merged.without_file.first() {
            let (count, scenario) = (merged.without_file.len(), describe(slot));
            console.complain(&format!(
                "{count} failures have no file, because their shard has not ended: seed {seed} of \
                 {scenario} is the first\n"
            ));
        }
        if merged.invalid_files > 0 {
            let count = merged.invalid_files;
            let message = format!("the shards skipped invalid files ({count}): `check` names them");
            return Err(Halt::new(Exit::BadFile, message));
        }
        let exit = if merged.missing.is_some() { Exit::Unproven } else { Exit::Fine };
        Ok(exit.or(sweep_text::exit_of(&merged.judgements, &merged.summary)))
    }
}
