//! A graceful stop: the *controlled shutdown* (KIP-631) and the *clean shutdown* (KIP-966).
//!
//! 1. The broker asks the controller to move its leaderships, and serves clients meanwhile. Its
//!    partitions therefore need not wait for its session to expire.
//! 2. It closes and syncs its logs.
//! 3. It writes a marker. After the restart, the marker proves that the logs have lost nothing, so
//!    the broker may lead again without catching up with another replica.

use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::DiskResult;

use crate::kafka::Bug;
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::Epoch;
use crate::kafka::wire::KafkaMessage;

/// The broker epochs that have ended with a clean shutdown.
const MARKER_FILE: &str = "clean-shutdown";

/// A broker's progress towards a graceful stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShutdownPhase {
    Running,
    /// The broker waits for the controller, but not beyond the deadline.
    HandingOver {
        deadline: Duration,
    },
    /// The broker waits for its disk. Invariant: it has no replicas, so no log changes.
    Closing,
}

/// Whether the previous incarnation has written its marker. An older marker says nothing about
/// the crashes since then.
pub fn was_shutdown_clean(ctx: &mut Ctx<'_>) -> bool {
    let previous_epoch = ctx.incarnation() - 1;
    let markers = journal::open::<Epoch>(&mut ctx.disk(), MARKER_FILE);
    markers.is_ok_and(|epochs| epochs.last() == Some(&previous_epoch))
}

impl Kafka {
    /// The host has been asked to stop. Only a broker has anything to finish.
    pub(crate) fn begin_shutdown(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let params = &self.cluster.params;
        if !self.cluster.brokers.contains(&ctx.me()) {
            ctx.ready_to_stop();
        } else if params.controlled_shutdown_enable {
            // A controller that has not heard the request by then fences the broker anyway.
            let deadline = ctx.monotonic_clock() + params.broker_session_timeout.duration();
            planted!(in params.bug, StopsBeforeHandover => let deadline = ctx.monotonic_clock());
            self.shutdown = ShutdownPhase::HandingOver { deadline };
            self.send_heartbeat(ctx);
        } else {
            self.close_logs(ctx)?;
        }
        Ok(())
    }

    /// Ends the handover when the metadata shows it, or at its deadline.
    pub(crate) fn continue_shutdown(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let ShutdownPhase::HandingOver { deadline } = self.shutdown else { return Ok(()) };
        if self.is_registered && self.metadata.brokers[&ctx.me()].is_shutting_down {
            ctx.reached("controlled-shutdown");
            // Real clients would see their connections close, and ask for the new leaders.
            ctx.broadcast(KafkaMessage::MetadataResponse(self.metadata.leaders()));
            self.close_logs(ctx)?;
        } else if ctx.monotonic_clock() >= deadline {
            ctx.note(|| "stops without the controller's answer".to_owned());
            self.close_logs(ctx)?;
        }
        Ok(())
    }

    fn close_logs(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        self.shutdown = ShutdownPhase::Closing;
        for (_, mut replica) in std::mem::take(&mut self.replicas) {
            replica.log.store_high_watermark(&mut ctx.disk())?;
        }
        // A power failure must not leave a marker beside incomplete logs. A message that follows a
        // sync leaves only when the disk has finished.
        ctx.sync();
        ctx.send(ctx.me(), KafkaMessage::LogsClosed);
        Ok(())
    }

    /// The logs are durable. The host syncs the marker as it stops.
    pub(crate) fn on_logs_closed(&self, ctx: &mut Ctx<'_>) -> DiskResult {
        assert!(self.replicas.is_empty(), "no log may change after the last sync");
        // Until the broker has registered, the controller may not know of an earlier crash. A
        // marker would hide that crash.
        if self.is_registered || self.was_shutdown_clean {
            let epoch: Epoch = ctx.incarnation();
            journal::append(&mut ctx.disk(), MARKER_FILE, &epoch)?;
        }
        ctx.ready_to_stop();
        Ok(())
    }
}
