//! The page and the picture of a failure.
//!
//! ```text
//! still, sheet   scene of the viewer -> SVG of the decisive stretch
//! picture        that SVG with title, legend and steps
//! page           the viewer and its data in one HTML file
//! ```

mod page;
mod picture;
mod sheet;
mod still;

use seedbed_scenarios::failure::TraceFile;
use seedbed_scenarios::failure::explain::ExplainedRun;

pub use self::page::page;
pub use self::picture::picture;

/// One run on the page of a failure.
#[derive(Clone, Debug)]
pub struct PageRun {
    /// The name of its tab, such as `Shrunk run` or `Original run`.
    pub label: &'static str,
    /// The run and its explanation.
    pub explained: ExplainedRun,
    /// Shell commands, each with its purpose: `Replay`, `Inspect` or `Shrink`.
    pub commands: Vec<(&'static str, String)>,
}

impl From<TraceFile> for PageRun {
    fn from(TraceFile { replay, inspect, run }: TraceFile) -> PageRun {
        PageRun {
            // A test saves only one run, which it has usually shrunk.
            label: "Failing run",
            explained: run,
            commands: vec![("Replay", replay), ("Inspect", inspect)],
        }
    }
}
