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

/// The body's use of each counter, by its address.
#[derive(Default)]
pub(crate) struct Counters(BTreeMap<usize, CounterUse>);

enum CounterUse {
    /// The body counts too, for example to generate ids. Its own copy then has a meaning.
    Written,
    ReadAfterChange {
        symbol: &'static str,
        host: String,
    },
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
    run.counters.borrow().0.values().find_map(|usage| {
        let CounterUse::ReadAfterChange { symbol, host } = usage else { return None };
        let message = format!(
            "the body reads the static `{}`, but {host} has changed only its own copy\n\
             help: read it inside `sim.client(\"{host}\", ..)`, or share an `Arc`",
            plain_path(symbol)
        );
        Some(Obstacle { property: SHARED_VALUE, message })
    })
}

pub(super) fn on_atomic(process: &Process, site: &Site, call: &HookedCall) {
    let (run, [address, operand]) = (process.run, call.arguments);
    if process.host != BODY_HOST || !statics::is_private(address) {
        return;
    }
    let Some(symbol) = symbol_at(&hooks::code_map().program_statics, address) else { return };
    let krate = Origin::of(symbol.name).and_then(|origin| str::from_utf8(origin.krate).ok());
    let is_own = krate.is_some_and(|name| run.test.borrow().package.has_crate(name));
    let Some(bytes) = is_own.then(|| size_of_integer(call.callee.name)).flatten() else { return };

    // A test may reset a counter before or after it reads it.
    let is_reset = operand.to_le_bytes()[..bytes].iter().all(|byte| *byte == 0);
    let counters = &mut run.counters.borrow_mut().0;
    match site.callee.rsplit(':').next() {
        Some("store") if is_reset => return,
        Some("swap") if is_reset => {}
        Some("load") => {}
        _ => _ = counters.insert(address, CounterUse::Written),
    }
    for other in run.processes.borrow().iter().filter(|other| other.host != BODY_HOST) {
        if other.statics.has_changed(address..address + bytes) {
            counters.entry(address).or_insert(CounterUse::ReadAfterChange {
                symbol: symbol.name,
                host: other.host_name(),
            });
        }
    }
}

/// The type is `AtomicU32` or `Atomic<u32>`, depending on the version of Rust.
fn size_of_integer(method: &str) -> Option<usize> {
    let name = format!("{:#}", rustc_demangle::demangle(method));
    let width = name
        .split_once("::Atomic")?
        .1
        .trim_start_matches('<')
        .strip_prefix(['U', 'I', 'u', 'i'])?;
    let sizes = [("8", 1), ("16", 2), ("32", 4), ("64", 8), ("size", 8)];
    sizes.into_iter().find(|(bits, _)| width.starts_with(bits)).map(|(_, bytes)| bytes)
}
