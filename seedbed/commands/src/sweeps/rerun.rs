//! Chooses the seeds of `--rerun`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use seedbed_scenarios::load::Unit;
use seedbed_scenarios::sweep::{Row, Seeds, read_rows};
use seedbed_scenarios::util::canonical;
use serde_json::json;

use crate::CommandError;

/// The seeds that failed in a results file.
pub(crate) fn failed_seeds(file: &Path, units: &[Unit]) -> Result<Seeds, CommandError> {
    let mut picked: BTreeMap<usize, BTreeSet<u64>> = BTreeMap::new();
    let mut unknown = BTreeSet::new();
    read_rows(file, |Row { record, point, signature }| {
        let has_failed = signature.is_some();
        if !has_failed {
            return Ok(());
        }
        let unit_index = units.iter().position(|unit| {
            unit.scenario.name == record.scenario
                && unit.protocol == record.protocol
                && unit.point == point
        });
        if let Some(unit_index) = unit_index {
            picked.entry(unit_index).or_default().insert(record.seed);
        } else {
            unknown.insert((record.scenario, record.protocol, canonical::line(&json!(point))));
        }
        Ok(())
    })?;
    if let Some((name, protocol, point)) = unknown.first() {
        return Err(CommandError::usage(format!(
            "{} has failures of `{name}` ({protocol}, {point}), which is not part of this sweep",
            file.display()
        )));
    }
    let picked =
        picked.into_iter().map(|(unit_index, seeds)| (unit_index, seeds.into_iter().collect()));
    Ok(Seeds::Picked(picked.collect()))
}
