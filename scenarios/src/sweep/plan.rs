//! The runs of a sweep and their order.

use std::sync::Arc;

use super::seeds::Seeds;
use super::shard::Shard;
use crate::load::{Criteria, Point, Reachable, Unit};

/// A unit as stored in results. This is enough to check its runs without the scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct UnitInfo {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The pass criteria.
    pub criteria: Arc<Criteria>,
    /// The milestones and message kinds that runs should reach. `None` before a sweep.
    pub reachable: Option<Arc<Reachable>>,
}

/// One run of the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Job {
    /// The index of the unit in the plan.
    pub unit: usize,
    /// The index of the seed among the unit's seeds, across all shards.
    pub position: u64,
    /// The seed.
    pub seed: u64,
}

/// All runs of a sweep, numbered in the order in which they start.
#[derive(Clone, Debug)]
pub struct SweepPlan {
    /// Ordered by scenario name, protocol and point, as results are.
    pub units: Vec<Unit>,
    /// The seeds of each unit.
    pub seeds: Seeds,
    /// The shard that this process runs.
    pub shard: Shard,
    /// The number of runs of each unit in this shard. `u64::MAX` if unbounded.
    pub counts: Vec<u64>,
    /// The total number of runs in this shard. `None` if unbounded.
    pub total: Option<u64>,
}

impl SweepPlan {
    /// Plans the runs of `units`.
    #[must_use]
    pub fn new(units: Vec<Unit>, seeds: Seeds, shard: Shard) -> SweepPlan {
        let mut counts = Vec::with_capacity(units.len());
        let mut total = Some(0_u64);
        for (index, unit) in units.iter().enumerate() {
            let count = seeds.count(index, unit.criteria.own_seeds());
            let count = count.map(|count| shard.count_of(count));
            counts.push(count.unwrap_or(u64::MAX));
            total = total.zip(count).map(|(total, count)| total.saturating_add(count));
        }
        SweepPlan { units, seeds, shard, counts, total }
    }

    /// The units as stored in results.
    #[must_use]
    pub fn unit_infos(&self) -> Vec<UnitInfo> {
        let info_of = |unit: &Unit| UnitInfo {
            scenario: unit.scenario.name.clone(),
            protocol: unit.protocol.clone(),
            point: unit.point.clone(),
            criteria: Arc::clone(&unit.criteria),
            reachable: None,
        };
        self.units.iter().map(info_of).collect()
    }

    /// A unit's run with this number in this shard, from 0. Returns `None` after its last run.
    #[must_use]
    pub fn job(&self, unit: usize, number: u64) -> Option<Job> {
        let position = self.shard.position(number)?;
        let seed = self.seeds.at(unit, self.units[unit].criteria.own_seeds(), position)?;
        Some(Job { unit, position, seed })
    }

    /// All runs. The units take turns.
    pub fn jobs(&self) -> impl Iterator<Item = Job> {
        let rounds = 0..self.counts.iter().copied().max().unwrap_or(0);
        rounds.flat_map(move |round| {
            (0..self.units.len()).filter_map(move |unit| self.job(unit, round))
        })
    }
}
