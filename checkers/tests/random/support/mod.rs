//! History generators and reference checkers.

#[macro_use]
pub mod families;
pub mod fuzz;
pub mod objects;
pub mod replicas;
pub mod simulated;
pub mod weak_oracle;
