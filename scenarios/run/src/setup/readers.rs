//! Who reads which hosts after the heal.
//!
//! Usually each client reads every host, one after another. In a large cluster that would take a
//! time that grows with the hosts, during which all of them keep working. The clients therefore
//! share out the hosts of such a cluster, and further clients join them if they are too few.
//!
//! A read may return the whole state, so of many clients only a few read at all.

use seedbed_interface::{AnyService, HOSTS_PER_READER};
use seedbed_sim::control::{AnyWorkload, Value};
use seedbed_sim::{ClientView, Next, NodeId, Outcome, Rng, Target};

/// Up to this many clients all send the final operations.
const FEW_CLIENTS: usize = 16;
/// Of more clients, this many do, unless the cluster needs more.
const READERS_AMONG_MANY: usize = 4;

/// How many of all `clients` send the final operations.
pub(crate) fn count_reading_clients(clients: usize, hosts: usize) -> usize {
    if clients <= FEW_CLIENTS {
        return clients;
    }
    hosts.div_ceil(HOSTS_PER_READER).clamp(READERS_AMONG_MANY, clients)
}

/// The number of clients that the final operations need, besides those of the workloads.
pub(crate) fn count_readers(service: &dyn AnyService, hosts: u64, clients: u64) -> u64 {
    let too_many = Vec::from_iter((0..=HOSTS_PER_READER as u32).map(NodeId::host));
    if clients == 0 || hosts <= HOSTS_PER_READER as u64 || !is_shared_out(service, &too_many) {
        return 0;
    }
    hosts.div_ceil(HOSTS_PER_READER as u64).saturating_sub(clients)
}

/// A service that needs only a few final operations can leave all of them to each client.
pub(crate) fn is_shared_out(service: &dyn AnyService, hosts: &[NodeId]) -> bool {
    hosts.len() > HOSTS_PER_READER && service.final_operations(hosts).len() > HOSTS_PER_READER
}

/// The program of a client that sends only final operations.
pub(crate) struct Reader;

impl AnyWorkload for Reader {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<&(Value, Outcome<Value>)>,
        _: &mut Rng,
    ) -> Next<Value> {
        Next::Done
    }

    fn is_partial(&self, _: &Value) -> bool {
        false
    }

    fn repeat(
        &mut self,
        _: &ClientView<'_>,
        _: &(Value, Outcome<Value>),
        _: &mut Rng,
    ) -> Option<(Value, Target)> {
        None
    }

    fn next_final(&mut self, _: &ClientView<'_>, _: Option<&Value>) -> Option<(Value, Target)> {
        None
    }
}
