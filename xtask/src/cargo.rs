//! Builds programs and runs tests.
//!
//! The commands select with `--bin` or `--workspace --test`. `--package` would select other
//! features, and cargo would compile the libraries again.

use std::env::consts::EXE_SUFFIX;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use cargo_metadata::{Metadata, MetadataCommand};
use clap::Args;
use xshell::{Cmd, Shell, cmd};

static USES_RELEASE: AtomicBool = AtomicBool::new(false);

/// Makes the rest of this task build in the release profile. That pays for a task that simulates
/// for minutes, while the others share the dev build of `cargo test`.
pub fn use_release() {
    USES_RELEASE.store(true, Ordering::Relaxed);
}

/// The option of cargo that selects the profile of this task.
pub fn profile() -> Option<&'static str> {
    USES_RELEASE.load(Ordering::Relaxed).then_some("--release")
}

/// The packages of the workspace.
pub fn metadata() -> Result<Metadata> {
    Ok(MetadataCommand::new().current_dir(crate::root()).no_deps().exec()?)
}

/// The path of a built program, such as `debug/seedbed`. The shell is in the root of a workspace.
pub fn artifact(shell: &Shell, path: &str) -> PathBuf {
    let target = shell.var_os("CARGO_TARGET_DIR").unwrap_or("target".into());
    shell.current_dir().join(target).join(format!("{path}{EXE_SUFFIX}"))
}

/// Builds the complete program in the profile of this task, and returns its path.
pub fn build_seedbed(shell: &Shell) -> Result<PathBuf> {
    if profile().is_some() {
        return build_release(shell);
    }
    cmd!(shell, "cargo build --quiet --bin seedbed").run()?;
    Ok(artifact(shell, "debug/seedbed"))
}

/// Builds the complete program as `cargo install` does, and returns its path.
pub fn build_release(shell: &Shell) -> Result<PathBuf> {
    cmd!(shell, "cargo build --locked --release --quiet --bin seedbed").run()?;
    Ok(artifact(shell, "release/seedbed"))
}

/// The command for a task of the package `xtask/linked`.
pub fn linked_task<'a>(shell: &'a Shell, task: &str) -> Cmd<'a> {
    let profile = profile();
    cmd!(shell, "cargo run --quiet {profile...} --bin xtask-linked -- {task}")
}

#[derive(Args)]
#[command(disable_help_flag = true)]
pub struct LinkedArgs {
    /// The arguments of the task. `--help` builds the simulator, and then lists them.
    #[arg(allow_hyphen_values = true)]
    arguments: Vec<String>,
}

impl LinkedArgs {
    pub fn run(&self, task: &str) -> Result<()> {
        Ok(linked_task(&crate::shell()?, task).args(&self.arguments).run()?)
    }
}

/// Runs the tests of a target that match one of the filters, or all if there is no filter.
///
/// `options` go to the test harness. Ignored tests run too; with `--ignored`, only those run.
/// Fails if a filter matches no test.
pub fn test(shell: &Shell, target: &str, filters: &[&str], options: &[&str]) -> Result<()> {
    let include = (!options.contains(&"--ignored")).then_some("--include-ignored");
    let harness = || test_command(shell, target).args(include).args(options);
    for filter in if filters.is_empty() { &[""] } else { filters } {
        let list = harness().args(["--list", filter]).read()?;
        ensure!(
            list.lines().any(|line| line.ends_with(": test")),
            "`{}` selects no test: correct the filter",
            harness().arg(filter)
        );
    }
    Ok(harness().args(filters).run()?)
}

/// The command that runs the tests of a target. Further arguments go to the test harness.
pub fn test_command<'a>(shell: &'a Shell, target: &str) -> Cmd<'a> {
    let profile = profile();
    cmd!(shell, "cargo test --workspace --quiet {profile...} --test {target} --")
}
