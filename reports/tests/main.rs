//! Tests of the plots and pages.

mod golden;
mod history;
mod legibility;
mod pictures;
mod recomputed;
