//! `schema`: prints the JSON schemas of scenario and study files, for editors.

use clap::Args;
use seedbed_scenarios::format::{schema_text, study_schema_text};

use crate::{Console, Exit};

/// The arguments of `schema`.
#[derive(Debug, Args)]
pub struct SchemaArgs {
    /// The kind of file.
    #[arg(value_name = "KIND", default_value = "scenario", value_parser = ["scenario", "study"])]
    sort: String,
}

impl SchemaArgs {
    pub fn execute(&self, console: &Console) -> Exit {
        let is_study = self.sort == "study";
        console.print(&if is_study { study_schema_text() } else { schema_text() });
        Exit::Success
    }
}
