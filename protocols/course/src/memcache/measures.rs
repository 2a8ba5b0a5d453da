//! Measures of the load on the database and the cache servers.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_services::kv::Text;
use seedbed_sim::{NodeId, Observation, SimTime, VecMap, View, Watch};

use crate::memcache::message::MemcacheMessage;
use crate::memcache::node::Memcache;

/// The paper's lease interval.
const WINDOW: Duration = Duration::from_secs(10);

#[derive(Default)]
struct LoadTally {
    /// The arrival times of all database queries, in order.
    queries: Vec<SimTime>,
    queries_by_key: VecMap<Text, Vec<SimTime>>,
    /// The number of gets that each cache server has received.
    gets: VecMap<NodeId, u64>,
}

impl LoadTally {
    fn observe(&mut self, seen: &Observation<'_, Memcache>, world: &View<'_, Memcache>) {
        let Observation::Received { to, message, .. } = *seen else { return };
        match message {
            MemcacheMessage::Query { key, .. } => {
                self.queries.push(world.now());
                self.queries_by_key.entry(key.clone()).or_default().push(world.now());
            }
            MemcacheMessage::Get { .. } => *self.gets.entry(to).or_default() += 1,
            _ => {}
        }
    }
}

pub(crate) fn all() -> Vec<Box<dyn Measure<Memcache>>> {
    let formulas: Vec<Formula<LoadTally>> = vec![
        Formula::new("database_queries", "the queries for keys that missed the cache", |tally| {
            Some(tally.queries.len() as f64)
        }),
        Formula::new("peak_queries_per_second", "the query rate in the busiest 10 s", |tally| {
            Some(peak(&tally.queries) as f64 / WINDOW.as_secs_f64())
        }),
        Formula::<LoadTally>::new(
            "peak_queries_per_key",
            "the most queries for one key in any 10 s",
            |tally| {
                let peaks = tally.queries_by_key.values().map(|times| peak(times));
                peaks.max().map(|count| count as f64)
            },
        )
        .absent_because("the database received no query"),
        Formula::<LoadTally>::new(
            "busiest_cache_gets",
            "the most gets that one cache server received",
            |tally| tally.gets.values().max().map(|count| *count as f64),
        )
        .absent_because("no cache server received a get"),
    ];
    tallied(Watch::RECEIVED, LoadTally::observe, formulas)
}

/// The largest number of the ascending `times` that fall into one [`WINDOW`].
fn peak(times: &[SimTime]) -> usize {
    let count_from = |start| times[start..].partition_point(|time| *time - times[start] < WINDOW);
    (0..times.len()).map(count_from).max().unwrap_or(0)
}
