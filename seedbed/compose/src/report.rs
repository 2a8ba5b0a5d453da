//! Says how much the verdict of a test means.

use std::path::Path;

use seedbed_commands::Console;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::sweep::read_rows;
use seedbed_server::{OPTIONAL_FAILED, UPGRADE_TESTED, WARM_BOOT, describe_application};

use crate::translate::Application;

const DRIVER_HELP: &str = "\
help: to check your data too, add a service that uses the application, and exits with 1 if an
  answer is wrong. Mark it with `x-seedbed: { driver: true }`. See docs/guides/compose.md.
";

const UPGRADE_HELP: &str =
    "help: let the driver work until the file $SEEDBED_FAULTS_ENDED exists\n";

/// The sums over the runs of a sweep.
#[derive(Default)]
struct Totals {
    runs: u64,
    good_answers: u64,
    tested_upgrades: u64,
    warm_boots: u64,
    has_optional_failure: bool,
    /// The time from the start of the faults until the end, in nanoseconds.
    working_time: u64,
}

impl Totals {
    fn read(folder: &Path) -> Totals {
        let mut totals = Totals::default();
        // The sweep has already reported any file that it could not write.
        let _ = read_rows(&folder.join("results.jsonl"), |row| {
            totals.runs += 1;
            totals.working_time += working_time(&row.record);
            totals.good_answers += good_answers(&row.record);
            if row.record.milestones.contains_key(WARM_BOOT) {
                totals.warm_boots += 1;
            }
            if row.record.milestones.contains_key(UPGRADE_TESTED) {
                totals.tested_upgrades += 1;
            }
            totals.has_optional_failure |= row.record.milestones.contains_key(OPTIONAL_FAILED);
            Ok(())
        });
        totals
    }
}

fn working_time(record: &RunRecord) -> u64 {
    let time_of = |milestone: &str| record.milestones.get(milestone).copied();
    let end = time_of("drivers-done").or(time_of("test-complete"));
    end.unwrap_or(0).saturating_sub(time_of("setup-complete").unwrap_or(0))
}

fn good_answers(record: &RunRecord) -> u64 {
    // The servers of a cluster also answer each other, which says little about the workload.
    if record.operations.ok > 0 {
        return record.operations.ok;
    }
    record.services.values().map(|activity| activity.answers - activity.errors).sum()
}

/// Qualifies a sweep whose runs have passed. `calm` is the run without faults.
pub(crate) fn describe_pass(
    console: &Console,
    application: &Application,
    unit: &Unit,
    calm: Option<&RunRecord>,
    folder: &Path,
) {
    let Totals {
        runs,
        good_answers: answers,
        tested_upgrades,
        warm_boots,
        has_optional_failure,
        working_time: time,
    } = Totals::read(folder);
    if unit.scenario.faults.is_empty() {
        console.conclude("without faults".to_owned());
    }
    for sentence in describe_application(&unit.json["params"]) {
        console.print_aside(&format!("{sentence}\n"));
    }
    if warm_boots > 0 {
        console.print_aside(&format!(
            "{warm_boots} of {runs} runs reused the disks from an earlier boot, \
             so they did not repeat its one-time jobs.\n"
        ));
    }
    let [calm_answers, calm_time] = [good_answers, working_time].map(|of| calm.map_or(0, of));
    let expected = (u128::from(calm_answers) * u128::from(time)).checked_div(calm_time.into());
    if let Some(percent) = (100 * u128::from(answers)).checked_div(expected.unwrap_or(0)) {
        console.print_aside(&format!(
            "The runs had {percent} % as many successful answers per second as the run without \
             faults.\n"
        ));
    }
    if has_optional_failure {
        console.conclude("a service with `required: false` failed to start".to_owned());
    }
    if let Some(workload) = &application.plan.workload {
        console.print_aside(&format!("Each history of `{}` passed its checks.\n", workload.name));
    } else if !application.has_driver() && !application.has_test_commands() {
        console.print_aside(DRIVER_HELP);
        console.conclude("no driver: only the health of the services was checked".to_owned());
    }
    if application.plan.upgrade.is_none() {
        return;
    }
    console.conclude("with an upgrade".to_owned());
    if let missed @ 1.. = runs - tested_upgrades {
        console.conclude(format!("the driver missed its end in {missed} of {runs} runs"));
        console.print_aside(UPGRADE_HELP);
    }
}
