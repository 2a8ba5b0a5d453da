//! The flags that several commands share. Each is declared once, so it has one meaning.
//!
//! A command flattens the groups that it needs, and adds its own details with [`with_note`].

mod many_runs;
mod one_run;
mod output;
mod selection;
pub(crate) mod test_failure;

use clap::Arg;

pub use many_runs::{CampaignFlag, JobsFlag, ManyRunsFlags, ReachedFlag, TimeLimitFlag};
pub(crate) use one_run::OneRunArgs;
pub use one_run::{NamedRun, RunFlags, StoredFailure};
pub use output::{JunitFlag, OutputFlags, SeriesFlags, TraceFlags, VerboseFlag};
pub use selection::{ProgramFlag, ScenarioOverrides, Selection, SetFlag, command_of, find_program};

/// The heading in `--help` of the flags that choose or change a scenario.
const SCENARIO: &str = "Scenario";
/// The heading of the flags that decide how much runs.
const EFFORT: &str = "Effort";
/// The heading of the flags that decide what is written.
pub(crate) const OUTPUT: &str = "Output";
/// The group of all flags that name a place to write. `--overwrite` needs one of them.
pub(crate) const DESTINATIONS: &str = "destinations";

/// Appends one command's details to the help of a shared flag. Pass the result to `mut_arg`.
pub fn with_note(note: &'static str) -> impl FnOnce(Arg) -> Arg {
    move |flag| {
        let meaning = flag.get_help().map(ToString::to_string).unwrap_or_default();
        flag.help(format!("{meaning}. {note}"))
    }
}
