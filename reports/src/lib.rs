//! Reads, compares and draws the results of sweeps (`results.jsonl`, `summary.json`). Nothing here
//! runs a simulation.
//!
//! ```text
//! results/   reads and aggregates result files in bounded memory
//! plots/     chooses the plots and builds their figures
//! figure/    the data model of a plot, and its CSV form
//! draw/      draws a figure with plotters, as SVG or PNG
//! viewer/    the interactive view of a run, and its data
//! failure/   the page and the picture of one failure
//! sweep/     the page of a sweep
//! timeline/  a whole run on one time axis, for the viewer and for `draw/`
//! history/   the page of a history that is not linearizable
//! export/    one run in the formats of other tools
//! html/      the frame and the look of all pages
//! compare/   tests whether two results differ significantly
//! ```

mod columns;
pub mod compare;
pub mod draw;
pub mod export;
pub mod failure;
pub mod figure;
mod files;
mod font;
mod history;
mod html;
pub mod plots;
pub mod results;
pub mod sweep;
mod timeline;
pub mod viewer;

pub use columns::align_columns;
pub use files::{PlotFiles, plot, plot_panels, plot_panels_as_svg, plot_timeline};
pub use history::history_page;
pub use plots::measures::{MeasureRow, ShownValue, measure_rows};
