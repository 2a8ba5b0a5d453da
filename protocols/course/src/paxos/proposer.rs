//! The proposer: phases 1a and 2a (section 2.2), and the back-off between ballots (section 2.4).

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::paxos::bugs::{self, Bug};
use crate::paxos::message::PaxosMessage::{self, Accept, Prepare};
use crate::paxos::node::{Ctx, Paxos, is_majority};
use crate::paxos::{Ballot, Params, Vote};

/// The limit of the back-off doubles at most this many times.
const BACKOFF_DOUBLINGS_MAX: u32 = 5;

/// The proposer of one instance. A crash loses it, and its clients then ask again.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Proposer {
    /// The value of the first client. The proposer may have to propose another one.
    own_value: u64,
    /// The requests that wait for the chosen value.
    pub(crate) clients: VecSet<OpId>,
    /// The round of the current ballot. After a `nack` it is the rival's round, which the next
    /// ballot must exceed.
    round: u64,
    /// The number of ballots that this proposer has started.
    attempts: u32,
    pub(crate) phase: Phase,
}

/// The progress of the proposer's current ballot.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Phase {
    /// The proposer has no ballot. It starts one when its timer fires.
    #[default]
    Waiting,
    /// Phase 1: the proposer collects promises, each with the acceptor's last vote.
    Preparing { promises: VecMap<NodeId, Option<Vote<u64>>> },
    /// Phase 2: the proposer collects votes.
    Accepting { voters: VecSet<NodeId> },
}

impl Paxos {
    /// A client proposes a value. The reply is the chosen value, which may be another one.
    pub(crate) fn on_propose(
        &mut self,
        ctx: &mut Ctx<'_>,
        id: OpId,
        instance: u64,
        value: u64,
    ) -> DiskResult {
        if let Some(chosen) = self.learned.get(&instance) {
            ctx.reply(id, *chosen);
            return Ok(());
        }
        // Later clients wait for the first client's proposer, so a host never competes with itself.
        if let Some(proposer) = self.proposers.get_mut(&instance) {
            proposer.clients.insert(id);
            return Ok(());
        }
        // A value may be chosen without this host's knowledge. The ballot then finds that value
        // (section 2.3).
        let mut proposer = Proposer { own_value: value, ..Proposer::default() };
        proposer.clients.insert(id);
        self.proposers.insert(instance, proposer);
        self.start_ballot(ctx, instance)
    }

    /// Phase 1a: chooses a new ballot, and asks all acceptors for a promise.
    pub(crate) fn start_ballot(&mut self, ctx: &mut Ctx<'_>, instance: u64) -> DiskResult {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return Ok(()) };
        let durable = self.durable.entry(instance).or_default();

        // Section 2.5: the round exceeds all that this host has used, also before a restart.
        // A ballot that is used twice could propose two values.
        planted!(self, BallotReused => durable.round = 0);
        durable.round = durable.round.max(proposer.round) + 1;
        proposer.round = durable.round;
        proposer.phase = Phase::Preparing { promises: VecMap::new() };
        proposer.attempts += 1;
        durable.save(ctx, instance)?;
        ctx.sync();
        send_to_acceptors(ctx, Prepare { instance, ballot: proposer.ballot(ctx) });

        // The proposer never repeats a lost message. It starts another ballot instead.
        let wait = self.params.timeout.duration() + proposer.backoff(ctx, &self.params);
        ctx.set_timer(instance, wait);
        Ok(())
    }

    /// Phase 2a: an acceptor has promised. With a majority, the proposer selects its value.
    pub(crate) fn on_promise(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        instance: u64,
        ballot: Ballot,
        last_vote: Option<Vote<u64>>,
    ) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        // A promise for an earlier ballot is out of date: its acceptor may have voted since then.
        planted!(self, StalePromises => let ballot = proposer.ballot(ctx));
        if ballot != proposer.ballot(ctx) {
            return;
        }
        // A promise that arrives in phase 2 changes nothing. A ballot proposes only one value.
        let Phase::Preparing { promises } = &mut proposer.phase else { return };
        promises.insert(from, last_vote);
        if !is_majority(ctx, promises.len()) {
            return;
        }

        // Section 2.2, rule P2c. This rule makes Paxos safe: the proposer must take the value of
        // the highest ballot among the reported votes.
        //
        // Suppose that an earlier ballot has chosen a value. Its majority shares an acceptor with
        // this one, so some promise reports a vote from that ballot or from a later one. All later
        // ballots followed this rule too, so the highest vote has the chosen value.
        let highest = promises.values().flatten().max_by_key(|vote| vote.ballot);
        planted!(self, FirstReportedValue => let highest = promises.values().flatten().next());
        let value = match highest {
            Some(vote) => vote.value,
            // This majority has not voted in a lower ballot, and has promised that it never will.
            // No lower ballot can choose a value, so any value is safe.
            None => proposer.own_value,
        };
        planted!(self, EmptyVoteAsZero if highest.is_none() => let value = 0);

        // The adopted value may have only one vote so far. The clients must wait for phase 2.
        if value != proposer.own_value {
            ctx.reached("value-adopted");
            ctx.note(|| format!("adopts value {value} in instance {instance}"));
            planted!(self, ReplyAfterPhaseOne => bugs::reply_early(ctx, &proposer.clients, value));
        }
        assert_eq!(
            ballot.round, self.durable[&instance].round,
            "a proposer enters phase 2 only in the latest round that it has saved"
        );
        proposer.phase = Phase::Accepting { voters: VecSet::new() };
        send_to_acceptors(ctx, Accept { instance, ballot, value });
    }

    /// An acceptor has promised a higher ballot, so the proposer abandons its own. This only saves
    /// the wait for the timeout. Safety does not depend on it (end of section 2.2).
    pub(crate) fn on_nack(&mut self, ctx: &mut Ctx<'_>, instance: u64, promised: Ballot) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        let is_already_waiting = matches!(proposer.phase, Phase::Waiting);
        let is_about_earlier_ballot = promised <= proposer.ballot(ctx);
        if is_already_waiting || is_about_earlier_ballot {
            return;
        }
        assert!(promised.round >= proposer.round, "a proposer's round never decreases");
        ctx.reached("preempted");
        proposer.round = promised.round;
        proposer.phase = Phase::Waiting;
        let wait = proposer.backoff(ctx, &self.params);
        ctx.set_timer(instance, wait);
    }
}

impl Proposer {
    pub(crate) fn ballot(&self, ctx: &Ctx<'_>) -> Ballot {
        Ballot { round: self.round, host: ctx.me() }
    }

    /// Section 2.4: two proposers can preempt each other forever, if each completes phase 1 before
    /// the other's `accept` arrives. A random wait eventually lets one of them finish. Its limit
    /// grows, because the proposer does not know how long a ballot takes.
    fn backoff(&self, ctx: &mut Ctx<'_>, params: &Params) -> Duration {
        planted!(in params.bug, NoBackoff => return Duration::ZERO);
        let doublings = (self.attempts - 1).min(BACKOFF_DOUBLINGS_MAX);
        let limit = params.backoff.duration() * 2_u32.pow(doublings);
        ctx.rng().duration(Duration::ZERO, limit)
    }
}

/// Every host is an acceptor, including this one.
fn send_to_acceptors(ctx: &mut Ctx<'_>, message: PaxosMessage) {
    ctx.broadcast(message);
    ctx.send(ctx.me(), message);
}
