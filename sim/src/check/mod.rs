//! Invariants and milestones, and the read-only view through which they see a run.

pub(crate) mod dispatch;
pub(crate) mod invariant;
pub(crate) mod lift;
pub(crate) mod milestone;
pub(crate) mod observer;
pub(crate) mod premise;
pub(crate) mod view;
