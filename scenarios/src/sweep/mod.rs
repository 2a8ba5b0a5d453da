//! Runs many seeds of many scenarios in parallel, and stores and checks the results.
//!
//! ```text
//! plan.rs       the runs and their order
//! turns.rs      the order of runs under a time limit
//! grid.rs       the points of `--set` and `--vary`
//! seeds.rs      seed ranges
//! shard.rs      shards
//! workers.rs    worker threads and the watchdog
//! store.rs      results.part.jsonl and results.jsonl
//! header.rs     the first line of those files
//! description.rs, sentences.rs   a scenario in words, for that line
//! failures.rs   the shortest failures and their files
//! tally.rs      running totals
//! checks.rs     the totals of checked and skipped properties
//! assertions.rs the totals of the programs' own assertions
//! services.rs   the starts, exits and requests of services
//! verdict.rs    the verdict of a scenario over all its runs
//! bounds.rs     the bounds of `measures`
//! shares.rs     how many unknown runs are too many
//! time_limit.rs `--for` and signals, for all phases of a sweep
//! unreached.rs  the milestones and message kinds that no run reached
//! outcome.rs    the entry point, and summary.json
//! merge.rs      merging of shards
//! overview.rs   the data for the page of a sweep
//! spread.rs     the samples of many runs, for the summary and for reports
//! determinism.rs, crash_points.rs   repetitions of a run: in another process, or with each crash
//! ```
//!
//! Runs are independent, and the results do not depend on the order in which they finish. So any
//! number of threads writes the same bytes.

mod assertions;
mod bounds;
mod checks;
pub mod crash_points;
mod description;
pub mod determinism;
mod failures;
mod grid;
mod header;
mod merge;
mod outcome;
mod overview;
mod plan;
mod program_files;
mod seeds;
mod sentences;
mod services;
mod shard;
mod shares;
mod spread;
mod stopwatch;
mod store;
mod tally;
mod time_limit;
mod turns;
mod unreached;
mod verdict;
mod workers;

pub use assertions::{
    AssertionStatus, AssertionSummary, AssertionTally, OutcomeCounts, count_statuses,
};
pub use checks::{CheckTally, SkippedCheck};
pub use description::{Description, in_words};
pub use failures::{
    FAILURES_PER_SIGNATURE, WrittenFailure, trace_failure, unclaimed_path, write_failure,
};
pub use grid::{grid_points, parse_vary};
pub use header::{GridSettings, Header, PlannedScenario, SweepSettings, header_of};
pub use merge::{MergeOutcome, holds_other_sweep, merge};
pub use outcome::{
    DigestMismatch, HostSummary, SignatureSummary, Summary, SweepEnd, SweepOutcome, UnitAssertions,
    run_seeds, run_sweep,
};
pub use overview::{Overview, recount};
pub use plan::{Job, SweepPlan, UnitInfo};
pub use seeds::{SeedRange, Seeds, first_seed_of};
pub use services::service_table;
pub use shard::Shard;
pub use spread::{Spread, ViolationSpread};
pub use store::{
    Row, StoreError, discard_results, holds_results, peek_header, read_header, read_rows,
};
pub use tally::{
    FailureGroup, FaultTally, Tally, Totals, UnitTally, UnknownRun, UnknownRuns, WarningTally,
    first_sentence,
};
pub use time_limit::TimeLimit;
pub use unreached::{Unreached, UnreachedList, unreached};
pub use verdict::{UnitVerdict, UnmetCriterion, describe_result, evaluate, workload_gaps};
pub use workers::{ActiveRun, Progress, SweepObserver, SweepOptions};

#[cfg(test)]
mod fakes;
#[cfg(test)]
mod tests;
