//! A replica of a partition: its changes of role, and its work as a follower.
//!
//! A follower has one fetch in flight. It handles the response, and at once sends the next fetch.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::DiskResult;
use serde::Serialize;

use super::leader::{Leader, Leadership};
use super::send_after_flush;
use crate::kafka::controller::PartitionState;
use crate::kafka::log::{EpochEnd, PartitionLog};
use crate::kafka::node::Ctx;
use crate::kafka::record::Partition;
use crate::kafka::wire::{ErrorCode, FetchRequest, FetchResult, KafkaMessage};
use crate::kafka::{Bug, KafkaParams};

/// One broker's replica of a partition.
#[derive(Debug, Serialize)]
pub struct Replica {
    pub log: PartitionLog,
    /// The controller's latest decision that has reached this broker.
    pub state: PartitionState,
    /// Present while this replica leads.
    #[serde(skip)]
    pub leadership: Option<Box<Leadership>>,
    /// The id of the only fetch whose response counts.
    #[serde(skip)]
    fetch_id: u64,
    /// The time at which the follower fetches again if that response is missing.
    #[serde(skip)]
    fetch_deadline: Duration,
}

impl Replica {
    /// Reads the log from the disk. The replica has no role until it gets the partition's state.
    pub(super) fn open(
        ctx: &mut Ctx<'_>,
        partition: Partition,
        params: &KafkaParams,
    ) -> DiskResult<Replica> {
        Ok(Replica {
            log: PartitionLog::open(&mut ctx.disk(), partition, params.bug)?,
            state: PartitionState::default(),
            leadership: None,
            // The high bits keep the ids rising across restarts.
            fetch_id: u64::from(ctx.incarnation()) << 32,
            fetch_deadline: Duration::ZERO,
        })
    }

    /// The leader's operations, if this replica leads.
    pub(super) fn as_leader<'a>(&'a mut self, params: &'a KafkaParams) -> Option<Leader<'a>> {
        let leadership = self.leadership.as_mut()?;
        Some(Leader { log: &mut self.log, state: &self.state, leadership, params })
    }

    /// The controller has changed the partition. A replica changes its role only here.
    pub(super) fn on_partition_state(
        &mut self,
        ctx: &mut Ctx<'_>,
        state: PartitionState,
        params: &KafkaParams,
    ) -> DiskResult {
        let previous = std::mem::replace(&mut self.state, state);
        if self.state.leader_epoch != previous.leader_epoch {
            self.step_down(ctx, params);
            // The replica keeps its whole log. Its high watermark lags behind the leader's, so the
            // records above it may be committed too (KIP-101).
            let is_elected = self.state.leader == Some(ctx.me());
            planted!(in params.bug, TruncatesToHighWatermark
                if !is_elected || previous.leader_epoch == 0
                => self.log.truncate(&mut ctx.disk(), self.log.high_watermark)?);
            if is_elected {
                self.become_leader(ctx, params);
            } else {
                self.become_follower(ctx, params);
            }
        }
        if let Some(mut leader) = self.as_leader(params) {
            leader.on_partition_change(ctx);
        }
        Ok(())
    }

    /// Ends a leadership. The next leader may or may not have the records that were waiting for
    /// their acknowledgement, so their producers must try again.
    fn step_down(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        if let Some(mut leader) = self.as_leader(params) {
            leader.fail_delayed_replies(ctx, ErrorCode::NotLeaderOrFollower);
        }
        self.leadership = None;
    }

    fn become_leader(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        assert_eq!(self.state.leader, Some(ctx.me()), "only the controller makes a leader");
        assert!(self.leadership.is_none(), "a leadership must not outlast its epoch");
        ctx.note(|| format!("leads {} in epoch {}", self.log.partition, self.state.leader_epoch));
        planted!(in params.bug, ProducersForgotten => self.log.producers.clear());
        self.leadership = Some(Box::new(Leadership::new(ctx, &self.log, &self.state)));
        self.abandon_fetch(ctx, params);
    }

