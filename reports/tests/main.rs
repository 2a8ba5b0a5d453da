//! Tests of the plots and pages.

mod asked;
mod golden;
mod history;
mod legibility;
mod pictures;
mod recomputed;
