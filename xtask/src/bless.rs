//! Rewrites all generated files.

use anyhow::Result;
use clap::Args;
use xshell::cmd;

use crate::bugs::{gallery, planted, table};
use crate::{digests, pictures, template};

#[derive(Args)]
pub struct BlessArgs {
    /// Also repeats the measurements behind the pictures and the pages about planted bugs. That
    /// takes hours. Each of them has a command of its own, which can select a part.
    #[arg(long)]
    measure: bool,
}

impl BlessArgs {
    pub fn run(&self) -> Result<()> {
        println!("== the template of `seedbed new`");
        template::rewrite()?;
        println!("== the digests of new scenarios");
        digests::record_new()?;
        if self.measure {
            gallery::GalleryArgs::default().run()?;
            table::TableArgs::default().run()?;
            planted::PlantedBugsArgs::default().run()?;
            pictures::PicturesArgs::default().run()?;
        }
        println!("== golden files, schemas, reference pages, and the outputs in the documents");
        let shell = crate::shell()?;
        cmd!(shell, "cargo test --workspace --tests --quiet --no-fail-fast")
            .env("SNAPSHOTS", "overwrite")
            .run()?;
        Ok(())
    }
}
