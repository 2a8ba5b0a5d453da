//! The learner (section 2.3).
//!
//! Acceptors send their votes only to the ballot's proposer. That host is the paper's
//! *distinguished learner*: it counts the votes, and tells the other hosts.

use seedbed_common::planted;
use seedbed_services_extra::consensus::Decided;
use seedbed_sim::NodeId;

use crate::paxos::bugs::Bug;
use crate::paxos::node::{Ctx, Paxos, is_majority};
use crate::paxos::proposer::Phase;
use crate::paxos::{Ballot, PaxosMessage};

impl Paxos {
    /// An acceptor has voted. A value is chosen when a majority has voted for it in one ballot.
    pub(crate) fn on_accepted(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        instance: u64,
        ballot: Ballot,
        value: u64,
    ) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        // Votes from different ballots do not add up, even for the same value. A ballot between
        // them may have proposed another value, which a later proposer can still adopt.
        planted!(self, VotesOfAnyBallot => let ballot = proposer.ballot(ctx));
        if ballot != proposer.ballot(ctx) {
            return;
        }
        let Phase::Accepting { voters } = &mut proposer.phase else { return };
        // The network may duplicate a vote, so the learner counts acceptors instead of messages.
        planted!(self, CountsMessages => let from = NodeId::host(voters.len() as u32));
        voters.insert(from);
        if is_majority(ctx, voters.len()) {
            self.learn(ctx, instance, value);
            ctx.broadcast(PaxosMessage::Decided { instance, value });
        }
    }

    /// Records the chosen value, and answers the clients that wait for it.
    ///
    /// The value needs no write. The votes are on disk, so a new ballot can find it again.
    pub(crate) fn learn(&mut self, ctx: &mut Ctx<'_>, instance: u64, value: u64) {
        // A second, different value is delivered too, so that the invariants see it.
        let previous = self.learned.insert(instance, value);
        if previous != Some(value) {
            ctx.reached("decided");
            ctx.deliver(Decided { instance, value });
        }
        if let Some(proposer) = self.proposers.remove(&instance) {
            assert!(
                previous.is_none(),
                "a host has no proposer in an instance that it has learned"
            );
            ctx.cancel_timer(instance);
            for id in &proposer.clients {
                ctx.reply(*id, value);
            }
        }
    }
}
