//! Lookups of host names, as the C library makes them.

use std::net::IpAddr;
use std::time::Duration;

use seedbed_sim::NodeId;
use seedbed_sim::runtime::net::NAME_SERVER;

use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

/// The defaults of `timeout` and `attempts` in resolv.conf(5).
const TIMEOUT: Duration = Duration::from_secs(5);
const ATTEMPTS: u32 = 2;

/// The addresses of a name, which are empty if it is unknown. `None` is a temporary failure.
pub(crate) fn resolve(thread: &Thread, name: &str) -> Option<Vec<IpAddr>> {
    if let Ok(address) = name.parse() {
        return Some(vec![address]);
    }
    let process = thread.process;
    let is_in_hosts_file =
        ["localhost", &process.host_name()].iter().any(|own| own.eq_ignore_ascii_case(name));
    if !is_in_hosts_file && !wait_for_name_server(thread, name) {
        return None;
    }
    let mut addresses = process.io.borrow().sockets.resolve(name);
    if !is_in_hosts_file && is_unknown_to_test(process, name) {
        addresses.clear();
    }
    if addresses.is_empty() && name.contains('.') {
        let gap =
            format!("the lookup of `{name}` has failed, because no simulated host has that name");
        process.run.outside_name.replace(Some(name.to_owned()));
        process.run.gaps.borrow_mut().push(gap);
    }
    Some(addresses.into_iter().map(IpAddr::V4).collect())
}

/// A test has neither ids nor roles. It may still add an `n2`, which need not be the kernel's.
fn is_unknown_to_test(process: &Process, name: &str) -> bool {
    let test = process.run.test.borrow();
    test.body.is_some() && test.find(name).is_none()
}

/// Blocks the thread for the time of a lookup. Returns whether that succeeds.
fn wait_for_name_server(thread: &Thread, name: &str) -> bool {
    let process = thread.process;
    let after = |delay: Duration| process.now().saturating_add(delay.as_nanos() as u64);
    // A late answer to an earlier attempt still counts.
    let mut arrivals = Vec::new();
    for _ in 0..ATTEMPTS {
        let fate = process.io.borrow_mut().sockets.begin_lookup(name);
        if !fate.fails {
            arrivals.push(after(fate.delay));
        }
        let end = arrivals.iter().copied().fold(after(fate.delay.min(TIMEOUT)), u64::min);
        while process.now() < end {
            thread.wait_for(Wait::Time, Some(end));
        }
        if arrivals.iter().any(|arrival| *arrival <= process.now()) {
            return true;
        }
    }
    false
}

/// The text of a file with names. A resolver that bypasses the C library finds the hosts there.
pub(super) fn resolver_file(process: &Process, path: &[u8]) -> Option<String> {
    Some(match path {
        b"/etc/hostname" => process.host_name() + "\n",
        b"/etc/resolv.conf" => format!("nameserver {}\n", NAME_SERVER.ip()),
        b"/etc/hosts" => {
            let sockets = &process.io.borrow().sockets;
            let mut text = "127.0.0.1 localhost\n".to_owned();
            for index in 0..process.run.hosts_booted.get() {
                let address = sockets.address_of(NodeId::host(index));
                text += &format!("{address} {}\n", sockets.name_of(address).unwrap_or_default());
            }
            text
        }
        _ => return None,
    })
}
