//! The place from which a new package gets seedbed.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

/// The release workflow sets these two, because its checkout does not exist on a user's machine.
const REPOSITORY: Option<&str> = option_env!("SEEDBED_REPOSITORY");
const COMMIT: Option<&str> = option_env!("SEEDBED_COMMIT");

/// A source of seedbed's packages.
pub enum Source {
    /// A Git repository. Without a commit, cargo takes the default branch.
    Git { url: String, commit: Option<String> },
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
            return Ok(Source::Git { url: url.to_owned(), commit: COMMIT.map(str::to_owned) });
        }
        // Cargo marks its own checkouts, which it may delete at any time.
        if checkout().join(".cargo-ok").exists() || !checkout().exists() {
            if let Some(source) = installed_from() {
                return Ok(source);
            }
            if checkout().join(".git").exists() {
                return Err("cannot tell where seedbed came from: pass `--git URL`".to_owned());
            }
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

/// The Git repository in the record that `cargo install` keeps beside its folder `bin`.
fn installed_from() -> Option<Source> {
    let record = std::env::current_exe().ok()?.ancestors().nth(2)?.join(".crates2.json");
    let record: Value = serde_json::from_slice(&fs::read(record).ok()?).ok()?;
    record["installs"].as_object()?.keys().find_map(|package| git_source_of(package))
}

/// Reads `seedbed-cli 0.1.0 (git+URL?branch=NAME#COMMIT)`.
fn git_source_of(package: &str) -> Option<Source> {
    let (name, source) = package.strip_suffix(')')?.split_once(" (git+")?;
    let (location, commit) = source.rsplit_once('#')?;
    let is_own = name.split(' ').next() == Some(env!("CARGO_PKG_NAME"));
    let (scheme, rest) = location.split('?').next()?.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find('/')?);
    let (credentials, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    // The user of an HTTP address may be a token, but SSH needs its user.
    let user = credentials.split(':').next().filter(|user| scheme == "ssh" && !user.is_empty());
    let user = user.map(|user| format!("{user}@")).unwrap_or_default();
    let url = format!("{scheme}://{user}{host}{path}");
    is_own.then(|| Source::Git { url, commit: Some(commit.to_owned()) })
}

#[test]
fn an_installed_program_names_its_repository_without_secrets() {
    let keys = |url| Some(git_source_of(&format!("seedbed-cli 0.1.0 (git+{url}#abc1)"))?.keys(""));
    let expected = |url| Some(format!(r#"git = "{url}", rev = "abc1""#));
    for secret in ["", "token@", "me:p%40ss@"] {
        let url = format!("https://{secret}example.org/team/seedbed?branch=main");
        assert_eq!(keys(url), expected("https://example.org/team/seedbed"));
    }
    assert_eq!(
        keys("ssh://git:pw@example.org/a.git".into()),
        expected("ssh://git@example.org/a.git")
    );
    assert_eq!(keys("file:///srv/a@b".into()), expected("file:///srv/a@b"));
    assert!(git_source_of("other 1.0.0 (git+https://example.org/other#abc1)").is_none());
    assert!(git_source_of("seedbed-cli 0.1.0 (path+file:///srv/seedbed)").is_none());
}
