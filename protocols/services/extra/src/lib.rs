//! The services for agreement, group membership, replicated data types and transactions.
//!
//! The package `seedbed-services` lists all standard services, and states their common rules.

pub mod atomic_commit;
pub mod consensus;
pub mod counter;
pub mod membership;
pub mod set;
pub mod transactions;
