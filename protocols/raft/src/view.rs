//! Draws a server's state, like the logs in Figures 6 to 8 of the paper.

use seedbed_common::{Picture, Tile, words};
use serde::{Serialize, Serializer};

use crate::{Entry, Progress, Raft, Role};

impl Raft {
    /// `describe` adds an entry's content to its tile. Only the application can decode a command.
    pub fn draw(&self, picture: &mut Picture, describe: fn(Tile, &Entry) -> Tile) {
        picture.badge("term", Tile::new(self.term).color(self.term));
        picture.badge("voted for", Tile::new(words::or_none(self.voted_for)));
        if let Role::Candidate(candidate) = self.role() {
            let tally =
                format!("{} of {} votes", candidate.votes.len(), self.members().voters.len());
            picture.badge("election", Tile::new(tally).pending());
        }
        // The entry at the base stands for all that the snapshot has replaced.
        let indexes = self.log.base().max(1)..self.log.last_index() + 1;
        let slot_at = |index| {
            let term = self.log.term_at(index)?;
            Some((term, self.log.get(index), index <= self.commit))
        };
        let name = "log: term and command";
        let log = picture.row_of(name, indexes, slot_at, |(term, entry, is_committed)| {
            let tile = Tile::new(term).color(term).done_if(is_committed);
            match entry {
                Some(entry) => describe(tile, entry),
                None => tile.note("snapshot"),
            }
        });
        log.mark("commit index", self.commit + 1);
    }
}

/// People look for a follower by its name, as in `progress[n2]`, and not by its slot.
pub(crate) fn progress_by_host<S: Serializer>(all: &[Progress], to: S) -> Result<S::Ok, S::Error> {
    if !to.is_human_readable() {
        return all.serialize(to);
    }
    to.collect_map(all.iter().map(|progress| (progress.host, progress)))
}
