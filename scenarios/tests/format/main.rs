//! Scenario files, from outside: samples that must be read, mistakes that must be found, and the
//! reference pages, whose examples run.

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
