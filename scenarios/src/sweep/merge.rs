//! Merges the shards of a sweep. Except for timings, the files equal those of an unsharded sweep.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::failures::{ShortestFailures, remove_page};
use super::header::Header;
use super::outcome::{HostSummary, Summary, evaluate_all, write_summary};
use super::plan::{Job, UnitInfo};
use super::program_files::require_same_program;
use super::seeds::Seeds;
use super::store::{Locator, PartStore, StoreError, holds_results, peek_header, results_of};
use super::tally::UnitTally;
use super::verdict::UnitVerdict;
use super::workers::SweepState;
use crate::failure::Failure;
use crate::format::Catalog;
use crate::output::{OutputFile, OutputFolder};

/// The result of a merge.
#[derive(Debug)]
pub struct MergeOutcome {
    /// The counts.
    pub summary: Summary,
    /// The result of each unit.
    pub verdicts: Vec<UnitVerdict>,
    /// The counters of each unit.
    pub tallies: Vec<UnitTally>,
    /// The failure files, each with its run. Within each signature, the shortest run comes first.
    pub failures: Vec<(Job, PathBuf)>,
    /// The number of missing runs, with the unit and seed of the first.
    pub missing: Option<(u64, UnitInfo, u64)>,
    /// The unit and seed of each failure that has no file. A sweep writes failure files only when
    /// it ends.
    pub without_file: Vec<(UnitInfo, u64)>,
    /// How many scenario files the shards could not read.
    pub invalid_files: u64,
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
) -> Result<MergeOutcome, StoreError> {
    let own = out.canonicalize().ok();
    if own.is_some() && shards.iter().any(|shard| shard.canonicalize().ok() == own) {
        let folder = out.display();
        return Err(StoreError::Refused(format!(
            "`{folder}` is one of the shards: choose another folder for --out"
        )));
    }
    let mut shards = shards.to_vec();
    if holds_results(out) {
        shards.push(out.to_path_buf());
    }
    let header = common_header(&shards)?;
    let damaged = || {
        let folder = shards[0].display();
        StoreError::Damaged(format!("{folder}:1: the header does not list the scenarios and seeds"))
    };
    let (units, seeds) = header.plan().ok_or_else(damaged)?;
    let mut collected = SweepState::new(&units);
    let locator = Locator::new(&units, &seeds);
    let files = shards.iter().flat_map(|folder| results_of(folder));
    let store = PartStore::gather(out, &header, &locator, files, |job, row| {
        collected.resume(&units[job.unit].criteria, job, row)
    })?;
    let (failures, without_file) =
        copy_failures(&shards, out, &units, collected.failures, catalog)?;
    store.publish_part()?;
    store.finish(&header)?;
    let verdicts = evaluate_all(&units, &collected.tally, true, false);
    let summary = Summary::new(&collected.tally, &verdicts, HostSummary::default());
    write_summary(out, &summary)?;
    let missing = missing(&units, &seeds, &collected.known);
    let invalid_files = header.invalid_files.unwrap_or(0);
    Ok(MergeOutcome {
        summary,
        invalid_files,
        verdicts,
        tallies: collected.tally.units,
        failures,
        missing,
        without_file,
    })
}

/// The header that all shards must share.
fn common_header(shards: &[PathBuf]) -> Result<Header, StoreError> {
    let no_results =
        |folder: &str| StoreError::Damaged(format!("`{folder}` contains no sweep results"));
    let mut common: Option<Header> = None;
    for folder in shards {
        let path = results_of(folder).next();
        let header = peek_header(&path.ok_or_else(|| no_results(&folder.to_string_lossy()))?)?;
        if let Some(what) = common.get_or_insert_with(|| header.clone()).difference(&header) {
            let (first, other) = (shards[0].display(), folder.display());
            return Err(StoreError::Refused(format!(
                "`{other}` is not a shard of the sweep in `{first}`: it was made with {what}"
            )));
        }
    }
    require_same_program(shards)?;
    common.ok_or_else(|| no_results(""))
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
type CopiedFailures = (Vec<(Job, PathBuf)>, Vec<(UnitInfo, u64)>);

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
    let mut found: Vec<Option<PathBuf>> = vec![None; wanted.len()];
    for folder in shards.iter().map(|shard| shard.join("failures")).filter(|folder| folder.is_dir())
    {
        let mut paths: Vec<PathBuf> =
            fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
        paths.retain(|path| path.extension().is_some_and(|ending| ending == "json"));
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
                    found[place] = Some(copy.to_path_buf());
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
    let unfiled = wanted.iter().zip(&found).filter(|(_, path)| path.is_none());
    let unfiled = unfiled.map(|((unit, seed), _)| ((*unit).clone(), *seed)).collect();
    let filed = jobs.into_iter().zip(found).filter_map(|(job, path)| Some((job, path?)));
    Ok((filed.collect(), unfiled))
}

/// Copies the page of a failure file, if it has one. Errors are ignored, because `report` can write
/// the page again.
fn copy_page(failure: &Path, copy: &OutputFile) {
    let page = failure.with_extension("html");
    // Skip symbolic links. Following one could copy an arbitrary file into published results.
    let is_regular = page.symlink_metadata().is_ok_and(|metadata| metadata.is_file());
    if is_regular
        && fs::read(page).and_then(|html| copy.with_extension("html").write(html)).is_err()
    {
        remove_page(copy);
    }
}

/// The number of missing runs, and the first of them. `None` if the sweep has no fixed seed count.
fn missing(
    units: &[UnitInfo],
    seeds: &Seeds,
    known: &BTreeSet<Job>,
) -> Option<(u64, UnitInfo, u64)> {
    let mut count = 0_u64;
    let mut first = None;
    for (index, unit) in units.iter().enumerate() {
        let own = unit.criteria.own_seeds();
        let planned = seeds.count(index, own)?;
        count = count.saturating_add(planned);
        let mut jobs = (0..planned).map_while(|position| {
            Some(Job { unit: index, position, seed: seeds.at(index, own, position)? })
        });
        first = first.or_else(|| Some((unit.clone(), jobs.find(|job| !known.contains(job))?.seed)));
    }
    first.map(|(unit, seed)| (count - known.len() as u64, unit, seed))
}
