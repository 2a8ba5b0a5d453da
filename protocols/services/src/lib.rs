//! The standard services.
//!
//! A *service* defines what clients may ask, and how seedbed judges the answers. A protocol that
//! offers one gets its workloads, history checks and script syntax, and runs the same scenarios
//! as the built-in protocols. Each module states the contract of one service.
//!
//! | service | clients | retries | a node delivers |
//! |---|---|---|---|
//! | [`log`] | append to a replicated log | no | each committed entry |
//! | [`kv`] | read and write keys | yes | each applied operation, if it orders them |
//! | `transactions` | run transactions on registers | no | nothing |
//! | `consensus` | propose values | yes | each decision |
//! | `atomic_commit` | commit at all participants or at none | no | each step of a participant |
//! | [`broadcast`] | publish values to all hosts | no | each new value |
//! | `membership` | read member lists, leave and join | no | each change of its list |
//! | `counter` | add to a counter that converges | no | each new sum |
//! | `set` | change a set that converges | no | each new size |
//! | [`files`] | read and write files | no | nothing |
//! | [`jobs`] | run batch jobs | yes | each step of a task |
//!
//! The services with a link are in this package, and the others are in `seedbed-services-extra`.
//! To offer one, depend on its package as well as on `seedbed`.
//!
//! # Offering a service
//!
//! Set `Node::Service`, and answer each operation in `on_request` or in a later handler. This
//! node offers `counter`. It is correct only while it is the only host and never crashes.
//!
//! ```
//! # use {seedbed_common::*, seedbed_sim::*, serde::Serialize};
//! use seedbed_services_extra::counter::{Counter, CounterOp, CounterRet};
//!
//! #[derive(Serialize)]
//! struct Lone {
//!     sum: i64,
//! }
//!
//! impl Node for Lone {
//!     type Service = Counter;
//!     type Message = Never;
//!     type Timer = Never;
//!     type Params = ();
//!
//!     fn boot(_: &mut Context<'_, Self>, _: &()) -> Self {
//!         Lone { sum: 0 }
//!     }
//!
//!     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Never) {}
//!
//!     fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: CounterOp) {
//!         match op {
//!             CounterOp::Read => ctx.reply(id, CounterRet::Value(self.sum)),
//!             CounterOp::Add(amount) => {
//!                 self.sum += amount;
//!                 ctx.deliver(self.sum);
//!                 ctx.reply(id, CounterRet::Done);
//!             }
//!         }
//!     }
//! }
//!
//! impl Protocol for Lone {
//!     const INFO: ProtocolInfo = ProtocolInfo::new("lone", "a counter on one host");
//! }
//! ```
//!
//! A scenario then names workloads and checks of the service, such as
//! `"workloads": [{"adds": {}}]` and `"checks": ["all-counted"]`. The page
//! `docs/reference/protocols/services.md` lists the options of each workload.
//!
//! # Rules of all services
//!
//! | the node calls | and thereby states | the operation |
//! |---|---|---|
//! | `ctx.reply(id, result)` | The operation took effect. | ends as `ok` |
//! | `ctx.try_elsewhere(id, hint)` | This attempt will never take effect. | goes to another host |
//! | `ctx.reject(id)` | No host has executed it, and none will. | ends as `fail` |
//! | nothing | The outcome is unknown. | is retried, or ends as `info` |
//!
//! - **Unsupported operations.** Reject them. A scenario need not use every operation.
//! - **Retries.** A client has one operation in flight. If the service has retries, the client
//!   repeats an unanswered operation with the same [`OpId`](seedbed_sim::OpId), perhaps at
//!   another host. The operation must take effect at most once.
//! - **Delivered items.** `ctx.deliver(item)` reports progress to invariants, measures, scripts
//!   and an enclosing protocol. Clients and history checks do not see these items.
//! - **Final operations.** After the heal and the protocol's
//!   [`convergence_time`](seedbed_common::Contract::convergence_time), every client runs the
//!   service's final operations. It repeats each until it succeeds, so a node must support them.
//!   In a cluster of more than 16 hosts, each client gets the operations for only 16 of them.
//!   They should all succeed within [`completion_time`](seedbed_common::Contract::completion_time).
//! - **Invariants.** The invariants of a service apply to every protocol that offers it.
//! - **Checks.** A scenario without `checks` runs those that
//!   the protocol lists in [`guarantees`](seedbed_common::Contract::guarantees).

pub mod broadcast;
pub mod files;
#[doc(hidden)]
pub mod final_reads;
pub mod jobs;
pub mod kv;
pub mod log;
pub mod ordered;

use std::time::Duration;

use seedbed_common::HOSTS_PER_READER;

/// The time that a client needs for its final reads in a cluster of this size. It allows for 30 %
/// message loss.
#[must_use]
pub fn final_read_time(hosts: usize) -> Duration {
    Duration::from_millis(750) * hosts.min(HOSTS_PER_READER) as u32
}
