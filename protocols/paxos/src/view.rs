//! Draws the ballots of a host, with one column for each instance.

use seedbed_common::{Picture, Tile};

use crate::proposer::{Phase, Proposer};
use crate::{Ballot, Paxos};

pub(crate) fn draw(node: &Paxos, picture: &mut Picture) {
    let acceptors =
        || node.durable.iter().rev().map(|(instance, state)| (instance, &state.acceptor));
    let promises = acceptors().filter(|(_, acceptor)| acceptor.promised != Ballot::ZERO);
    let promises = promises.map(|(instance, acceptor)| (instance, acceptor.promised.tile()));
    picture.table("promised ballot", promises);

    let votes = acceptors().filter_map(|(instance, acceptor)| {
        let (ballot, value) = acceptor.accepted?;
        Some((instance, ballot.tile().note(format_args!("value {value}"))))
    });
    picture.table("accepted ballot", votes);

    let learned = node.learned.iter().rev();
    picture.table(
        "learned value",
        learned.map(|(instance, value)| (instance, Tile::new(value).done())),
    );

    let proposers = node.proposers.iter().rev();
    picture.table("proposer", proposers.map(|(instance, proposer)| (instance, phase_of(proposer))));
}

fn phase_of(proposer: &Proposer) -> Tile {
    match &proposer.phase {
        Phase::Waiting => Tile::new("waiting"),
        Phase::Preparing { promises } => {
            Tile::new("phase 1").note(format_args!("{} promised", promises.len())).pending()
        }
        Phase::Accepting { voters } => {
            Tile::new("phase 2").note(format_args!("{} accepted", voters.len())).pending()
        }
    }
}

impl Ballot {
    /// The ballot in a picture. Its colour is that of its proposer.
    pub fn tile(self) -> Tile {
        Tile::new(self).color(self.host.index() as u64)
    }
}
