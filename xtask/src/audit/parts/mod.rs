//! The units of the audit. Each file has one part, and begins with its list.
//!
//! A test keeps each pass within two hours, so a new unit needs the minutes of an old one.

mod browser;
pub mod checkers;
mod common_servers;
mod compose;
pub mod crates;
mod documents;
mod inspection;
pub mod labs;
mod lints;
mod linux;
mod maelstrom;
mod native;
mod orders;
pub mod packages;
mod protocols;
mod rust_tests;
mod servers;
mod stored;
mod tests_in_full;

use anyhow::Result;

use super::unit::{Turn, Unit};

// These builds are too long for every pass, so they take turns.
const SITE_TURN: Turn = Turn::new(1, 4);
const FUZZERS_TURN: Turn = Turn::new(3, 4);
const STACKS_TURN: Turn = Turn::new(4, 4);

pub fn units() -> Result<Vec<Unit>> {
    let parts = [
        protocols::units(),
        stored::units(),
        tests_in_full::units(),
        documents::units(),
        checkers::units(),
        linux::units(),
        servers::units()?,
        common_servers::units(),
        compose::units(),
        native::units(),
        orders::units(),
        inspection::units(),
        maelstrom::units(),
        crates::units(),
        rust_tests::units(),
        packages::units(),
        lints::units(),
        labs::units(),
        browser::units(),
    ];
    Ok(parts.into_iter().flatten().collect())
}
