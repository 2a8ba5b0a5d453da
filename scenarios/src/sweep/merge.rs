//! Merges the shards of a sweep. Except for timings, the files equal those of an unsharded sweep.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::circumstances::{Circumstances, SweepEnd};
use super::failures::{ShortestFailures, WrittenFailure, has_failure_name, remove_page};
use super::header::Header;
use super::plan::{Job, UnitInfo};
use super::program_files::require_same_program;
use super::report::SweepReport;
use super::seeds::Seeds;
use super::state::SweepState;
use super::store::{Locator, PartStore, StoreError, holds_results, peek_header, results_of};
use crate::failure::{Failure, FailureReport};
use crate::format::Catalog;
use crate::output::{OutputFile, OutputFolder};

/// What the shards of a merge lack.
#[derive(Debug)]
pub struct MergeGaps {
    /// The first run that no shard has.
    pub first_missing: Option<Job>,
    /// The failures that have no file. A sweep writes failure files only when it ends.
    pub without_file: Vec<Job>,
}

/// Merges `shards` into the folder `out`. Duplicate runs count once. Existing results in `out`
/// count as another shard.
///
/// # Errors
/// Fails if the shards belong to different sweeps, or on an I/O error.
pub fn merge(
    shards: &[PathBuf],
    out: &OutputFolder,
    catalog: &Catalog,
) -> Result<(SweepReport, MergeGaps), StoreError> {
    let own = out.canonicalize().ok();
    if own.is_some() && shards.iter().any(|shard| shard.canonicalize().ok() == own) {
        let folder = out.display();
        return Err(StoreError::Refused(format!(
            "`{folder}` is one of the shards: choose another folder for --out"
        )));
    }
    let mut header = common_header(shards)?;
    let mut shards = shards.to_vec();
    if holds_results(out) {
        shards.push(out.to_path_buf());
        let with_earlier = common_header(&shards)?;
        // A complete set of shards has the current state of the record and of the flags.
        if header.circumstances.unfinished_shards().is_empty() {
            header.circumstances.resume(&with_earlier.circumstances);
        } else {
            header = with_earlier;
        }
    }
    let (units, seeds) = header.plan().ok_or_else(|| StoreError::without_plan(&shards[0]))?;
    let mut state = SweepState::new(&units);
    let locator = Locator::new(&units, &seeds);
    let files = shards.iter().flat_map(|folder| results_of(folder));
    let store = PartStore::gather(out, &header, &locator, files, |job, row| {
        state.count_if_new(&units[job.unit].criteria, job, row)
    })?;
    let (failures, without_file) = copy_failures(&shards, out, &units, state.failures, catalog)?;
    store.publish_part()?;
    let first_missing = first_missing(&units, &seeds, &state.settled);
    let lacks_runs = header.planned_runs().map(|_| first_missing.is_some());
    header.circumstances.conclude_merge(lacks_runs);
    let mut report = SweepReport::new(header, &units, state.tally);
    report.failures = failures;
    report.save(store, out)?;
    Ok((report, MergeGaps { first_missing, without_file }))
}

/// The header that all shards must share, with the circumstances of all of them.
fn common_header(shards: &[PathBuf]) -> Result<Header, StoreError> {
    let no_results =
        |folder: &str| StoreError::Damaged(format!("`{folder}` contains no sweep results"));
    let mut common: Option<Header> = None;
    let mut circumstances =
        Circumstances { ended: SweepEnd::Unfinished, ..Circumstances::default() };
    for folder in shards {
        let path = results_of(folder).next();
        let header = peek_header(&path.ok_or_else(|| no_results(&folder.to_string_lossy()))?)?;
        circumstances.merge(&header.circumstances);
        if let Some(what) = common.get_or_insert_with(|| header.clone()).difference(&header) {
            let (first, other) = (shards[0].display(), folder.display());
            return Err(StoreError::Refused(format!(
                "`{other}` is not a shard of the sweep in `{first}`: it was made with {what}"
            )));
        }
    }
    require_same_program(shards)?;
    let mut header = common.ok_or_else(|| no_results(""))?;
    header.circumstances = circumstances;
    Ok(header)
}

