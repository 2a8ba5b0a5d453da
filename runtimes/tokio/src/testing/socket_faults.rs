//! The faults of lookups, connections, addresses and ports.

use std::time::Duration;

use seedbed_format::{FaultKind, RestartAddress};
use serde_json::json;

use super::fault::{Fault, positive, selectors};
use super::sim::Hosts;

/// Faults of lookups, connections, addresses and ports.
impl Fault {
    /// Fails the lookups that these hosts make, with `EAI_AGAIN`.
    #[track_caller]
    pub fn dns_errors(hosts: impl Hosts) -> Fault {
        Fault::new(FaultKind::DnsErrors, json!({ "select": selectors(&hosts) }))
    }

    /// Delays the lookups that these hosts make. A lookup fails after 10 s.
    #[track_caller]
    pub fn dns_slow(hosts: impl Hosts, by: Duration) -> Fault {
        Fault::new(FaultKind::DnsSlow, json!({ "select": selectors(&hosts), "by": positive(by) }))
    }

    /// Resets the established connections between two sets of hosts, at both ends.
    #[track_caller]
    pub fn reset(one: impl Hosts, other: impl Hosts) -> Fault {
        Fault::new(FaultKind::Reset, json!({})).from(one).to(other)
    }

    /// Restricts a partition, a reset, a delay or a fault with a probability per packet to these
    /// ports. A connection matches by the port of its listener, and a datagram by either port.
    #[track_caller]
    pub fn ports(self, ports: impl IntoIterator<Item = u16>) -> Fault {
        let ports = Vec::from_iter(ports);
        let is_valid = !ports.is_empty() && !ports.contains(&0);
        assert!(is_valid, "invalid ports {ports:?}: name at least one, from 1 to 65535");
        self.with("ports", json!(ports))
    }

    /// Lets the hosts of a [crash](Fault::crash) or a [rolling restart](Fault::rolling_restart)
    /// return with a new address. The crash must not wait for a [moment](Fault::at).
    pub fn with_new_address(self) -> Fault {
        self.with("address", json!(RestartAddress::New))
    }
}
