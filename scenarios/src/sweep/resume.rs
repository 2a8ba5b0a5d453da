//! Opens the folder for the results of a sweep, and takes over the runs that it already has.

use super::header::Header;
use super::plan::SweepPlan;
use super::program_files::require_unchanged_program;
use super::state::SweepState;
use super::store::{Locator, PartStore, StoreError, holds_results, peek_header, results_of};
use crate::output::OutputFolder;

/// Gives `state` its file in `out`. If the folder has results, and the sweep `may_resume` them,
/// `state` counts their runs and `header` takes over their circumstances.
pub(super) fn open_results(
    out: &OutputFolder,
    may_resume: bool,
    plan: &SweepPlan,
    header: &mut Header,
    state: &mut SweepState,
) -> Result<(), StoreError> {
    let folder = out.display();
    if holds_results(out) && !may_resume {
        return Err(StoreError::Refused(format!(
            "`{folder}` already contains results: add --overwrite to replace them, or --resume \
             if that sweep has not finished"
        )));
    }
    for path in results_of(out) {
        // Check the header first, because that gives a clearer error than a mismatched row.
        let earlier = peek_header(&path)?;
        header.circumstances.resume(&earlier.circumstances);
        if let Some(what) = header.difference(&earlier) {
            return Err(StoreError::Refused(format!(
                "`{folder}` cannot be resumed: it was made with {what}"
            )));
        }
    }
    require_unchanged_program(out)?;

    // Copy the earlier rows into a new part file, without duplicates.
    let units = plan.unit_infos();
    let locator = Locator::new(&units, &plan.seeds);
    let store = PartStore::gather(out, header, &locator, results_of(out), |job, row| {
        if row.signature.is_some() {
            state.resumed_failures.insert(job);
        }
        state.count_if_new(&units[job.unit].criteria, job, row)
    })?;
    store.publish_part()?;
    state.store = Some(store);
    Ok(())
}
