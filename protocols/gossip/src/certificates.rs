//! Death certificates: tombstones that keep withdrawn values from coming back (section 2).
//!
//! If a host simply deleted a value, it would learn the value again from a peer. The host therefore
//! records the withdrawal in a certificate. To save space, most hosts drop the certificate after a
//! while. A few *keepers* retain a *dormant* copy. If a keeper sees the value again, it reactivates
//! and spreads the certificate.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{NodeId, VecMap, codec};
use serde::Serialize;

use super::Update;
use super::bugs::Bug;
use super::params::GossipParams;

/// A host's death certificates, by value.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Certificates(VecMap<u64, Certificate>);

/// The record of one withdrawal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Certificate {
    /// When this host got or renewed the certificate, on the monotonic clock.
    pub stored_at: Duration,
    /// The time from the withdrawal or reactivation until then. The clock of a restarted host does
    /// not reach back that far, so one reading cannot replace these two fields.
    pub age_when_stored: Duration,
    /// Dormant certificates are not spread.
    pub is_dormant: bool,
    /// Whether a client withdrew the value at this host. The host then acts as a keeper, because it
    /// may be partitioned and have the only copy.
    pub is_own: bool,
}

impl Certificate {
    fn age(&self, now: Duration) -> Duration {
        assert!(self.stored_at <= now, "no certificate is dated in the future");
        self.age_when_stored + (now - self.stored_at)
    }

    /// Makes the certificate active, with this age.
    fn renew(&mut self, age: Duration, now: Duration) {
        assert!(age <= self.age(now), "a renewal makes no certificate older");
        *self = Certificate { stored_at: now, age_when_stored: age, is_dormant: false, ..*self };
    }
}

impl Certificates {
    /// Whether `value` has a certificate, active or dormant.
    pub fn has(&self, value: u64) -> bool {
        self.0.contains_key(&value)
    }

    /// Whether this host has neither active nor dormant certificates.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records that a client withdrew `value` at this host.
    pub fn issue(&mut self, value: u64, now: Duration) {
        let age_when_stored = Duration::ZERO;
        let certificate =
            Certificate { stored_at: now, age_when_stored, is_dormant: false, is_own: true };
        self.0.insert(value, certificate);
    }

    /// Records a peer's certificate, and returns true if the certificate is new or reactivated.
    /// It keeps the `age` that it had at the peer, or hosts would renew it for ever.
    pub fn receive(
        &mut self,
        params: &GossipParams,
        value: u64,
        age: Duration,
        now: Duration,
    ) -> bool {
        let Some(known) = self.0.get_mut(&value) else {
            let certificate = Certificate {
                stored_at: now,
                age_when_stored: age,
                is_dormant: false,
                is_own: false,
            };
            self.0.insert(value, certificate);
            return true;
        };
        // A copy does not age in transit, so it often looks a little younger. If that counted, then
        // distant hosts would keep each other's certificates young. A reactivated copy is younger
        // by about `keep_for` or more, because it has been dormant.
        let younger_by = known.age(now).saturating_sub(age);
        if younger_by <= params.withdrawals.keep_for.duration() / 2 {
            return false;
        }
        let was_dormant = known.is_dormant;
        known.renew(age, now);
        was_dormant
    }

    /// Reactivates the certificate of `value`. Returns false if there is no dormant one.
    pub fn reactivate(&mut self, value: u64, now: Duration) -> bool {
        match self.0.get_mut(&value) {
            Some(certificate) if certificate.is_dormant => {
                certificate.renew(Duration::ZERO, now);
                true
            }
            Some(_) | None => false,
        }
    }

    /// How long ago a value was withdrawn.
    pub fn age(&self, value: u64, now: Duration) -> Option<Duration> {
        self.0.get(&value).map(|certificate| certificate.age(now))
    }

