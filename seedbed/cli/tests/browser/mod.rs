//! Tests the pages in headless Chromium.
//! `.ci/run` tries two of them, and `cargo xtask audit browser` runs them all.
#![cfg(unix)]

mod challenges;
mod chromium;
mod extremes;
mod failure;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod logs;
mod player;
mod playground;
mod site;
mod timeline;
mod tours;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// An empty folder. It outlives the test, so that you can open the page of a failed test.
fn scratch(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("browser").join(name);
    fs::remove_dir_all(&folder).ok();
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Runs a command, which may find a violation.
fn seedbed(folder: &Path, arguments: &[&str]) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
    let output = command.current_dir(folder).args(arguments).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 100)), "{arguments:?}: {output:?}");
}
