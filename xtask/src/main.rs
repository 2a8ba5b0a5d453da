//! Tasks for the developers of seedbed. `cargo xtask help` lists them.

mod bless;
mod bugs;
mod builds;
mod digests;
mod large_clusters;
mod links;
mod parallel;
mod pictures;
mod site;
mod template;
mod traces;
mod usage;

use std::path::Path;

use anyhow::Result;
use clap::Parser;
use seedbed_scenarios::Registry;
use seedbed_scenarios::library::Library;
use xshell::Shell;

/// Tasks for the developers of seedbed.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Command {
    /// Rewrites all generated files. Read the diff before you commit it.
    Bless(bless::BlessArgs),
    /// Checks that each built-in scenario still has its recorded digest.
    Digests(digests::DigestsArgs),
    /// Draws the pictures of the studies in docs/pictures/studies.
    Pictures(pictures::PicturesArgs),
    /// Shrinks one failure of each planted bug, and writes docs/reference/gallery.md.
    Gallery(bugs::gallery::GalleryArgs),
    /// Shrinks one failure of each planted bug, and checks that the result passes without the bug.
    Shrinking(bugs::shrinking::ShrinkingArgs),
    /// Finds each planted bug with drawn scenarios, and writes docs/reference/planted-bugs.md.
    PlantedBugs(bugs::planted::PlantedBugsArgs),
    /// Measures which faults find which bugs, and writes docs/reference/faults-and-bugs.md.
    BugTable(bugs::table::TableArgs),
    /// Builds docs/ as a site in target/site, and checks its links. Needs mdBook.
    Site,
    /// Checks the links of the API documentation that `cargo doc` wrote to target/doc/seedbed.
    ApiLinks,
    /// Measures time and memory in large clusters, and fails on superlinear growth.
    LargeClusters(large_clusters::LargeClustersArgs),
    /// Measures the CPU time of traces and failure pages, against that of the plain run.
    Traces(traces::TracesArgs),
    /// Measures the CPU time of a build from nothing.
    Builds(builds::BuildsArgs),
}

fn main() -> Result<()> {
    match Command::parse() {
        Command::Bless(args) => args.run(),
        Command::Digests(args) => args.run(),
        Command::Pictures(args) => args.run(),
        Command::Gallery(args) => args.run(),
        Command::Shrinking(args) => args.run(),
        Command::PlantedBugs(args) => args.run(),
        Command::BugTable(args) => args.run(),
        Command::Site => site::build(),
        Command::ApiLinks => links::check_api(),
        Command::LargeClusters(args) => args.run(),
        Command::Traces(args) => args.run(),
        Command::Builds(args) => args.run(),
    }
}

/// The root of the repository.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask is in a folder of the repository")
}

/// A shell in the root of the repository.
fn shell() -> Result<Shell> {
    let shell = Shell::new()?;
    shell.change_dir(root());
    Ok(shell)
}

/// The built-in protocols and scenarios.
fn registry() -> Registry {
    let library = Library::new(seedbed_library::files());
    Registry::from_iter(seedbed::protocols::standard()).with_library(library)
}
