//! The group coordinator: members, generations and offsets in the log `__consumer_offsets`.
//!
//! Each partition has one consumer in the group (Kreps et al. 2011, section 3.2). A member that
//! joins or expires starts a *rebalance*. The others learn of it from a heartbeat, commit their
//! positions and join again. When all have joined, a new *generation* begins.
//!
//! `client/consumer.rs` has the members' side.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};

use super::leader::{Leader, RequestResult};
use crate::kafka::Bug;
use crate::kafka::log::{PartitionLog, RecordKey};
use crate::kafka::messages::Offset;
use crate::kafka::node::Ctx;
use crate::kafka::record::{Generation, Payload, Record};
use crate::kafka::wire::{ErrorCode, Reply};

/// The volatile state of the group coordinator.
#[derive(Debug, Default)]
pub struct GroupCoordinator {
    /// The last generation in the log.
    generation: Generation,
    /// The live members, each with the time of its last request.
    sessions: VecMap<NodeId, Duration>,
    /// Present during a rebalance: the members that have joined again.
    rejoined: Option<VecSet<NodeId>>,
}

impl GroupCoordinator {
    /// A new coordinator continues the last generation, and grants each member a whole session.
    pub fn load(log: &PartitionLog, now: Duration) -> GroupCoordinator {
        let last = log.latest.get(&RecordKey::Generation);
        let Some(Record { payload: Payload::Generation(generation), .. }) = last else {
            return GroupCoordinator::default();
        };
        let sessions = generation.members.iter().map(|member| (*member, now)).collect();
        GroupCoordinator { generation: generation.clone(), sessions, rejoined: None }
    }

    fn is_rebalancing(&self) -> bool {
        self.rejoined.is_some()
    }

    /// An expired session stays expired. Its member must join again.
    fn renew_session(&mut self, member: NodeId, now: Duration) {
        if let Some(last_heard) = self.sessions.get_mut(&member) {
            *last_heard = now;
        }
    }

    /// Fences a member that has missed a rebalance. Its partitions may have new owners.
    fn check_member(&self, member: NodeId, generation: u32) -> Result<(), ErrorCode> {
        if !self.sessions.contains_key(&member) {
            return Err(ErrorCode::UnknownMemberId);
        }
        if generation != self.generation.number {
            return Err(ErrorCode::IllegalGeneration);
        }
        Ok(())
    }
}

impl Leader<'_> {
    /// A consumer asks for a place in a generation after `previous`. It repeats the request until
    /// it gets one.
    pub fn join_group(
        &mut self,
        ctx: &mut Ctx<'_>,
        member: NodeId,
        previous: u32,
    ) -> RequestResult {
        let group = &mut self.leadership.group;
        group.sessions.insert(member, ctx.monotonic_clock());

        // The rebalance that the member has asked for may have ended since its last attempt.
        let has_place =
            group.generation.number > previous && group.generation.members.contains(&member);
        if group.is_rebalancing() || !has_place {
            // A member gives up its partitions before it joins. The rebalance waits for all live
            // members, so none of them still reads a partition that gets a new owner.
            let rejoined = group.rejoined.get_or_insert_default();
            rejoined.insert(member);
            if !group.sessions.keys().all(|host| rejoined.contains(host)) {
                return Err(ErrorCode::RebalanceInProgress.into());
            }
            self.begin_generation(ctx)?;
        }

        let mut offsets = VecMap::new();
        for partition in 0..self.params.num_partitions {
            let key = RecordKey::ConsumerOffset { in_group: true, partition };
            if let Some(offset) = self.stored_offset(key) {
                offsets.insert(partition, offset);
            }
        }
        Ok(Reply::Joined { generation: self.leadership.group.generation.clone(), offsets })
    }

    fn begin_generation(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let group = &mut self.leadership.group;
        assert!(group.is_rebalancing(), "only a rebalance begins a generation");
        let generation = Generation {
            number: group.generation.number + 1,
            members: group.sessions.keys().copied().collect(),
        };
        ctx.note(|| format!("begins {generation}"));
        group.generation = generation.clone();
        group.rejoined = None;
        self.append(ctx, None, vec![Payload::Generation(generation)])
    }

    /// A member reports that it is alive. The response tells it of a rebalance.
    pub fn on_member_heartbeat(
        &mut self,
        ctx: &Ctx<'_>,
        member: NodeId,
        generation: u32,
    ) -> RequestResult {
        let group = &mut self.leadership.group;
        group.renew_session(member, ctx.monotonic_clock());
        group.check_member(member, generation)?;
        if group.is_rebalancing() {
            return Err(ErrorCode::RebalanceInProgress.into());
        }
        Ok(Reply::Done)
    }

    /// Removes the members that have been silent for `session_timeout`, and starts a rebalance.
    pub fn expire_members(&mut self, ctx: &mut Ctx<'_>) {
        // Sessions also expire during a rebalance. It would otherwise wait for a dead member.
        let group = &mut self.leadership.group;
        planted!(self, RebalanceNeverEnds if group.is_rebalancing() => return);
        let now = ctx.monotonic_clock();
        let timeout = self.params.session_timeout.duration();
        let count_before = group.sessions.len();
        group.sessions.retain(|_, last_heard| now - *last_heard < timeout);
        if group.sessions.len() < count_before {
            ctx.reached("member-expired");
            ctx.note(|| "rebalances the group, because a session has expired".to_owned());
            group.rejoined.get_or_insert_default();
        }
    }

    /// A consumer stores its positions. The next owner of each partition continues there.
    pub fn commit_offsets(
        &mut self,
        ctx: &mut Ctx<'_>,
        member: NodeId,
        generation: Option<u32>,
        offsets: &VecMap<u32, Offset>,
    ) -> RequestResult {
        // A former owner must not overwrite the offsets of the current one. A rebalance does not
        // stop commits, because members commit just before they join.
        if let Some(number) = generation {
            self.leadership.group.renew_session(member, ctx.monotonic_clock());
            planted!(self, StaleCommitAccepted
                => return self.store_offsets(ctx, generation, offsets));
            self.leadership.group.check_member(member, number)?;
        }
        self.store_offsets(ctx, generation, offsets)
    }

    /// Appends the offsets that have changed.
    fn store_offsets(
        &mut self,
        ctx: &mut Ctx<'_>,
        generation: Option<u32>,
        offsets: &VecMap<u32, Offset>,
    ) -> RequestResult {
        let mut changed = Vec::new();
        for (&partition, &offset) in offsets {
            let key = RecordKey::ConsumerOffset { in_group: generation.is_some(), partition };
            if self.stored_offset(key) != Some(offset) {
                changed.push(Payload::ConsumerOffset { generation, partition, offset });
            }
        }
        if !changed.is_empty() {
            self.append(ctx, None, changed)?;
        }
        for (&partition, &offset) in offsets {
            let key = RecordKey::ConsumerOffset { in_group: generation.is_some(), partition };
            assert_eq!(self.stored_offset(key), Some(offset), "a commit must store its offsets");
        }
        Ok(Reply::Done)
    }

    /// A consumer outside the group asks for its stored offset.
    pub fn fetch_offset(&self, partition: u32) -> Reply {
        Reply::Offset(self.stored_offset(RecordKey::ConsumerOffset { in_group: false, partition }))
    }

    fn stored_offset(&self, key: RecordKey) -> Option<Offset> {
        match self.log.latest.get(&key)?.payload {
            Payload::ConsumerOffset { offset, .. } => Some(offset),
            _ => None,
        }
    }
}