    /// The values whose certificates are still being spread.
    pub fn active(&self) -> impl Iterator<Item = u64> + '_ {
        let active = self.0.iter().filter(|(_, certificate)| !certificate.is_dormant);
        active.map(|(value, _)| *value)
    }

    /// Those certificates, as a message carries them.
    pub(super) fn active_updates(&self, now: Duration) -> impl Iterator<Item = Update> + '_ {
        let active = self.0.iter().filter(|(_, certificate)| !certificate.is_dormant);
        active.map(move |(&value, certificate)| Update::withdrawn(value, certificate.age(now)))
    }

    /// Drops expired certificates, or makes them dormant if this host is a keeper. Returns the
    /// values of the dropped ones.
    pub fn expire(
        &mut self,
        params: &GossipParams,
        me: NodeId,
        members: &[NodeId],
        now: Duration,
    ) -> Vec<u64> {
        if self.is_empty() {
            return Vec::new();
        }
        let keep_for = params.withdrawals.keep_for.duration();
        let dormant_for = params.withdrawals.dormant_for.duration();
        let keepers = params.withdrawals.keepers as usize;
        planted!(in params.bug, NoKeepers => let keepers = 0);

        let mut dropped = Vec::new();
        self.0.retain(|&value, certificate| {
            // Section 2.1 has two thresholds. At the first, all hosts but the keepers drop the
            // certificate. At the second, the keepers drop it too.
            let age = certificate.age(now);
            let is_kept = if certificate.is_dormant {
                age < keep_for + dormant_for
            } else if age < keep_for {
                true
            } else {
                certificate.is_dormant = true;
                keepers > 0 && (certificate.is_own || is_keeper(value, me, members, keepers))
            };
            if !is_kept {
                dropped.push(value);
            }
            is_kept
        });
        dropped
    }
}

/// Whether this host keeps a dormant certificate for the value. All hosts compute the same keepers,
/// by rendezvous hashing.
fn is_keeper(value: u64, me: NodeId, members: &[NodeId], keepers: usize) -> bool {
    let rank = |host: NodeId| codec::digest_of(&(value, host));
    let hosts_ahead = members.iter().filter(|other| rank(**other) < rank(me));
    hosts_ahead.take(keepers).count() < keepers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_keeper_can_reactivate_its_dormant_certificate() {
        let at = Duration::from_secs;
        let params = GossipParams::default();
        let keep = params.withdrawals.keep_for.duration();
        let members: Vec<NodeId> = (0..30).map(NodeId::host).collect();
        let mut kept = 0;
        for host in members.iter().copied() {
            let mut certificates = Certificates::default();
            assert!(certificates.receive(&params, 7, at(0), at(1)));
            assert!(!certificates.receive(&params, 7, at(0), at(2)), "already known");
            certificates.expire(&params, host, &members, keep);
            assert_eq!(certificates.active().collect::<Vec<_>>(), [7]);
            assert!(!certificates.reactivate(7, at(2)), "already active");
            certificates.expire(&params, host, &members, at(1) + keep);
            assert_eq!(certificates.active().count(), 0);
            if certificates.has(7) {
                kept += 1;
                assert!(certificates.reactivate(7, keep * 2));
                assert_eq!(certificates.active().count(), 1);
            }
        }
        assert_eq!(kept, params.withdrawals.keepers);
    }

    #[test]
    fn only_a_reactivated_copy_renews_a_certificate() {
        let at = Duration::from_secs;
        let params = GossipParams::default();
        let mut certificates = Certificates::default();
        // The certificate is older than this host's clock.
        certificates.receive(&params, 7, at(20), at(1));
        assert_eq!(certificates.age(7, at(2)), Some(at(21)));
        certificates.receive(&params, 7, at(19), at(2));
        assert_eq!(certificates.age(7, at(2)), Some(at(21)));

        let me = NodeId::host(0);
        certificates.expire(&params, me, &[me], at(12));
        assert!(!certificates.receive(&params, 7, at(29), at(12)), "it stays dormant");
        assert!(certificates.receive(&params, 7, at(1), at(12)));
        assert_eq!(certificates.age(7, at(12)), Some(at(1)));
    }
}
