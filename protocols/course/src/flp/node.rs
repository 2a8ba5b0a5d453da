//! The rounds that both protocols share. `rules.rs` has their differences.

use std::marker::PhantomData;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_services_extra::consensus::{self, Consensus, Propose};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::flp::bugs::Bug;
use crate::flp::inbox::{Inbox, Received};
use crate::flp::message::RoundsMessage::{self, Decided, Proposal, Report};
use crate::flp::{Params, Proposed, RoundView, Rules};

/// The file that holds the host's [`Record`]s.
const JOURNAL: &str = "rounds";

type Ctx<'a, R> = Context<'a, Rounds<R>>;

/// A host that reaches consensus in rounds, by the rules `R`.
#[derive(Clone, Debug, Serialize)]
pub struct Rounds<R: Rules> {
    #[serde(skip)]
    pub(crate) params: Params,
    pub(crate) instances: VecMap<u64, Instance>,
    #[serde(skip)]
    rules: PhantomData<R>,
}

/// A host's state in one instance of consensus.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Instance {
    pub(crate) durable: DurableState,
    /// The requests that wait for the decision.
    clients: VecSet<OpId>,
    reports: Inbox<u64>,
    proposals: Inbox<Proposed>,
}

/// The state that survives a crash. A restarted host must not contradict its own messages.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DurableState {
    /// The current round, from 1. It is 0 until the host has an estimate.
    pub(crate) round: u64,
    /// The value that the host reports in this round.
    estimate: u64,
    /// The host's proposal in this round. It is absent in phase 1, and present in phase 2.
    pub(crate) proposal: Option<Proposed>,
    pub(crate) decision: Option<u64>,
}

impl DurableState {
    pub(crate) fn has_started(&self) -> bool {
        self.round > 0
    }
}

/// A record in the journal. It replaces the earlier records of its instance.
#[derive(Serialize, Deserialize)]
struct Record {
    instance: u64,
    state: DurableState,
}

/// The event that lets a host check whether its phase can end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trigger {
    Message,
    Timeout,
}

impl<R: Rules> Node for Rounds<R> {
    type Service = Consensus;
    type Message = RoundsMessage;
    /// The instance whose phase has taken too long.
    type Timer = u64;
    type Params = Params;

    fn boot(ctx: &mut Ctx<'_, R>, params: &Params) -> Self {
        let mut node =
            Rounds { params: params.clone(), instances: VecMap::new(), rules: PhantomData };
        if node.load(ctx).is_err() {
            ctx.crash();
        }
        node
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, R>, id: OpId, Propose { instance, value }: Propose) {
        let state = self.instances.entry(instance).or_default();
        if let Some(decision) = state.durable.decision {
            ctx.reply(id, decision);
            return;
        }
        state.clients.insert(id);
        // The client's value is the first estimate. A host that already has one keeps it.
        if !state.durable.has_started() && self.start_round(ctx, instance, 1, value).is_err() {
            ctx.crash();
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, R>, from: NodeId, message: RoundsMessage) {
        let result = match message {
            Report { instance, round, estimate } => {
                self.on_report(ctx, instance, round, Received { from, content: estimate })
            }
            Proposal { instance, round, proposed } => {
                self.on_proposal(ctx, instance, round, Received { from, content: proposed })
            }
            Decided { instance, value } => self.decide(ctx, instance, value),
        };
        // A handler stops at a failed write, so it never sends a message that a restart forgets.
        if result.is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, R>, instance: u64) {
        if self.on_timeout(ctx, instance).is_err() {
            ctx.crash();
        }
    }

    fn describe_timer(instance: u64) -> String {
        format!("phase timeout in instance {instance}")
    }

    fn try_clone(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl<R: Rules> Rounds<R> {
    /// Phase 1 begins: the host reports its estimate to all hosts (Ben-Or, section 3, step 1).
    fn start_round(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        round: u64,
        estimate: u64,
    ) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        assert!(round >= state.durable.round, "a host never returns to an earlier round");
        assert!(state.durable.decision.is_none(), "a host that has decided starts no round");
        state.durable = DurableState { round, estimate, proposal: None, decision: None };
        state.reports.discard_before(round);
        state.proposals.discard_before(round);
        if round > 1 {
            ctx.reached("round-repeated");
        }
        self.save(ctx, instance)?;
        self.send_to_all(ctx, instance, Report { instance, round, estimate });
        Ok(())
    }

    fn on_report(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        round: u64,
        report: Received<u64>,
    ) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        if let Some(value) = state.durable.decision {
            self.send_decision(ctx, report.from, instance, value);
            return Ok(());
        }
        if round < state.durable.round {
            return Ok(());
        }
        state.reports.add(round, report, ctx.me());
        // The others may need this host for their quorum, even if no client has asked it. It joins
        // with the first estimate that it hears.
        if !state.durable.has_started() {
            self.start_round(ctx, instance, round, report.content)?;
        }
        self.try_end_phase(ctx, instance, Trigger::Message)?;
        Ok(())
    }

    fn on_proposal(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        round: u64,
        proposal: Received<Proposed>,
    ) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        if let Some(value) = state.durable.decision {
            self.send_decision(ctx, proposal.from, instance, value);
            return Ok(());
        }
        // A proposal counts only in its own round. Other rounds may propose other values.
        planted!(self, OtherRoundsCounted => let round = state.durable.round);
        if round < state.durable.round {
            return Ok(());
        }
        state.proposals.add(round, proposal, ctx.me());
        self.try_end_phase(ctx, instance, Trigger::Message)?;
        Ok(())
    }

