//! SWIM: group membership and failure detection.
//!
//! Das, Gupta, Motivala, "SWIM: scalable weakly-consistent infection-style process group membership
//! protocol", DSN 2002; and Dadgar, Phillips, Currey, "Lifeguard: SWIM-ing with situational
//! awareness", 2017.
//!
//! Every member keeps a list of all members. All-to-all heartbeats cause quadratic traffic; in
//! SWIM, the load per member does not depend on the group size.
//!
//! # Probes
//!
//! In each *period*, a member pings one peer, in round-robin order. If the ping times out, it asks
//! a few *helpers* to probe indirectly, because only the direct link may be faulty. If no ack
//! arrives by the end of the period, the target is *suspected* (sections 3.1 and 4.3).
//!
//! # Suspicion
//!
//! A suspect remains a member, but is declared dead unless it refutes the suspicion in time. To
//! refute, it raises its *incarnation* number, which no other member may do. A claim with a higher
//! incarnation overrides one with a lower incarnation. Within one incarnation, the worse state
//! wins. Members therefore converge regardless of message order (section 4.2).
//!
//! # Dissemination
//!
//! Updates are piggybacked on pings and acks, so they need no extra messages. Each message carries
//! the few updates that were sent least often. A member sends each update O(log n) times (section
//! 4.1).
//!
//! # Lifeguard
//!
//! Most false positives come from a member that is itself too slow to process acks. [`Lifeguard`]
//! has a switch for each of three remedies:
//!
//! - A member that misses acks extends its own timeouts.
//! - A suspicion with few confirmations lasts longer.
//! - Messages to a suspect tell it about the suspicion.
//!
//! # Where to read
//!
//! `probe.rs` detects failures, `claims.rs` decides what a member believes, and `dissemination.rs`
//! spreads it. `node.rs` has the state, and the code for joining and leaving.
//!
//! # How this differs from the papers
//!
//! - If a sender lists the receiver as dead, its message says so, and the receiver can refute the
//!   claim. Members also periodically contact a configured host that is not a live member.
//!   Together, these rules merge a group after a partition.
//! - As in memberlist, pairs of members periodically compare their lists to recover lost updates.
//!   They send the full lists only if the digests differ. A death in the peer's list only starts a
//!   suspicion.
//! - A member keeps a tombstone for a while after a peer dies or leaves. Stale updates therefore
//!   cannot revive that peer.
//! - Each message carries its sender's incarnation.
//! - A leaving member notifies peers directly. It sends as many copies as for any other update.
//!
//! # Not implemented
//!
//! - Fallback probes over a reliable channel, as in memberlist.
//! - Persistence. A restarted member rejoins.

mod bugs;
mod claims;
mod dissemination;
mod invariants;
mod measures;
mod members;
mod message;
mod node;
mod params;
mod presets;
mod probe;
mod suspicion;
mod tombstones;
mod updates;

use std::time::Duration;

use seedbed_common::generate::{Declaration, between, json};
use seedbed_common::parts::logarithm;
use seedbed_common::{
    BeyondTolerance, ClockTolerance, Contract, Guarantee, Properties, PropertySet, ProtocolInfo,
    default_contract,
};
use seedbed_common::{OptionsError, Picture, Protocol, Tolerance};
use seedbed_services::final_read_time;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::Milestone;

pub use bugs::Bug;
pub use members::Claim;
pub use message::{Body, SwimMessage, Update};
pub use node::{Swim, SwimTimer};
pub use params::{Gossip, Lifeguard, SuspicionTimeout, SwimParams};

use crate::membership::{declared_dead, membership_agrees};

impl Protocol for Swim {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: SwimParams::schema,
        presets: presets::all,
        bugs: bugs::BUGS,
        ..ProtocolInfo::new("swim", "group membership with probes and gossip (SWIM with Lifeguard)")
    };

    fn properties(params: &SwimParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(params),
            milestones: milestones(),
            measures: vec![Box::new(measures::FailedProbes::default())],
            ..Properties::default()
        }
    }

    fn contract(params: &SwimParams, hosts: usize) -> Contract {
        let completion_time = |hosts: usize| params.period.duration() * 5 + final_read_time(hosts);
        let largest = crate::membership::GENERATED_HOSTS_MAX;
        let recovery_time = convergence_time(params, largest) + completion_time(largest);
        Contract {
            // State is in memory. A restarted member rejoins.
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            guarantees: Guarantee::all(["rolls-agree"]),
            waivers: crate::membership::waivers(params.period, params.forget_after, recovery_time),
            beyond_tolerance: BeyondTolerance {
                // A period that ends before its ping times out leaves no time for indirect probes.
                clocks: PropertySet::AllBut(vec!["accusation-after-help"]),
                ..BeyondTolerance::default()
            },
            convergence_time: convergence_time(params, hosts),
            completion_time: completion_time(hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &SwimParams) -> Result<(), OptionsError> {
        if params.ping_timeout >= params.period {
            let message = format!(
                "must be less than `period` ({}) to leave time for indirect probes",
                params.period
            );
            return Err(OptionsError::new("ping_timeout", message));
        }
        Ok(())
    }

    fn generated_fields(params: &SwimParams) -> Declaration {
        let mut fields = crate::membership::generated_fields::<Self>(params);
        // With `null`, the sides of a partition never merge, or a lost update stays lost.
        let period = between("1s", "30s");
        fields = fields.params(json!({ "reconnect": period, "compare": period }));
        // Without suspicions, each lost probe kills a member, even at the final reads.
        if params.suspicion.is_none() {
            fields = fields.network(json!({ "loss": "0%" }));
        }
        fields
    }

    fn view(&self, picture: &mut Picture) {
        let tiles = self
            .members
            .claims()
            .map(|(member, claim)| (member, claim.status.tile().note(claim.incarnation)));
        picture.table("members: status and incarnation", tiles);
    }
}

fn milestones() -> Vec<Milestone<Swim>> {
    let about = "the host lists a member as dead";
    let death_noticed = Milestone::each_host("death-noticed", about, |_, _, node: &Swim| {
        node.members.claims().any(|(_, claim)| claim.status == MemberStatus::Dead)
    });
    vec![death_noticed, membership_agrees(), declared_dead()]
}

/// The time to resolve all suspicions, reconnect, and spread the resulting updates.
fn convergence_time(params: &SwimParams, hosts: usize) -> Duration {
    let period = params.period.duration();
    let suspicion = params.shortest_suspicion(hosts) * params.suspicion_factor();
    let reconnect = params.reconnect.map_or(Duration::ZERO, |every| every.duration());
    let rounds = logarithm::rounds(hosts) as u32;
    suspicion + reconnect * rounds + period * rounds * 4
}
