//! The place from which a new package gets seedbed.

use std::fs;
use std::path::Path;

use serde_json::json;

/// The release workflow sets these two, because its checkout does not exist on a user's machine.
const REPOSITORY: Option<&str> = option_env!("SEEDBED_REPOSITORY");
const COMMIT: Option<&str> = option_env!("SEEDBED_COMMIT");

/// A source of seedbed's packages.
pub enum Source {
    /// A Git repository. Without a commit, cargo takes the default branch.
    Git { url: String, commit: Option<&'static str> },
    /// The clone that this program was built in.
    Checkout,
    /// crates.io, with the version of this program.
    Registry,
}

impl Source {
    /// The repository of `--git`, or else the source that this program was built from.
    pub fn choose(git: Option<&str>) -> Result<Source, String> {
        if let Some(url) = git {
            return Ok(Source::Git { url: url.to_owned(), commit: None });
        }
        if let Some(url) = REPOSITORY {
            return Ok(Source::Git { url: url.to_owned(), commit: COMMIT });
        }
        let library = checkout().join("seedbed");
        if library.join("Cargo.toml").exists() {
            return Ok(Source::Checkout);
        }
        // Cargo adds this file to each package that it publishes.
        if Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml.orig").exists() {
            return Ok(Source::Registry);
        }
        Err(format!("`{}` does not exist: pass `--git URL`", library.display()))
    }

    /// The keys of a dependency on the package in this folder of the repository. A JSON string is
    /// also a valid TOML string.
    pub fn keys(&self, folder: &str) -> String {
        match self {
            Source::Git { url, commit: Some(commit) } => {
                format!("git = {}, rev = {}", json!(url), json!(commit))
            }
            Source::Git { url, commit: None } => format!("git = {}", json!(url)),
            Source::Checkout => format!("path = {}", json!(checkout().join(folder))),
            Source::Registry => format!("version = {}", json!(env!("CARGO_PKG_VERSION"))),
        }
    }
}

/// The lock file of the clone that this program was built in. A released program has no clone.
pub fn lock_file() -> Option<String> {
    if !matches!(Source::choose(None), Ok(Source::Checkout)) {
        return None;
    }
    fs::read_to_string(checkout().join("Cargo.lock")).ok()
}

/// The root of the repository that this program was built from.
fn checkout() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap_or(Path::new(""))
}
