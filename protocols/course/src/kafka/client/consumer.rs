//! Consumers: polls from a given offset, and the members' side of the consumer group.
//!
//! A member delivers records first, and commits its position later. If it fails in between, the
//! next owner delivers those records again. Delivery is therefore *at least once* (Kreps et al.
//! 2011, section 3.3).

use std::ops::Range;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{OpId, VecMap};

use super::Purpose;
use crate::kafka::Bug;
use crate::kafka::messages::{Fetched, MessagesRet, Offset};
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::{Generation, Partition};
use crate::kafka::wire::{ErrorCode, ReadFrom, Reply, Request};

/// The volatile state of a host's consumer.
#[derive(Debug, Default)]
pub struct Consumer {
    /// The reads outside the group.
    polls: VecMap<OpId, PendingPoll>,
    phase: MemberPhase,
    /// The last generation that this member has joined, or 0.
    generation: u32,
    /// The next offset to deliver from each assigned partition, or `None` if the group has
    /// committed none. The first fetch then applies `auto_offset_reset`.
    /// Invariant: empty unless the phase is `Stable`.
    positions: VecMap<u32, Option<Offset>>,
    /// Counts the fetches, which take the assigned partitions in turn.
    turn: usize,
    next_heartbeat_time: Duration,
    next_commit_time: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum MemberPhase {
    #[default]
    Unsubscribed,
    /// The member has given up its partitions. It commits their positions, then joins.
    Rebalancing,
    /// The member reads its partitions.
    Stable,
}

#[derive(Debug)]
struct PendingPoll {
    partition_count: usize,
    results: VecMap<u32, Fetched>,
}

/// A member's fetch, with the member's state when it was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupFetch {
    op: OpId,
    generation: u32,
    position: Option<Offset>,
}

impl Consumer {
    pub fn is_subscribed(&self) -> bool {
        self.phase != MemberPhase::Unsubscribed
    }

    /// The member's generation, or `None` during a rebalance.
    pub fn stable_generation(&self) -> Option<u32> {
        (self.phase == MemberPhase::Stable).then_some(self.generation)
    }

    pub fn owns(&self, partition: u32) -> bool {
        self.positions.contains_key(&partition)
    }

    /// The positions to commit. A partition has none until its first fetch has succeeded.
    fn offsets(&self) -> VecMap<u32, Offset> {
        let positions = self.positions.iter();
        positions.filter_map(|(partition, position)| Some((*partition, (*position)?))).collect()
    }

    /// A leader has answered a member's fetch.
    pub(super) fn on_consumed(
        &mut self,
        ctx: &mut Ctx<'_>,
        fetch: GroupFetch,
        result: Result<Reply, ErrorCode>,
    ) {
        let Ok(Reply::Fetched(fetched)) = result else {
            ctx.reject(fetch.op);
            return;
        };
        // A rebalance may have taken the partition away, or another fetch may have delivered the
        // same records.
        let is_same_generation = fetch.generation == self.generation;
        let is_same_position = self.positions.get(&fetched.partition) == Some(&fetch.position);
        if is_same_generation && is_same_position {
            self.positions.insert(fetched.partition, Some(fetched.next));
            ctx.reply(fetch.op, MessagesRet::Consumed(Some(fetched)));
        } else {
            ctx.reject(fetch.op);
        }
    }
}

impl Kafka {
    /// Reads outside the group.
    pub(super) fn poll(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        partitions: Range<u32>,
        from: ReadFrom,
        deadline: Duration,
    ) {
        let poll = PendingPoll { partition_count: partitions.len(), results: VecMap::new() };
        self.client.consumer.polls.insert(op, poll);
        for partition in partitions.map(Partition::Topic) {
            let request = Request::ConsumerFetch(from);
            self.call(ctx, partition, request, Purpose::Poll(op), Some(deadline));
        }
    }

    /// One partition has answered a poll. The poll ends with the last answer or the first failure.
    pub(super) fn on_polled(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        result: Result<Reply, ErrorCode>,
    ) {
        let polls = &mut self.client.consumer.polls;
        let Some(mut poll) = polls.remove(&op) else { return };
        let Ok(Reply::Fetched(mut fetched)) = result else {
            ctx.reject(op);
            return;
        };
        fetched.retention = Some(self.cluster.params.log_retention.duration());
        poll.results.insert(fetched.partition, fetched);
        if poll.results.len() == poll.partition_count {
            ctx.reply(op, MessagesRet::Records(poll.results.into_values().collect()));
        } else {
            polls.insert(op, poll);
        }
    }

