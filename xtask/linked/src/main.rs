//! The tasks that link the simulator. `cargo xtask` lists them, and starts this program.

mod bugs;
mod digests;
mod parallel;
mod speed_plots;

use std::path::Path;

use anyhow::Result;
use clap::Parser;
use seedbed_scenarios::Registry;
use seedbed_scenarios::load::library::Library;

/// The tasks that link the simulator.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Command {
    Digests(digests::DigestsArgs),
    Shrinking(bugs::shrinking::ShrinkingArgs),
    PlantedBugs(bugs::planted::PlantedBugsArgs),
    SpeedPlots(speed_plots::SpeedPlotsArgs),
}

fn main() -> Result<()> {
    match Command::parse() {
        Command::Digests(args) => args.run(),
        Command::Shrinking(args) => args.run(),
        Command::PlantedBugs(args) => args.run(),
        Command::SpeedPlots(args) => args.run(),
    }
}

/// The root of the repository.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the folder xtask/linked")
}

/// The built-in protocols and scenarios.
fn registry() -> Registry {
    let library = Library::new(seedbed_library::files());
    Registry::from_iter(seedbed_course::all_protocols())
        .with_library(library)
        .with_search(seedbed_search::plan)
}
