//! History generators and reference checkers.

#[path = "../../all/support/cases.rs"]
pub mod cases;
#[macro_use]
pub mod families;
pub mod fuzz;
pub mod objects;
pub mod replicas;
pub mod simulated;
pub mod weak_oracle;
