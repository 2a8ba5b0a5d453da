//! The source of one commit, with a target folder of its own.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use xshell::{Shell, cmd};

pub struct SourceTree {
    pub folder: PathBuf,
}

impl SourceTree {
    pub fn working_tree() -> SourceTree {
        SourceTree { folder: crate::root().to_owned() }
    }

    /// `name` is a commit, or the folder of a checkout. A commit stays in target/speed with its
    /// builds, so only its first comparison takes long.
    pub fn open(name: &str) -> Result<SourceTree> {
        if Path::new(name).join("Cargo.toml").exists() {
            return Ok(SourceTree { folder: Path::new(name).canonicalize()? });
        }
        let shell = crate::shell()?;
        let revision = format!("{name}^{{commit}}");
        let commit =
            cmd!(shell, "git rev-parse --verify --quiet {revision}").read().with_context(|| {
                format!("`{name}` is neither a commit nor a folder with Cargo.toml")
            })?;
        let parent = shell.create_dir("target/speed")?;
        let folder = parent.join(&commit);
        if !folder.exists() {
            // An interruption must not leave half a checkout under the final name.
            let unpacked = tempfile::tempdir_in(&parent)?;
            let archive = cmd!(shell, "git archive {commit}").output()?.stdout;
            cmd!(shell, "tar -x -C").arg(unpacked.path()).stdin(archive).quiet().run()?;
            std::fs::rename(unpacked.keep(), &folder)?;
        }
        Ok(SourceTree { folder })
    }

    /// A shell in this tree. Two trees never share a target folder.
    pub fn shell(&self) -> Result<Shell> {
        let shell = crate::shell()?;
        shell.change_dir(&self.folder);
        shell.set_var("CARGO_TARGET_DIR", self.folder.join("target"));
        Ok(shell)
    }

    pub fn build_release(&self) -> Result<PathBuf> {
        crate::cargo::build_release(&self.shell()?)
    }

    /// The scenario with random faults. That is the quickstart of an older commit, and of a family
    /// outside the core.
    pub fn storm(&self, family: &str) -> PathBuf {
        let storm = self.folder.join(format!("scenarios/library/{family}/storm.json"));
        if storm.exists() { storm } else { storm.with_file_name("quickstart.json") }
    }
}
