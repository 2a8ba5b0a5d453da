//! Leases, which let the leader answer a read without a slot (Paxos Made Live, section 5.2).
//!
//! A follower that answers a heartbeat ignores all other leaders and scouts for the shortest
//! election timeout (see `follows_another_leader` in `acceptor.rs`). That time is the *lease*. No
//! other host can choose a write while a majority has granted one. Leases need `"reads": "lease"`.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::NodeId;

use crate::multi_paxos::ReadPath;
use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::machine::StateMachine;
use crate::multi_paxos::node::{Ctx, MultiPaxos};

/// The leader's lease is shorter by 1/500, because two clocks may each drift by 500 ppm.
const DRIFT_DIVISOR: u32 = 500;

impl<M: StateMachine> MultiPaxos<M> {
    /// The time that the leader puts in a heartbeat. Without leases it does not read its clock,
    /// because each clock value would be a distinct state in a search of the state space.
    pub(crate) fn lease_start(&self, ctx: &Ctx<'_, M>) -> Duration {
        match self.params.reads {
            ReadPath::Lease => ctx.monotonic_clock(),
            ReadPath::Log => Duration::ZERO,
        }
    }

    /// The end of the lease that this follower grants, on the leader's clock.
    ///
    /// The leader counts from when it `sent` the heartbeat, and the follower counts from its
    /// arrival. The lease therefore ends at the leader first, however long the messages take.
    pub(crate) fn lease_end(&self, sent: Duration) -> Duration {
        let lease = self.params.shortest_timeout();
        sent + lease - lease / DRIFT_DIVISOR
    }

    /// Starts the election timer of a host that has just booted. With leases, a restarted host
    /// first waits until any lease that it granted before the crash has ended.
    pub(crate) fn wait_after_boot(&mut self, ctx: &mut Ctx<'_, M>) {
        planted!(self, LeaseForgotten => return self.await_leader(ctx));
        // Leases are not on disk. A restarted host may have granted one, and does not know to whom.
        // It names itself as its leader, so that it ignores all others for the length of a lease.
        let has_restarted = ctx.incarnation() > 1;
        if self.params.reads == ReadPath::Lease && has_restarted {
            self.follow(ctx, ctx.me());
        } else {
            self.await_leader(ctx);
        }
    }

    /// Whether this host's state includes every write that any host has acknowledged.
    pub(crate) fn may_read_locally(&self, me: NodeId, now: Duration) -> bool {
        let Some(leadership) = &self.leadership else { return false };
        if self.params.reads != ReadPath::Lease || !leadership.is_elected {
            return false;
        }
        planted!(self, LeaseNeedsAllGrants if leadership.leases.len() + 1 < self.replica.hosts.len()
            => return false);
        let holds_lease = self.holds_lease(me, now);
        // A lease excludes new writes of other leaders, but not their past ones. The leader must
        // first apply every slot that an earlier ballot may have chosen. It knows those slots only
        // if the current acceptors have promised.
        planted!(self, ReadsBeforeReplay => return holds_lease);
        let next_slot = self.replica.applied + 1;
        let has_applied_inherited_slots = next_slot > leadership.last_inherited
            && leadership.has_finished_phase_1(&self.replica, next_slot);
        has_applied_inherited_slots && holds_lease
    }

    /// Whether a majority, including the leader, has granted a lease that is still running.
    pub(crate) fn holds_lease(&self, me: NodeId, now: Duration) -> bool {
        let Some(leadership) = &self.leadership else { return false };
        let is_running = |end: &Duration| *end > now;
        planted!(self, LeaseFromOneGrant => return leadership.leases.values().any(is_running));
        let has_granted = |host| host == me || leadership.leases.get(&host).is_some_and(is_running);
        self.replica.is_majority(self.replica.applied + 1, has_granted)
    }
}
