//! The first line of a results file.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::circumstances::{Circumstances, SweepEnd};
use super::description::Description;
use super::grid::grid_points;
use super::plan::{SweepPlan, UnitInfo};
use super::seeds::Seeds;
use crate::failure::Build;
use crate::format::{
    FORMAT_VERSION, StoredKind, Study, VariedField, decode_text, migrate, stated_version,
};
use crate::load::{Criteria, Point, Reachable, Unit, UnitSource};
use crate::run::SeriesOptions;
use crate::util::canonical::{self, to_json};

/// The settings that determine the rows of a results file. Plots need only `format_version`, so
/// results from elsewhere may omit the other fields.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Header {
    kind: Option<StoredKind>,
    format_version: u32,
    /// Whether the file that it was read from has an older format.
    #[serde(skip)]
    has_old_rows: bool,
    build: Option<Build>,
    /// The scenarios, in the order of the rows.
    pub scenarios: Vec<PlannedScenario>,
    /// The seeds of each unit.
    pub seeds: Option<Seeds>,
    /// The settings with which each scenario runs.
    pub grid: GridSettings,
    series: Option<SeriesOptions>,
    /// The study that the rows were made for.
    #[serde(deserialize_with = "Study::deserialize_optional")]
    pub study: Option<Study>,
    /// The milestones and message kinds that each protocol should reach.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reachable: BTreeMap<String, Arc<Reachable>>,
    /// The number of scenario files that the sweep could not read, if there were any.
    pub invalid_files: Option<u64>,
    /// The file of each scenario, by its name. It may differ between the shards of a sweep.
    pub sources: BTreeMap<String, Arc<UnitSource>>,
    /// All that decides the verdict apart from the rows. It may differ between shards too.
    pub circumstances: Circumstances,
}

/// A scenario's entry in the header.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlannedScenario {
    /// The scenario's name.
    pub name: String,
    /// Its main facts.
    pub description: Description,
    /// A hash of the scenario and its input files.
    #[serde(default)]
    hash: String,
    protocols: Vec<String>,
    /// Replaces the points of the grid, if the scenario varies further fields.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    own_points: Vec<Point>,
    /// The indices of the points at which each protocol runs. Empty if all run at all points.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    points: BTreeMap<String, Vec<usize>>,
    /// The pass criteria.
    pub criteria: Arc<Criteria>,
}

/// The values of `--set` and `--vary`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct GridSettings {
    /// Each fixed path with its value.
    pub set: Vec<(String, Value)>,
    /// Each varied path with its values.
    pub vary: Vec<(String, Vec<Value>)>,
}

/// The settings of a sweep, other than scenarios and seeds.
#[derive(Clone, Copy, Debug, Default)]
pub struct SweepSettings<'a> {
    /// The values of `--set`.
    pub set: &'a [(String, Value)],
    /// The series options, if rows contain series.
    pub series: Option<SeriesOptions>,
    /// The study, if the sweep varies any field.
    pub study: Option<&'a Study>,
}

/// The header of a plan's results.
#[must_use]
pub fn header_of(plan: &SweepPlan, build: &Build, settings: &SweepSettings<'_>) -> Header {
    let varied = settings.study.map_or(&[][..], |study| &study.vary);
    let points = grid_points(settings.set, varied).unwrap_or_default();
    let mut scenarios: BTreeMap<&str, Vec<&Unit>> = BTreeMap::new();
    for unit in &plan.units {
        scenarios.entry(&unit.scenario.name).or_default().push(unit);
    }
    let vary = varied.iter().map(|vary| (vary.path.clone(), vary.values.clone()));
    let source_of = |unit: &Unit| Some((unit.scenario.name.clone(), unit.source.clone()?));
    Header {
        sources: plan.units.iter().filter_map(source_of).collect(),
        circumstances: Circumstances {
            shard: plan.shard,
            ended: SweepEnd::Unfinished,
            ..Circumstances::default()
        },
        kind: Some(StoredKind::Results),
        format_version: FORMAT_VERSION,
        build: Some(build.clone()),
        scenarios: scenarios
            .values()
            .map(|units| PlannedScenario::new(units, &points, varied))
            .collect(),
        seeds: Some(plan.seeds.clone()),
        grid: GridSettings { set: settings.set.to_vec(), vary: vary.collect() },
        series: settings.series,
        study: settings.study.cloned(),
        ..Header::default()
    }
}

