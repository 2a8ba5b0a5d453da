//! The invariant of joins and shuffles (HyParView, sections 4.2 and 4.4).

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId};

use super::PlumtreeMessage::View;
use super::{Plumtree, PlumtreeMessage, PlumtreeStep, ViewMessage};
use crate::plumtree::views::Views;

message_classes!(PlumtreeMessage {
    FORWARD_JOIN = "a forwarded join": View(ViewMessage::ForwardJoin { .. }),
    REQUEST = "a neighbour request": View(ViewMessage::Neighbour { is_high_priority: true }),
    SHUFFLE = "a shuffle": View(ViewMessage::Shuffle { .. }),
    SAMPLE = "a sample in return": View(ViewMessage::ShuffleReply(_)),
});

/// The walks make both views random samples of all hosts, so the overlay survives mass failures.
pub(super) fn walks_complete() -> NamedMonitor<impl HostMonitor<Plumtree>> {
    let about = "the random walk of a join or shuffle has its full length, and then takes effect";
    NamedMonitor { name: "walks-complete", about, initial: WalkMonitor::default() }
}

#[derive(Clone, Default)]
struct WalkMonitor {
    /// The remaining hops of the walk in the last message, if it had one.
    hops_left: Option<u32>,
    /// The sender of the current message, if that is a join.
    newcomer: Option<NodeId>,
    /// The hosts that the current message offers for the passive view.
    offered: Vec<NodeId>,
    /// The target of the latest join request.
    contact: Option<NodeId>,
    was_accepted: bool,
}

impl WalkMonitor {
    fn check_hop(&self, step: &PlumtreeStep<'_>, views: &Views, hops_left: u32) -> InvariantResult {
        let is_counted = match self.hops_left {
            Some(before) => hops_left + 1 == before,
            None => hops_left == views.params.active_walk,
        };
        step.ensure(is_counted, || "miscounted the hops of a walk".to_owned())
    }
}

/// If each host first joins an earlier one, all joins lead to one overlay.
fn check_first_join(step: &PlumtreeStep<'_>, views: &Views, contact: NodeId) -> InvariantResult {
    let is_founder = step.world.members().first() == Some(&step.host);
    step.ensure(is_founder || contact < step.host, || {
        format!("first joins the later host {contact}, and may form a separate overlay")
    })?;
    let turn = views.params.join_every.unwrap_or_default().duration() * step.host.number();
    step.ensure(step.now() >= turn, || "joins before its turn".to_owned())
}

impl HostMonitor<Plumtree> for WalkMonitor {
    fn on_received(
        &mut self,
        step: &mut PlumtreeStep<'_>,
        from: NodeId,
        message: &PlumtreeMessage,
    ) {
        let (Some(views), View(message)) = (&step.node.views, message) else { return };
        let is_dead_end = |origin| views.active().all(|peer| peer == from || peer == origin);
        self.hops_left = None;
        match *message {
            ViewMessage::Join => self.newcomer = Some(from),
            ViewMessage::Accepted if self.contact == Some(from) => self.was_accepted = true,
            ViewMessage::ForwardJoin { newcomer, hops_left } => {
                self.hops_left = Some(hops_left);
                let is_stranger = newcomer != step.host && !views.is_active(newcomer);
                let ends = hops_left == 0 || is_dead_end(newcomer);
                step.expect(FORWARD_JOIN, is_stranger && !ends);
                step.expect_to(newcomer, REQUEST, is_stranger && ends);
                if !ends && hops_left == views.params.passive_walk {
                    self.offered.push(newcomer);
                }
            }
            ViewMessage::Shuffle { origin, hops_left, ref sample } => {
                self.hops_left = Some(hops_left);
                let ends = hops_left <= 1 || is_dead_end(origin);
                step.expect(SHUFFLE, !ends);
                step.expect_to(origin, SAMPLE, ends && origin != step.host);
                if ends {
                    self.offered.extend(sample);
                }
            }
            ViewMessage::ShuffleReply(ref sample) => self.offered.extend(sample),
            _ => {}
        }
    }

    fn on_handled(&mut self, step: &mut PlumtreeStep<'_>) -> InvariantResult {
        let Some(views) = &step.node.views else { return Ok(()) };
        if step.sender.is_none() {
            self.hops_left = None;
        }
        if let Some(newcomer) = self.newcomer.take() {
            for peer in views.active() {
                step.expect_to(peer, FORWARD_JOIN, peer != newcomer);
            }
        }
        while let Some(host) = self.offered.pop() {
            let is_known =
                host == step.host || views.is_active(host) || views.passive.contains(&host);
            step.ensure(is_known || views.passive.len() >= views.passive_capacity(), || {
                format!("did not add {host} to its passive view")
            })?;
        }
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &PlumtreeStep<'_>,
        to: NodeId,
        message: &PlumtreeMessage,
    ) -> InvariantResult {
        let (Some(views), View(message)) = (&step.node.views, message) else { return Ok(()) };
        if let ViewMessage::Shuffle { origin, sample, .. } = message {
            step.ensure(sample.contains(origin), || format!("left {origin} out of its sample"))?;
            // The first host founds the overlay.
            let has_joined = self.was_accepted || step.world.members().first() == Some(&step.host);
            step.ensure(has_joined || step.sender.is_some(), || "gave up joining".to_owned())?;
        }
        match *message {
            ViewMessage::Join => {
                // An undisturbed host has never restarted.
                if self.contact.replace(to).is_none() && !step.world.was_disturbed(step.host) {
                    check_first_join(step, views, to)?;
                }
                step.ensure(!self.was_accepted || views.active.is_empty(), || {
                    "joins again although it is in the overlay".to_owned()
                })
            }
            ViewMessage::ForwardJoin { newcomer: origin, hops_left }
            | ViewMessage::Shuffle { origin, hops_left, .. } => {
                let goes_back = to == origin || Some(to) == step.sender;
                step.ensure(!goes_back, || format!("sent a walk back to {to}"))?;
                self.check_hop(step, views, hops_left)
            }
            _ => Ok(()),
        }
    }
}
