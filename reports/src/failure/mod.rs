//! The page and the picture of a failure.

use seedbed_scenarios::explain::Explanation;

/// One run on the page of a failure.
#[derive(Clone, Debug)]
pub struct PageRun {
    /// `Shrunk run` or `Original run`.
    pub label: &'static str,
    /// The run and its story.
    pub explanation: Explanation,
    /// Shell commands, each with its purpose: `Replay` or `Shrink`.
    pub commands: Vec<(&'static str, String)>,
}

/// A self-contained HTML page. It opens with the first run.
#[must_use]
pub fn page(_runs: &[PageRun]) -> String {
    String::new()
}

/// The decisive stretch as an SVG picture, 800 pixels wide.
#[must_use]
pub fn picture(_explanation: &Explanation) -> String {
    String::new()
}
