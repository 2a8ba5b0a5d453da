//! State that all hosts of a run share: read by handlers, changed only between steps.

use std::any::Any;
use std::cell::{OnceCell, RefCell};
use std::fmt;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use crate::node::address_book::AddressBook;
use crate::node::inspection::Inspection;
use crate::node::logs::LogBridges;
use crate::util::host_names::HostNames;
use crate::util::id::NodeId;
use crate::util::rng::{Probability, Streams};

/// The probabilities for call sites of [`crate::Context::buggify`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Buggify {
    /// The chance that a site is enabled, decided once per run.
    pub on: Probability,
    /// The chance that an enabled site returns true on each call.
    pub fires: Probability,
}

impl Buggify {
    /// Disables all sites.
    pub const OFF: Buggify = Buggify { on: Probability::NEVER, fires: Probability::NEVER };
}

/// State that all hosts of a run share.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    pub(crate) streams: Streams,
    /// The initial members, in order.
    pub(crate) members: Vec<NodeId>,
    pub(crate) host_names: HostNames,
    /// See [`halts`](crate::runtime::RunView::halts).
    pub(crate) halts: Vec<Halt>,
    /// The number of clients that have been added.
    pub(crate) clients: usize,
    /// The role names. `roles` holds an index into this list for each host.
    pub(crate) role_names: Vec<String>,
    pub(crate) roles: Vec<u16>,
    /// The error bound that each host assumes for its wall clock.
    pub(crate) clock_errors: Vec<Duration>,
    pub(crate) buggify: Buggify,
    /// True once a corrupted message may have carried invalid node ids.
    pub(crate) may_have_invalid_ids: bool,
    /// Whether a fault has affected each host, by index. Empty until the first fault.
    pub(crate) disturbed: Vec<bool>,
    pub(crate) has_healed: bool,
    /// Whether a datagram equals a message of `ctx.send`. Streams and faults that watch steps tell
    /// them apart.
    pub(crate) has_plain_datagrams: bool,
    /// See [`orchestrator`](crate::runtime::RunView::orchestrator).
    pub(crate) orchestrator: Option<Rc<dyn Any>>,
    pub(crate) inspection: Option<Rc<RefCell<Inspection>>>,
    /// The zone of each host by index. Hosts without an entry have no zone.
    pub(crate) zones: Vec<Option<u16>>,
    /// Whether a tracer reads notes. If not, handlers skip formatting them.
    pub(crate) tracing: bool,
    /// Whether the trace also lists the system calls of external programs.
    pub(crate) traces_calls: bool,
    /// Invariant: `Some` exactly if `tracing` is true.
    pub(crate) log_bridges: Option<LogBridges>,
    /// Whether steps record the order of their disk operations, which mid-step crashes need.
    pub(crate) marks_disk: bool,
    /// Whether any invariant watches the replies or deliveries of an embedded protocol.
    pub(crate) watches_inner: bool,
    /// See [`set_interrupt`](crate::control::Kernel::set_interrupt).
    pub(crate) interrupt: Option<Interrupt>,
    /// Created on first use, because most protocols have no addresses.
    address_book: OnceCell<Rc<RefCell<AddressBook>>>,
}

/// Returns true once the caller wants the run to end.
pub(crate) struct Interrupt(pub(crate) Box<dyn Fn() -> bool>);

impl fmt::Debug for Interrupt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Interrupt")
    }
}

impl Shared {
    pub(crate) fn new(seed: u64, buggify: Buggify) -> Shared {
        let streams = Streams::new(seed);
        Shared { streams, buggify, ..Shared::default() }
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupt.as_ref().is_some_and(|Interrupt(is_interrupted)| is_interrupted())
    }

    pub(crate) fn address_book(&self) -> &Rc<RefCell<AddressBook>> {
        self.address_book.get_or_init(|| Rc::new(RefCell::new(AddressBook::new(self))))
    }

    /// The host that has this address now. Loopback addresses belong to `me`.
    pub(crate) fn host_at(&self, address: Ipv4Addr, me: NodeId) -> Option<NodeId> {
        self.address_book().borrow().addresses.host_at(address, me)
    }

    /// Switches notes and log lines on or off. Log lines also need each host's side channels.
    pub(crate) fn set_tracing(&mut self, is_on: bool) {
        self.tracing = is_on;
        self.log_bridges = is_on.then(LogBridges::new);
    }

    /// Hosts must be added in index order.
    pub(crate) fn add_host(
        &mut self,
        host: NodeId,
        role: &str,
        clock_error: Duration,
        is_member: bool,
    ) {
        let index = self.role_names.iter().position(|name| name == role).unwrap_or_else(|| {
            self.role_names.push(role.to_owned());
            self.role_names.len() - 1
        });
        self.roles.push(index as u16);
        self.clock_errors.push(clock_error);
        if is_member {
            self.members.push(host);
        }
    }
}

/// An event after which a host takes no step.
#[derive(Clone, Copy, Debug)]
pub enum Halt {
    /// The host has crashed or stopped.
    Down(NodeId),
    /// The host may go on later.
    Paused(NodeId),
}