    /// Ends the current phase if its messages suffice. Returns whether it did.
    ///
    /// The next phase may have its messages already. The host checks that when its own message of
    /// that phase arrives.
    fn try_end_phase(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        trigger: Trigger,
    ) -> DiskResult<bool> {
        let durable = self.instances.entry(instance).or_default().durable;
        if !durable.has_started() {
            return Ok(false);
        }
        match durable.proposal {
            None => self.try_end_phase_1(ctx, instance, trigger),
            Some(_) => self.try_end_phase_2(ctx, instance),
        }
    }

    /// The protocol's rules turn the reports into a proposal, which the host sends to all hosts
    /// (Ben-Or, section 3, step 2).
    fn try_end_phase_1(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        trigger: Trigger,
    ) -> DiskResult<bool> {
        let state = self.instances.entry(instance).or_default();
        let round = state.durable.round;
        let view = RoundView {
            round,
            members: ctx.members(),
            reports: state.reports.of_round(round),
            has_timed_out: trigger == Trigger::Timeout,
            params: &self.params,
        };
        let Some(proposed) = R::proposal(&view) else { return Ok(false) };

        assert!(state.durable.proposal.is_none(), "a host proposes once in each round");
        state.durable.proposal = Some(proposed);
        self.save(ctx, instance)?;
        self.send_to_all(ctx, instance, Proposal { instance, round, proposed });
        Ok(true)
    }

    /// With n - f proposals, the host decides or starts the next round (Ben-Or, section 3,
    /// step 3, with its three cases).
    fn try_end_phase_2(&mut self, ctx: &mut Ctx<'_, R>, instance: u64) -> DiskResult<bool> {
        let hosts = ctx.members().len();
        let state = &self.instances[&instance];
        let DurableState { round, estimate, .. } = state.durable;
        // The host cannot wait for more than n - f proposals, because f hosts may have crashed.
        let quorum = self.params.quorum(hosts);
        let Some(proposals) = state.proposals.of_round(round).get(..quorum) else {
            return Ok(false);
        };
        // All values that hosts propose in one round are equal, so it is enough to count them.
        let values = || proposals.iter().filter_map(|proposal| proposal.content.value());
        let needed = self.params.faults_among(hosts) + 1;
        planted!(self, DecidesWithF => let needed = needed - 1);

        match values().next() {
            // 1. At least f + 1 hosts have proposed the value. Each other host misses at most f
            //    proposals, so it sees one of these, and leaves the round with this value. No other
            //    value can be proposed again, so the host decides.
            Some(value) if values().count() >= needed => {
                ctx.note(|| format!("decides {value} in round {round} of instance {instance}"));
                self.decide(ctx, instance, value)?;
                planted!(self, SilentAfterDeciding => return Ok(true));
                ctx.broadcast(Decided { instance, value });
            }
            // 2. Fewer hosts have proposed the value. Another host may have seen f + 1 of them and
            //    decided, so this host must adopt the value.
            Some(value) => {
                planted!(self, ProposalNotAdopted => let value = estimate);
                self.start_round(ctx, instance, round + 1, value)?;
            }
            // 3. No proposal has a value, so at most f hosts proposed one, and no host decides in
            //    this round. The protocol's rules select the next estimate.
            None => {
                let next = R::next_estimate(estimate, state.reports.of_round(round), ctx.rng());
                self.start_round(ctx, instance, round + 1, next)?;
            }
        }
        Ok(true)
    }