    /// A new or restarted follower does not know whether its log diverges from the leader's. The
    /// answer to its first fetch tells it (`divergence_of` in `replication.rs`).
    fn become_follower(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        assert!(self.leadership.is_none(), "a leader must step down before it follows");
        self.send_fetch(ctx, params);
    }

    /// Takes a new fetch id, so that the response to the fetch in flight no longer counts. The
    /// timeout starts again.
    fn abandon_fetch(&mut self, ctx: &Ctx<'_>, params: &KafkaParams) {
        // The leader holds a fetch back while it has no new records, and ends that wait only at a
        // tick. With a shorter timeout, the follower could abandon each fetch before its response.
        let response_time =
            params.request_timeout.duration().max(2 * params.retry_backoff.duration());
        let timeout = params.replica_fetch_wait_max.duration() + response_time;
        self.fetch_id += 1;
        self.fetch_deadline = ctx.monotonic_clock() + timeout;
    }

    /// Asks for the records after this log's end. The same offset acknowledges all earlier records.
    fn send_fetch(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        self.abandon_fetch(ctx, params);
        let Some(leader) = self.state.leader.filter(|leader| *leader != ctx.me()) else { return };
        let request = FetchRequest {
            id: self.fetch_id,
            broker_epoch: ctx.incarnation(),
            leader_epoch: self.state.leader_epoch,
            offset: self.log.end(),
            last_fetched_epoch: self.log.last_epoch(),
        };
        let message = KafkaMessage::Fetch { partition: self.log.partition, request };
        send_after_flush(ctx, leader, message, params);
    }

    pub(super) fn repeat_fetch_if_due(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        if ctx.monotonic_clock() >= self.fetch_deadline {
            self.send_fetch(ctx, params);
        }
        assert!(self.fetch_deadline > ctx.monotonic_clock(), "a tick repeats an overdue fetch");
    }

    /// The leader has answered a fetch.
    pub fn on_fetch_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        id: u64,
        result: FetchResult,
        params: &KafkaParams,
    ) -> DiskResult {
        // The log or the leader may have changed since an earlier fetch.
        if id != self.fetch_id {
            return Ok(());
        }
        match result {
            // This log is a prefix of the leader's, and the batches continue it. Only the next
            // fetch acknowledges them, so this high watermark lags at least one round trip behind.
            FetchResult::Batches { batches, high_watermark, log_start } => {
                if !batches.is_empty() {
                    self.log.append(ctx, batches, log_start, params)?;
                }
                self.log.raise_high_watermark(high_watermark);
            }
            // The leader's high watermark must not count yet. It would commit the very records that
            // the leader lacks (KAFKA-14704).
            FetchResult::DivergingEpoch { epoch, end, high_watermark } => {
                planted!(in params.bug, WatermarkBeforeTruncation
                    if self.log.raise_high_watermark(high_watermark) => return Ok(()));
                self.truncate_diverging_records(ctx, EpochEnd { epoch, end })?;
            }
            // One of the two brokers has outdated metadata. Try again at the next tick.
            FetchResult::Error(_) => {
                self.fetch_deadline = ctx.monotonic_clock();
                return Ok(());
            }
        }
        self.send_fetch(ctx, params);
        Ok(())
    }

    /// Cuts the log back to the part that it may share with the leader (KIP-101, KIP-279).
    ///
    /// The leader has named an epoch, and the offset at which that epoch ends in its log. One
    /// leader wrote all records of the epoch, so both logs agree up to the lower of their two ends.
    /// If this log lacks the epoch, it may still diverge after the cut. The next fetch then repeats
    /// the check with an earlier epoch.
    fn truncate_diverging_records(
        &mut self,
        ctx: &mut Ctx<'_>,
        in_leader_log: EpochEnd,
    ) -> DiskResult {
        let in_own_log = self.log.end_of_epoch(in_leader_log.epoch);
        let common_end = in_own_log.end.min(in_leader_log.end);
        ctx.reached("log-truncated");
        ctx.note(|| {
            let partition = self.log.partition;
            format!("truncates {partition} from offset {} to {common_end}", self.log.end())
        });
        self.log.truncate(&mut ctx.disk(), common_end)
    }
}
