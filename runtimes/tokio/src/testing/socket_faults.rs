//! The faults of lookups, connections, addresses and ports.

use std::time::Duration;

use seedbed_format::{DnsErrors, DnsSlow, FaultSpec, Reset, RestartAddress};

use super::arguments::{positive, selectors};
use super::fault::Fault;
use super::sim::Hosts;

/// Faults of lookups, connections, addresses and ports.
impl Fault {
    /// Fails the lookups that these hosts make, with `EAI_AGAIN`.
    #[track_caller]
    pub fn dns_errors(hosts: impl Hosts) -> Fault {
        Fault::new(DnsErrors { select: selectors(&hosts), ..Default::default() })
    }

    /// Delays the lookups that these hosts make. A lookup fails after 10 s.
    #[track_caller]
    pub fn dns_slow(hosts: impl Hosts, by: Duration) -> Fault {
        Fault::new(DnsSlow { select: selectors(&hosts), by: positive(by), ..Default::default() })
    }

    /// Resets the established connections between two sets of hosts, at both ends.
    #[track_caller]
    pub fn reset(one: impl Hosts, other: impl Hosts) -> Fault {
        Fault::new(Reset::default()).from(one).to(other)
    }

    /// Restricts a partition, a reset, a delay or a fault with a probability per packet to these
    /// ports. A connection matches by the port of its listener, and a datagram by either port.
    #[track_caller]
    pub fn ports(mut self, ports: impl IntoIterator<Item = u16>) -> Fault {
        let ports = Vec::from_iter(ports);
        let is_valid = !ports.is_empty() && !ports.contains(&0);
        assert!(is_valid, "invalid ports {ports:?}: name at least one, from 1 to 65535");
        let field = match &mut self.spec {
            FaultSpec::Partition(fault) => &mut fault.ports,
            FaultSpec::Loss(fault) => &mut fault.ports,
            FaultSpec::Duplicate(fault) => &mut fault.ports,
            FaultSpec::Reorder(fault) => &mut fault.ports,
            FaultSpec::Delay(fault) => &mut fault.ports,
            FaultSpec::Corrupt(fault) => &mut fault.ports,
            FaultSpec::Misdirect(fault) => &mut fault.ports,
            FaultSpec::Reset(fault) => &mut fault.ports,
            _ => self.reject("ports"),
        };
        *field = Some(ports);
        self
    }

    /// Lets the hosts of a [crash](Fault::crash) or a [rolling
    /// restart](Fault::rolling_restart) return with a new address. The crash must not wait for
    /// a [moment](Fault::at).
    #[track_caller]
    pub fn with_new_address(mut self) -> Fault {
        let Some(address) = self.spec.address_mut() else { self.reject("with_new_address") };
        *address = RestartAddress::New;
        self
    }
}
