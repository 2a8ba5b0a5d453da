//! Google's storage stack. Each layer hosts the ones below it, on the same machines.
//!
//! | layer | service | runs on |
//! |---|---|---|
//! | [`chubby`] | [`locks`] | Raft |
//! | [`bigtable`] | `kv`, with scans | Chubby and GFS |
//! | [`colossus`] | `files` | Bigtable for its metadata, and plain disks for its data |

pub mod bigtable;
pub mod chubby;
pub mod colossus;
pub mod locks;

use seedbed_common::{AnyProtocol, entry};
use seedbed_sim::{Context, Node, NodeId};

/// The role of a host that runs every part for which the scenario has no dedicated host.
const NODE: &str = "node";

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<chubby::Chubby>(), entry::<bigtable::Bigtable>(), entry::<colossus::Colossus>()]
}

/// The hosts that have the role, or else those with the role `node`.
fn hosts_for<N: Node>(ctx: &Context<'_, N>, role: &str) -> Vec<NodeId> {
    let mut hosts = ctx.members().to_vec();
    let role = if hosts.iter().any(|host| ctx.role_of(*host) == role) { role } else { NODE };
    hosts.retain(|host| ctx.role_of(*host) == role);
    hosts
}

/// Checks that a part has enough hosts.
fn require_hosts(count: &dyn Fn(&str) -> u64, role: &str, needed: u64) -> Result<(), String> {
    let chosen = if count(role) > 0 { role } else { NODE };
    let have = count(chosen);
    if have < needed {
        let fix = format!("add hosts with the role `{chosen}`");
        return Err(format!("{have} hosts can run `{role}`, but it needs {needed}: {fix}"));
    }
    Ok(())
}

/// The start of a counter whose values stay unique across the restarts of a host.
fn first_number<N: Node>(ctx: &Context<'_, N>) -> u64 {
    u64::from(ctx.incarnation() - 1) << 32
}

/// Implements [`seedbed_sim::Hosts`] for a node whose messages and timers have a variant for the
/// hosted protocol.
macro_rules! hosts {
    ($node:ident, $inner:ident, $message:ident, $timer:ident) => {
        impl seedbed_sim::Embeds<$inner> for $node {
            fn message(message: <$inner as Node>::Message) -> $message {
                $message::$inner(message)
            }

            fn timer(timer: <$inner as Node>::Timer) -> $timer {
                $timer::$inner(timer)
            }

            fn inner(message: &$message) -> Option<&<$inner as Node>::Message> {
                if let $message::$inner(message) = message { Some(message) } else { None }
            }
        }
    };
}
use hosts;