/// Whether `out` has results that cannot be merged with these shards.
///
/// # Errors
/// Fails if the shards cannot be merged with each other.
pub fn holds_other_sweep(shards: &[PathBuf], out: &Path) -> Result<bool, StoreError> {
    common_header(shards)?;
    Ok(holds_results(out) && common_header(&[shards, &[out.to_owned()]].concat()).is_err())
}

/// The copied failure files, and the failures for which no shard has a file.
type CopiedFailures = (Vec<WrittenFailure>, Vec<Job>);

/// Copies the failure files that an unsharded sweep would have written. The shards have these
/// files, because each shard keeps its own shortest failures.
fn copy_failures(
    shards: &[PathBuf],
    out: &OutputFolder,
    units: &[UnitInfo],
    failures: ShortestFailures,
    catalog: &Catalog,
) -> Result<CopiedFailures, StoreError> {
    let own = out.folder("failures");
    own.check()?;
    let with_page = failures.firsts();
    let jobs: Vec<Job> = failures.best().map(|(job, _)| job).collect();
    let wanted: Vec<(&UnitInfo, u64)> =
        jobs.iter().map(|job| (&units[job.unit], job.seed)).collect();
    let mut found: Vec<Option<WrittenFailure>> = vec![None; wanted.len()];
    for folder in shards.iter().map(|shard| shard.join("failures")).filter(|folder| folder.is_dir())
    {
        let mut paths: Vec<PathBuf> =
            fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
        paths.retain(|path| has_failure_name(path));
        for path in paths {
            let failure = Failure::read(&path, catalog)
                .map_err(|error| StoreError::Damaged(format!("{}: {error}", path.display())))?;
            let is_wanted = |(unit, seed): &(&UnitInfo, u64)| {
                *seed == failure.seed
                    && unit.protocol == failure.protocol
                    && unit.point == failure.point
                    && failure.scenario_name() == unit.scenario.as_str()
            };
            let place = wanted.iter().position(is_wanted);
            match place.zip(path.file_name()) {
                Some((place, name)) if found[place].is_none() => {
                    let copy = own.file(name);
                    if folder != *own {
                        copy.write(failure.to_text())?;
                        if with_page.contains(&place) {
                            copy_page(&path, &copy);
                        }
                    }
                    let report = FailureReport::of_file(failure);
                    found[place] = Some(WrittenFailure { path: copy, job: jobs[place], report });
                }
                // This file is from an earlier merge, and shorter failures have replaced it.
                None if folder == *own => {
                    let file = own.file(path.file_name().unwrap_or_default());
                    remove_page(&file);
                    file.remove()?;
                }
                _ => {}
            }
        }
    }
    let unfiled = jobs.iter().zip(&found).filter(|(_, written)| written.is_none());
    let unfiled = unfiled.map(|(job, _)| *job).collect();
    Ok((found.into_iter().flatten().collect(), unfiled))
}

/// Copies the page of a failure file, and any shrunk scenario that the commands on that page name.
/// Errors are ignored, because `report` can write the page again.
fn copy_page(failure: &Path, copy: &OutputFile) {
    for extension in ["html", "shrunk.json"] {
        let source = failure.with_extension(extension);
        // Skip symbolic links. Following one could copy an arbitrary file into published results.
        let is_regular = source.symlink_metadata().is_ok_and(|metadata| metadata.is_file());
        let write = |bytes| copy.with_extension(extension).write(bytes);
        if is_regular && fs::read(source).and_then(write).is_err() {
            remove_page(copy);
        }
    }
}

/// The first planned run that is not `known`. `None` if the sweep has no fixed number of seeds.
fn first_missing(units: &[UnitInfo], seeds: &Seeds, known: &BTreeSet<Job>) -> Option<Job> {
    for (unit, info) in units.iter().enumerate() {
        let own = info.criteria.own_seeds();
        for position in 0..seeds.count(unit, own)? {
            let job = Job { unit, position, seed: seeds.at(unit, own, position)? };
            if !known.contains(&job) {
                return Some(job);
            }
        }
    }
    None
}
