//! Builds a release archive in the default layout of `cargo binstall`.
//!
//! The archive `seedbed-cli-TARGET-vVERSION.tgz` has one folder with the same name. binstall looks
//! for it in the release with the tag `vVERSION`.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use xshell::cmd;

/// All packages have the version of the workspace.
const TAG: &str = concat!("v", env!("CARGO_PKG_VERSION"));

pub const REPOSITORY: &str = env!("CARGO_PKG_REPOSITORY");
pub const NO_REPOSITORY: &str = "set `repository` in the Cargo.toml of the workspace";

#[derive(Args)]
pub struct DistArgs {
    /// The tag of the release. It must match the version in Cargo.toml.
    #[arg(long, default_value = TAG)]
    tag: String,
}

impl DistArgs {
    pub fn run(&self) -> Result<()> {
        ensure!(self.tag == TAG, "the tag `{}` does not match Cargo.toml: use `{TAG}`", self.tag);
        ensure!(!REPOSITORY.is_empty(), NO_REPOSITORY);
        println!("{}", build(REPOSITORY)?.file.display());
        Ok(())
    }
}

pub struct Archive {
    pub file: PathBuf,
    /// The name of the folder in the archive.
    pub folder: String,
    /// The full hash that the program embeds.
    pub commit: String,
}

/// The packages of `seedbed new` will take the current commit from `repository`.
pub fn build(repository: &str) -> Result<Archive> {
    let shell = crate::shell()?;
    if !cmd!(shell, "git status --porcelain").read()?.is_empty() {
        eprintln!("warning: packages from `seedbed new` will lack the uncommitted changes");
    }
    let commit = cmd!(shell, "git rev-parse HEAD").read()?;
    shell.set_var("SEEDBED_REPOSITORY", repository);
    shell.set_var("SEEDBED_COMMIT", &commit);
    let program = crate::pgo::build(&shell, "seedbed")?;

    let target = cmd!(shell, "rustc --print host-tuple").read()?;
    let folder = format!("seedbed-cli-{target}-{TAG}");
    shell.change_dir(shell.create_dir("target/dist")?);
    shell.remove_path(&folder)?;
    shell.create_dir(&folder)?;
    shell.copy_file(program, &folder)?;
    for name in
        ["seedbed/README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE-APACHE", "LICENSE-MIT"]
    {
        shell.copy_file(crate::root().join(name), &folder)?;
    }
    cmd!(shell, "tar -czf {folder}.tgz {folder}").run()?;
    shell.remove_path(&folder)?;
    Ok(Archive { file: shell.current_dir().join(format!("{folder}.tgz")), folder, commit })
}
