//! Notices that the body of a test reads a static counter that only hosts have changed.
//!
//! Each host has its own copy, so an assertion on the body's copy proves nothing. A *counter* is an
//! atomic integer in a static of the test's own package.

use std::collections::BTreeMap;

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

/// The atomic statics that the body has used, by address. Only counters have a value.
#[derive(Default)]
pub(crate) struct Counters(BTreeMap<usize, Option<Counter>>);

struct Counter {
    symbol: &'static str,
    /// A host that had counted when the body read 0.
    missed_host: Option<String>,
}

/// Call this in the body, before any code of the test.
pub(crate) fn watch() {
    hooks::arm();
}

/// Call this in the body, after all code of the test.
pub(crate) fn verdict() -> Option<Obstacle> {
    obstacle_in(Thread::current()?.process.run)
}

pub(in crate::linux) fn obstacle_in(run: &Run) -> Option<Obstacle> {
    run.counters.borrow().0.values().flatten().find_map(|Counter { symbol, missed_host }| {
        let host = missed_host.as_ref()?;
        let message = format!(
            "the body reads the static `{}`, but {host} has changed only its own copy\n\
             help: read it inside `sim.client(\"{host}\", ..)`, or share an `Arc`",
            plain_path(symbol)
        );
        Some(Obstacle { property: SHARED_VALUE, message })
    })
}

/// Notes a call to an atomic integer of this size.
pub(super) fn on_atomic(process: &Process, site: &Site, call: &HookedCall, bytes: usize) {
    let (run, [address, operand]) = (process.run, call.arguments);
    if process.host != BODY_HOST || !statics::is_private(address) {
        return;
    }
    let counters = &mut run.counters.borrow_mut().0;
    let entry = counters.entry(address).or_insert_with(|| find_counter(run, address));
    let Some(counter) = entry else { return };
    // A test may reset a counter before or after it reads it.
    let is_reset = operand.to_le_bytes()[..bytes].iter().all(|byte| *byte == 0);
    match site.callee.rsplit(':').next() {
        Some("store") if is_reset => return,
        Some("swap") if is_reset => {}
        Some("load") => {}
        // The body counts too, for example to generate ids. Its own copy then has a meaning.
        _ => return *entry = None,
    }
    let integer = address..address + bytes;
    // Any other value is a setting.
    if counter.missed_host.is_none() && statics::is_zero(integer.clone()) {
        let has_counted = |other: &&Process| {
            other.host != BODY_HOST && other.statics.has_set_any(integer.clone())
        };
        counter.missed_host =
            run.processes.borrow().iter().copied().find(has_counted).map(Process::host_name);
    }
}

fn find_counter(run: &Run, address: usize) -> Option<Counter> {
    let symbol = symbol_at(&hooks::code_map().program_statics, address)?.name;
    let krate = str::from_utf8(Origin::of(symbol, &hooks::code_map().own)?.krate).ok()?;
    run.test.borrow().package.has_crate(krate).then_some(Counter { symbol, missed_host: None })
}
