//! History formats of other tools.

mod edn;
mod reading;
mod robustness;
