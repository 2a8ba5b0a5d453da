//! The group coordinator: members, generations and offsets in the log `__consumer_offsets`.
//!
//! A member that joins or expires starts a *rebalance*. The others learn of it from a heartbeat,
//! commit their positions and join again. When all have joined, a new generation begins.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{NodeId, VecMap, VecSet};

use super::leader::{Leader, Served};
use crate::Bug;
use crate::log::{PartitionLog, RecordKey};
use crate::messages::Offset;
use crate::node::Ctx;
use crate::wire::{ErrorCode, Generation, Payload, Reply};

#[derive(Debug, Default)]
pub struct GroupCoordinator {
    generation: Generation,
    /// The time of each member's last request.
    sessions: VecMap<NodeId, Duration>,
    /// During a rebalance: the members that have joined again.
    joined: Option<VecSet<NodeId>>,
}

impl GroupCoordinator {
    pub fn load(log: &PartitionLog, now: Duration) -> GroupCoordinator {
        let Some((_, Payload::Generation(generation))) = log.latest.get(&RecordKey::Generation)
        else {
            return GroupCoordinator::default();
        };
        let sessions = generation.members.iter().map(|member| (*member, now)).collect();
        GroupCoordinator { generation: generation.clone(), sessions, joined: None }
    }

    fn check_member(
        &mut self,
        member: NodeId,
        number: u32,
        now: Duration,
    ) -> Result<(), ErrorCode> {
        *self.sessions.get_mut(&member).ok_or(ErrorCode::UnknownMemberId)? = now;
        if number == self.generation.number { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
    }
}

impl Leader<'_> {
    pub fn committed(&self, in_group: bool, partition: u32) -> Option<Offset> {
        match self.log.latest.get(&RecordKey::Commit { in_group, partition })? {
            (_, Payload::Commit { offset, .. }) => Some(*offset),
            _ => None,
        }
    }

    /// The member repeats this request until it gets a generation after `previous`.
    pub fn join_group(&mut self, ctx: &mut Ctx<'_>, member: NodeId, previous: u32) -> Served {
        let GroupCoordinator { generation, sessions, joined } = &mut self.own.group;
        sessions.insert(member, ctx.monotonic_clock());
        if joined.is_some()
            || generation.number <= previous
            || !generation.members.contains(&member)
        {
            let members = joined.get_or_insert_default();
            members.insert(member);
            if !sessions.keys().all(|host| members.contains(host)) {
                return Ok(Err(ErrorCode::RebalanceInProgress));
            }
            let members = sessions.keys().copied().collect();
            (*generation, *joined) = (Generation { number: generation.number + 1, members }, None);
            let record = Payload::Generation(generation.clone());
            self.append(ctx, None, vec![record])?;
        }
        let offset = |partition| Some((partition, self.committed(true, partition)?));
        let offsets = (0..self.params.num_partitions).filter_map(offset).collect();
        Ok(Ok(Reply::Joined(self.own.group.generation.clone(), offsets)))
    }

    pub fn heartbeat(
        &mut self,
        ctx: &Ctx<'_>,
        member: NodeId,
        generation: u32,
    ) -> Result<Reply, ErrorCode> {
        self.own.group.check_member(member, generation, ctx.monotonic_clock())?;
        self.own
            .group
            .joined
            .as_ref()
            .map_or(Ok(Reply::Done), |_| Err(ErrorCode::RebalanceInProgress))
    }

    pub fn commit_offsets(
        &mut self,
        ctx: &mut Ctx<'_>,
        member: NodeId,
        generation: Option<u32>,
        offsets: &VecMap<u32, Offset>,
    ) -> Served {
        let checked =
            generation.map(|it| self.own.group.check_member(member, it, ctx.monotonic_clock()));
        planted!(in self.params.bug, StaleCommitAccepted => let checked = None);
        if let Some(Err(error)) = checked {
            return Ok(Err(error));
        }
        let changed = |(&partition, &offset): (&u32, &Offset)| {
            let is_new = self.committed(generation.is_some(), partition) != Some(offset);
            is_new.then_some(Payload::Commit { generation, partition, offset })
        };
        let records: Vec<Payload> = offsets.iter().filter_map(changed).collect();
        if !records.is_empty() {
            self.append(ctx, None, records)?;
        }
        Ok(Ok(Reply::Done))
    }

    pub fn expire_members(&mut self, ctx: &mut Ctx<'_>) {
        let (group, timeout) = (&mut self.own.group, self.params.session_timeout.duration());
        planted!(in self.params.bug, RebalanceNeverEnds if group.joined.is_some() => return);
        let before = group.sessions.len();
        group.sessions.retain(|_, heard| ctx.monotonic_clock() - *heard < timeout);
        if group.sessions.len() < before {
            ctx.reached("member-expired");
            group.joined.get_or_insert_default();
        }
    }
}
