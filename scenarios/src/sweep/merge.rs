//! Shards of one sweep, made one again: the same bytes as if it had never been divided, but for how
//! long it took.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::judge::Judgement;
use super::outcome::{HostSummary, Summary, judge_all, write_summary};
use super::plan::{Job, Slot};
use super::seeds::Seeds;
use super::shelf::Shelf;
use super::store::{
    Header, Locator, PartStore, StoreError, holds_results, peek_header, results_of,
};
use super::workers::Collected;
use crate::failure::Failure;

/// What came of it.
#[derive(Debug)]
pub struct Merged {
    /// The counts.
    pub summary: Summary,
    /// What is said about each unit.
    pub judgements: Vec<Judgement>,
    /// The failure files, the best of each signature first.
    pub failures: Vec<PathBuf>,
    /// How many runs the shards do not have, and the first of them: of which unit, and its seed.
    pub missing: Option<(u64, Slot, u64)>,
    /// Failures without a file, which a sweep writes when it ends: of which unit, and the seed.
    pub without_file: Vec<(Slot, u64)>,
    /// How many scenario files the shards could not read.
    pub invalid_files: u64,
}

/// Makes one result of those in `shards`, in the folder `out`. A run that several of them have
/// counts once. What an earlier merge has put there counts as one more shard.
///
/// # Errors
/// Why they do not go together, or what cannot be read or written.
pub fn merge(shards: &[PathBuf], out: &Path) -> Result<Merged, StoreError> {
    let own = out.canonicalize().ok();
    if own.is_some() && shards.iter().any(|shard| shard.canonicalize().ok() == own) {
        let folder = out.display();
        return Err(StoreError::Refused(format!(
            "`{folder}` is one of the shards: take another folder for --out"
        )));
    }
    let mut shards = shards.to_vec();
    if holds_results(out) {
        shards.push(out.to_owned());
    }
    let header = common_header(&shards)?;
    let damaged = || {
        let folder = shards[0].display();
        StoreError::Damaged(format!("{folder}:1: the header does not say what was swept"))
    };
    let (slots, seeds) = header.slots().zip(header.seeds()).ok_or_else(damaged)?;
    let mut collected = Collected::new(&slots);
    let locator = Locator::new(&slots, &seeds);
    let files = shards.iter().flat_map(|folder| results_of(folder));
    let store = PartStore::gather(out, &header, &locator, files, |job, row| {
        collected.take_up(&slots[job.unit].standard, job, row)
    })?;
    let (failures, without_file) = copy_failures(&shards, out, &slots, collected.shelf)?;
    store.publish_part()?;
    store.finish(&header)?;
    let judgements = judge_all(&slots, &collected.tally, true, false);
    let summary = Summary::new(&collected.tally, &judgements, HostSummary::default());
    write_summary(out, &summary)?;
    let missing = missing(&slots, &seeds, &collected.known);
    let invalid_files = header.0["invalid_files"].as_u64().unwrap_or(0);
    Ok(Merged { summary, invalid_files, judgements, failures, missing, without_file })
}

/// What all shards say of their sweep.
fn common_header(shards: &[PathBuf]) -> Result<Header, StoreError> {
    let no_results =
        |folder: &str| StoreError::Damaged(format!("`{folder}` has no results of a sweep"));
    let mut common: Option<Header> = None;
    for folder in shards {
        let header = results_of(folder).find_map(|path| peek_header(&path));
        let header = header.ok_or_else(|| no_results(&folder.to_string_lossy()))?;
        if let Some(what) = common.get_or_insert_with(|| header.clone()).difference(&header) {
            let (first, other) = (shards[0].display(), folder.display());
            return Err(StoreError::Refused(format!(
                "`{other}` is no other shard of the sweep in `{first}`: it was made with {what}"
            )));
        }
    }
    common.ok_or_else(|| no_results(""))
}

/// The failures that have a file now, and those of which no shard has one.
type Filed = (Vec<PathBuf>, Vec<(Slot, u64)>);

/// Copies those failure files that an undivided sweep would have written. Each of them is among the
/// best of its own shard.
fn copy_failures(
    shards: &[PathBuf],
    out: &Path,
    slots: &[Slot],
    shelf: Shelf,
) -> Result<Filed, StoreError> {
    let own = out.join("failures");
    let wanted: Vec<(&Slot, u64)> =
        shelf.best().map(|(job, _)| (&slots[job.unit], job.seed)).collect();
    let mut found: Vec<Option<PathBuf>> = vec![None; wanted.len()];
    for folder in shards.iter().map(|shard| shard.join("failures")).filter(|it| it.is_dir()) {
        let mut paths: Vec<PathBuf> =
            fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
        paths.retain(|path| path.extension().is_some_and(|ending| ending == "json"));
        for path in paths {
            let failure = Failure::read(&path)
                .map_err(|error| StoreError::Damaged(format!("{}: {error}", path.display())))?;
            let is_it = |(slot, seed): &(&Slot, u64)| {
                *seed == failure.seed
                    && slot.protocol == failure.protocol
                    && slot.point == failure.point
                    && failure.scenario["name"] == slot.scenario.as_str()
            };
            let place = wanted.iter().position(is_it);
            match place.zip(path.file_name()) {
                Some((place, name)) if found[place].is_none() => {
                    let copy = own.join(name);
                    if folder != own {
                        fs::create_dir_all(&own)?;
                        fs::copy(&path, &copy)?;
                    }
                    found[place] = Some(copy);
                }
                // Of an earlier merge, and no longer among the best.
                None if folder == own => fs::remove_file(&path)?,
                _ => {}
            }
        }
    }
    let unfiled = wanted.iter().zip(&found).filter(|(_, path)| path.is_none());
    let unfiled = unfiled.map(|((slot, seed), _)| ((*slot).clone(), *seed)).collect();
    Ok((found.into_iter().flatten().collect(), unfiled))
}

/// How many runs nobody made, and the first of them. A sweep that went round until its time was up
/// has no number of runs.
fn missing(slots: &[Slot], seeds: &Seeds, known: &BTreeSet<Job>) -> Option<(u64, Slot, u64)> {
    let mut count = 0_u64;
    let mut first = None;
    for (unit, slot) in slots.iter().enumerate() {
        let own = slot.standard.own_seeds();
        let planned = seeds.count(unit, own)?;
        count = count.saturating_add(planned);
        let mut jobs = (0..planned).map_while(|position| {
            Some(Job { unit, position, seed: seeds.at(unit, own, position)? })
        });
        first = first.or_else(|| Some((slot.clone(), jobs.find(|job| !known.contains(job))?.seed)));
    }
    first.map(|(slot, seed)| (count - known.len() as u64, slot, seed))
}
