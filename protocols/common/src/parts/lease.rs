//! The arithmetic of leases.

use std::time::Duration;

/// How long the grantor of a lease must wait until the lease has ended on the holder's clock. Adds
/// 2 % for clock drift.
pub fn lease_with_drift(lease: Duration) -> Duration {
    lease + lease / 50
}
