//! `compare`: shows how two results differ.

use std::path::PathBuf;

use clap::Args;
use seedbed_reports::compare::compare;
use seedbed_scenarios::format::FileKind;
use serde_json::json;

use crate::files::expect_kind;
use crate::{CommandError, Console, Exit};

/// The arguments of `compare`.
#[derive(Debug, Args)]
pub struct CompareArgs {
    /// The baseline: a sweep's output folder, or its results.jsonl.
    #[arg(value_name = "A")]
    first: PathBuf,
    /// The results to compare with the baseline.
    #[arg(value_name = "B")]
    second: PathBuf,
}

impl CompareArgs {
    pub fn execute(&self, console: &Console) -> Result<Exit, CommandError> {
        expect_kind(&self.first, FileKind::Results)?;
        expect_kind(&self.second, FileKind::Results)?;
        let comparison = compare(&self.first, &self.second)?;
        console.print_result(|| json!(comparison), || comparison.to_string());
        if comparison.groups.is_empty() {
            let message =
                "the two sweeps share no scenario with the same protocol and varied values";
            return Err(CommandError::new(Exit::NothingRan, message));
        }
        Ok(Exit::Success)
    }
}
