//! Draws the ballots of a host, with one column for each instance.

use seedbed_common::{Picture, Tile};

use crate::paxos::proposer::{Phase, Proposer};
use crate::paxos::{Ballot, Paxos};

pub(crate) fn draw(node: &Paxos, picture: &mut Picture) {
    let acceptors =
        || node.durable.iter().rev().map(|(instance, state)| (instance, &state.acceptor));
    let promises = acceptors().filter(|(_, acceptor)| acceptor.promised != Ballot::ZERO);
    let promises = promises.map(|(instance, acceptor)| (instance, acceptor.promised));
    picture.table_of("promised ballot", promises, Ballot::tile);

    let votes = acceptors().filter_map(|(instance, acceptor)| Some((instance, acceptor.accepted?)));
    picture.table_of("accepted ballot", votes, |(ballot, value)| {
        ballot.tile().note(format_args!("value {value}"))
    });

    picture.table_of("learned value", node.learned.iter().rev(), |value| Tile::new(value).done());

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