    /// Reads the next records as a member of the group. The first call only subscribes.
    pub(super) fn consume(&mut self, ctx: &mut Ctx<'_>, op: OpId, deadline: Duration) {
        if !self.client.consumer.is_subscribed() {
            self.join(ctx);
        }
        let consumer = &mut self.client.consumer;
        if consumer.positions.is_empty() {
            ctx.reply(op, MessagesRet::Consumed(None));
            return;
        }
        consumer.turn += 1;
        let assigned: &[(u32, Option<Offset>)] = &consumer.positions;
        let (partition, position) = assigned[consumer.turn % assigned.len()];
        let fetch = GroupFetch { op, generation: consumer.generation, position };
        let request = Request::ConsumerFetch(ReadFrom::Position(position));
        let purpose = Purpose::Consume(fetch);
        self.call(ctx, Partition::Topic(partition), request, purpose, Some(deadline));
    }

    /// A stable member sends heartbeats and commits its positions, one request at a time.
    pub(super) fn tick_consumer(&mut self, ctx: &mut Ctx<'_>) {
        let consumer = &mut self.client.consumer;
        let Some(generation) = consumer.stable_generation() else { return };
        let now = ctx.monotonic_clock();
        let is_due = now >= consumer.next_commit_time || now >= consumer.next_heartbeat_time;
        let is_busy = self.client.calls.values().any(|call| call.purpose == Purpose::Membership);
        if !is_due || is_busy {
            return;
        }
        // The request that has been due for longer goes first, so that neither starves.
        let params = &self.cluster.params;
        let request = if consumer.next_commit_time <= consumer.next_heartbeat_time {
            assert!(consumer.next_commit_time <= now, "a commit must wait for its interval");
            consumer.next_commit_time = now + params.auto_commit_interval.duration();
            let offsets = consumer.offsets();
            Request::OffsetCommit { generation: Some(generation), offsets }
        } else {
            assert!(consumer.next_heartbeat_time <= now, "a heartbeat must wait for its interval");
            consumer.next_heartbeat_time = now + params.heartbeat_interval.duration();
            Request::Heartbeat { generation }
        };
        self.call_group_coordinator(ctx, request);
    }

    /// The group coordinator has answered a join, a heartbeat or a commit.
    pub(super) fn on_membership_result(
        &mut self,
        ctx: &mut Ctx<'_>,
        result: Result<Reply, ErrorCode>,
    ) {
        match result {
            Ok(Reply::Joined { generation, offsets }) => {
                self.take_partitions(ctx, &generation, &offsets);
            }
            // A heartbeat or a periodic commit has succeeded.
            Ok(_) if self.client.consumer.phase == MemberPhase::Stable => {}
            // The last commit before the rebalance has succeeded.
            Ok(_) => self.join(ctx),
            Err(ErrorCode::RebalanceInProgress) => self.give_up_partitions(ctx),
            // The group has moved on without this member, whose positions no longer count.
            Err(_) => self.join(ctx),
        }
    }

    /// Stops reading and commits the positions, so that the next owners repeat no record.
    fn give_up_partitions(&mut self, ctx: &mut Ctx<'_>) {
        let consumer = &mut self.client.consumer;
        assert!(consumer.is_subscribed(), "only a member takes part in a rebalance");
        consumer.phase = MemberPhase::Rebalancing;
        let offsets = consumer.offsets();
        consumer.positions.clear();
        let generation = Some(consumer.generation);
        self.call_group_coordinator(ctx, Request::OffsetCommit { generation, offsets });
    }

    fn join(&mut self, ctx: &mut Ctx<'_>) {
        let consumer = &mut self.client.consumer;
        consumer.phase = MemberPhase::Rebalancing;
        consumer.positions.clear();
        let previous = consumer.generation;
        self.call_group_coordinator(ctx, Request::JoinGroup { previous });
    }

    /// All members compute the same round-robin assignment from the generation's list of members.
    fn take_partitions(
        &mut self,
        ctx: &mut Ctx<'_>,
        generation: &Generation,
        committed: &VecMap<u32, Offset>,
    ) {
        let consumer = &mut self.client.consumer;
        assert!(consumer.is_subscribed(), "only a member gets partitions");
        let params = &self.cluster.params;
        let owners = generation.members.iter().cycle();
        for (partition, &owner) in (0..params.num_partitions).zip(owners) {
            if owner == ctx.me() {
                // A committed offset is that of the next record to read, not of the last one read.
                let position = committed.get(&partition).copied();
                planted!(in params.bug, NewOwnerSkipsAhead
                    => let position = position.map(|offset| offset + 1));
                consumer.positions.insert(partition, position);
            }
        }
        consumer.phase = MemberPhase::Stable;
        consumer.generation = generation.number;
        consumer.next_commit_time = ctx.monotonic_clock() + params.auto_commit_interval.duration();
    }

    fn call_group_coordinator(&mut self, ctx: &mut Ctx<'_>, request: Request) {
        self.call(ctx, Partition::ConsumerOffsets, request, Purpose::Membership, None);
    }
}
