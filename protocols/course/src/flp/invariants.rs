//! The invariants that only protocols with rounds have.

use std::fmt;

use seedbed_services_extra::consensus::{Decided, instance_violation};
use seedbed_sim::Observation::{Delivered, Sent};
use seedbed_sim::{Invariant, NodeId, Premise, VecMap, VecSet, Watch, ensure, invariant};

use crate::flp::RoundsMessage::{Proposal, Report};
use crate::flp::{Proposed, Rounds, Rules};

/// The first proposal of a value in a round.
struct FirstProposal {
    host: NodeId,
    value: u64,
}

/// Phase 1 must ensure this, because phase 2 counts proposals without comparing their values.
pub(crate) fn one_proposal_per_round<R: Rules>() -> Box<dyn Invariant<Rounds<R>>> {
    let mut first_proposals = VecMap::new();
    let about = "all hosts that propose a value in a round propose the same one";
    invariant::<Rounds<R>>("one-proposal-per-round", about, Watch::SENT, move |seen, _| {
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let &Proposal { instance, round, proposed: Proposed::Value(value) } = message else {
            return Ok(());
        };
        let first =
            first_proposals.entry((instance, round)).or_insert(FirstProposal { host: from, value });
        ensure(first.value == value, || {
            let text = format!(
                "{from} proposed {value} in round {round}, but {} proposed {}",
                first.host, first.value
            );
            instance_violation(instance, &[from, first.host], text)
        })
    })
    .given(Premise::Message("proposal"))
}

/// The senders of the messages in one round.
#[derive(Default)]
struct RoundSenders {
    /// By estimate.
    reports: VecMap<u64, VecSet<NodeId>>,
    /// The senders of any proposal, with or without a value.
    proposers: VecSet<NodeId>,
    /// By value.
    proposals: VecMap<u64, VecSet<NodeId>>,
}

/// Counts the messages that were sent before each step:
///
/// - a proposal of a value needs reports of it, in Ben-Or from a majority;
/// - a later round needs n - f proposals in the round before it;
/// - a decision needs f + 1 proposals of its value in one round.
pub(crate) fn phase_quorum<R: Rules>() -> Box<dyn Invariant<Rounds<R>>> {
    let mut instances: VecMap<u64, VecMap<u64, RoundSenders>> = VecMap::new();
    let about = "a host ends a phase only after enough hosts have sent their messages in it";
    let watches = Watch::SENT | Watch::DELIVERED;
    invariant::<Rounds<R>>("phase-quorum", about, watches, move |seen, world| {
        let (Sent { from: host, .. } | Delivered { host, .. }) = *seen else { return Ok(()) };
        let Some(node) = world.node(host) else { return Ok(()) };
        let hosts = world.members().len();
        let faults = node.params.faults_among(hosts);
        let require = |instance, sent: usize, needed: usize, action: fmt::Arguments<'_>| {
            ensure(sent >= needed, || {
                let text = format!("{host} {action} with {sent} of {needed} required supporters");
                instance_violation(instance, &[host], text)
            })
        };
        match *seen {
            Sent { message: &Report { instance, round, estimate }, .. } => {
                let rounds = instances.entry(instance).or_default();
                rounds.entry(round).or_default().reports.entry(estimate).or_default().insert(host);
                if round <= 1 {
                    return Ok(());
                }
                let sent = rounds.entry(round - 1).or_default().proposers.len();
                require(instance, sent, hosts - faults, format_args!("started round {round}"))
            }
            Sent { message: &Proposal { instance, round, proposed }, .. } => {
                let senders = instances.entry(instance).or_default().entry(round).or_default();
                senders.proposers.insert(host);
                let Proposed::Value(value) = proposed else { return Ok(()) };
                senders.proposals.entry(value).or_default().insert(host);
                let sent = senders.reports.entry(value).or_default().len();
                let needed = if R::PROPOSES_MAJORITY { hosts / 2 + 1 } else { 1 };
                require(instance, sent, needed, format_args!("proposed {value} in round {round}"))
            }
            Delivered { item: &Decided { instance, value }, .. } => {
                let rounds = instances.entry(instance).or_default().values();
                let counts = rounds.filter_map(|round| Some(round.proposals.get(&value)?.len()));
                let sent = counts.max().unwrap_or(0);
                require(instance, sent, faults + 1, format_args!("decided {value}"))
            }
            _ => Ok(()),
        }
    })
}
