//! Published bugs that `params.bug` plants, one at a time.

use std::time::Duration;

use seedbed_common::bugs;
use seedbed_services_extra::membership::MemberStatus::{Alive, Dead, Left, Suspect};
use seedbed_sim::NodeId;

use super::suspicion::{Suspicions, TimeoutBounds};
use super::{Claim, Swim, Update};

bugs! {
    NoRefutation = "no-refutation" breaks "membership-agrees" {
        about: "A member does not refute a claim that it is suspect or dead.",
        source: "SWIM, section 4.2, left out; f-rustrated/EastGuard#189",
    }
    AccusationsNotTold = "accusations-not-told" breaks "membership-agrees" {
        about: "A member is not told that it was declared dead. After a restart, the others \
             ignore it because its incarnation is too old.",
        source: "hashicorp/memberlist#311, #345",
    }
    DeathHeardOnce = "death-heard-once" breaks "evidence-kept" {
        about: "A dead member's death in a later incarnation is not recorded, so a stale alive \
             message revives the member.",
        source: "al8n/memberlist#197",
    }
    NoTombstones = "no-tombstones" breaks "no-resurrection" {
        about: "Dead members are forgotten immediately, so stale gossip brings them back.",
        source: "andydunstall/piko#314; quickwit-oss/chitchat#155, #161",
    }
    SuspicionOutlives = "suspicion-outlives" breaks "verdict-after-suspicion" {
        about: "The suspicion timer ignores incarnations. It declares a member dead even after \
             the member has refuted the suspicion or rejoined.",
        source: "daos-stack/daos#18635",
    }
    NoHelpWaitedFor = "no-help-waited-for" breaks "accusation-after-help" {
        about: "A member is suspected as soon as a ping times out, without indirect probes.",
        source: "daos-stack/daos#10435",
    }
    SuspicionRestarts = "suspicion-restarts" breaks "node-panicked" {
        about: "Each repeated report of a suspicion restarts the suspicion timer.",
        source: "a common mistake: resetting a running timer",
    }
    WordNotSpread = "word-not-spread" breaks "rolls-agree" {
        about: "Refutations are not gossiped, so only the member's direct contacts learn of them.",
        source: "apple/swift-distributed-actors#587",
    }
    AliveWinsTies = "alive-wins-ties" breaks "evidence-kept" {
        about: "Within one incarnation, alive overrides suspect and dead instead of the reverse.",
        source: "uber-node/ringpop-node#15; habitat-sh/habitat#5571",
    }
    LeaveRebroadcast = "leave-told-anew" breaks "measure" {
        about: "A member gossips a leave again each time it receives it, so the gossip never ends.",
        source: "hashicorp/serf#606",
    }
    LeaveAfterDeathIgnored = "leave-after-death-ignored" breaks "evidence-kept" {
        about: "A leave is ignored if the member has already been declared dead.",
        source: "hashicorp/consul#3706",
    }
    JoinKeepsLeft = "join-keeps-left" breaks "own-word" {
        about: "When a member rejoins, the others record its new incarnation but still mark it \
             as having left.",
        source: "hashicorp/serf#662, #663",
    }
    NoSelfDoubt = "no-self-doubt" breaks "false_deaths" {
        about: "With Lifeguard, a member does not extend its timeouts after failed probes.",
        source: "Lifeguard, section IV-A; apple/swift-distributed-actors#447",
    }
    OneWitness = "one-witness" breaks "verdict-after-suspicion" {
        about: "One failed probe declares a member dead, without a suspicion period.",
        source: "ex-actor/ex-actor#210",
    }
    GossipsOnce = "gossips-once" breaks "dissemination_ns" {
        about: "A member piggybacks each update only once, so the update misses most members.",
        source: "Das et al. 2002, section 4.1: the retransmissions, left out",
    }
}

/// For `death-heard-once`.
pub(super) fn is_second_death(known: Claim, claim: Claim) -> bool {
    known.status == Dead && claim.status == Dead
}

/// For `leave-after-death-ignored`.
pub(super) fn is_leave_of_dead(known: Claim, claim: Claim) -> bool {
    known.status == Dead && claim.status == Left
}

/// For `leave-told-anew`.
pub(super) fn is_same_leave(known: Claim, claim: Claim) -> bool {
    known == claim && claim.status == Left
}

/// For `alive-wins-ties`: whether an `alive` meets a suspicion of the same incarnation.
pub(super) fn is_tie(known: Claim, claim: Claim) -> bool {
    known.incarnation == claim.incarnation && known.status == Suspect && claim.status == Alive
}

/// For `word-not-spread`.
pub(super) fn is_listed_alive(node: &Swim, member: NodeId) -> bool {
    node.members.get(member).is_some_and(|claim| claim.status == Alive)
}

/// `join-keeps-left`: takes the new incarnation, but keeps the status of a member that has left.
pub(super) fn still_left(previous: Option<Claim>, claim: Claim) -> Claim {
    match previous {
        Some(previous) if previous.status == Left => claim.with_status(Left),
        _ => claim,
    }
}

/// `accusations-not-told`: a message says nothing about its receiver.
pub(super) fn without_member(mut updates: Vec<Update>, receiver: NodeId) -> Vec<Update> {
    updates.retain(|update| update.member != receiver);
    updates
}

/// `suspicion-restarts`: the suspicion keeps its accusers, but counts as if it had started now.
pub(super) fn restart(
    suspicions: &mut Suspicions,
    member: NodeId,
    now: Duration,
    bounds: TimeoutBounds,
) {
    let accusers = suspicions.accusers(member).to_vec();
    suspicions.remove(member);
    for accuser in accusers {
        suspicions.add_accuser(member, accuser, now, bounds);
    }
}
