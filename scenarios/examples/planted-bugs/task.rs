//! One bug, found in one way, many times.

use std::collections::BTreeMap;
use std::path::Path;

use seedbed_scenarios::canonical::{hash_value, hex};
use seedbed_scenarios::format::{Check, load};
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::results::Measured;
use crate::search::search;
use crate::subject::{Planted, Subject};

/// How many ranges of seeds there are; none shares a seed with another.
pub const RANGES: u64 = 20;
/// How many seeds of a range are tried.
pub const BUDGET: u64 = 200;
/// No new range starts after this total number of seeds.
pub const TOTAL: u64 = 1000;

/// A way to look for a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// By its own scenario.
    Own,
    /// By the quickstart, with the bug and nothing else.
    Quickstart,
    /// The same, with `swarm`.
    Swarm,
}

impl Way {
    pub const ALL: [Way; 3] = [Way::Own, Way::Quickstart, Way::Swarm];
    /// Those that are compared with themselves without the invariants that tell early.
    pub const WITHOUT_EARLY: [Way; 2] = [Way::Own, Way::Quickstart];

    pub fn name(self) -> &'static str {
        match self {
            Way::Own => "own",
            Way::Quickstart => "quickstart",
            Way::Swarm => "swarm",
        }
    }
}

/// One bug and one way.
pub struct Task {
    pub bug: String,
    pub way: Way,
    pub without_early: bool,
    plan: RunPlan,
    /// The same without the bug.
    healthy: RunPlan,
    /// What results depend on, but for the code.
    key: String,
}

impl Task {
    pub fn new(
        registry: &Registry,
        subject: &Subject,
        bug: &Planted,
        way: Way,
        without_early: bool,
    ) -> Result<Task, String> {
        let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("library");
        let library = library.join(bug.home.folder);
        let (file, swarm) = match way {
            Way::Own => (library.join("bugs").join(format!("{}.json", bug.name())), None),
            Way::Quickstart => (library.join("quickstart.json"), None),
            Way::Swarm => (library.join("quickstart.json"), Some("swarm=true".to_owned())),
        };
        let catalog = registry.catalog();
        let invariants = &catalog.protocols[bug.home.protocol].invariants;
        let invariants: Vec<String> = invariants.iter().map(|one| one.name.clone()).collect();
        let plan = |planted: bool| {
            let mut settings = vec![bug.setting(planted)];
            settings.extend(swarm.clone());
            if way != Way::Own {
                // A quickstart may be one for several protocols.
                settings.push(format!("protocol={}", bug.home.protocol));
            }
            let loaded = load(&file, &settings, &catalog);
            let mut scenario = loaded.map_err(|errors| format!("{errors:?}"))?.scenario;
            if without_early {
                let tells_early = |name: &&String| !subject.damage.contains(&name.as_str());
                let early = invariants.iter().filter(tells_early).cloned().collect();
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

    /// Whether a result would come out the same, as far as one run can tell: the last one of the
    /// first range.
    pub fn agrees(&self, known: &Measured) -> bool {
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
