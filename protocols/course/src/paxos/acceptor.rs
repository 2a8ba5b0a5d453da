//! The acceptor: phases 1b and 2b (section 2.2).
//!
//! [`Acceptor`] has the two rules for one instance, which Paxos Commit and Cassandra use too. The
//! handlers below it add the disk and the replies. Multi-Paxos has its own acceptor, because its
//! one promise covers all instances.

use seedbed_common::planted;
use seedbed_sim::DiskResult;
use serde::{Deserialize, Serialize};

use crate::paxos::bugs::Bug;
use crate::paxos::message::PaxosMessage::{self, Accepted, Nack, Promise};
use crate::paxos::node::{Ctx, Paxos};
use crate::paxos::{Ballot, Vote};

/// The state of an acceptor in one instance. Sync it before every reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptor<V> {
    /// The acceptor refuses all lower ballots. Invariant: it never decreases.
    pub promised: Ballot,
    /// The ballot and value of the latest vote. Invariant: that ballot is at most `promised`.
    pub accepted: Option<(Ballot, V)>,
}

impl<V> Default for Acceptor<V> {
    fn default() -> Self {
        Acceptor { promised: Ballot::ZERO, accepted: None }
    }
}

impl<V> Acceptor<V> {
    /// Phase 1b. Returns whether the acceptor promises the ballot.
    pub fn prepare(&mut self, ballot: Ballot) -> bool {
        // An equal ballot is a repeated request. It gets the same promise again.
        if ballot < self.promised {
            return false;
        }
        self.promised = ballot;
        true
    }

    /// Phase 2b. Returns whether the acceptor votes for the value.
    pub fn accept(&mut self, ballot: Ballot, value: V) -> bool {
        // Rule P1a: an acceptor votes unless it has promised a higher ballot. It may vote for
        // several values over time, each in a higher ballot than the last.
        if ballot < self.promised {
            return false;
        }
        // The acceptor may have missed this ballot's `prepare`, so the vote is also a promise.
        // Otherwise a late `accept` of a lower ballot could overwrite a vote for a chosen value.
        self.promised = ballot;
        self.accepted = Some((ballot, value));
        true
    }
}

impl Paxos {
    /// Phase 1b: a proposer asks for a promise.
    pub(crate) fn on_prepare(
        &mut self,
        ctx: &mut Ctx<'_>,
        instance: u64,
        ballot: Ballot,
    ) -> DiskResult {
        let durable = self.durable.entry(instance).or_default();
        let promised = durable.acceptor.promised;
        if !durable.acceptor.prepare(ballot) {
            ctx.send(ballot.host, Nack { instance, promised });
            return Ok(());
        }
        if ballot > promised {
            durable.save(ctx, instance)?;
        }
        // The promise reports the last vote, because that value may be chosen. The report stays
        // true: the acceptor will never again vote in a ballot below this one.
        let last_vote = durable.acceptor.accepted.map(|(ballot, value)| Vote { ballot, value });
        self.reply_after_sync(ctx, ballot, Promise { instance, ballot, last_vote });
        Ok(())
    }

    /// Phase 2b: a proposer asks for a vote.
    pub(crate) fn on_accept(
        &mut self,
        ctx: &mut Ctx<'_>,
        instance: u64,
        ballot: Ballot,
        value: u64,
    ) -> DiskResult {
        let durable = self.durable.entry(instance).or_default();
        let before = durable.acceptor.clone();
        if !durable.acceptor.accept(ballot, value) {
            ctx.send(ballot.host, Nack { instance, promised: before.promised });
            return Ok(());
        }
        planted!(self, VoteWithoutPromise => durable.acceptor.promised = before.promised);
        // A duplicate of the request changes nothing, and needs no second record.
        if durable.acceptor != before {
            assert!(durable.acceptor.promised >= before.promised, "a vote never lowers a promise");
            durable.save(ctx, instance)?;
        }
        self.reply_after_sync(ctx, ballot, Accepted { instance, ballot, value });
        Ok(())
    }

    /// Section 2.5: an acceptor records its response before it sends it. The proposer relies on the
    /// promise or vote even if this host then crashes.
    fn reply_after_sync(&self, ctx: &mut Ctx<'_>, ballot: Ballot, reply: PaxosMessage) {
        planted!(self, ReplyBeforeSync => return ctx.send(ballot.host, reply));
        ctx.sync();
        ctx.send(ballot.host, reply);
    }
}