impl PlannedScenario {
    /// The entry for the units of one scenario. `grid` has all points of the sweep.
    fn new(units: &[&Unit], grid: &[Point], varied: &[VariedField]) -> PlannedScenario {
        let mut own_points = Vec::new();
        for unit in units {
            if !grid.contains(&unit.point) && !own_points.contains(&unit.point) {
                own_points.push(unit.point.clone());
            }
        }
        let grid = if own_points.is_empty() { grid } else { &own_points };
        let mut points: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for unit in units {
            let index = grid.iter().position(|point| *point == unit.point);
            points.entry(unit.protocol.clone()).or_default().extend(index);
        }
        let protocols: Vec<String> = points.keys().cloned().collect();
        // Only a grid that varies the protocol leaves some combinations out.
        if units.len() >= protocols.len() * grid.len() {
            points.clear();
        }
        let first = units[0];
        PlannedScenario {
            name: first.scenario.name.clone(),
            description: Description::of(units, varied),
            hash: canonical::hex(canonical::hash_value(
                &first.scenario.loaded_inputs.identify(&first.json),
            )),
            protocols,
            own_points,
            points,
            criteria: Arc::clone(&first.criteria),
        }
    }
}

impl Header {
    /// Reads the first line of a results file.
    ///
    /// # Errors
    /// Fails if the line is not a header, has a newer version, or has an invalid field.
    pub fn parse(line: &[u8]) -> Result<Header, String> {
        const EXPECTED: &str = "expected the header of a results.jsonl";
        // The rows are found by their offsets in the file, so they must not need any decoding.
        str::from_utf8(line).map_err(|_| "invalid UTF-8; save the file as UTF-8")?;
        let line = decode_text(line).map_err(|error| error.cause.to_string())?;
        let mut json = canonical::parse_line(line.as_bytes()).map_err(|_| EXPECTED)?;
        let version = stated_version(&json).map_err(|error| error.to_string())?.ok_or(EXPECTED)?;
        let has_old_rows = version != FORMAT_VERSION;
        if has_old_rows {
            migrate::results_header(&mut json);
        }
        let header: Header =
            seedbed_interface::decode(&json).map_err(|error| format!("invalid header: {error}"))?;
        Ok(Header { has_old_rows, ..header })
    }

