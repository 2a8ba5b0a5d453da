//! Host names, and the name server.

use std::net::Ipv4Addr;
use std::time::Duration;

use seedbed_sim::NodeId;
use seedbed_sim::runtime::net::{DatagramHeader, LookupFate, NAME_SERVER, Payload};

use super::Sockets;
use super::events::SocketAction;

const LOCALHOST: &str = "localhost";

/// Answers the bytes of a DNS query, or ignores them. A runtime supplies it, so that the simulator
/// needs no library for DNS.
pub type NameServer = fn(&mut Sockets, &[u8]) -> Option<DnsAnswer>;

/// The answer of a [`NameServer`].
#[derive(Clone, Debug)]
pub struct DnsAnswer {
    /// The datagram.
    pub bytes: Vec<u8>,
    /// The time until it arrives.
    pub delay: Duration,
}

impl Sockets {
    /// The current address of a host.
    #[inline]
    pub fn address_of(&self, host: NodeId) -> Ipv4Addr {
        self.resolver.address_of(host)
    }

    /// The addresses of `localhost`, of a text such as `10.0.0.2`, or of all hosts with this name,
    /// alias, id or role. It ignores faults; see [`Sockets::begin_lookup`].
    pub fn resolve(&self, name: &str) -> Vec<Ipv4Addr> {
        let name = name.to_ascii_lowercase();
        if name == LOCALHOST {
            return vec![Ipv4Addr::LOCALHOST];
        }
        if let Ok(address) = name.parse() {
            return vec![address];
        }
        self.resolver.hosts_named(&name).into_iter().map(|host| self.address_of(host)).collect()
    }

    /// The name that belongs to an address.
    pub fn name_of(&self, address: Ipv4Addr) -> Option<String> {
        if address.is_loopback() {
            return Some(LOCALHOST.to_owned());
        }
        self.host_at(address).map(|host| self.resolver.name_of(host))
    }

    /// Applies this host's DNS faults to one query, and notes their effect in the trace.
    pub fn begin_lookup(&mut self, name: &str) -> LookupFate {
        let fate = self.resolver.apply_faults();
        if fate.fails {
            self.actions.push(SocketAction::Note(format!("fails to look up `{name}`")));
        } else if !fate.delay.is_zero() {
            let note = format!("must wait {:?} to look up `{name}`", fate.delay);
            self.actions.push(SocketAction::Note(note));
        }
        fate
    }

    /// Lets `server` answer the datagrams to [`NAME_SERVER`].
    pub fn set_name_server(&mut self, server: NameServer) {
        self.name_server = Some(server);
    }

    pub(super) fn answer_query(&mut self, server: NameServer, query: &Payload) {
        let Some(DnsAnswer { bytes, delay }) = server(self, &query.bytes) else { return };
        let header = DatagramHeader::default();
        let payload = Payload { source: NAME_SERVER, destination: query.source, header, bytes };
        self.actions.push(SocketAction::ReceiveAnswer { delay, payload });
    }
}
