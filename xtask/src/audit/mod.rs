//! The checks that take too long for every commit.
//!
//! A *unit* is one check of at most ten minutes. A *pass* runs the units whose turn it is, in at
//! most two hours with their builds. Eight passes in a row run every unit.
//!
//! ```text
//! parts/      the units, by subject
//! unit.rs     the description of a unit
//! builds.rs   the builds that units share
//! plan.rs     which units run, and with which seeds
//! process.rs  runs one unit under its time limit
//! record.rs   the results, in xtask/audit.json
//! status.rs   prints them
//! ```

pub mod builds;
pub mod parts;
mod plan;
mod process;
pub mod record;
pub mod status;
#[cfg(test)]
mod tests;
pub mod unit;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use signal_hook::consts::{SIGINT, SIGTERM};
use subprocess::Exec;

use self::builds::Build;
use self::record::{CheckResult, Entry, RECORD, Record};
use self::unit::{UNIT_MINUTES_MAX, Unit, UnitRun};
use crate::clock::{Stopwatch, round_minutes};
use crate::{cargo, tools};

#[derive(Args)]
pub struct AuditArgs {
    /// Runs only these units or parts, such as `documents/raft` or `linux`. By default, the audit
    /// runs one pass, or resumes it.
    names: Vec<String>,
    /// Starts no unit after this much time, such as `30m`. Builds do not count. Failed and new
    /// units come first, then those that changes affect most, and then those that have waited
    /// longest.
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time)]
    time: Option<Duration>,
    /// Begins the pass with this number, for a job that does not keep the record.
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["names", "time", "list"])]
    pass: Option<usize>,
    /// Lists the units with their last results, and runs none.
    #[arg(long)]
    list: bool,
}

fn parse_time(text: &str) -> Result<Duration, jiff::Error> {
    jiff::fmt::friendly::SpanParser::new().parse_unsigned_duration(text)
}

impl AuditArgs {
    pub fn run(&self) -> Result<()> {
        let (shell, units) = (crate::shell()?, parts::units()?);
        let mut record = Record::read()?;
        let mut chosen = select(&units, &self.names)?;
        if self.time.is_some() {
            chosen =
                plan::by_urgency(chosen, &record, |commit| record::changed_files(&shell, commit));
        }
        if self.list {
            return status::print_units(&chosen, &record);
        }

        record = Record::update(|record| {
            record.units.retain(|name, _| units.iter().any(|unit| unit.name == *name));
        })?;
        let head = record::head(&shell)?;
        if let Some(number) = self.pass {
            record.open_pass = Some(plan::new_pass(&units, &record, &head, number));
        }
        let mut audit = Audit::new(record)?;
        if self.names.is_empty() && self.time.is_none() {
            return audit.run_pass(&units, &head);
        }
        let (mut minutes, mut attempted) = (0.0, Vec::new());
        for unit in chosen {
            if self.time.is_some_and(|time| minutes * 60.0 >= time.as_secs_f64()) {
                break;
            }
            let cost = audit.run_unit(unit, plan::first_seed(&head, 0)?)?;
            minutes += cost.map_or(0.0, |cost| cost.unit_minutes);
            attempted.push(unit);
        }
        audit.conclude(&attempted)
    }
}

/// The units with these names, in the order of the names. No name selects all.
fn select<'a>(units: &'a [Unit], names: &[String]) -> Result<Vec<&'a Unit>> {
    if names.is_empty() {
        return Ok(units.iter().collect());
    }
    let mut chosen = Vec::new();
    for name in names {
        let known = units.iter().flat_map(|unit| [unit.part(), &unit.name]);
        ensure!(
            units.iter().any(|unit| unit.is_named(name)),
            "unknown unit `{name}`: did you mean `{}`? `--list` shows all",
            known.min_by_key(|known| strsim::levenshtein(known, name)).unwrap_or_default()
        );
        chosen.extend(units.iter().filter(|unit| unit.is_named(name)));
    }
    Ok(chosen)
}

/// An audit in progress.
struct Audit {
    record: Record,
    /// This program. A build may replace its file, and `current_exe` then names a deleted one.
    program: PathBuf,
    /// Whether each build so far has succeeded.
    builds: BTreeMap<Build, bool>,
    /// The units that lacked a program. They get no result.
    skipped: Vec<String>,
    interrupt: Arc<AtomicBool>,
}

struct Cost {
    build_minutes: f64,
    unit_minutes: f64,
}

