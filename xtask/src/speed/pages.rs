//! Measures the CPU time of traces and failure pages, against that of the plain run.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use xshell::Shell;

use crate::usage::{Usage, measure};

/// No run meets this bound. It fails at its end, so its page shows the whole run.
const FAILING_CHECK: &str = r#"checks=[{"messages_sent":{"at_most":1}}]"#;
/// A plain run is too short for the resolution of GNU time, so it is repeated this often.
const PLAIN_REPEATS: u32 = 10;
/// Runs a command `$1` times, and requires the exit code `$2`.
const REPEAT: &str = r#"times=$1 code=$2; shift 2
    for _ in $(seq "$times"); do "$@"; [ $? = "$code" ] || exit 1; done"#;

#[derive(Args)]
pub struct PagesArgs {
    /// The folders of the library whose quickstart is measured. By default, all that have one.
    #[arg(value_delimiter = ',')]
    families: Vec<String>,
    /// Measures this program instead of a new release build.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl PagesArgs {
    pub fn run(&self) -> Result<()> {
        let shell = crate::shell()?;
        let program = match &self.program {
            Some(program) => program.canonicalize()?,
            None => crate::cargo::build_release(&shell)?,
        };
        let families = match &self.families[..] {
            [] => families_with_quickstart(&shell)?,
            named => named.to_vec(),
        };
        print_costs(&program, &families)
    }
}

/// Prints a row for the quickstart of each family.
pub fn print_costs(program: &Path, families: &[String]) -> Result<()> {
    let shell = crate::shell()?;
    let program = program.to_string_lossy();
    let folder = tempfile::tempdir()?;
    shell.change_dir(folder.path());
    println!("{:20}{:>9}{:>30}{:>30}", "", "plain", "with --trace", "failing, with its page");
    for family in families {
        let scenario = format!("{family}/quickstart");
        let run = [&*program, "run", &scenario];
        let plain = mean_usage(&shell, &run, PLAIN_REPEATS, 0)?.cpu_seconds;
        shell.remove_path("t.jsonl")?;
        let traced = mean_usage(&shell, &[&run[..], &["--trace", "t.jsonl"]].concat(), 1, 0)?;
        let page = mean_usage(&shell, &[&run[..], &["--set", FAILING_CHECK]].concat(), 1, 100)?;
        let describe = |Usage { cpu_seconds, megabytes, .. }| {
            format!("{cpu_seconds:.2} s {:4.0} times {megabytes:4.0} MB", cpu_seconds / plain)
        };
        println!("{family:20}{plain:7.3} s{:>30}{:>30}", describe(traced), describe(page));
    }
    Ok(())
}

fn families_with_quickstart(shell: &Shell) -> Result<Vec<String>> {
    let mut families = Vec::new();
    for folder in shell.read_dir("scenarios/library")? {
        if folder.join("quickstart.json").exists()
            && let Some(name) = folder.file_name()
        {
            families.push(name.to_string_lossy().into_owned());
        }
    }
    Ok(families)
}

fn mean_usage(shell: &Shell, command: &[&str], repeats: u32, exit_code: u8) -> Result<Usage> {
    let (times, code) = (repeats.to_string(), exit_code.to_string());
    let usage = measure(shell, &[&["sh", "-c", REPEAT, "sh", &times, &code], command].concat())?;
    Ok(Usage { cpu_seconds: usage.cpu_seconds / f64::from(repeats), ..usage })
}
