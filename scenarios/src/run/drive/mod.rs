//! After the set-up, executes the simulation until its end, a violation or a limit.
//!
//! `driver.rs` has the main loop. It knows the properties of a run only through the trait in
//! `property.rs`. Those that wait for progress share the two stages in `progress/`.

mod driver;
pub(super) mod progress;
mod property;

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;

use seedbed_sim::VecMap;

pub(super) use self::driver::{Driver, RunEnd};
use self::progress::Stages;
pub(super) use self::property::{Alarm, Claim, Finding, Judgement, Property, Scope};
use super::faults::FaultInjector;
use super::script::Script;
use super::script::ledger::Ledger;
use super::search::{Findings, Search};
use super::setup::ReadyRun;
use super::steps::StepLog;
use super::world::World;
use super::{Reason, RunRequest, Warning};

/// A simulation after its last event.
pub(super) struct FinishedRun<'a> {
    pub(super) request: RunRequest<'a>,
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    pub(super) steps: StepLog,
    /// Invariant: after [`RunEnd::Violation`], the kernel or `misses` has one.
    pub(super) end: RunEnd,
    /// The number of committed operations, if there was a script.
    pub(super) committed: Option<u64>,
    /// The deadlines and expectations that the run has missed, in order.
    pub(super) misses: Vec<Finding>,
    pub(super) searched: Findings,
    pub(super) progress: Stages,
    pub(super) warnings: VecMap<Warning, String>,
}

impl FinishedRun<'_> {
    /// `judgement` if the run has reached its end. Otherwise the property is skipped.
    pub(super) fn if_complete(&self, judgement: Judgement) -> Judgement {
        if self.end == RunEnd::End { judgement } else { Judgement::skipped(ENDED_EARLY) }
    }

    /// Whether the history and the measures can be judged. In a history that stops abruptly,
    /// checkers and bounds could report false violations.
    pub(super) fn has_whole_history(&self) -> bool {
        let is_cut_off = matches!(self.end, RunEnd::Limit(_) | RunEnd::CutOff(_));
        !is_cut_off && (!self.has_failed_while_running() || self.request.options.keep_going)
    }

    pub(super) fn has_failed_while_running(&self) -> bool {
        !self.world.violations().is_empty() || self.misses.iter().any(Finding::is_violation)
    }
}

/// The reason why a run that is not complete skips a property.
pub(super) const ENDED_EARLY: &str = "the run ended early";

pub(super) fn run_to_end<'a>(
    ready: ReadyRun<'a>,
    properties: &[Box<dyn Property>],
) -> FinishedRun<'a> {
    let ReadyRun { request, mut world, injector, steps, mut search, ledger, .. } = ready;
    let RunRequest { scenario, options, .. } = request;
    let progress = Stages::new(ready.contract);
    let mut driver =
        Driver::new(&mut world, injector, steps, scenario, options, properties, progress);
    // The fault injector and the script call the kernel between events. Those calls can also reach
    // a kernel limit.
    let driven = AssertUnwindSafe(|| drive(&mut driver, search.as_mut(), &ledger));
    let end = match catch_unwind(driven) {
        Ok(result) => result.err().unwrap_or(RunEnd::End),
        Err(payload) => match payload.downcast_ref() {
            Some(limit) => RunEnd::Limit(*limit),
            None => resume_unwind(payload),
        },
    };

    let Driver { mut injector, steps, misses, warnings, progress, .. } = driver;
    injector.count_open(&world);
    let committed = (!scenario.script.is_empty()).then(|| ledger.borrow().operations());
    let searched = search.map(|search| search.findings).unwrap_or_default();
    FinishedRun {
        request,
        world,
        injector,
        steps,
        end,
        committed,
        misses,
        searched,
        progress,
        warnings,
    }
}

/// Runs the search, the script, and then the rest of the run. Fails if the run ends early.
fn drive(
    driver: &mut Driver<'_>,
    search: Option<&mut Search>,
    ledger: &Rc<RefCell<Ledger>>,
) -> Result<(), RunEnd> {
    if let Some(search) = search {
        search.follow(driver)?;
    }
    driver.start();
    if driver.ending.awaits_script {
        let script = Script::new(driver, ledger);
        match script.run() {
            Err(RunEnd::End) => {
                let step = script.at();
                let time = driver.world.now();
                let why = format!("the run ended at {time}, when the script was at {step}");
                return Err(RunEnd::Unfinished(Reason::new("script", why)));
            }
            Err(over) => return Err(over),
            Ok(()) => driver.ending.awaits_script = false,
        }
    }
    driver.finish()
}
