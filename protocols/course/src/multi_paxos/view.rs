//! Draws a host's promise and its latest slots.

use seedbed_common::{Picture, Tile};
use serde::Serialize;

use crate::multi_paxos::{Command, MultiPaxos, StateMachine};
use crate::paxos::Vote;

/// The knowledge of a host about one slot.
#[derive(Serialize)]
enum SlotContent<'a, O> {
    Chosen(&'a Command<O>),
    InSnapshot,
    Accepted(&'a Vote<Command<O>>),
}

pub(crate) fn draw<M: StateMachine>(node: &MultiPaxos<M>, picture: &mut Picture) {
    picture.badge("promised", node.promised.tile());
    let applied = node.replica.applied;
    let last = node.votes.keys().next_back().max(node.decisions.keys().next_back());
    let content_of = |slot| match node.decisions.get(&slot) {
        Some(command) => Some(SlotContent::Chosen(command)),
        None if slot <= applied => Some(SlotContent::InSnapshot),
        None => node.votes.get(&slot).map(SlotContent::Accepted),
    };
    let slots = 1..last.unwrap_or(&applied) + 1;
    let row = picture.row_of("slots", slots, content_of, |content| match content {
        SlotContent::Chosen(command) => Tile::new("chosen").note(command).done(),
        SlotContent::InSnapshot => Tile::new("chosen").note("snapshot").done(),
        SlotContent::Accepted(vote) => vote.ballot.tile().note(&vote.value).pending(),
    });
    row.mark("applied", applied + 1);
}
