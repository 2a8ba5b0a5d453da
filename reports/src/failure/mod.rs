//! The page and the picture of a failure.
//!
//! ```text
//! scene, timeline   the content of the diagram, without pixels
//! still, sheet      scene -> SVG of the decisive stretch
//! picture           that SVG with title, legend and steps
//! page, waits       the HTML, which is readable without JavaScript
//! pack              scene and events -> compressed data in the page
//! assets/           styles; diagram.js draws any stretch of a scene; page.js handles input
//! ```

mod pack;
mod page;
mod picture;
mod scene;
mod sheet;
mod still;
mod timeline;
mod waits;

use seedbed_scenarios::failure::explain::ExplainedRun;

pub use self::page::page;
pub use self::picture::picture;

/// The styles of both the static and the interactive diagram.
const DIAGRAM_CSS: &str = include_str!("assets/diagram.css");

/// One run on the page of a failure.
#[derive(Clone, Debug)]
pub struct PageRun {
    /// `Shrunk run` or `Original run`.
    pub label: &'static str,
    /// The run and its explanation.
    pub explained: ExplainedRun,
    /// Shell commands, each with its purpose: `Replay` or `Shrink`.
    pub commands: Vec<(&'static str, String)>,
}
