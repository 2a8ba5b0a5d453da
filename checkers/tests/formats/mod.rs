//! History formats of other tools.

mod edn;
mod files;
mod reading;
mod robustness;
