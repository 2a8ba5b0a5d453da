//! The measures of highly available transactions: where a coordinator's requests go, and how often.

use seedbed_common::Measure;
use seedbed_common::parts::repeats::repeated_requests;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_services::kv::Text;
use seedbed_sim::{NodeId, Observation, VecMap, VecSet, View, Watch};

use crate::hat::{Hat, HatMessage};

pub(crate) fn all() -> Vec<Box<dyn Measure<Hat>>> {
    let formulas: Vec<Formula<Routes>> = vec![
        Formula::new("remote_requests", "the reads and writes sent to another region", |routes| {
            Some(routes.remote as f64)
        }),
        Formula::<Routes>::new(
            "read_replicas",
            "the most replicas at which one key was read",
            |routes| routes.read_at.values().map(|hosts| hosts.len()).max().map(|most| most as f64),
        )
        .absent_because("no read was sent to a replica"),
    ];
    let mut all = tallied(Watch::SENT, Routes::observe, formulas);
    all.push(repeated_requests(is_request));
    all
}

fn is_request(message: &HatMessage) -> bool {
    matches!(message, HatMessage::Get { .. } | HatMessage::Put { .. })
}

#[derive(Default)]
struct Routes {
    remote: u64,
    read_at: VecMap<Text, VecSet<NodeId>>,
}

impl Routes {
    fn observe(&mut self, seen: &Observation<'_, Hat>, world: &View<'_, Hat>) {
        let Observation::Sent { from, to, message } = *seen else { return };
        let Some(node) = world.node(from).filter(|_| is_request(message)) else { return };
        if !node.regions.iter().any(|hosts| hosts.contains(&from) && hosts.contains(&to)) {
            self.remote += 1;
        }
        if let HatMessage::Get { key, .. } = message {
            self.read_at.entry(key.clone()).or_default().insert(to);
        }
    }
}
