//! Messages between members.

use std::fmt;

use seedbed_common::words;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::members::Claim;

/// The sequence number of a ping that only reconnects. Probes count from 1.
pub(super) const NOT_A_PROBE: u32 = 0;

/// A message with piggybacked membership updates.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub struct SwimMessage {
    /// The request or reply.
    #[message(flatten)]
    pub body: Body,
    /// The sender's incarnation.
    pub incarnation: u32,
    /// The sender's claim about the receiver. Present only if the receiver should refute the claim.
    pub about_receiver: Option<Claim>,
    /// The piggybacked updates.
    pub updates: Vec<Update>,
}

/// The request or reply in a message.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub enum Body {
    /// Probes the receiver.
    Ping {
        /// The probe's sequence number, assigned by the member that started it.
        sequence: u32,
        /// For an indirect probe, the member that requested it.
        requester: Option<NodeId>,
    },
    /// Asks the receiver for an indirect probe.
    PingRequest {
        /// The member to ping.
        target: NodeId,
        /// The probe's sequence number.
        sequence: u32,
    },
    /// The reply to a ping, sent directly or forwarded by a helper.
    #[message(accepts = true)]
    Ack {
        /// Copied from the ping.
        sequence: u32,
        /// Copied from the ping.
        requester: Option<NodeId>,
    },
    /// A helper reports that the target did not reply in time. The requester then knows that the
    /// helper is reachable (Lifeguard).
    #[message(accepts = false)]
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
        members: Vec<Update>,
        /// Whether the receiver should reply with its own list.
        wants_reply: bool,
    },
}

/// A claim about a member, with its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The member that the claim is about.
    pub member: NodeId,
    /// The member's state and incarnation.
    pub claim: Claim,
    /// The origin of the claim. For a suspicion, this is the member whose probe failed.
    pub origin: NodeId,
}

/// For example `probe 33, sender in incarnation 2, n5 is dead in incarnation 1`.
impl fmt::Display for SwimMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut items = Vec::new();
        if !matches!(self.body, Body::Gossip) {
            items.push(self.body.to_string());
        }
        if self.incarnation > 0 {
            items.push(format!("sender in incarnation {}", self.incarnation));
        }
        if let Some(claim) = self.about_receiver {
            items.push(format!("receiver is {claim}"));
        }
        items.extend(self.updates.iter().map(Update::to_string));
        f.write_str(&items.join(", "))
    }
}

impl fmt::Display for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Body::Ping { sequence: NOT_A_PROBE, .. } | Body::Ack { sequence: NOT_A_PROBE, .. } => {
                f.write_str("reconnect")
            }
            Body::Ping { sequence, requester } | Body::Ack { sequence, requester } => {
                match requester {
                    Some(requester) => write!(f, "probe {sequence} for {requester}"),
                    None => write!(f, "probe {sequence}"),
                }
            }
            Body::PingRequest { target, sequence } => write!(f, "probe {sequence} of {target}"),
            Body::Nack { sequence } => write!(f, "probe {sequence}"),
            Body::Gossip => Ok(()),
            // The low bits are enough for a reader to tell two digests apart.
            Body::Digest(digest) => write!(f, "{:04x}", *digest as u16),
            Body::Compare { members, .. } => write!(f, "list {}", words::bracketed(members)),
        }
    }
}

impl fmt::Display for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.member, self.claim)?;
        // The origin matters only for a suspicion, where each new accuser is a confirmation.
        if self.claim.status == MemberStatus::Suspect {
            write!(f, " by {}", self.origin)?;
        }
        Ok(())
    }
}
