//! Measures of the load on the database and the cache servers.

use std::time::Duration;

use seedbed_common::services::kv::Text;
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{NodeId, Observation, SimTime, VecMap, View, Watch};

use crate::node::{Memcache, MemcacheMessage};

/// The paper's lease interval.
const WINDOW: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Load {
    queries: Vec<SimTime>,
    queries_by_key: VecMap<Text, Vec<SimTime>>,
    gets: VecMap<NodeId, u64>,
}

struct LoadMeasure {
    name: &'static str,
    about: &'static str,
    value: fn(&Load) -> Option<f64>,
    load: Load,
}

pub fn all() -> Vec<Box<dyn Measure<Memcache>>> {
    let measure = |name, about, value| -> Box<dyn Measure<Memcache>> {
        Box::new(LoadMeasure { name, about, value, load: Load::default() })
    };
    vec![
        measure("database_queries", "the queries for keys that missed the cache", |load| {
            Some(load.queries.len() as f64)
        }),
        measure("peak_queries_per_second", "the query rate in the busiest 10 s", |load| {
            Some(peak(&load.queries) as f64 / WINDOW.as_secs_f64())
        }),
        measure("peak_queries_per_key", "the most queries for one key in any 10 s", |load| {
            load.queries_by_key.values().map(|times| peak(times)).max().map(|count| count as f64)
        }),
        measure("busiest_cache_gets", "the most gets that one cache server received", |load| {
            load.gets.values().max().map(|count| *count as f64)
        }),
    ]
}

fn peak(times: &[SimTime]) -> usize {
    let count = |start| times[start..].partition_point(|time| *time - times[start] < WINDOW);
    (0..times.len()).map(count).max().unwrap_or(0)
}

impl Measure<Memcache> for LoadMeasure {
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        self.about
    }

    fn watches(&self) -> Watch {
        Watch::RECEIVED
    }

    fn observe(&mut self, seen: &Observation<'_, Memcache>, world: &View<'_, Memcache>) {
        let Observation::Received { to, message, .. } = *seen else { return };
        match message {
            MemcacheMessage::Query(_, key) => {
                self.load.queries.push(world.now());
                self.load.queries_by_key.entry(key.clone()).or_default().push(world.now());
            }
            MemcacheMessage::Get { .. } => *self.load.gets.entry(to).or_default() += 1,
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Memcache>) -> Option<f64> {
        (self.value)(&self.load)
    }
}
