//! Consumers: polls from a given offset, and the client's side of the consumer group.

use std::ops::Range;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{OpId, VecMap};

use super::Purpose;
use crate::Bug;
use crate::messages::{Fetched, MessagesRet, Offset};
use crate::node::{Ctx, Kafka};
use crate::wire::{ErrorCode, Partition, Reply, Request};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum MemberPhase {
    #[default]
    Unsubscribed,
    /// The consumer has given up its partitions. It commits their positions, then joins.
    Rebalancing,
    Stable,
}

#[derive(Debug, Default)]
pub struct Consumer {
    /// The number of partitions that each poll reads, and its results so far.
    polls: VecMap<OpId, (usize, VecMap<u32, Fetched>)>,
    phase: MemberPhase,
    generation: u32,
    /// The next offset to deliver from each assigned partition.
    positions: VecMap<u32, Offset>,
    /// Counts the fetches, which take the partitions in turn.
    turn: usize,
    heartbeat_due: Duration,
    commit_due: Duration,
}

impl Consumer {
    pub fn is_subscribed(&self) -> bool {
        self.phase != MemberPhase::Unsubscribed
    }

    /// `None` during a rebalance.
    pub fn stable_generation(&self) -> Option<u32> {
        (self.phase == MemberPhase::Stable).then_some(self.generation)
    }

    pub fn owns(&self, partition: u32) -> bool {
        self.positions.contains_key(&partition)
    }

    pub fn on_polled(&mut self, ctx: &mut Ctx<'_>, op: OpId, result: Result<Reply, ErrorCode>) {
        let Some((count, mut results)) = self.polls.remove(&op) else { return };
        let Ok(Reply::Fetched(fetched)) = result else { return ctx.reject(op) };
        results.insert(fetched.partition, fetched);
        if results.len() == count {
            return ctx.reply(op, MessagesRet::Records(results.into_values().collect()));
        }
        self.polls.insert(op, (count, results));
    }

    /// Discards the records if a rebalance or another fetch has moved the position.
    pub fn on_consumed(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        (generation, position): (u32, Offset),
        result: Result<Reply, ErrorCode>,
    ) {
        let Ok(Reply::Fetched(fetched)) = result else { return ctx.reject(op) };
        let is_current = generation == self.generation
            && self.positions.get(&fetched.partition) == Some(&position);
        self.positions.extend(is_current.then_some((fetched.partition, fetched.next)));
        ctx.reply(op, MessagesRet::Consumed(is_current.then_some(fetched)));
    }
}

impl Kafka {
    pub(super) fn poll(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        partitions: Range<u32>,
        offset: Option<Offset>,
        deadline: Duration,
    ) {
        self.client.consumer.polls.insert(op, (partitions.len(), VecMap::new()));
        for partition in partitions.map(Partition::Topic) {
            self.call(
                ctx,
                partition,
                Request::ConsumerFetch(offset),
                Purpose::Poll(op),
                Some(deadline),
            );
        }
    }

    /// The first call subscribes this host's consumer.
    pub(super) fn consume(&mut self, ctx: &mut Ctx<'_>, op: OpId, deadline: Duration) {
        let consumer = &mut self.client.consumer;
        if consumer.positions.is_empty() {
            if consumer.phase == MemberPhase::Unsubscribed {
                self.join(ctx);
            }
            return ctx.reply(op, MessagesRet::Consumed(None));
        }
        consumer.turn += 1;
        let (partition, position) = (*consumer.positions)[consumer.turn % consumer.positions.len()];
        let purpose = Purpose::Consume { op, generation: consumer.generation, position };
        let request = Request::ConsumerFetch(Some(position));
        self.call(ctx, Partition::Topic(partition), request, purpose, Some(deadline));
    }

    fn ask_group(&mut self, ctx: &mut Ctx<'_>, request: Request) {
        self.call(ctx, Partition::ConsumerOffsets, request, Purpose::Membership, None);
    }

    fn join(&mut self, ctx: &mut Ctx<'_>) {
        let consumer = &mut self.client.consumer;
        (consumer.phase, consumer.positions) = (MemberPhase::Rebalancing, VecMap::new());
        let previous = consumer.generation;
        self.ask_group(ctx, Request::JoinGroup { previous });
    }

    pub(super) fn tick_consumer(&mut self, ctx: &mut Ctx<'_>) {
        let (consumer, params, now) =
            (&mut self.client.consumer, &self.cluster.params, ctx.monotonic_clock());
        let is_busy = self.client.calls.values().any(|call| call.purpose == Purpose::Membership);
        if consumer.phase != MemberPhase::Stable || is_busy {
            return;
        }
        let generation = consumer.generation;
        // The one that has been due for longer goes first, so that neither starves.
        if now < consumer.commit_due.min(consumer.heartbeat_due) {
            return;
        }
        let request = if consumer.commit_due <= consumer.heartbeat_due {
            consumer.commit_due = now + params.auto_commit_interval.duration();
            Request::OffsetCommit {
                generation: Some(generation),
                offsets: consumer.positions.clone(),
            }
        } else {
            consumer.heartbeat_due = now + params.heartbeat_interval.duration();
            Request::Heartbeat { generation }
        };
        self.ask_group(ctx, request);
    }

    pub(super) fn on_membership_result(
        &mut self,
        ctx: &mut Ctx<'_>,
        result: Result<Reply, ErrorCode>,
    ) {
        let (consumer, params) = (&mut self.client.consumer, &self.cluster.params);
        match result {
            Ok(Reply::Joined(generation, offsets)) => {
                // The round-robin assignor.
                let members = generation.members.iter().cycle();
                for (partition, _) in
                    (0..params.num_partitions).zip(members).filter(|it| *it.1 == ctx.me())
                {
                    let offset = offsets.get(&partition).copied();
                    planted!(in params.bug, NewOwnerSkipsAhead
                        => let offset = offset.map(|it| it + 1));
                    consumer.positions.insert(partition, offset.unwrap_or(0));
                }
                (consumer.phase, consumer.generation) = (MemberPhase::Stable, generation.number);
                consumer.commit_due =
                    ctx.monotonic_clock() + params.auto_commit_interval.duration();
            }
            Ok(_) if consumer.phase == MemberPhase::Stable => {}
            Err(ErrorCode::RebalanceInProgress) => {
                consumer.phase = MemberPhase::Rebalancing;
                let offsets = std::mem::take(&mut consumer.positions);
                let generation = Some(consumer.generation);
                self.ask_group(ctx, Request::OffsetCommit { generation, offsets });
            }
            _ => self.join(ctx),
        }
    }
}
