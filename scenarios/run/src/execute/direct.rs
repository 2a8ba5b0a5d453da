//! Lets the search and then the script direct the driver, and runs the rest.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;

use crate::drive::progress::RecoveryProgress;
use crate::drive::{Driver, FinishedRun, Property};
use crate::measure::standard::{OPERATIONS_COMMITTED, SEARCH_DELIVERIES, SEARCH_STATES};
use crate::outcome::{Reason, RunEnd, SCRIPT};
use crate::prepare::ReadyRun;
use crate::request::RunRequest;
use crate::schedule::{Findings, PlannedSchedule};
use crate::script::Script;
use crate::script::ledger::Ledger;

pub(super) fn run_to_end<'a>(
    ready: ReadyRun<'a>,
    properties: &[Box<dyn Property>],
) -> FinishedRun<'a> {
    let ReadyRun { request, mut world, injector, steps, mut schedule, ledger, .. } = ready;
    let RunRequest { scenario, options, .. } = request;
    let progress = RecoveryProgress::new(ready.contract);
    let mut driver =
        Driver::new(&mut world, injector, steps, scenario, options, properties, progress);
    // The fault injector and the script call the kernel between events. Those calls can also reach
    // a kernel limit.
    let driven = AssertUnwindSafe(|| drive(&mut driver, schedule.as_mut(), &ledger));
    let end = match catch_unwind(driven) {
        Ok(result) => result.err().unwrap_or(RunEnd::End),
        Err(payload) => match payload.downcast_ref() {
            Some(limit) => RunEnd::Limit(*limit),
            None => resume_unwind(payload),
        },
    };

    let Driver { mut injector, steps, misses, warnings, progress, .. } = driver;
    injector.active.count_open(&world);
    let Findings { states, deliveries, lines: searched, .. } =
        schedule.map(|schedule| schedule.findings).unwrap_or_default();
    let mut counted = vec![(SEARCH_STATES, states), (SEARCH_DELIVERIES, deliveries)];
    counted.retain(|(_, count)| *count > 0);
    if !scenario.script.is_empty() {
        counted.push((OPERATIONS_COMMITTED, ledger.borrow().operations()));
    }
    FinishedRun {
        request,
        world,
        injector,
        steps,
        end,
        counted,
        misses,
        searched,
        progress,
        warnings,
    }
}

/// Runs the search, the script, and then the rest of the run. Fails if the run ends early.
fn drive(
    driver: &mut Driver<'_>,
    schedule: Option<&mut PlannedSchedule>,
    ledger: &Rc<RefCell<Ledger>>,
) -> Result<(), RunEnd> {
    if let Some(schedule) = schedule {
        schedule.follow(driver)?;
    }
    driver.start();
    if driver.ending.awaits_script {
        let script = Script::new(driver, ledger);
        match script.run() {
            Err(RunEnd::End) => {
                let step = script.at();
                let time = driver.world.now();
                let mut why = format!("the run ended at {time}, when the script was at {step}");
                if let Some(idle) = driver.steps.performer.first_idle() {
                    why = format!("{why}\n{}", idle.message);
                }
                return Err(RunEnd::Unfinished(Reason::new(SCRIPT, why)));
            }
            Err(over) => return Err(over),
            Ok(()) => driver.ending.awaits_script = false,
        }
    }
    driver.finish()
}
