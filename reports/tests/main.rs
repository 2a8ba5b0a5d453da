//! Tests of the plots and pages.

mod golden;
mod history;
mod pictures;
mod recomputed;
