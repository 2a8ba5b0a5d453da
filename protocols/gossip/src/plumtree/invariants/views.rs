//! The invariant of the active and passive views (HyParView, sections 4.1 and 4.3).

use std::time::Duration;

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId, VecMap, VecSet};

use super::PlumtreeMessage::View;
use super::{Plumtree, PlumtreeMessage, PlumtreeStep, ViewMessage};
use crate::plumtree::views::{SILENT_INTERVALS_MAX, Views};

message_classes!(PlumtreeMessage {
    ACCEPTANCE = "an acceptance": View(ViewMessage::Accepted),
    REFUSAL = "a refusal": View(ViewMessage::Refused),
    DISCONNECT = "a disconnect": View(ViewMessage::Disconnect),
    REQUEST = "a neighbour request": View(ViewMessage::Neighbour { .. }),
});

/// These rules keep the overlay symmetric and connected, even without `reconnect`.
pub(super) fn views_maintained() -> NamedMonitor<impl HostMonitor<Plumtree>> {
    let about = "a host drops only failed or evicted neighbours, and asks for replacements";
    NamedMonitor { name: "views-maintained", about, initial: ViewMonitor::default() }
}

#[derive(Clone, Default)]
struct ViewMonitor {
    /// The neighbours after the previous step, each with the time of its last message.
    last_heard: VecMap<NodeId, Duration>,
    /// The passive view after the previous step.
    passive: VecSet<NodeId>,
    /// The target of the neighbour request that was pending after the previous step.
    candidate: Option<NodeId>,
    /// Whether the sender of the current message must end up as a neighbour, if that is decided.
    must_be_active: Option<bool>,
    handled_at: Duration,
    /// A neighbour that the current step has dropped before its timeout.
    dropped_early: Option<NodeId>,
}

fn has_room(views: &Views) -> bool {
    views.active.len() < views.params.active.get() as usize
}

/// The views are bounded and disjoint, and the links of the tree are those of the active view.
fn check_shape(step: &PlumtreeStep<'_>, views: &Views) -> InvariantResult {
    let fits = views.active.len() <= views.params.active.get() as usize
        && views.passive.len() <= views.passive_capacity();
    step.ensure(fits, || "has a view that exceeds its size".to_owned())?;
    let lists_itself = views.is_active(step.host) || views.passive.contains(&step.host);
    step.ensure(!lists_itself, || "lists itself in a view".to_owned())?;
    for peer in views.active() {
        step.ensure(!views.passive.contains(&peer), || format!("lists {peer} in both views"))?;
    }
    let has_same_links = step.node.neighbours().count() == views.active.len()
        && step.node.neighbours().all(|peer| views.is_active(peer));
    step.ensure(has_same_links, || "has links that differ from its active view".to_owned())
}

impl ViewMonitor {
    fn is_silent(&self, views: &Views, peer: NodeId) -> bool {
        let timeout = views.params.keepalive.unwrap_or_default().duration() * SILENT_INTERVALS_MAX;
        self.last_heard.get(&peer).is_some_and(|heard| *heard + timeout < self.handled_at)
    }

    fn check_dropped(
        &mut self,
        step: &mut PlumtreeStep<'_>,
        views: &Views,
        peer: NodeId,
    ) -> InvariantResult {
        if step.sender.is_some() {
            step.ensure(views.passive.contains(&peer), || format!("forgot the live host {peer}"))?;
        } else if !self.is_silent(views, peer) {
            self.dropped_early = Some(peer);
        }
        let is_evicted = step.sender.is_some() && self.must_be_active != Some(false);
        if is_evicted {
            step.expect_to(peer, DISCONNECT, true);
            return step
                .ensure(!has_room(views), || format!("evicted {peer} although it has room"));
        }
        let has_reserve = views.passive.iter().any(|host| *host != peer);
        let is_isolated = views.active.is_empty();
        let is_right = match views.candidate {
            None => !has_reserve && !is_isolated,
            Some(asked) if asked == peer && self.candidate != Some(peer) => {
                is_isolated && !has_reserve
            }
            Some(_) => true,
        };
        step.ensure(is_right, || format!("does not replace {peer} from its passive view"))
    }

