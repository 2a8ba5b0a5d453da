//! Helpers that know nothing about runs.

pub mod canonical;
pub mod columns;
pub mod histogram;
pub mod quantile;
pub mod sample;
pub mod text;
pub mod threads;
pub(crate) mod timing;
