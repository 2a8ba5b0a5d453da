//! The second stage of a run: executes the simulation until its end, a violation or a limit.
//!
//! `driver.rs` has the main loop. `liveness.rs`, `qualities.rs` and `resume.rs` have the checks
//! that must watch or extend the running simulation.

mod actions;
mod backlogs;
mod driver;
pub(super) mod liveness;
pub(super) mod qualities;
mod resume;
mod startup;

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::{VecMap, Violation};

pub(super) use self::driver::{Driver, RunEnd};
use super::checks::CheckResult;
use super::faults::FaultInjector;
use super::script::Script;
use super::script::ledger::Ledger;
use super::search::{Findings, Search};
use super::setup::ReadyRun;
use super::world::World;
use super::{Reason, RunRequest, Warning};

/// A simulation after its last event.
pub(super) struct FinishedRun<'a> {
    pub(super) request: RunRequest<'a>,
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    /// Invariant: after [`RunEnd::Violation`], the kernel or `violations` has one.
    pub(super) end: RunEnd,
    /// The number of committed operations, if there was a script.
    pub(super) committed: Option<u64>,
    /// Violations found outside the kernel.
    pub(super) violations: Vec<Violation>,
    /// The first miss that the `actions` may have caused.
    pub(super) excused: Option<Reason>,
    pub(super) findings: Findings,
    pub(super) ending: FinalResults,
    pub(super) warnings: VecMap<Warning, String>,
    /// Why the run was extended, if it was.
    pub(super) suspicion: Option<String>,
}

/// What the driver learns at the end of a complete run.
#[derive(Default)]
pub(super) struct FinalResults {
    /// The results of `checks`. `None` if the history is not checked yet.
    pub(super) checked: Option<Vec<CheckResult>>,
    /// The time from the heal until the clients had finished for the first time.
    pub(super) clients_finished: Option<Duration>,
    /// Whether `stable-leader` had a leader to watch.
    pub(super) has_watched_leader: bool,
    /// Why `operations-resume` got no verdict.
    pub(super) why_not_resumed: Option<&'static str>,
}

pub(super) fn run_to_end(ready: ReadyRun<'_>) -> FinishedRun<'_> {
    let ReadyRun {
        request,
        mut world,
        injector,
        mut search,
        ledger,
        liveness_bound,
        checks_liveness,
    } = ready;
    let RunRequest { scenario, options, .. } = request;
    let mut driver =
        Driver::new(&mut world, injector, scenario, options, liveness_bound, checks_liveness);
    // The fault injector and the script call the kernel between events. Those calls can also reach
    // a kernel limit.
    let mut ending = FinalResults::default();
    let driven = AssertUnwindSafe(|| drive(&mut driver, search.as_mut(), &ledger, &mut ending));
    let end = match catch_unwind(driven) {
        Ok(result) => result.err().unwrap_or(RunEnd::End),
        Err(payload) => match payload.downcast_ref() {
            Some(limit) => RunEnd::Limit(*limit),
            None => resume_unwind(payload),
        },
    };

    let Driver { mut injector, violations, excused, warnings, suspicion, .. } = driver;
    injector.count_open(&world);
    let committed = (!scenario.script.is_empty()).then(|| ledger.borrow().operations());
    let findings = search.map(|search| search.findings).unwrap_or_default();
    FinishedRun {
        request,
        world,
        injector,
        end,
        committed,
        violations,
        excused,
        findings,
        ending,
        warnings,
        suspicion,
    }
}

/// Runs the search, the script, and then the rest of the run. Fails if the run ends early.
fn drive(
    driver: &mut Driver<'_>,
    search: Option<&mut Search>,
    ledger: &Rc<RefCell<Ledger>>,
    ending: &mut FinalResults,
) -> Result<(), RunEnd> {
    if let Some(search) = search {
        search.follow(driver)?;
    }
    driver.start();
    if driver.in_script {
        let script = Script::new(driver, ledger);
        match script.run() {
            Err(RunEnd::End) => return Err(RunEnd::InScript(script.at())),
            Err(over) => return Err(over),
            Ok(()) => driver.in_script = false,
        }
    }
    driver.finish()?;
    driver.await_startup()?;
    driver.await_hosted_clients()?;
    driver.warn_of_slow_recovery();
    ending.clients_finished = driver.clients_finished_after();
    ending.checked = Some(driver.check_until_converged()?);
    driver.watch_traffic()?;
    let has_failed = ending.checked.iter().flatten().any(CheckResult::has_failed);
    ending.why_not_resumed =
        if has_failed { Some("a history check has failed") } else { driver.resume_workloads()? };
    if !has_failed && (driver.finish_actions()? || driver.world.is_disturbed) {
        // The history has grown since its check.
        ending.checked = None;
    }
    ending.has_watched_leader = driver.first_leader.is_some();
    driver.look_at_leader()
}
