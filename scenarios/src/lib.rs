//! Runs scenarios: single runs and sweeps, and the replay, shrinking and explanation of failures.

pub mod canonical;
pub mod causality;
pub mod crash_points;
pub mod determinism;
pub mod difference;
mod draw;
pub mod explain;
pub mod failure;
pub mod histogram;
pub mod library;
pub mod programs;
pub mod quantile;
pub mod reference;
mod registry;
pub mod replay;
pub mod run;
pub mod sample;
pub mod shrink;
pub mod study;
pub mod sweep;
pub mod text;
pub mod threads;
pub mod trial;
mod unit;

pub use registry::{Registry, RunPlan};
pub use seedbed_format as format;
pub use seedbed_sim::{VecMap, VecSet};
