//! A *unit* is what a seed is run with: a scenario, a protocol and the values of `--set` and
//! `--vary`. Sweeps, replays, shrinking and explanations all pass units to a [`Runner`].

mod criteria;
mod reachable;
mod source;

use std::sync::Arc;

use seedbed_sim::{VecMap, VecSet};
use serde_json::Value;

use crate::format::Scenario;
use crate::run::{RunOptions, RunOutput};
use crate::util::canonical;

pub use criteria::Criteria;
pub(crate) use criteria::point_plants_bug;
pub use reachable::{Convergence, Reachable};
pub use source::{Permissions, UnitSource};

/// Leaves room for a hash, the seed and an extension within the usual limit of 255 bytes.
const STEM_BYTES_MAX: usize = 170;

/// The values of `--set` and `--vary`, by path.
pub type Point = VecMap<String, Value>;

/// A combination of a scenario, a protocol and a point of the grid.
#[derive(Clone, Debug)]
pub struct Unit {
    /// The scenario, with the point's values set.
    pub scenario: Arc<Scenario>,
    /// The scenario as self-contained JSON, for failure files.
    pub json: Arc<Value>,
    /// The protocol.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The pass criteria.
    pub criteria: Arc<Criteria>,
    /// The name of its failure files, without seed and extension.
    pub file_stem: String,
    /// The scenario file, if a sweep has loaded one. Commands that repeat a seed name it.
    pub source: Option<Arc<UnitSource>>,
}

impl Unit {
    /// The unit with the ordinary scenario that a seed generates. If the scenario leaves nothing to
    /// the seed, or the result is invalid, returns the same unit.
    #[must_use]
    pub fn for_seed(&self, seed: u64) -> Unit {
        let generated =
            self.scenario.template.as_ref().and_then(|template| template.generate(seed).ok());
        let Some(generated) = generated else { return self.clone() };
        let json = Arc::new(generated.scenario.loaded_inputs.locate(&generated.json));
        Unit { scenario: Arc::new(generated.scenario), json, ..self.clone() }
    }
}

/// Executes runs. Tests substitute fake implementations.
pub trait Runner: Sync {
    /// Runs a unit with a seed.
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput;

    /// The milestones and message kinds that a sweep of `protocol` should reach. A runner that
    /// wraps another must forward this call.
    fn reachable(&self, _protocol: &str) -> Option<Reachable> {
        None
    }
}

/// A scenario at every point of the grid, in the order of the grid.
pub type ScenarioGrid = Vec<(Point, Scenario, Value)>;

/// The units of scenarios: ordered by name, protocol and point.
///
/// # Errors
/// Fails if two scenarios, or their failure files, would have the same name.
pub fn plan_units(scenarios: Vec<ScenarioGrid>) -> Result<Vec<Unit>, String> {
    let mut named: VecMap<String, ScenarioGrid> = VecMap::new();
    let mut stems: VecMap<String, String> = VecMap::new();
    for points in scenarios {
        let Some((_, first, _)) = points.first() else { continue };
        let name = first.name.clone();
        if let Some(other) = stems.insert(name.replace('/', "-"), name.clone()) {
            return Err(if other == name {
                format!("two scenario files are named `{name}`")
            } else {
                format!("the failure files of `{other}` and `{name}` would collide: rename one")
            });
        }
        named.insert(name, points);
    }
    Ok(named.into_values().flat_map(units_of).collect())
}

fn units_of(points: ScenarioGrid) -> Vec<Unit> {
    let Some((_, first, _)) = points.first() else { return Vec::new() };
    let of_points = Vec::from_iter(points.iter().map(|(_, scenario, _)| Criteria::of(scenario)));
    let criteria = Arc::new(Criteria {
        is_question: points.len() > 1,
        // A bug that only some points plant shows in those points.
        planted: of_points.iter().all(|criteria| criteria.planted),
        bounds_each_run: of_points.iter().any(|criteria| criteria.bounds_each_run),
        ..Criteria::of(first)
    });
    // The variants of a study may have different protocols.
    let names = points.iter().flat_map(|(_, scenario, _)| scenario.protocol.0.clone());
    let protocols: VecSet<String> = names.collect();
    let (many_protocols, many_points) = (protocols.len() > 1, points.len() > 1);
    let points: Vec<(Point, Arc<Scenario>, Arc<Value>)> = points
        .into_iter()
        .map(|(point, scenario, json)| (point, Arc::new(scenario), Arc::new(json)))
        .collect();
    let mut units = Vec::new();
    for protocol in &protocols {
        for (point, scenario, json) in &points {
            if !scenario.protocol.0.contains(protocol) {
                continue;
            }
            let named = many_protocols.then_some(protocol.as_str());
            let file_stem = file_stem(&scenario.name, named, many_points.then_some(point));
            units.push(Unit {
                scenario: Arc::clone(scenario),
                json: Arc::clone(json),
                protocol: protocol.clone(),
                point: point.clone(),
                criteria: Arc::clone(&criteria),
                file_stem,
                source: None,
            });
        }
    }
    units
}

/// See [`Unit::file_stem`]. Pass the protocol or point only if the scenario has several.
pub(crate) fn file_stem(scenario: &str, protocol: Option<&str>, point: Option<&Point>) -> String {
    let mut stem = scenario.to_owned();
    if let Some(protocol) = protocol {
        stem = format!("{stem}-{protocol}");
    }
    if let Some(point) = point {
        let hash = canonical::hash_value(&Value::from_iter(point.clone())) >> 32;
        stem = format!("{stem}-{hash:08x}");
    }
    // A letter of another script takes up to four bytes. The hash keeps long names apart.
    if stem.len() > STEM_BYTES_MAX {
        let hash = canonical::hash_bytes(stem.as_bytes());
        stem.truncate(stem.floor_char_boundary(STEM_BYTES_MAX));
        stem = format!("{stem}-{}", canonical::hex(hash));
    }
    stem.replace('/', "-")
}
