//! Notices that the body or a client of a test reads a static counter that only other hosts have
//! changed.
//!
//! Each host has its own copy, so an assertion on the reader's copy proves nothing. A *counter* is
//! an atomic integer in a static of the test's own package.

use std::collections::BTreeMap;

use seedbed_sim::NodeId;
use seedbed_sim::runtime::Obstacle;

use super::HookedCall;
use super::code_map::symbol_at;
use super::names::{Origin, plain_path};
use super::sites::Site;
use crate::linux::ending::SHARED_VALUE;
use crate::linux::native::{hooks, statics};
use crate::linux::process::{Process, Run};
use crate::linux::thread::Thread;
use crate::testing::state::BODY_HOST;

/// The atomic statics that hosts have used, by address. Only counters have a value.
#[derive(Default)]
pub(crate) struct Counters(BTreeMap<usize, Option<Counter>>);

struct Counter {
    symbol: &'static str,
    uses: BTreeMap<NodeId, CounterUse>,
}

/// What one host has done with its copy.
#[derive(Default)]
struct CounterUse {
    has_read: bool,
    /// A reset to 0 is no change.
    has_changed: bool,
    has_added: bool,
    miss: Option<Miss>,
}

/// A host has read 0, although another had counted.
struct Miss {
    reader: String,
    writer: String,
}

impl Counter {
    /// A host that counts too, for example to generate ids, has a use for its own copy.
    fn miss_of(&self, reader: NodeId) -> Option<&Miss> {
        let own = self.uses.get(&reader).filter(|own| !own.has_changed)?;
        own.miss.as_ref().filter(|_| reader == BODY_HOST || self.is_meant_for_others())
    }

    /// Clients share code with each other and with servers. A setting is no counter to them, and
    /// neither is a number that the host which counts it also reads.
    fn is_meant_for_others(&self) -> bool {
        self.uses.values().any(|host| host.has_added)
            && !self.uses.values().any(|host| host.has_changed && host.has_read)
    }

    fn obstacle_for(&self, host: NodeId) -> Option<Obstacle> {
        let Miss { reader, writer } = self.miss_of(host)?;
        let reader = if host == BODY_HOST { "the body" } else { reader };
        let message = format!(
            "{reader} reads the static `{}`, but {writer} has changed only its own copy\n\
             help: read it inside `sim.client(\"{writer}\", ..)`, or share an `Arc`",
            plain_path(self.symbol)
        );
        Some(Obstacle { property: SHARED_VALUE, message })
    }
}

/// Call this at each boot, before any code of the test.
pub(crate) fn watch(host: NodeId) {
    if host == BODY_HOST {
        hooks::arm();
    } else if !hooks::code_map().counter_span.is_empty() {
        hooks::arm_for_counters();
    }
}

/// Call this in the body, after all code of the test.
pub(crate) fn verdict() -> Option<Obstacle> {
    obstacle_in(Thread::current()?.process.run, BODY_HOST)
}

/// A miss that may have misled this host. The body also gets the results of all clients.
pub(in crate::linux) fn obstacle_in(run: &Run, host: NodeId) -> Option<Obstacle> {
    run.counters.borrow().0.values().flatten().find_map(|counter| {
        let mut readers =
            counter.uses.keys().filter(|reader| [**reader, BODY_HOST].contains(&host));
        readers.find_map(|reader| counter.obstacle_for(*reader))
    })
}

/// Notes a call to an atomic integer of this size.
pub(super) fn on_atomic(process: &Process, site: &Site, call: &HookedCall, bytes: usize) {
    let (run, [address, operand]) = (process.run, call.arguments);
    let is_watched = process.host == BODY_HOST || hooks::code_map().counter_span.contains(&address);
    if !is_watched || !statics::is_private(address) {
        return;
    }
    let counters = &mut run.counters.borrow_mut().0;
    let entry = counters.entry(address).or_insert_with(|| find_counter(run, address));
    let Some(counter) = entry else { return };
    let own = counter.uses.entry(process.host).or_default();
    // A test may reset a counter before or after it reads it.
    let is_reset = operand.to_le_bytes()[..bytes].iter().all(|byte| *byte == 0);
    match site.callee.rsplit(':').next() {
        Some("store") if is_reset => return,
        Some("swap") if is_reset => own.has_read = true,
        Some("load") => own.has_read = true,
        method => {
            own.has_changed = true;
            own.has_added |= method == Some("fetch_add");
            return;
        }
    }
    let integer = address..address + bytes;
    // Any other value is a setting.
    if own.miss.is_none() && process.is_test_client() && statics::is_zero(integer.clone()) {
        let has_counted = |other: &&Process| {
            ![BODY_HOST, process.host].contains(&other.host)
                && other.statics.has_set_any(integer.clone())
        };
        let writer = run.processes.borrow().iter().copied().find(has_counted);
        own.miss =
            writer.map(|writer| Miss { reader: process.host_name(), writer: writer.host_name() });
    }
}

fn find_counter(run: &Run, address: usize) -> Option<Counter> {
    let symbol = symbol_at(&hooks::code_map().program_statics, address)?.name;
    let krate = str::from_utf8(Origin::of(symbol, &hooks::code_map().own)?.krate).ok()?;
    run.test.borrow().package.has_crate(krate).then_some(Counter { symbol, uses: BTreeMap::new() })
}
