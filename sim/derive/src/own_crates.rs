//! Finds the user's own crates, in which threads may switch whatever their names are.

use std::path::PathBuf;
use std::{env, fs};

/// The crate that is being compiled, and then the packages of its workspace and their path
/// dependencies, separated by spaces. The list is empty if cargo has not started the compiler.
pub(crate) fn list() -> String {
    let Ok(test) = env::var("CARGO_CRATE_NAME") else { return String::new() };
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let lock_file =
        package.ancestors().find_map(|folder| fs::read_to_string(folder.join("Cargo.lock")).ok());
    let mut names = vec![test];
    names.extend(local_packages(&lock_file.unwrap_or_default()));
    names.join(" ")
}

/// A package from a registry or from Git has a `source`. Cargo writes each key on its own line.
fn local_packages(lock_file: &str) -> Vec<String> {
    let entries = lock_file.split("[[package]]").filter(|entry| !entry.contains("\nsource = "));
    let name_of = |entry: &str| {
        let name = entry.lines().find_map(|line| line.strip_prefix("name = "))?;
        Some(name.trim_matches('"').replace('-', "_"))
    };
    entries.filter_map(name_of).collect()
}

#[test]
fn only_a_package_without_a_source_is_local() {
    let lock_file = "version = 4\n\n\
        [[package]]\nname = \"tracing-ours\"\ndependencies = [\n \"log\",\n]\n\n\
        [[package]]\nname = \"log\"\nsource = \"registry+https://example.org\"\n";
    assert_eq!(local_packages(lock_file), ["tracing_ours"]);
}
