//! `router-rule`: when a router repeats a request (section 5.1). A late repetition prolongs an
//! outage. An early one adds load while the servers are already slow.

use std::time::Duration;

use seedbed_common::parts::host_rule::{HostRule, of_each_host};
use seedbed_raft::multi::REQUEST_TIMEOUT;
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap};

use super::TRIPS_WITHOUT_PAUSE;
use crate::invariants::{BigtableHost, TabletEvent};
use crate::key::TableKey;
use crate::message::TabletReply;
use crate::{Bigtable, BigtableMessage};

pub(crate) fn router_rule() -> Box<dyn Invariant<Bigtable>> {
    let about = "a router sends a request again at its reply or its timeout, and at no other time";
    of_each_host::<Bigtable, RouterRule>("router-rule", about)
}

#[derive(Default)]
struct RouterRule {
    /// The routes that were open after their last message, by their number.
    routes: VecMap<u64, SeenRoute>,
    /// The reply that the current step handles, and the number of its route.
    reply: Option<(u64, ReplyKind)>,
}

struct SeenRoute {
    key: TableKey,
    is_of_client: bool,
    /// Whether it waits for Chubby, whose answer can come in any step.
    awaits_chubby: bool,
    first_sent: Duration,
    last_sent: Duration,
    sends: u32,
    /// The refusals for `key` after which the router has not paused.
    refusals_followed: u32,
}

enum ReplyKind {
    /// It answers an earlier message of the route, and has no result.
    Late,
    Locations,
    Refusal,
}

impl HostRule<Bigtable> for RouterRule {
    fn on_received(&mut self, host: &BigtableHost<'_>, _: NodeId, message: &BigtableMessage) {
        let BigtableMessage::Reply { route: number, key, reply } = message else { return };
        let Some(route) = host.node.router.routes.get(number) else { return };
        let kind = match reply {
            TabletReply::Scanned { .. } if *key != route.key => ReplyKind::Late,
            TabletReply::Scanned { .. } | TabletReply::Done(_) | TabletReply::Updated(_) => return,
            _ if route.asked.as_ref() != Some(key) => ReplyKind::Late,
            TabletReply::Locations(_) => ReplyKind::Locations,
            TabletReply::NotServing => ReplyKind::Refusal,
        };
        self.reply = Some((*number, kind));
    }

    fn on_handled(&mut self, host: &BigtableHost<'_>) -> InvariantResult {
        if let Some((number, kind)) = self.reply.take()
            && let Some(route) = self.routes.get_mut(&number)
        {
            route.check_reply(host, number, &kind)?;
        }
        for event in &host.node.events {
            match *event {
                TabletEvent::RetryFired => {
                    for (number, route) in &self.routes {
                        route.check_timeout(host, *number)?;
                    }
                }
                TabletEvent::RouteSent { number } => self.count_send(host, number),
                _ => {}
            }
        }
        let open = &host.node.router.routes;
        if self.routes.len() != open.len() {
            self.routes.retain(|number, _| open.contains_key(number));
        }
        Ok(())
    }
}

impl RouterRule {
    fn count_send(&mut self, host: &BigtableHost<'_>, number: u64) {
        let Some(route) = host.node.router.routes.get(&number) else { return };
        let seen = self.routes.entry(number).or_insert_with(|| SeenRoute {
            key: route.key.clone(),
            is_of_client: route.client_op.is_some(),
            awaits_chubby: false,
            first_sent: host.now,
            last_sent: host.now,
            sends: 0,
            refusals_followed: 0,
        });
        // A scan has moved on to its next tablet.
        if seen.key != route.key {
            seen.key = route.key.clone();
            seen.refusals_followed = 0;
        }
        seen.awaits_chubby = route.asked.is_none();
        seen.last_sent = host.now;
        seen.sends += 1;
    }
}

impl SeenRoute {
    fn check_reply(
        &mut self,
        host: &BigtableHost<'_>,
        number: u64,
        kind: &ReplyKind,
    ) -> InvariantResult {
        let is_sent = is_sent(host, number);
        let key = &self.key;
        match kind {
            ReplyKind::Late => host.ensure(!is_sent, || format!("follows a late reply for {key}")),
            ReplyKind::Locations => {
                host.ensure(is_sent, || format!("does not use the locations for {key}"))
            }
            ReplyKind::Refusal if is_sent => {
                self.refusals_followed += 1;
                host.ensure(self.refusals_followed <= TRIPS_WITHOUT_PAUSE, || {
                    format!("looks {key} up again and again without a pause")
                })
            }
            ReplyKind::Refusal => host.ensure(self.sends > TRIPS_WITHOUT_PAUSE, || {
                format!("does not look {key} up again after a refusal")
            }),
        }
    }

    fn check_timeout(&self, host: &BigtableHost<'_>, number: u64) -> InvariantResult {
        let key = &self.key;
        let is_open = host.node.router.routes.contains_key(&number);
        let is_given_up = self.first_sent + REQUEST_TIMEOUT <= host.now;
        host.ensure(!self.is_of_client || is_open != is_given_up, || {
            format!("must drop the request for {key} exactly if its client has given up")
        })?;
        let has_timed_out = self.last_sent + host.node.params.retry.duration() <= host.now;
        if is_sent(host, number) {
            host.ensure(has_timed_out || self.awaits_chubby, || {
                format!("repeats the request for {key} before its timeout")
            })
        } else {
            host.ensure(!has_timed_out || !is_open, || {
                format!("does not repeat the request for {key} after its timeout")
            })
        }
    }
}

fn is_sent(host: &BigtableHost<'_>, route: u64) -> bool {
    let mut events = host.node.events.iter();
    events.any(|event| matches!(event, TabletEvent::RouteSent { number } if *number == route))
}
