//! Transactions: known cases, planted anomalies, and a cross-check against definitions.

mod brute;
mod cases;
mod cross_check;
mod database;
mod evidence;
mod history;
mod mutations;
mod planted;
mod polygraphs;
mod random;
mod recorded;
mod relation;
pub(crate) mod rng;
mod store;
mod sweeps;
mod untimed;
