//! seedbed with a custom protocol: `cargo run --release -- sweep scenarios/flooding.json`.
//!
//! To include the standard protocols, remove `default-features = false` from `Cargo.toml` and
//! start from `Registry::standard()`.

mod flooding;

use std::process::ExitCode;

fn main() -> ExitCode {
    seedbed::main(seedbed::Registry::new().with::<flooding::Flooding>())
}
