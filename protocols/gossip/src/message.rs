//! Messages between hosts.

use std::fmt;
use std::time::Duration;

use seedbed_common::words;
use seedbed_services::broadcast::Publication;
use serde::{Deserialize, Serialize};

/// A published value, or the death certificate of a withdrawn one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The value.
    pub value: u64,
    /// The size of the value's payload, in bytes. A death certificate has none.
    pub payload: u32,
    /// Nanoseconds since the withdrawal, or `None` if the value is live. An age, unlike a time,
    /// means the same on every host's clock.
    pub withdrawn_ns: Option<u64>,
}

impl Update {
    pub(super) fn published(Publication { value, payload }: Publication) -> Update {
        Update { value, payload, withdrawn_ns: None }
    }

    pub(super) fn withdrawn(value: u64, age: Duration) -> Update {
        Update { value, payload: 0, withdrawn_ns: Some(age.as_nanos() as u64) }
    }
}

/// The receiver's verdict on one rumor.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RumorFeedback {
    /// The value of the rumor.
    pub value: u64,
    /// False if the receiver knew the rumor already. The contact was then *unnecessary*.
    pub was_new: bool,
}

/// Messages between hosts.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display, adjust_size = GossipMessage::wire_size)]
// An explicit tag makes each match on a message cheaper.
#[repr(u8)]
pub enum GossipMessage {
    /// The sender's hot rumors (section 1.4).
    Rumors {
        /// The rumors.
        updates: Vec<Update>,
        /// Whether the receiver should send its own hot rumors in return, as in push-pull.
        wants_reply: bool,
        /// Whether the sender waits for `Feedback`. The receiver's own options cannot tell, because
        /// they may differ during an upgrade.
        wants_feedback: bool,
    },
    /// The reply to `Rumors`, unless their sender is *blind*.
    Feedback(Vec<RumorFeedback>),
    /// Pulls the receiver's hot rumors.
    Pull,
    /// Rejects `Rumors` because the connection limit for this cycle is reached.
    #[message(accepts = false)]
    PushRefusal,
    /// Rejects `Pull` because the connection limit for this cycle is reached.
    #[message(accepts = false)]
    PullRefusal,
    /// Anti-entropy: the checksum of the sender's values (section 1.3).
    Checksum(u64),
    /// Anti-entropy: the sender's full state (section 1.3).
    FullState {
        /// All values and active death certificates. Empty if the sender only pulls.
        updates: Vec<Update>,
        /// Whether the receiver should send its own state in return.
        wants_reply: bool,
    },
    /// Direct mail: an update that the sender got from a client (section 1.2).
    Mail(Update),
    /// Anti-entropy: the sender's *recent update list* (section 1.3).
    RecentUpdates {
        /// The recent values, and all active death certificates.
        updates: Vec<Update>,
        /// The checksum of all of the sender's values.
        checksum: u64,
        /// Whether the receiver should send its own list, if the checksums still differ.
        wants_reply: bool,
    },
}

impl GossipMessage {
    /// Each update travels with its payload. Feedback and checksums only refer to values.
    fn wire_size(&self, encoded: u64) -> u64 {
        let updates = match self {
            Self::Rumors { updates, .. }
            | Self::FullState { updates, .. }
            | Self::RecentUpdates { updates, .. } => updates,
            Self::Mail(update) => std::slice::from_ref(update),
            Self::Feedback(_)
            | Self::Pull
            | Self::PushRefusal
            | Self::PullRefusal
            | Self::Checksum(_) => return encoded,
        };
        encoded + updates.iter().map(|update| u64::from(update.payload)).sum::<u64>()
    }
}

/// The index of `Rumors` among the message kinds.
pub(super) const RUMORS_KIND: usize = 0;
/// The index of `Refused` among the message kinds.
pub(super) const REFUSED_KIND: usize = 3;

impl fmt::Display for GossipMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rumors { updates, .. } | Self::FullState { updates, .. } => {
                f.write_str(&describe_updates(updates))
            }
            Self::Feedback(verdicts) => f.write_str(&words::list(verdicts)),
            Self::Pull | Self::PushRefusal | Self::PullRefusal => Ok(()),
            // The low bits are enough for a reader to tell two checksums apart.
            Self::Checksum(checksum) => write!(f, "{:04x}", *checksum as u16),
            Self::Mail(update) => write!(f, "{update}"),
            Self::RecentUpdates { updates, checksum, .. } => {
                write!(f, "{}, checksum {:04x}", describe_updates(updates), *checksum as u16)
            }
        }
    }
}

fn describe_updates(updates: &[Update]) -> String {
    if updates.is_empty() { "no values".to_owned() } else { words::list(updates) }
}

impl fmt::Display for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "value {}", self.value)?;
        if let Some(age_ns) = self.withdrawn_ns {
            write!(f, " withdrawn {} ago", words::duration(Duration::from_nanos(age_ns)))?;
        }
        Ok(())
    }
}

impl fmt::Display for RumorFeedback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = if self.was_new { "new" } else { "known" };
        write!(f, "value {} was {verdict}", self.value)
    }
}
