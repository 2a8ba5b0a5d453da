//! Measures the tables of docs/reference/fidelity.md.

use anyhow::Result;
use clap::Args;
use xshell::cmd;

use crate::cargo;
use crate::tools::{self, ETCD, IP, PYTHON, SERF};

pub const SCRIPT: &str = "examples/real/fidelity/measure.py";

#[derive(Args)]
#[command(disable_help_flag = true)]
pub struct FidelityArgs {
    /// `--settings` and `--columns` select a part.
    #[arg(allow_hyphen_values = true)]
    options: Vec<String>,
}

impl FidelityArgs {
    pub fn run(&self) -> Result<()> {
        tools::require(&[ETCD, SERF, IP, PYTHON])?;
        let shell = crate::shell()?;
        let seedbed = cargo::build_seedbed(&shell)?;
        Ok(cmd!(shell, "/usr/bin/python3 -B {SCRIPT} {seedbed}").args(&self.options).run()?)
    }
}
