//! `check`: reports errors in scenario and study files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::format::{unusual_values, zone_warnings};
use seedbed_scenarios::study::load_study;
use serde_json::{Value, json};

use super::check_hosts::HostTable;
use crate::error::{draw, list};
use crate::files::{Files, find_files};
use crate::laboratory::require_unique_name;
use crate::{CommandError, Console, Exit, Laboratory};

/// The arguments of `check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Scenario and study files, folders of them, or built-in names. A scenario that is named
    /// directly also gets a list of its hosts and a few short trial runs.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
}

impl CheckArgs {
    pub fn execute(
        &self,
        laboratory: &Laboratory,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        let files = find_files(laboratory, &self.paths)?;
        files.report_skipped(console);
        let Files { scenarios, studies, named, .. } = files;
        // List the hosts only of files that are named, because a folder may have hundreds.
        let mut hosts = Vec::new();
        let (mut names, mut wrong, mut warnings) = (BTreeMap::new(), Vec::new(), Vec::new());
        for file in &scenarios {
            match laboratory.load(file, &[]) {
                Ok(loaded) => {
                    warnings.extend(unusual_values(&loaded, &laboratory.bench.catalog));
                    warnings.extend(zone_warnings(&loaded));
                    if named.contains(file) {
                        warnings.extend(laboratory.trial_warnings(&loaded));
                        hosts.push(HostTable::of(&loaded.scenario));
                    }
                    wrong.extend(require_unique_name(&loaded, file, &mut names).err());
                }
                Err(errors) => wrong.push(errors),
            }
        }
        // Several files may extend the same base file. Report its errors only once.
        let mut seen = BTreeSet::new();
        warnings.retain(|warning| seen.insert(warning.to_string()));
        let of_studies = studies
            .iter()
            .map(|file| load_study(&laboratory.files, file, &laboratory.bench.catalog));
        wrong.extend(of_studies.filter_map(Result::err));
        let (bad, all) = (wrong.len(), scenarios.len() + studies.len());
        let fine = all - bad;
        let text = || {
            console.print(&hosts.iter().map(HostTable::to_text).collect::<String>());
            for warning in warnings.iter() {
                console.print_stderr(&format!("warning: {warning}\n"));
            }
            console.print_stderr(&draw(&wrong, console));
            let sort = if studies.is_empty() { "scenario " } else { "" };
            let files = |count: usize| if count == 1 { "file" } else { "files" };
            match bad {
                0 => format!("{fine} {sort}{} valid\n", files(fine)),
                _ => format!("{bad} {sort}{} invalid, {fine} valid\n", files(bad)),
            }
        };
        let errors = list(&wrong);
        let to_json = || {
            let hosts: Vec<Value> = hosts.iter().map(HostTable::to_json).collect();
            json!({
                "files": all, "fine": fine, "errors": errors, "warnings": warnings, "hosts": hosts,
            })
        };
        console.print_result(to_json, text);
        Ok(if bad > 0 { Exit::BadFile } else { Exit::Success })
    }
}
