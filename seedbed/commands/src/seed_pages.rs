//! Writes the pages of the runs that the page of a sweep names: the median and the worst ones.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::Ordering;

use seedbed_reports::failure::{PageRun, page};
use seedbed_reports::results::{ExampleRun, Results};
use seedbed_reports::sweep::example_runs;
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::failure::explain::{Effort, explain_with};
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::util::threads::parallel_for;

use crate::pages::{save_pages, trace_outline};
use crate::signals::STOP;
use crate::{Console, Testbed};

/// The limit for all pages together. It amounts to about ten CPU seconds, and to 15 MB.
const EVENTS_MAX: u64 = 200_000;

/// The means to repeat the runs of a sweep.
#[derive(Clone, Copy)]
pub struct SeedPages<'a> {
    pub testbed: &'a Testbed,
    pub units: &'a [Unit],
    pub jobs: usize,
}

impl SeedPages<'_> {
    /// An error is reported, but does not change the verdict.
    pub fn write(self, console: &Console, out: &OutputFolder, results: &Results) {
        let SeedPages { testbed, units, jobs } = self;
        let mut runs: Vec<(&Unit, ExampleRun)> = Vec::new();
        let mut events_left = EVENTS_MAX;
        for (group, run) in example_runs(results) {
            let spread = &group.spread;
            let unit = units.iter().find(|unit| {
                unit.scenario.name == spread.scenario
                    && unit.protocol == spread.protocol
                    && unit.point == spread.point
            });
            if let Some(unit) = unit.filter(|_| run.events <= events_left) {
                events_left -= run.events;
                runs.push((unit, run));
            }
        }
        let pages = Mutex::new(Vec::new());
        parallel_for(jobs, runs.len(), &|index| {
            let (unit, run) = runs[index];
            // Ignore a panic here, because the panic hook has already printed it.
            if let Ok(Some(html)) = catch_unwind(AssertUnwindSafe(|| draw(testbed, unit, run))) {
                let path = out.folder(ExampleRun::FOLDER).file(run.page_name());
                pages.lock().expect("no thread panics here").push(Ok((path, html)));
            }
            !STOP.load(Ordering::Relaxed)
        });
        save_pages(console, pages.into_inner().unwrap_or_default());
    }
}

/// Returns `None` unless the seed gives the same run again.
fn draw(testbed: &Testbed, unit: &Unit, run: ExampleRun) -> Option<String> {
    let unit = unit.for_seed(run.seed);
    let shown = if run.has_failed {
        let explained = explain_with(testbed, &unit, run.seed, Effort::Quick)?;
        PageRun { label: "Run", explained, commands: Vec::new() }
    } else {
        trace_outline(testbed, &unit, run.seed)
    };
    (shown.explained.output.record.digest == run.digest).then(|| page(&[shown]))
}

/// Removes the pages of an earlier sweep.
pub fn discard(out: &OutputFolder) {
    for file in out.folder(ExampleRun::FOLDER).files() {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("seed-") && name.ends_with(".html") {
            // A page that stays does no harm, because its name has the digest of its run.
            let _ = file.remove();
        }
    }
}
