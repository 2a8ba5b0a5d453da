//! Backoff for large messages.
//!
//! Heartbeats drive all retransmission. On a slow link, a large message takes longer than a
//! heartbeat interval. If each heartbeat caused another copy, the link's queue would grow without
//! bound. A host therefore sends the copies of a large message at growing intervals.

use std::mem::discriminant;

use seedbed_sim::{NodeId, codec};
use serde::Serialize;

use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::{MultiPaxosMessage, Slot};
use crate::multi_paxos::node::{Ctx, MultiPaxos};
use crate::paxos::Ballot;

/// The largest batch of commands, unless it has only one. Heartbeats wait behind a batch, so it
/// should take less than an election timeout. On 1 Mbit/s it takes 131 ms.
pub(crate) const BATCH_BYTES_MAX: u64 = 16 << 10;

/// A host may repeat this much data in each heartbeat interval, without backoff.
const SMALL_BYTES_MAX: u64 = 2 << 10;

/// The shortest and the longest wait for another copy, in heartbeat intervals.
const WAIT_MIN: u32 = 4;
const WAIT_MAX: u32 = 16;

/// The retransmission schedule of one message.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Backoff {
    /// The number of heartbeat intervals for which the message has waited.
    age: u32,
}

impl Backoff {
    /// Counts one heartbeat interval, and returns whether a copy of this size is due.
    pub(crate) fn tick(&mut self, bytes: u64) -> bool {
        if bytes <= SMALL_BYTES_MAX {
            return true;
        }
        self.age += 1;
        self.age >= WAIT_MIN && (self.age.is_power_of_two() || self.age.is_multiple_of(WAIT_MAX))
    }
}

/// A request whose reply may be large. Its sender repeats it about once in each heartbeat interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RepeatedRequest {
    CatchUp { applied: Slot },
    P1a { ballot: Ballot },
    Recover { boot: u32 },
}

/// A large reply that may still be in flight.
#[derive(Debug)]
pub(crate) struct LargeReply {
    to: NodeId,
    request: RepeatedRequest,
    backoff: Backoff,
}

impl<M: StateMachine> MultiPaxos<M> {
    /// Sends a reply, unless it is large and an earlier copy may still be in flight.
    pub(crate) fn reply_with_backoff(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        to: NodeId,
        request: RepeatedRequest,
        reply: MultiPaxosMessage<Op<M>>,
    ) {
        let bytes = codec::size_of(&reply);
        let is_same = |sent: &&mut LargeReply| sent.to == to && sent.request == request;
        if let Some(sent) = self.large_replies.iter_mut().find(is_same) {
            if !sent.backoff.tick(bytes) {
                return;
            }
        } else if bytes > SMALL_BYTES_MAX {
            let kind = discriminant(&request);
            self.large_replies.retain(|sent| sent.to != to || discriminant(&sent.request) != kind);
            self.large_replies.push(LargeReply { to, request, backoff: Backoff::default() });
        }
        ctx.send(to, reply);
    }
}
