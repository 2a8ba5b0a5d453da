//! What the commands that sweep have in common: `sweep`, `merge`, `test` and `maelstrom`.
//!
//! A command loads its scenarios, turns its flags into a [`Sweep`], and runs that. The rest of this
//! module only presents the report.
//!
//! ```text
//! request.rs, grids.rs         files -> units
//! choices.rs                   units and flags -> a sweep, with rerun.rs
//! presenter.rs                 the order of the outputs
//! text.rs                      the terminal, with measures.rs and coverage.rs
//! ci.rs, github.rs             JUnit, annotations and the job summary
//! page.rs, seed_pages.rs       index.html, and the pages that it leads to
//! failure_pages.rs             the failures that get a page
//! unit_report.rs, regressions.rs   the rows that several of these outputs share
//! ```
//!
//! [`Sweep`]: seedbed_scenarios::harness::Sweep

mod choices;
mod ci;
mod coverage;
mod failure_pages;
mod github;
mod grids;
mod measures;
pub(crate) mod page;
mod presenter;
mod regressions;
mod request;
pub(crate) mod rerun;
pub(crate) mod seed_pages;
pub(crate) mod text;
mod unit_report;

pub use choices::{Destination, SweepChoices};
pub use presenter::Presenter;
pub(crate) use regressions::print_regression;
pub use request::LoadedScenarios;
