//! `validate`: reports errors in scenario files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::failure::shrink::text_of;
use seedbed_scenarios::format::Setting;
use seedbed_scenarios::format::{unusual_values, zone_warnings};
use seedbed_scenarios::harness::testbed::{describe_skip, describe_warnings, require_unique_name};
use serde_json::{Value, json};

use super::validate_hosts::HostTable;
use crate::error::{list, render};
use crate::files::{FoundFile, find_files};
use crate::flags::{ScenarioOverrides, Selection};
use crate::{CommandError, Console, Exit, Testbed};

/// The arguments of `validate`.
#[derive(Debug, Args)]
pub struct ValidateArgs {
    /// Scenario files, folders of them, or built-in names. If you name a scenario directly,
    /// `validate` also lists its hosts and tries a few short runs.
    #[arg(required_unless_present = "protocol", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Prints a scenario as it will run, with its defaults and inherited fields filled in.
    #[arg(long)]
    print: bool,
    #[command(flatten)]
    pub(super) overrides: ScenarioOverrides,
}

impl ValidateArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let Selection { paths, settings } = self.overrides.select(&self.paths)?;
        let scenarios = find_files(testbed, console, &paths)?;
        if self.print {
            return print_completed(testbed, console, &scenarios, &settings);
        }
        // List the hosts only of files that are named, because a folder may have hundreds.
        let mut hosts = Vec::new();
        let (mut names, mut wrong, mut warnings) = (BTreeMap::new(), Vec::new(), Vec::new());
        let mut skipped = 0;
        for found in &scenarios {
            let file = &found.path;
            let points = found.open(testbed, &settings).and_then(|open| {
                open.load_plots(&settings)?;
                open.load_each_value(&settings)
            });
            match points.map(|mut all| all.swap_remove(0)) {
                Err(errors) if errors.is_skip() => {
                    console.print_stderr(&describe_skip(file, &errors));
                    skipped += 1;
                }
                Ok(loaded) => {
                    console.print_stderr(&describe_warnings(&loaded));
                    warnings.extend(unusual_values(&loaded, &testbed.runner.catalog));
                    warnings.extend(zone_warnings(&loaded));
                    if found.is_named && loaded.scenario.template.is_none() {
                        warnings.extend(testbed.trial_warnings(&loaded));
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
        let (bad, all) = (wrong.len(), scenarios.len() - skipped);
        let fine = all - bad;
        let text = || {
            console.print(&hosts.iter().map(HostTable::to_text).collect::<String>());
            for warning in warnings.iter() {
                console.print_stderr(&format!("warning: {warning}\n"));
            }
            console.print_stderr(&render(&wrong, console));
            let files = |count: usize| if count == 1 { "file" } else { "files" };
            match bad {
                0 => format!("{fine} scenario {} valid\n", files(fine)),
                _ => format!("{bad} scenario {} invalid, {fine} valid\n", files(bad)),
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
        Ok(match (bad, fine) {
            (1.., _) => Exit::BadFile,
            (0, 0) if skipped > 0 => Exit::NothingRan,
            (0, _) => Exit::Success,
        })
    }
}

fn print_completed(
    testbed: &Testbed,
    console: &Console,
    files: &[FoundFile],
    settings: &[Setting],
) -> Result<Exit, CommandError> {
    let [file] = files else {
        return Err(CommandError::usage("--print needs exactly one scenario"));
    };
    let points = file.open(testbed, settings)?.load_each_value(settings)?;
    let document = &points[0].document;
    let mut scenario = document.value().clone();
    let differs =
        |key: &&str| points.iter().any(|point| point.document.value()[key] != scenario[key]);
    // The printed `end` turns the defaults off, except that of the roles.
    let mut defaulted = points[0].scenario.defaulted.clone();
    defaulted.retain(|key| *key != "nodes");
    if let Some(key) = defaulted.into_iter().find(differs) {
        let note =
            format!("note: this is one point, because the default `{key}` depends on `vary`\n");
        console.print_stderr(&note);
    } else if let Some(label) = document.variant() {
        console.print_stderr(&format!(
            "note: this is one point of the grid, with the variant `{label}`\n"
        ));
    } else {
        if !document.varied.is_empty() {
            scenario["vary"] = document.varied.iter().map(|varied| json!(varied.field)).collect();
        }
        if let Some(plots) = &document.plots {
            scenario["plots"] = json!(plots);
        }
    }
    console.print(&text_of(&scenario));
    Ok(Exit::Success)
}
