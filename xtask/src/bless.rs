//! Rewrites all generated files.

use anyhow::Result;
use clap::Args;
use xshell::cmd;

use crate::{cargo, pictures, template, tools};

#[derive(Args)]
pub struct BlessArgs {
    /// Also repeats the measurements behind the pictures and the pages about planted bugs. That
    /// takes hours. Each of them has a command of its own, which can select a part.
    #[arg(long)]
    measure: bool,
}

impl BlessArgs {
    pub fn run(&self) -> Result<()> {
        let shell = crate::shell()?;
        println!("== the template of `seedbed new`");
        template::rewrite()?;
        println!("== the digests of new scenarios");
        cargo::linked_task(&shell, "digests").arg("--record-new").run()?;
        if self.measure {
            cargo::linked_task(&shell, "planted-bugs").run()?;
            pictures::PicturesArgs::default().run()?;
        }
        println!("== golden files, schemas, reference pages, and the outputs in the documents");
        shell.set_var("SNAPSHOTS", "overwrite");
        cmd!(shell, "cargo test --workspace --tests --quiet --no-fail-fast").run()?;
        if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
            cargo::test(&shell, "conformance", &["machine::page"], &[])?;
        }
        if !tools::missing(&[tools::PYTHON])?.is_empty() {
            println!("SKIPPED docs/guides/automation.md: run `.ci/install python3`");
            return Ok(());
        }
        cargo::test(&shell, "docs", &["automation"], &["--exact"])
    }
}