    /// A later line of the header's file, in the current format.
    #[must_use]
    pub fn current_row<'a>(&self, line: &'a [u8]) -> Cow<'a, [u8]> {
        // The caller reports a line that is not JSON.
        let Some(Ok(mut row)) = self.has_old_rows.then(|| canonical::parse_line(line)) else {
            return line.into();
        };
        migrate::results_row(&mut row);
        canonical::line(&row).into_bytes().into()
    }

    /// The header's line.
    #[must_use]
    pub fn line(&self) -> String {
        canonical::line(&to_json(self))
    }

    /// Adds the milestones and message kinds that each protocol should reach.
    pub(super) fn with_reachable(&self, units: &[UnitInfo]) -> Header {
        let entry = |unit: &UnitInfo| Some((unit.protocol.clone(), unit.reachable.clone()?));
        Header { reachable: units.iter().filter_map(entry).collect(), ..self.clone() }
    }

    /// The units in row order, and their seeds. `None` if the header is incomplete.
    pub(super) fn plan(&self) -> Option<(Vec<UnitInfo>, Seeds)> {
        let vary =
            self.grid.vary.iter().cloned().map(|(path, values)| VariedField::new(&path, values));
        let grid = grid_points(&self.grid.set, &vary.collect::<Vec<_>>()).ok()?;
        let mut units = Vec::new();
        for scenario in &self.scenarios {
            let grid = if scenario.own_points.is_empty() { &grid } else { &scenario.own_points };
            let all_points: Vec<usize> = (0..grid.len()).collect();
            for protocol in &scenario.protocols {
                for index in scenario.points.get(protocol).unwrap_or(&all_points) {
                    units.push(UnitInfo {
                        scenario: scenario.name.clone(),
                        protocol: protocol.clone(),
                        point: grid.get(*index)?.clone(),
                        criteria: Arc::clone(&scenario.criteria),
                        reachable: self.reachable.get(protocol).cloned(),
                    });
                }
            }
        }
        (!units.is_empty()).then_some((units, self.seeds.clone()?))
    }

    /// The paths that the sweep or any of its scenarios varies.
    #[must_use]
    pub fn varied_paths(&self) -> BTreeSet<String> {
        let own_points = self.scenarios.iter().flat_map(|scenario| &scenario.own_points);
        let mut paths: BTreeSet<String> = own_points.flat_map(Point::keys).cloned().collect();
        paths.retain(|path| self.grid.set.iter().all(|(fixed, _)| fixed != path));
        paths.extend(self.grid.vary.iter().map(|(path, _)| path.clone()));
        paths
    }

    /// The number of runs over all units and shards. `None` if it is unknown or unbounded.
    #[must_use]
    pub fn planned_runs(&self) -> Option<u64> {
        let (units, seeds) = self.plan()?;
        units.iter().enumerate().try_fold(0_u64, |sum, (index, unit)| {
            sum.checked_add(seeds.count(index, unit.criteria.own_seeds())?)
        })
    }

    /// Whether the unit with this index should have any runs. With `--rerun`, it may have none.
    pub(super) fn plans_runs_of(&self, unit: usize) -> bool {
        match &self.seeds {
            Some(Seeds::Picked(picked)) => picked.contains_key(&unit),
            _ => true,
        }
    }

    /// Describes the first difference from another header, if any.
    #[must_use]
    pub fn difference(&self, other: &Header) -> Option<&'static str> {
        // Probabilities and bounds are compared as they are written.
        let has_other_scenarios = to_json(&self.scenarios) != to_json(&other.scenarios);
        let parts = [
            (self.build != other.build, "another build of the program"),
            (self.grid != other.grid, "other values of --set or --vary"),
            (has_other_scenarios, "other scenarios, or the scenario files have changed since"),
            (self.reachable != other.reachable, "other milestones or message kinds"),
            (self.seeds != other.seeds, "other seeds"),
            (self.series != other.series, "another --series or --bin-width"),
            (to_json(&self.study) != to_json(&other.study), "other plots or labels"),
        ];
        parts.into_iter().find(|(differs, _)| *differs).map(|(_, words)| words)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_header_says_how_many_runs_there_will_be() {
        let header = |seeds: Value, expect: Value| -> Header {
            let criteria = json!({
                "seeds": 200, "expect": expect, "sometimes": {}, "measures": [], "planted": false,
                "checked": [], "faults": [],
            });
            let scenario = json!({
                "name": "a", "hash": "00", "protocols": ["p", "q"], "criteria": criteria,
                "description": Description::default(),
            });
            let header = json!({
                "format_version": 2, "seeds": seeds, "scenarios": [scenario],
                "grid": { "set": [], "vary": [["k", [1, 2, 3]]] },
            });
            Header::parse(header.to_string().as_bytes()).unwrap()
        };
        let range = json!({ "range": { "from": "0", "count": "10" } });
        assert_eq!(header(range.clone(), json!("pass")).planned_runs(), Some(60));
        let own = json!({ "own": { "from": "0" } });
        assert_eq!(header(own.clone(), json!("pass")).planned_runs(), Some(1200));
        let violation = json!({ "violation": { "property": "safe", "within_seeds": 7 } });
        assert_eq!(header(own, violation).planned_runs(), Some(42));
        assert_eq!(
            header(json!({ "rounds": { "from": "0" } }), json!("pass")).planned_runs(),
            None
        );
        let picked = json!({ "picked": { "0": ["5", "9"], "4": ["1"] } });
        assert_eq!(header(picked, json!("pass")).planned_runs(), Some(3));
        let mut by_protocol = header(range, json!("pass"));
        by_protocol.scenarios[0].points =
            BTreeMap::from([("p".to_owned(), vec![0, 1]), ("q".to_owned(), vec![2])]);
        assert_eq!(by_protocol.planned_runs(), Some(30));
        let bare: Header = Header::parse(br#"{"format_version":2}"#).unwrap();
        assert_eq!(bare.planned_runs(), None);
    }
}
