//! A timeout that grows only while replies are late, and not while they are lost.

use std::time::Duration;

const DOUBLINGS_MAX: u32 = 6;

/// Lengthens the timeout of an expensive request while its replies come too late.
///
/// With a fixed timeout, the retries can fill the queue of a disk or a link faster than it drains.
/// No reply is then ever in time again.
#[derive(Clone, Copy, Debug, Default)]
pub struct LateReplyBackoff {
    doublings: u32,
    /// Whether a late reply has arrived since the last doubling.
    has_late_reply: bool,
}

impl LateReplyBackoff {
    /// The timeout of the next attempt. Without any late reply, it is `base`.
    #[must_use]
    pub fn timeout(self, base: Duration) -> Duration {
        base * (1 << self.doublings)
    }

    /// A reply has arrived for an attempt that the caller has given up.
    pub fn on_late_reply(&mut self) {
        self.has_late_reply = true;
    }

    /// Doubles the timeout if a reply was late. Silence alone more likely means a partition, after
    /// which the next attempt should come soon.
    pub fn on_timeout(&mut self) {
        if std::mem::take(&mut self.has_late_reply) {
            self.double();
        }
    }

    /// Doubles the timeout without a late reply, for a request whose copies can block all replies.
    pub fn double(&mut self) {
        self.doublings = (self.doublings + 1).min(DOUBLINGS_MAX);
    }
}
