//! Searches several seed ranges for one bug with one scenario.

use std::collections::BTreeMap;

use seedbed_scenarios::canonical::{hash_value, hex};
use seedbed_scenarios::format::{Check, load};
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::results::Measured;
use super::subject::{Planted, Subject};
use crate::bugs::search::search;

/// The maximum number of disjoint seed ranges.
pub const RANGES: u64 = 20;
/// The number of seeds in a range.
pub const BUDGET: u64 = 200;
/// No new range starts after this total number of seeds.
pub const TOTAL: u64 = 1000;

/// The scenario that a search uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScenarioKind {
    /// The scenario that was written for the bug.
    Own,
    /// The protocol's quickstart, with the bug planted.
    Quickstart,
    /// Like `Quickstart`, with swarm testing.
    Swarm,
}

impl ScenarioKind {
    pub const ALL: [ScenarioKind; 3] =
        [ScenarioKind::Own, ScenarioKind::Quickstart, ScenarioKind::Swarm];
    /// The scenarios that `--without-early` measures.
    pub const WITHOUT_EARLY: [ScenarioKind; 2] = [ScenarioKind::Own, ScenarioKind::Quickstart];

    pub fn name(self) -> &'static str {
        match self {
            ScenarioKind::Own => "own",
            ScenarioKind::Quickstart => "quickstart",
            ScenarioKind::Swarm => "swarm",
        }
    }
}

/// The measurement of one bug with one scenario.
pub struct Task {
    pub bug: String,
    pub way: ScenarioKind,
    pub without_early: bool,
    plan: RunPlan,
    /// The same plan without the bug.
    healthy: RunPlan,
    /// A hash of the measurement's inputs, except the code.
    key: String,
}

impl Task {
    pub fn new(
        registry: &Registry,
        subject: &Subject,
        bug: &Planted,
        way: ScenarioKind,
        without_early: bool,
    ) -> Result<Task, String> {
        let library = crate::bugs::library();
        let library = library.join(bug.location.folder);
        let (file, swarm) = match way {
            ScenarioKind::Own => (library.join("bugs").join(format!("{}.json", bug.name())), None),
            ScenarioKind::Quickstart => (library.join("quickstart.json"), None),
            ScenarioKind::Swarm => (library.join("quickstart.json"), Some("swarm=true".to_owned())),
        };
        let catalog = registry.catalog();
        let invariants = &catalog.protocols[bug.location.protocol].invariants;
        let invariants: Vec<String> = invariants.iter().map(|one| one.name.clone()).collect();
        let plan = |planted: bool| {
            let mut settings = vec![bug.setting(planted)];
            settings.extend(swarm.clone());
            if way != ScenarioKind::Own {
                // A quickstart may list several protocols.
                settings.push(format!("protocol={}", bug.location.protocol));
            }
            let loaded = load(&file, &settings, &catalog);
            let mut scenario = loaded.map_err(|errors| format!("{errors:?}"))?.scenario;
            if without_early {
                let is_early_warning = |name: &&String| !subject.damage.contains(&name.as_str());
                let early = invariants.iter().filter(is_early_warning).cloned().collect();
                scenario.checks.push(Check::Without(early));
            }
            let mut plans = registry.plans(&scenario).map_err(|error| error.to_string())?;
            Ok::<RunPlan, String>(plans.remove(0))
        };
        let (planted, healthy) = (plan(true)?, plan(false)?);
        let scenario = json!(planted.scenario);
        let key = hash_value(&json!([scenario, invariants, RANGES, BUDGET, TOTAL]));
        Ok(Task { bug: bug.name(), way, without_early, plan: planted, healthy, key: hex(key) })
    }

    /// Whether a stored result is up to date. To detect code changes, this repeats only the last
    /// run of the first range and compares the digests.
    pub fn is_current(&self, known: &Measured) -> bool {
        let last = known.seeds.first().copied().flatten().unwrap_or(BUDGET) - 1;
        self.key == known.key
            && self.plan.run(last, &RunOptions::default()).record.digest == known.digest
    }

    pub fn measure(&self) -> Measured {
        let mut seeds = Vec::new();
        let mut properties: BTreeMap<String, u64> = BTreeMap::new();
        let (mut times, mut events) = (Vec::new(), Vec::new());
        let (mut digest, mut also_healthy, mut tried) = (String::new(), 0, 0);
        for range in 0..RANGES {
            if tried >= TOTAL {
                break;
            }
            let search = search(&self.plan, range, BUDGET);
            tried += search.tried;
            seeds.push(search.found());
            let record = search.last.record;
            if range == 0 {
                digest = record.digest;
            }
            let (Some(violation), Some(property)) = (search.last.violation, record.property) else {
                continue;
            };
            *properties.entry(property).or_default() += 1;
            times.push(violation.time_ns);
            events.push(violation.event);
            let healthy = self.healthy.run(record.seed, &RunOptions::default()).record;
            also_healthy += u64::from(healthy.verdict == Verdict::Fail);
        }
        Measured {
            bug: self.bug.clone(),
            way: self.way,
            without_early: self.without_early,
            seeds,
            properties,
            time_ns: median(times),
            events: median(events),
            also_healthy,
            key: self.key.clone(),
            digest,
        }
    }
}

fn median(mut numbers: Vec<u64>) -> Option<u64> {
    numbers.sort_unstable();
    numbers.get(numbers.len().saturating_sub(1) / 2).copied()
}
