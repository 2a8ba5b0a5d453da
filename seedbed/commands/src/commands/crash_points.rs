//! `run --crash-points`: repeats a run with a crash at each of its points.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use clap::{Arg, Args};
use seedbed_scenarios::failure::signature;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::sweep::crash_points::{CrashCase, CrashPoints, CrashRound};
use seedbed_scenarios::sweep::trace_failure;
use seedbed_scenarios::util::text::count_of;
use serde::Serialize;
use serde_json::json;

use crate::files::{failures_folder, save_failure};
use crate::flags::{JobsFlag, TimeLimitFlag, with_note};
use crate::pages::write_pages;
use crate::progress::new_bar;
use crate::signals::STOP;
use crate::text::FailureBlock;
use crate::{CommandError, Console, Exit, Testbed};

/// The flags of `run` that do not apply to crash points.
const SINGLE_RUN_FLAGS: [&str; 11] = [
    "until",
    "show",
    "keep_going",
    "series",
    "bin_width",
    "trace",
    "calls",
    "history",
    "out",
    "overwrite",
    "verbose",
];

/// The options of `run` that concern crash points.
#[derive(Debug, Args)]
#[allow(clippy::duplicated_attributes, reason = "each `mut_arg` changes another flag")]
#[command(mut_arg("for", only_for_crash_points), mut_arg("jobs", only_for_crash_points))]
pub struct CrashPointArgs {
    /// Repeats the run many times, crashing each host at every handler call, disk operation and
    /// send, and again while it recovers. Unsynced writes are lost, kept, torn and reordered in
    /// turn.
    #[arg(id = "crash_points", long = "crash-points")]
    #[arg(conflicts_with_all = SINGLE_RUN_FLAGS)]
    pub is_requested: bool,
    #[command(flatten)]
    time_limit: TimeLimitFlag,
    #[command(flatten)]
    jobs: JobsFlag,
}

fn only_for_crash_points(flag: Arg) -> Arg {
    // clap waives a requirement if the required flag conflicts with one that is present.
    let flag = flag.requires("crash_points").conflicts_with_all(SINGLE_RUN_FLAGS);
    with_note("Needs --crash-points")(flag)
}

/// The counts over both rounds.
#[derive(Debug, Default, Serialize)]
struct PointCounts {
    /// The crashes to try. Each crash model of a point counts.
    points: u64,
    skipped: u64,
    tried: u64,
    pass: u64,
    fail: u64,
    unknown: u64,
    /// The unknown runs that were complete. An early crash often leaves nothing to check, so these
    /// runs do not keep the others from passing.
    tested_nothing: u64,
    is_complete: bool,
}

impl CrashPointArgs {
    pub fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        unit: &Unit,
        seed: u64,
    ) -> Result<Exit, CommandError> {
        let points = CrashPoints::new(&testbed.runner, unit, seed).map_err(CommandError::usage)?;
        let mut round = points.first_round().map_err(|record| {
            let property = record.property.unwrap_or_default();
            let message = format!(
                "the run ends with `{property}` even without a further crash: run it without \
                 --crash-points to see why"
            );
            CommandError::new(super::run::exit_of(record.verdict), message)
        })?;

        #[expect(clippy::disallowed_types, reason = "the clock limits the work; no run sees it")]
        let begun = std::time::Instant::now();
        let has_time = || self.time_limit.get().is_none_or(|limit| begun.elapsed() < limit);
        let mut counts = PointCounts::default();
        let mut failures = Vec::new();
        let mut unknown = Vec::new();
        for place in ["", " during recovery"] {
            let CrashRound { cases, skipped } = &round;
            let planned = count_of(cases.len() as u64, "crash point");
            console.print_stderr(&format!("{planned}{place}; skipping {skipped} equal ones\n"));
            let bar =
                new_bar(console, Some(cases.len() as u64), "{wide_bar} {pos}/{len} eta {eta}");
            let result = points.run_round(&round, self.jobs.get(), &|| {
                bar.inc(1);
                has_time() && !STOP.load(Ordering::Relaxed)
            });
            counts.points += cases.len() as u64;
            counts.skipped += skipped;
            counts.tried += result.tried;
            counts.pass += result.passed;
            unknown.extend(result.unknown);
            failures.extend(result.failures);
            round = result.recoveries;
            counts.is_complete = counts.tried == counts.points;
            if !counts.is_complete {
                break;
            }
        }
        counts.fail = failures.len() as u64;
        counts.unknown = unknown.len() as u64;
        counts.tested_nothing =
            unknown.iter().filter(|(_, record)| record.tested_nothing).count() as u64;

        let mut text = report_failures(testbed, console, &points, &failures)?;
        let cut_short = unknown.iter().find(|(_, record)| record.is_cut_short());
        if let Some((case, record)) = cut_short.or(unknown.first()) {
            let why = record.message.as_deref().unwrap_or_default();
            text += &format!("an unknown run crashes {}: {why}\n", describe_case(case));
        }
        console.print_result(|| json!(counts), || text);
        console.conclude(counts.describe());
        Ok(counts.exit())
    }
}

impl PointCounts {
    fn describe(&self) -> String {
        let mut text = count_of(self.points, "point");
        if !self.is_complete {
            let percent = 100 * self.tried / self.points;
            text = format!("{} of {text} ({percent} %)", self.tried);
        }
        text += &format!(", {} fail", self.fail);
        if self.unknown > 0 {
            text += &format!(", {} unknown", self.unknown);
        }
        text
    }

    fn exit(&self) -> Exit {
        if self.fail > 0 {
            Exit::Violated
        } else if self.points == 0 {
            Exit::NothingRan
        } else if self.is_complete && self.unknown == self.tested_nothing && self.pass > 0 {
            Exit::Success
        } else {
            Exit::Unknown
        }
    }
}

fn describe_case(case: &CrashCase) -> String {
    let crashes = case.iter().map(|crash| {
        let only = crash.only.as_ref().map(|only| format!(", only {only:?}")).unwrap_or_default();
        format!("{} at point {} (lose {}{only})", crash.host, crash.point, json!(crash.lose))
    });
    crashes.collect::<Vec<_>>().join(", then ")
}

/// Writes a failure file and a page for the earliest failure of each signature, and describes them.
fn report_failures(
    testbed: &Testbed,
    console: &Console,
    points: &CrashPoints<'_>,
    failures: &[(CrashCase, RunRecord)],
) -> Result<String, CommandError> {
    let mut groups: BTreeMap<String, Vec<&(CrashCase, RunRecord)>> = BTreeMap::new();
    for failure in failures {
        let RunRecord { property, message, .. } = &failure.1;
        let (property, message) = (property.as_deref(), message.as_deref());
        let key = signature(property.unwrap_or_default(), message.unwrap_or_default());
        groups.entry(key).or_default().push(failure);
    }
    let build = testbed.build()?;
    let mut text = String::new();
    for group in groups.values() {
        let (case, record) = group[0];
        let unit = points.unit_of(case);
        let (_, report) = trace_failure(testbed, &unit, record.seed, &build);
        let path = save_failure(&failures_folder(None), &unit.file_stem, &report.failure)?;
        write_pages(testbed, console, &[(&path, &report)], 1);
        text += &FailureBlock::new(&report, &unit.scenario.name, &path).describe(console);
        let crashes = describe_case(case);
        text += &format!("  crash      {crashes}; {} of the points fail this way\n\n", group.len());
    }
    Ok(text)
}