    /// The host has waited for a whole timeout in one phase.
    fn on_timeout(&mut self, ctx: &mut Ctx<'_, R>, instance: u64) -> DiskResult {
        // With a rotating coordinator, the timeout itself ends phase 1.
        if self.try_end_phase(ctx, instance, Trigger::Timeout)? {
            return Ok(());
        }
        let state = &self.instances[&instance];
        let DurableState { round, estimate, proposal, .. } = state.durable;

        // The papers assume that no message is lost. Here the missing messages may never come,
        // because their senders have moved on. The host then skips to the latest round that it has
        // heard of. It must take an estimate from that round: its own could contradict a decision
        // in a skipped round.
        if let Some(later_round) = state.reports.latest_round()
            && later_round > round
        {
            let later_estimate = state.reports.of_round(later_round)[0].content;
            ctx.reached("rounds-skipped");
            return self.start_round(ctx, instance, later_round, later_estimate);
        }

        // No host is known to be ahead. The others may be waiting for this host's lost messages.
        self.send_to_all(ctx, instance, Report { instance, round, estimate });
        if let Some(proposed) = proposal {
            self.send_to_all(ctx, instance, Proposal { instance, round, proposed });
        }
        Ok(())
    }

    /// Records the decision, and answers the clients that wait for it.
    fn decide(&mut self, ctx: &mut Ctx<'_, R>, instance: u64, value: u64) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        // A second, different decision is delivered too, so that the invariants see it.
        if state.durable.decision == Some(value) {
            return Ok(());
        }
        state.durable.decision = Some(value);
        ctx.reached("decided");
        ctx.deliver(consensus::Decided { instance, value });
        ctx.cancel_timer(instance);
        for id in &state.clients {
            ctx.reply(*id, value);
        }
        *state = Instance { durable: state.durable, ..Instance::default() };
        // The record needs no sync. If a crash loses it, the host returns to its last round, and
        // reaches the same decision again.
        self.save(ctx, instance)
    }

    /// A host that has decided takes part in no further round, so the others may lack a quorum. It
    /// therefore answers each of their messages with the decision.
    fn send_decision(&self, ctx: &mut Ctx<'_, R>, to: NodeId, instance: u64, value: u64) {
        planted!(self, SilentAfterDeciding => return);
        ctx.send(to, Decided { instance, value });
    }

    /// Sends a report or proposal to all hosts including this one, and restarts the phase's timer.
    fn send_to_all(&self, ctx: &mut Ctx<'_, R>, instance: u64, message: RoundsMessage) {
        // The state is on disk first. After a restart, the host could otherwise send a different
        // report or proposal in the same round.
        ctx.sync();
        ctx.broadcast(message);
        ctx.send(ctx.me(), message);
        ctx.set_timer(instance, self.params.timeout.duration());
    }

    /// Appends the instance's durable state to the journal, without a sync.
    fn save(&self, ctx: &mut Ctx<'_, R>, instance: u64) -> DiskResult {
        let state = self.instances[&instance].durable;
        journal::append(&mut ctx.disk(), JOURNAL, &Record { instance, state })
    }

    fn load(&mut self, ctx: &mut Ctx<'_, R>) -> DiskResult {
        for Record { instance, state } in journal::open(&mut ctx.disk(), JOURNAL)? {
            self.instances.insert(instance, Instance { durable: state, ..Instance::default() });
        }
        // The received messages are lost. An undecided instance continues at its timeout.
        for (&instance, state) in &self.instances {
            if state.durable.decision.is_none() {
                ctx.set_timer(instance, self.params.timeout.duration());
            }
        }
        Ok(())
    }
}
