//! The replies of a cache server (sections 3.2.1, 3.3 and 4.3).

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_services::kv::Text;
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap, VecSet};

use super::monitor_rule;
use crate::cluster::server_of;
use crate::message::{LeaseToken, MemcacheMessage, Row};
use crate::node::Memcache;

message_classes!(MemcacheMessage {
    HIT = "a hit": MemcacheMessage::Hit { .. },
    LEASE = "a lease": MemcacheMessage::Miss { lease: Some(_), .. },
    WAIT = "`wait`": MemcacheMessage::Wait { .. },
    NOT_STORED = "`not-stored`": MemcacheMessage::NotStored { .. },
});

pub(super) fn cache_serves() -> Box<dyn Invariant<Memcache>> {
    let about = "a cache server has a hit until a delete or an expiry, and then grants a new lease";
    monitor_rule("cache-serves", about, LookupMonitor::default())
}

#[derive(Clone, Default)]
struct LookupMonitor {
    keys: VecMap<Text, KeyHistory>,
    /// The key and the time of the last get.
    last_get: Option<(Text, Duration)>,
    /// The tokens of all servers and incarnations. A set with an old one may still be in flight.
    tokens: Rc<RefCell<VecSet<(NodeId, LeaseToken)>>>,
}

/// The messages about one key. Times are on the server's monotonic clock.
#[derive(Clone, Default)]
struct KeyHistory {
    /// The last valid set, or a newer row that was refused after its delete.
    row: Option<Row>,
    /// The time of the last valid set, unless a delete has followed it.
    stored_at: Option<Duration>,
    deleted_at: Option<Duration>,
    leased_at: Option<Duration>,
    /// The token of the last lease, unless a set or a delete has followed it.
    token: Option<LeaseToken>,
}

fn stands_in(step: &Step<'_, Memcache>, key: &str) -> bool {
    server_of(key, &step.node.cluster.caches) != Some(step.host)
}

impl LookupMonitor {
    fn history(&mut self, key: &Text) -> &mut KeyHistory {
        self.keys.entry(key.clone()).or_default()
    }

    fn may_have_evicted(&self, step: &Step<'_, Memcache>) -> bool {
        self.keys.len() > step.node.params.capacity as usize
    }

    fn on_get(&mut self, step: &mut Step<'_, Memcache>, key: &Text, wants_lease: bool) {
        let params = &step.node.params;
        let now = step.now();
        self.last_get = Some((key.clone(), now));
        let KeyHistory { stored_at, leased_at, .. } = *self.history(key);

        let is_alive = |at| now - at < params.gutter_ttl.duration() || !stands_in(step, key);
        if stored_at.is_some_and(is_alive) {
            if !self.may_have_evicted(step) {
                step.expect(HIT, true);
            }
            return;
        }
        let needs_lease = params.leases && wants_lease;
        let is_leased = leased_at.is_some_and(|at| now - at < params.lease_interval.duration());
        step.expect(HIT, false);
        step.expect(LEASE, needs_lease && !is_leased);
        step.expect(WAIT, needs_lease && is_leased);
    }

    fn on_set(
        &mut self,
        step: &Step<'_, Memcache>,
        key: &Text,
        row: &Row,
        lease: Option<LeaseToken>,
    ) {
        let history = self.history(key);
        let has_lease = history.token.take_if(|token| Some(*token) == lease).is_some();
        if has_lease || !step.node.params.leases {
            history.row = Some(row.clone());
            history.stored_at = Some(step.now());
            if stands_in(step, key) {
                history.leased_at = None;
            }
        } else if history.stored_at.is_none()
            && history.row.as_ref().is_none_or(|known| known.version < row.version)
        {
            history.row = Some(row.clone());
        }
    }

    fn on_delete(&mut self, step: &Step<'_, Memcache>, key: &Text) {
        let history = self.history(key);
        history.stored_at = None;
        history.token = None;
        history.deleted_at = Some(step.now());
    }
}

impl HostMonitor<Memcache> for LookupMonitor {
    fn on_received(&mut self, step: &mut Step<'_, Memcache>, _: NodeId, message: &MemcacheMessage) {
        match message {
            MemcacheMessage::Get { key, wants_lease, .. } => self.on_get(step, key, *wants_lease),
            MemcacheMessage::Set { key, row, lease } => self.on_set(step, key, row, *lease),
            MemcacheMessage::Add { key, row, lease, .. } => {
                let params = &step.node.params;
                let is_recent = |at| step.now() - at < params.hold_off.duration();
                let is_held_off =
                    params.cold && self.history(key).deleted_at.is_some_and(is_recent);
                step.expect(NOT_STORED, is_held_off);
                if !is_held_off {
                    self.on_set(step, key, row, *lease);
                }
            }
            MemcacheMessage::Delete { change, .. } => self.on_delete(step, &change.key),
            MemcacheMessage::Invalidate { changes, .. } => {
                for change in changes {
                    self.on_delete(step, &change.key);
                }
            }
            _ => {}
        }
    }

    fn on_handled(&mut self, _: &mut Step<'_, Memcache>) -> InvariantResult {
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, Memcache>,
        _: NodeId,
        message: &MemcacheMessage,
    ) -> InvariantResult {
        let Some((key, asked_at)) = self.last_get.take() else { return Ok(()) };
        match message {
            MemcacheMessage::Miss { lease: Some(token), .. } => {
                let history = self.history(&key);
                history.token = Some(*token);
                history.leased_at = Some(asked_at);
                let is_new = self.tokens.borrow_mut().insert((step.host, *token));
                step.ensure(is_new, || format!("reused a token for the lease of {key}"))
            }
            MemcacheMessage::Wait { stale, .. } if !self.may_have_evicted(step) => {
                let row = self.history(&key).row.as_ref().filter(|_| step.node.params.stale_values);
                step.ensure(stale.as_ref() == row.map(|row| &row.value), || {
                    format!("did not offer its newest stale value of {key}")
                })
            }
            _ => Ok(()),
        }
    }
}