impl Audit {
    fn new(record: Record) -> Result<Audit> {
        let interrupt = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM] {
            signal_hook::flag::register(signal, interrupt.clone())?;
        }
        let program = std::env::current_exe()?;
        Ok(Audit { record, program, builds: BTreeMap::new(), skipped: Vec::new(), interrupt })
    }

    fn run_pass(&mut self, units: &[Unit], head: &str) -> Result<()> {
        let mut pass = plan::current_pass(units, &self.record, head);
        let pending = Vec::from_iter(units.iter().filter(|unit| pass.pending.contains(&unit.name)));
        println!(
            "pass {}, with the seeds of {}: {} units to run, in about {:.0} min from nothing",
            pass.number,
            pass.commit,
            pending.len(),
            plan::planned_minutes(&pending)
        );
        let first_seed = plan::first_seed(&pass.commit, pass.number)?;
        for unit in pending {
            self.record = Record::update(|record| record.open_pass = Some(pass.clone()))?;
            if let Some(cost) = self.run_unit(unit, first_seed)? {
                pass.pending.retain(|name| *name != unit.name);
                pass.build_minutes = round_minutes(pass.build_minutes + cost.build_minutes);
                pass.unit_minutes = round_minutes(pass.unit_minutes + cost.unit_minutes);
            }
        }
        println!("\nbuilds took {} min, and units {} min", pass.build_minutes, pass.unit_minutes);
        self.record = Record::update(|record| {
            record.open_pass = None;
            record.finished_pass = Some(pass);
        })?;
        // A failure before an interruption counts too.
        self.conclude(&Vec::from_iter(units))
    }

    /// Runs a unit, and records its result. Returns `None` if it lacks a program.
    fn run_unit(&mut self, unit: &Unit, fresh_seed: u64) -> Result<Option<Cost>> {
        println!("== {}", unit.name);
        let preparation = Stopwatch::start();
        if let Err(error) = tools::require(&unit.tools) {
            println!("  SKIPPED: {error:#}");
            self.skipped.push(unit.name.clone());
            return Ok(None);
        }
        let is_built = unit.builds.iter().all(|build| self.make(*build));
        ensure!(!self.interrupt.load(Ordering::Relaxed), "interrupted in a build");
        let build_minutes = preparation.minutes();

        let first_seed = plan::seed_for(unit, &self.record, fresh_seed);
        let entry = Entry::measure(Some(first_seed), || {
            if is_built { self.start_check(unit, first_seed) } else { Ok(CheckResult::Failed) }
        })?;
        println!("  {}", status::describe_result(&entry));
        let cost = Cost { build_minutes, unit_minutes: entry.minutes };
        self.record = Record::update(|record| {
            record.units.insert(unit.name.clone(), entry);
        })?;
        Ok(Some(cost))
    }

    /// Makes a build unless an earlier unit has. Returns whether it has succeeded.
    fn make(&mut self, build: Build) -> bool {
        let is_built = *self.builds.entry(build).or_insert_with(|| {
            let stopwatch = Stopwatch::start();
            let result = build.make().inspect_err(|error| eprintln!("error: {error:#}"));
            println!("  the build {build:?} took {:.1} min", stopwatch.minutes());
            result.is_ok()
        });
        if !is_built {
            println!("  the build {build:?} has failed");
        }
        is_built
    }

    fn start_check(&self, unit: &Unit, first_seed: u64) -> Result<CheckResult> {
        let shell = crate::shell()?;
        shell.remove_path(unit.folder())?;
        let log = shell.create_dir(unit.folder())?.join("log");
        let command =
            Exec::cmd(&self.program).args(["audit-unit", &unit.name, &first_seed.to_string()]);
        process::run(command, &log, Duration::from_secs(60 * UNIT_MINUTES_MAX), &self.interrupt)
    }

    /// Fails if one of these units has failed, or could not run.
    fn conclude(&self, units: &[&Unit]) -> Result<()> {
        println!("\nthe results are in {RECORD}: commit it");
        let mut failed = Vec::from_iter(units.iter().map(|unit| unit.name.as_str()));
        failed.retain(|name| self.record.units.get(*name).is_some_and(Entry::has_failed));
        ensure!(failed.is_empty(), "repeat the failures: cargo xtask audit {}", failed.join(" "));
        ensure!(self.skipped.is_empty(), "these units lack a program: {}", self.skipped.join(" "));
        Ok(())
    }
}

/// The arguments of the process that the audit starts for a unit.
#[derive(Args)]
pub struct UnitArgs {
    name: String,
    first_seed: u64,
}

impl UnitArgs {
    pub fn run(&self) -> Result<()> {
        let units = parts::units()?;
        let unit = units.iter().find(|unit| unit.name == self.name).context("unknown unit")?;
        let shell = crate::shell()?;
        let seedbed = cargo::artifact(&shell, "release/seedbed");
        let out = shell.create_dir(unit.folder().join("results"))?;
        (unit.check)(&UnitRun { shell, seedbed, first_seed: self.first_seed, turn: unit.turn, out })
    }
}
