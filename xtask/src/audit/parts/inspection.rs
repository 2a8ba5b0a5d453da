//! A user can look inside runs of programs that we did not write, and can measure coverage.

use anyhow::{Context, Result, ensure};
use regex_lite::Regex;
use xshell::cmd;

use super::orders;
use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::results::{Exit, expect_exit};
use crate::tools::{LMDB, PROFPARSER, SYSTEM_PYTHON};
use crate::{find_files, root};

const SUBJECTS: &[&str] =
    &["scenarios/src/harness/inspect", "runtimes/process/src/linux/inspection"];

/// Both features need other flags for all crates, so they share one build.
const FLAGS: &str = "-C instrument-coverage --cfg tokio_unstable";
const TESTS: &str = r#"
#[seedbed::test(seeds = 2)]
async fn crashes(sim: seedbed::tokio::Sim) {
    sim.host("victim", || async {
        println!("before the crash");
        tokio::time::sleep(std::time::Duration::from_secs(9)).await;
        println!("after the crash");
        Ok(())
    })
    .await;
    sim.crash("victim");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "in flags::wait_for_ever at ")]
async fn hangs(sim: seedbed::tokio::Sim) {
    sim.client("app", async { tokio::spawn(wait_for_ever()).await.unwrap() }).await;
}

async fn wait_for_ever() {
    tokio::sync::Notify::new().notified().await;
}
"#;

pub fn units() -> Vec<Unit> {
    vec![
        Unit::new("inspection/postgres", 0.8, query_shop)
            .on(Turn::new(1, 8))
            .needs(&orders::TOOLS)
            .about(SUBJECTS),
        Unit::new("inspection/lmdb", 0.1, open_damaged_store)
            .on(Turn::new(1, 8))
            .needs(&[SYSTEM_PYTHON, LMDB])
            .about(SUBJECTS),
        Unit::new("inspection/flags", 4.0, build_with_flags)
            .on(Turn::new(3, 8))
            .needs(&[PROFPARSER])
            .about(&[
                "runtimes/tokio/src/linux/native/coverage.rs",
                "runtimes/tokio/src/linux/hangs.rs",
            ]),
    ]
}

/// PostgreSQL has the second charge just before the driver finds it, and not at the start.
fn query_shop(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    shell.change_dir("examples/orders");
    shell.set_var("SHOP_BUG", "double-charge");
    expect_exit(
        cmd!(shell, "{seedbed} test --trust --seeds 30 --fail-fast --out {out}"),
        Exit::Violated,
    )?;
    let failure = find_files(out, "failures/*.json")?.pop().context("no failure file")?;
    let query = "SELECT count(*) > count(DISTINCT cart) FROM charges";
    for (moment, expected) in [(Some("--at=key:1"), "f"), (Some("--at=-1ms"), "t"), (None, "t")] {
        let inspect =
            cmd!(shell, "{seedbed} inspect {failure} --trust {moment...} --host db --heal");
        let script = "until pg_isready -qh db; do sleep .1; done; psql -h db -U shop postgres -At";
        let answer = inspect.args(["--", "sh", "-c", script]).stdin(query).read()?;
        ensure!(answer == expected, "expected `{expected}` with {moment:?}, but got `{answer}`");
    }
    Ok(())
}

/// The real LMDB rejects the files of its finding, and accepts those of a run without the fault.
fn open_damaged_store(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    shell.change_dir("examples/real/stores");
    for (name, setting, expected) in
        [("damaged", None, "MDB_INVALID"), ("intact", Some("--set=faults=[]"), "opens")]
    {
        let files = out.join(name);
        cmd!(
            shell,
            "{seedbed} inspect lmdb/creation.json --trust {setting...} --host n1 --files {files}"
        )
        .run()?;
        let script = "import lmdb, sys; lmdb.open(sys.argv[1], lib_version=0); sys.exit('opens')";
        let native = cmd!(shell, "/usr/bin/python3 -c {script} {files}").ignore_status();
        let message = native.env("PYTHONPATH", root().join("target/tools/lmdb")).read_stderr()?;
        ensure!(
            message.lines().last().is_some_and(|line| line.contains(expected)),
            "{name}: {message}"
        );
    }
    Ok(())
}

fn build_with_flags(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    cmd!(shell, "{seedbed} new --tokio my-tests").run()?;
    shell.change_dir("my-tests");
    shell.write_file("tests/flags.rs", TESTS)?;
    shell.set_var("CARGO_TARGET_DIR", root().join("target/flags"));
    shell.set_var("LLVM_PROFILE_FILE", out.join("counts.profraw"));
    let build =
        cmd!(shell, "cargo test --test flags --no-run").env("RUSTFLAGS", FLAGS).read_stderr()?;
    let test = &Regex::new(r"Executable .*\((.*)\)")?.captures(&build).context("no executable")?[1];
    cmd!(shell, "{test}").run()?;

    // LLVM's own tools would have to match the compiler's version, and this one reads them all.
    let cov = PROFPARSER.program_folders()[0].join("cov");
    let all =
        cmd!(shell, "{cov} show --instr-profile {out}/counts.profraw --object {test}").read()?;
    let lines = Vec::from_iter(all.lines().filter(|line| line.contains("the crash\")"))).join("\n");
    for pattern in [r"\| +[1-9]\d*\|.*before the crash", r"\| +0\|.*after the crash"] {
        ensure!(Regex::new(pattern)?.is_match(&lines), "no line matches `{pattern}`:\n{lines}");
    }
    Ok(())
}
