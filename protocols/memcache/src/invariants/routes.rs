//! The destinations of requests (sections 3.3 and 5), and the versions of deletes (section 4.1).

use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_services::kv::Text;
use seedbed_sim::{Invariant, InvariantResult, NodeId, OpId, VecMap, VecSet};

use super::monitor_rule;
use crate::Failover;
use crate::cluster::server_of;
use crate::message::MemcacheMessage::{
    self, Execute, Get, Hit, Invalidate, Miss, Query, SetMarker, Wait,
};
use crate::node::Memcache;

pub(super) fn requests_routed() -> Box<dyn Invariant<Memcache>> {
    let about = "a read fails over to one stand-in, and exactly the remote writes set markers";
    monitor_rule("requests-routed", about, RouteMonitor::default())
}

#[derive(Clone, Default)]
struct RouteMonitor {
    /// The last get for each client, until its reply arrives.
    unanswered: VecMap<NodeId, SentGet>,
    /// The markers of the writes that have not gone to the master yet.
    markers: VecSet<(OpId, Text)>,
}

#[derive(Clone, Copy)]
struct SentGet {
    number: u64,
    /// Whether it went to the key's regular server.
    is_regular: bool,
}

/// The servers that may stand in for the regular server of a key.
fn stand_ins<'a>(node: &'a Memcache, key: &str) -> impl Iterator<Item = &'a NodeId> + use<'a> {
    let pool: &[NodeId] = match node.params.failover {
        Failover::Gutter => &node.cluster.gutters,
        Failover::Rehash => &node.cluster.caches,
        Failover::Database => &[],
    };
    let regular = server_of(key, &node.cluster.caches);
    pool.iter().filter(move |host| Some(**host) != regular)
}

impl HostMonitor<Memcache> for RouteMonitor {
    fn on_received(&mut self, _: &mut Step<'_, Memcache>, _: NodeId, message: &MemcacheMessage) {
        if let Hit { tag, .. } | Miss { tag, .. } | Wait { tag, .. } = message
            && self.unanswered.get(&tag.client).is_some_and(|get| get.number == tag.number)
        {
            self.unanswered.remove(&tag.client);
        }
    }

    fn on_handled(&mut self, _: &mut Step<'_, Memcache>) -> InvariantResult {
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, Memcache>,
        to: NodeId,
        message: &MemcacheMessage,
    ) -> InvariantResult {
        let node = step.node;
        let needs_markers = node.params.remote_markers
            && node.cluster.database != node.master
            && !node.cluster.caches.is_empty();
        match message {
            Get { tag, key, wants_lease: true } => {
                let is_regular = server_of(key, &node.cluster.caches) == Some(to);
                let get = SentGet { number: tag.number, is_regular };
                let silent = self.unanswered.insert(tag.client, get);
                let may_fail_over = silent.is_none_or(|silent| silent.is_regular)
                    && stand_ins(node, key).any(|host| *host == to);
                step.ensure(is_regular || may_fail_over, || format!("asked {to} for {key}"))
            }
            Query { tag, key } => {
                let silent = self.unanswered.remove(&tag.client);
                let has_skipped = silent.is_some_and(|silent| silent.is_regular)
                    && stand_ins(node, key).next().is_some();
                step.ensure(!has_skipped, || format!("queried {key} without asking a stand-in"))
            }
            SetMarker { key, writer, .. } => {
                self.markers.insert((*writer, key.clone()));
                step.ensure(needs_markers, || format!("set a needless marker on {key}"))
            }
            Execute { id, op, .. } if needs_markers => {
                let has_marker = |key: &Text| self.markers.contains(&(*id, key.clone()));
                let is_marked = op.changes().into_iter().all(has_marker);
                self.markers.retain(|(writer, _)| writer != id);
                step.ensure(is_marked, || format!("sent {id} to the master without its markers"))
            }
            // A marker ends only if the delete's batch vouches for the delete's version.
            Invalidate { until, changes } => {
                let is_covered =
                    changes.iter().all(|change| (1..=*until).contains(&change.version));
                step.ensure(is_covered, || format!("sent {to} a delete outside its batch"))
            }
            _ => Ok(()),
        }
    }
}
