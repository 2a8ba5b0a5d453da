//! Raft, and a key/value store on it.

pub mod kv;
pub mod raft;

use seedbed_services::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<raft::Raft>(), entry::<kv::Kv>()]
}

/// The one-line hook of a planted bug. It does nothing unless the scenario selects that bug, so the
/// code without its `planted!` lines is the correct algorithm.
///
/// - `planted!(node, Name => action)` runs `action`, which may `return`.
/// - `planted!(node, Name => let x = value)` replaces the local variable `x`.
/// - `Name | Other` and `Name if condition` work as in a `match`.
/// - `planted!(in bug, ...)` takes an `Option<Bug>` instead of a node.
///
/// The `bugs` modules describe each bug and hold all buggy code that does not fit in the hook.
macro_rules! planted {
    (in $bug:expr, $($name:ident)|+ $(if $guard:expr)? => let $local:ident = $value:expr) => {
        let $local = match $bug {
            Some($(Bug::$name)|+) $(if $guard)? => $value,
            _ => $local,
        };
    };
    (in $bug:expr, $($name:ident)|+ $(if $guard:expr)? => $action:expr) => {
        if matches!($bug, Some($(Bug::$name)|+) $(if $guard)?) {
            $action;
        }
    };
    ($node:ident, $($rest:tt)+) => {
        planted!(in $node.params.bug, $($rest)+);
    };
}
use planted;