    /// A message removes a host from the passive view only to promote it, or to make room.
    fn check_passive(&self, step: &PlumtreeStep<'_>, views: &Views) -> InvariantResult {
        let removed = || self.passive.difference(&views.passive);
        let promoted = removed().filter(|host| views.is_active(**host)).count();
        let was_full = views.passive.len() + promoted >= views.passive_capacity();
        step.ensure(step.sender.is_none() || was_full || removed().count() == promoted, || {
            "dropped a host from its passive view although it has room".to_owned()
        })
    }
}

impl HostMonitor<Plumtree> for ViewMonitor {
    fn on_received(
        &mut self,
        step: &mut PlumtreeStep<'_>,
        from: NodeId,
        message: &PlumtreeMessage,
    ) {
        if let Some(heard) = self.last_heard.get_mut(&from) {
            *heard = step.now();
        }
        let (Some(views), View(message)) = (&step.node.views, message) else { return };
        match message {
            ViewMessage::Join | ViewMessage::Neighbour { .. } => {
                let may_refuse =
                    matches!(message, ViewMessage::Neighbour { is_high_priority: false });
                let accepts = !may_refuse || has_room(views) || views.is_active(from);
                self.must_be_active = Some(accepts);
                step.expect_to(from, ACCEPTANCE, accepts);
                step.expect_to(from, REFUSAL, !accepts);
            }
            ViewMessage::Accepted => self.must_be_active = Some(true),
            ViewMessage::Disconnect => self.must_be_active = Some(false),
            ViewMessage::KeepAlive => step.expect_to(from, DISCONNECT, !views.is_active(from)),
            ViewMessage::Refused
            | ViewMessage::ForwardJoin { .. }
            | ViewMessage::Shuffle { .. }
            | ViewMessage::ShuffleReply(_) => {}
        }
    }

    fn on_handled(&mut self, step: &mut PlumtreeStep<'_>) -> InvariantResult {
        let Some(views) = &step.node.views else { return Ok(()) };
        self.handled_at = step.now();
        self.dropped_early = None;
        if self.passive != views.passive || !self.last_heard.keys().eq(views.active.keys()) {
            check_shape(step, views)?;
            self.check_passive(step, views)?;
            self.passive.clone_from(&views.passive);
            let dropped: Vec<NodeId> =
                self.last_heard.keys().copied().filter(|peer| !views.is_active(*peer)).collect();
            for peer in dropped {
                self.check_dropped(step, views, peer)?;
                self.last_heard.remove(&peer);
            }
            for peer in views.active() {
                self.last_heard.entry(peer).or_insert(self.handled_at);
            }
        }
        if let Some(candidate) = views.candidate
            && self.candidate != views.candidate
        {
            step.expect_to(candidate, REQUEST, true);
        }
        self.candidate = views.candidate;
        let (Some(peer), Some(must_be_active)) = (step.sender, self.must_be_active.take()) else {
            return Ok(());
        };
        step.ensure(views.is_active(peer) == must_be_active, || {
            format!("left its link to {peer} one-sided")
        })
    }

    fn on_sent(
        &mut self,
        step: &PlumtreeStep<'_>,
        to: NodeId,
        message: &PlumtreeMessage,
    ) -> InvariantResult {
        let (Some(views), View(message)) = (&step.node.views, message) else { return Ok(()) };
        match *message {
            // This step handles the timer, so no broken connection excuses an early drop.
            ViewMessage::KeepAlive => match self.dropped_early {
                Some(peer) => step.fail(format!("dropped {peer} before its timeout")),
                None => step.ensure(!self.is_silent(views, to), || {
                    format!("keeps the silent neighbour {to}")
                }),
            },
            ViewMessage::Neighbour { is_high_priority } => {
                let is_useful = !views.is_active(to) && (is_high_priority || has_room(views));
                step.ensure(is_useful, || format!("sent a needless neighbour request to {to}"))?;
                // A timer can drop further neighbours after it has sent the request.
                let was_isolated = step.sender.is_some() && views.active.is_empty();
                step.ensure(is_high_priority || !was_isolated, || {
                    format!("has no neighbour, but lets {to} refuse its request")
                })
            }
            ViewMessage::Shuffle { .. } if step.sender.is_none() => {
                let can_grow = has_room(views) && !views.passive.is_empty();
                step.ensure(!can_grow || views.candidate.is_some(), || {
                    "does not fill its active view".to_owned()
                })
            }
            _ => Ok(()),
        }
    }
}
