//! Lists of hosts and ports in the descriptions of faults.

use seedbed_sim::NodeId;

/// A text names at most this many items of a list.
const LISTED_MAX: usize = 32;

/// Ends the text of a fault that changes an address.
pub(super) const NEW_ADDRESS: &str = " (new address)";

/// The names of hosts: `n1 n2`. A long list ends in `and 968 more`.
pub(crate) fn list(hosts: &[NodeId]) -> String {
    join_cut(&mut hosts.iter().map(NodeId::to_string), " ")
}

/// Joins the first items of a list, and counts the others.
pub(crate) fn join_cut(items: &mut dyn ExactSizeIterator<Item = String>, between: &str) -> String {
    let shown = items.take(LISTED_MAX).collect::<Vec<_>>().join(between);
    match items.len() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// The end of a fault's text, such as ` on port 80`. Empty without ports.
pub(super) fn describe_ports(ports: &[u16]) -> String {
    match ports {
        [] => String::new(),
        [port] => format!(" on port {port}"),
        _ => format!(" on ports {}", join_cut(&mut ports.iter().map(u16::to_string), ", ")),
    }
}
