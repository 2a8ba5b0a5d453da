//! Levels weaker than linearizability.

mod anomalies;
mod litmus;
