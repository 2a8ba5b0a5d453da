//! `new`: writes a package for a protocol of one's own.
//!
//! The sources are those of `examples/starter`, so the workspace's tests cover them.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use crate::files::write_file;
use crate::text::shell_path;
use crate::{CommandError, Console, Exit, Laboratory};

/// The name that the example uses for its package and its protocol.
const STARTER: &str = "starter";
/// The features of the crate `seedbed` that add protocols.
const FAMILIES: [&str; 19] = [
    "raft",
    "paxos",
    "multi-paxos",
    "commit",
    "flp",
    "dynamo",
    "hat",
    "groups",
    "bigtable",
    "kafka",
    "memcache",
    "fallacies",
    "oplog",
    "gossip",
    "membership",
    "crdt",
    "storage",
    "baselines",
    "standard",
];
/// Forbidden package names. Cargo rejects some, and the others clash with crates that the new
/// package uses.
const RESERVED: [&str; 8] =
    ["build", "core", "deps", "examples", "incremental", "self", "std", "test"];

const MANIFEST: &str = include_str!("new.toml");
/// Pins the dependencies to the versions that seedbed was tested with.
const LOCK: &str = include_str!("../../../../Cargo.lock");

macro_rules! starter {
    ($path:literal) => {
        ($path, include_str!(concat!("../../../../examples/starter/", $path)))
    };
}

const FILES: [(&str, &str); 8] = [
    starter!("README.md"),
    starter!("src/main.rs"),
    starter!("src/node.rs"),
    starter!("src/service.rs"),
    starter!("scenarios/faults.json"),
    (".github/workflows/sweep.yml", include_str!("../../../../docs/ci/own-package.yml")),
    ("clippy.toml", include_str!("../../../../clippy.toml")),
    (".gitignore", "/target\n/failures\n/sweep\n"),
];

/// The arguments of `new`.
#[derive(Debug, Args)]
pub struct NewArgs {
    /// The new folder. Its name, such as `my-paxos`, also names the package and the protocol.
    #[arg(value_name = "NAME")]
    folder: PathBuf,
    /// Includes a family of seedbed's protocols, or all with `standard`. The build takes longer.
    #[arg(long, value_name = "FAMILY", value_delimiter = ',', value_parser = FAMILIES)]
    with: Vec<String>,
    /// The Git repository to get seedbed from. By default the package depends on the checkout that
    /// built this program.
    #[arg(long, value_name = "URL")]
    git: Option<String>,
}

impl NewArgs {
    pub fn execute(
        &self,
        laboratory: &Laboratory,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        let invalid = |message| CommandError::new(Exit::CommandLine, message);
        let name = self.name().map_err(invalid)?;
        if !self.with.is_empty() && laboratory.bench.catalog.protocols.contains_key(&name) {
            return Err(invalid(format!(
                "seedbed already has a protocol `{name}`: use `my-{name}`"
            )));
        }
        let features = ["mimalloc"].into_iter().chain(self.with.iter().map(String::as_str));
        let mut manifest = MANIFEST
            .replace(STARTER, &name)
            .replace("FEATURES", &format!("{:?}", features.collect::<Vec<&str>>()))
            .replace("SOURCE", &self.source().map_err(invalid)?);
        for family in FAMILIES.iter().filter(|family| **family != "standard") {
            if self.with.iter().any(|chosen| chosen == family || chosen == "standard") {
                manifest += &format!("seedbed-{family}.opt-level = 2\n");
            }
        }
        let mut files = vec![("Cargo.toml", manifest), ("Cargo.lock", LOCK.to_owned())];
        files.extend(FILES.map(|(path, text)| (path, text.replace(STARTER, &name))));
        for (path, text) in &files {
            write_file(&self.folder.join(path), text.as_bytes())?;
        }
        let paths: Vec<&str> = files.iter().map(|(path, _)| *path).collect();
        console.print_result(
            || json!({ "folder": self.folder.to_string_lossy(), "files": paths }),
            || {
                format!(
                    "Created `{name}`: a replicated register with two planted bugs. Find one:\n\n  \
                     cd {}\n  cargo run -- sweep scenarios --set params.bug=stale-read\n\n\
                     README.md there says how to go on.\n",
                    shell_path(&self.folder)
                )
            },
        );
        Ok(Exit::Success)
    }

    fn name(&self) -> Result<String, String> {
        let name = self.folder.file_name().unwrap_or_default().to_string_lossy();
        let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
        let kebab =
            words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").to_lowercase();
        let is_dependency =
            kebab.starts_with("seedbed") || ["serde", "mimalloc"].contains(&&*kebab);
        let is_taken = is_dependency || RESERVED.contains(&&*kebab);
        if is_taken {
            return Err(format!("the name `{name}` is reserved: use `my-{kebab}`"));
        }
        let has_letter = kebab.starts_with(char::is_alphabetic);
        if kebab != name || !has_letter {
            let example = if has_letter { &kebab } else { "my-protocol" };
            return Err(format!(
                "invalid name `{name}`: start with a letter, and use lower case, digits and \
                 hyphens, as in `{example}`"
            ));
        }
        let is_empty = fs::read_dir(&self.folder).is_ok_and(|mut files| files.next().is_none());
        if self.folder.exists() && !is_empty {
            return Err(format!("`{}` already exists: choose another name", self.folder.display()));
        }
        Ok(kebab)
    }

    /// The source of the dependency. A JSON string is also a valid TOML string.
    fn source(&self) -> Result<String, String> {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new(""));
        match &self.git {
            Some(url) => Ok(format!("git = {}", json!(url))),
            None if checkout.join("Cargo.toml").exists() => {
                Ok(format!("path = {}", json!(checkout)))
            }
            None => Err(format!(
                "the checkout `{}` no longer exists: pass `--git URL`",
                checkout.display()
            )),
        }
    }
}
