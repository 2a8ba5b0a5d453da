//! Builds a program with link-time and profile-guided optimisation (LTO and PGO).
//!
//! Both make the build several times longer, so only the prebuilt program has them. They do not
//! change a run: the task checks that the digests of the training stay the same.

use std::env::consts::EXE_SUFFIX;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use xshell::{Shell, cmd};

use crate::results::{list_protocols, read_digests};

const CARGO_PROFILE: &str = "dist";
/// The storms of the main job, which get more seeds than the other protocols.
const STORMS: [&str; 4] = ["raft", "kv", "gossip", "mapreduce"];
/// No measurement uses these seeds, so the profile cannot flatter one.
const STORM_SEEDS: &str = "--seeds=9000000..9000100";
const GENERATED_SEEDS: &str = "--seeds=9000000..9000030";

#[derive(Args)]
pub struct PgoArgs {
    /// The program. `seedbed-core` builds in a quarter of the time.
    #[arg(default_value = "seedbed", value_parser = ["seedbed", "seedbed-core"])]
    program: String,
}

impl PgoArgs {
    pub fn run(&self) -> Result<()> {
        println!("{}", build(&crate::shell()?, &self.program)?.display());
        Ok(())
    }
}

/// Builds the program twice, and returns the path of the optimised one.
pub fn build(shell: &Shell, name: &str) -> Result<PathBuf> {
    let merge_tool = find_merge_tool(shell)?;
    let folder = shell.current_dir().join("target/pgo");
    let (raw, profile) = (folder.join("raw"), folder.join("merged.profdata"));

    let instrumented = build_with(shell, name, &folder, "generate", &raw)?;
    shell.remove_path(&raw)?;
    let digests = train(shell, &instrumented)?;
    cmd!(shell, "{merge_tool} merge --output {profile} {raw}").run()?;

    let optimised = build_with(shell, name, &folder, "use", &profile)?;
    ensure!(train(shell, &optimised)? == digests, "the optimised program has other digests");
    Ok(optimised)
}

/// `stage` is `generate` or `use`, and `profile` is the value of that option of rustc.
fn build_with(
    shell: &Shell,
    name: &str,
    folder: &Path,
    stage: &str,
    profile: &Path,
) -> Result<PathBuf> {
    // With a named target, build scripts and macros are not instrumented.
    let target = cmd!(shell, "rustc --print host-tuple").read()?;
    cmd!(shell, "cargo build --locked --profile {CARGO_PROFILE} --quiet --bin {name}")
        .args(["--target", &target, "--target-dir"])
        .arg(folder)
        .env("CARGO_ENCODED_RUSTFLAGS", format!("-Cprofile-{stage}={}", profile.display()))
        .run()?;
    Ok(folder.join(format!("{target}/{CARGO_PROFILE}/{name}{EXE_SUFFIX}")))
}

/// Sweeps the storms and every protocol. Returns the digests.
fn train(shell: &Shell, program: &Path) -> Result<Vec<String>> {
    let mut sweeps = Vec::new();
    for family in STORMS {
        sweeps.push([format!("{family}/storm"), STORM_SEEDS.to_owned()]);
    }
    for protocol in list_protocols(shell, program)? {
        sweeps.push([format!("--protocol={protocol}"), GENERATED_SEEDS.to_owned()]);
    }
    let mut digests = Vec::new();
    for arguments in sweeps {
        let out = tempfile::tempdir()?;
        // The counters of an instrumented program are not atomic. A verdict does not matter here.
        let sweep = cmd!(shell, "{program} sweep {arguments...} --jobs=1 --out").arg(out.path());
        sweep.ignore_status().output()?;
        digests.extend(read_digests(out.path())?);
    }
    Ok(digests)
}

/// `llvm-profdata` must be as new as the LLVM of rustc. So this prefers the one from rustup.
fn find_merge_tool(shell: &Shell) -> Result<PathBuf> {
    let libraries = PathBuf::from(cmd!(shell, "rustc --print target-libdir").read()?);
    let of_rustup = libraries.with_file_name("bin").join(format!("llvm-profdata{EXE_SUFFIX}"));
    let installed = crate::root().join("target/tools/llvm-profdata/bin/llvm-profdata");
    [of_rustup, installed].into_iter().find(|tool| tool.exists()).context(
        "llvm-profdata is missing: run `rustup component add llvm-tools`, or `.ci/install \
         llvm-profdata`",
    )
}

#[test]
fn the_release_workflow_tries_the_program_where_it_is_built() {
    let workflow = std::fs::read_to_string(crate::root().join(".github/workflows/release.yml"));
    assert!(workflow.unwrap().contains(&format!("run: target/pgo/*/{CARGO_PROFILE}/seedbed ")));
}
