//! A *site* stands for all calls from one function of the program to one that synchronises.

use std::collections::BTreeMap;

use seedbed_sim::rng::{hash_name, mix};

use super::HookedCall;
use super::names::{Origin, plain_path};

/// These methods touch no shared state.
const LOCAL_METHODS: [&str; 12] = [
    "as_ref",
    "branch",
    "default",
    "fmt",
    "from",
    "from_residual",
    "is_pending",
    "is_ready",
    "map",
    "map_err",
    "new",
    "waker",
];
/// These methods, also with a prefix such as `try_`, return a guard or run a closure under a lock.
const LOCKING_METHODS: [&str; 8] =
    ["acquire", "borrow", "init", "lock", "modified", "modify", "read", "write"];

#[derive(Clone, Copy, PartialEq)]
pub(super) enum SiteKind {
    /// A method of an atomic, whose address is the first argument.
    Atomic,
    Lock,
    /// A poll of the future of an async lock.
    AwaitLock,
    Unlock,
    Other,
}

pub(super) struct Site {
    pub(super) caller: String,
    /// The type and the method, such as `Mutex::lock`.
    pub(super) callee: String,
    pub(super) kind: SiteKind,
    pub(super) krate: &'static str,
    /// A hash of the names. Unlike an address, it survives a new log line.
    pub(super) key: u64,
}

/// The sites by the addresses of both functions. `None` marks a call that is not a switch point.
#[derive(Default)]
pub(crate) struct Sites(BTreeMap<[usize; 2], Option<&'static Site>>);

impl Sites {
    pub(super) fn find(&mut self, call: &HookedCall) -> Option<&'static Site> {
        let addresses = [call.caller.addresses().start, call.callee.addresses().start];
        *self.0.entry(addresses).or_insert_with(|| Some(Box::leak(Box::new(Site::of(call)?))))
    }
}

impl Site {
    fn of(call: &HookedCall) -> Option<Site> {
        let path = plain_path(call.callee.name);
        let mut segments = path.rsplit("::");
        let (method, owner) = (segments.next()?, segments.next()?);
        if LOCAL_METHODS.contains(&method) {
            return None;
        }
        let caller = plain_path(call.caller.name);
        // Each log line formats and allocates.
        if caller.ends_with("::fmt") || call.caller.name.contains("GlobalAlloc") {
            return None;
        }
        let is_guard = ["Guard", "Permit", "Ref"].iter().any(|end| owner.ends_with(end));
        let is_poll = call.callee.name.contains("closure") || call.callee.name.starts_with("_RNC");
        let is_locking = method.split('_').any(|word| LOCKING_METHODS.contains(&word));
        let kind = match method {
            _ if path.starts_with("core::sync::atomic::Atomic") => SiteKind::Atomic,
            "drop" if is_guard || owner == "mem" => SiteKind::Unlock,
            _ if is_locking && is_poll => SiteKind::AwaitLock,
            _ if is_locking => SiteKind::Lock,
            _ => SiteKind::Other,
        };
        let krate = str::from_utf8(Origin::of(call.caller.name)?.krate).ok()?;
        let key = mix(hash_name(&caller), hash_name(&path));
        Some(Site { caller, callee: format!("{owner}::{method}"), kind, krate, key })
    }
}
