//! The linearizability checker.

mod brute_force;
mod explained;
mod objects;
