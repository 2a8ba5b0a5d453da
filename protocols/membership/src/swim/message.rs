//! Messages between members.

use std::fmt;

use seedbed_common::services::membership::MemberStatus;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::members::Claim;

/// A message with piggybacked membership updates.
#[derive(Clone, Serialize, Deserialize, seedbed_sim::Message)]
pub struct SwimMessage {
    /// The request or reply.
    #[message(flatten)]
    pub body: Body,
    /// The sender's incarnation.
    pub incarnation: u32,
    /// The sender's claim about the receiver. Present only if the receiver should refute the claim.
    pub about_you: Option<Claim>,
    /// The piggybacked updates.
    pub news: Vec<Update>,
}

/// The request or reply in a message.
#[derive(Clone, Serialize, Deserialize, seedbed_sim::Message)]
pub enum Body {
    /// Probes the receiver.
    Ping {
        /// The probe's sequence number, assigned by the member that started it.
        sequence: u32,
        /// For an indirect probe, the member that requested it.
        relay: Option<NodeId>,
    },
    /// Asks the receiver for an indirect probe.
    PingRequest {
        /// The member to ping.
        target: NodeId,
        /// The probe's sequence number.
        sequence: u32,
    },
    /// The reply to a ping, sent directly or forwarded by a helper.
    Ack {
        /// Copied from the ping.
        sequence: u32,
        /// Copied from the ping.
        relay: Option<NodeId>,
    },
    /// A helper reports that the target did not reply in time. The requester then knows that the
    /// helper is reachable (Lifeguard).
    Nack {
        /// The probe's sequence number.
        sequence: u32,
    },
    /// Carries only piggybacked updates.
    Gossip,
    /// The digest of the sender's member list.
    Digest(u64),
    /// A full state exchange.
    Compare {
        /// The sender's member list.
        table: Vec<Update>,
        /// Whether the receiver should reply with its own list.
        wants: bool,
    },
}

/// A claim about a member, with its origin.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The member that the claim is about.
    pub member: NodeId,
    /// The member's state and incarnation.
    pub claim: Claim,
    /// The origin of the claim. For a suspicion, this is the member whose probe failed.
    pub by: NodeId,
}

/// The format in traces: `Ping 33 in incarnation 2, n5 is dead in incarnation 1`.
impl fmt::Debug for SwimMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.body)?;
        if self.incarnation > 0 {
            write!(f, " in incarnation {}", self.incarnation)?;
        }
        if let Some(claim) = self.about_you {
            write!(f, ", you are {claim}")?;
        }
        self.news.iter().try_for_each(|update| write!(f, ", {update:?}"))
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, sequence, relay) = match self {
            Body::Ping { sequence, relay } => ("Ping", sequence, relay),
            Body::Ack { sequence, relay } => ("Ack", sequence, relay),
            Body::Nack { sequence } => ("Nack", sequence, &None),
            Body::PingRequest { target, sequence } => {
                return write!(f, "PingRequest {sequence} of {target}");
            }
            Body::Gossip => return f.write_str("Gossip"),
            Body::Digest(digest) => return write!(f, "Digest {digest:x}"),
            Body::Compare { table, .. } => return write!(f, "Compare {table:?}"),
        };
        write!(f, "{name} {sequence}")?;
        relay.map_or(Ok(()), |relay| write!(f, " for {relay}"))
    }
}

impl fmt::Debug for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.member, self.claim)?;
        // Print the origin only for a suspicion, because each new accuser confirms the suspicion.
        match self.claim.status == MemberStatus::Suspect {
            true => write!(f, " by {}", self.by),
            false => Ok(()),
        }
    }
}
