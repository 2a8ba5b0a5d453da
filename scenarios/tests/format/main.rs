//! Tests of the scenario format: valid samples, error messages and generated reference pages.

mod catalog;
mod effectless;
mod errors;
mod faults_page;
mod fits;
mod golden;
mod loading;
mod manuals;
mod placement;
mod reference;
mod robustness;
mod scenario_page;
mod schema;
mod scripts;
mod steps_page;
mod units;
