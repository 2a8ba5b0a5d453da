//! Chooses the runs that record time series for the page, if the user has not asked for all.

use super::header::Header;
use super::options::SweepOptions;
use super::plan::SweepPlan;

/// Without `--series`, at most this many seeds of each unit record time series.
const SERIES_SEEDS_MAX: u64 = 20;
/// Many units share this number of runs with series, although each gets at least one. Writing and
/// reading the series of a short run adds about a sixth to its time.
const SERIES_RUNS_MAX: u64 = 60;

/// How many seeds of each unit record time series for the page. A sweep without a folder has no
/// page, and a study that chooses its own plots shows none of them.
pub(super) fn count_seeds_with_series(
    plan: &SweepPlan,
    header: &Header,
    options: &SweepOptions<'_>,
) -> u64 {
    let has_own_plots = header.study.as_ref().is_some_and(|study| !study.plots.measures.is_empty());
    if options.out.is_none() || has_own_plots {
        return 0;
    }
    (SERIES_RUNS_MAX / plan.units.len() as u64).clamp(1, SERIES_SEEDS_MAX)
}
