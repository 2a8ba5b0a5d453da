//! Broadcast by flooding.
//!
//! A host that learns a value delivers it, persists it and forwards it to its neighbours. It
//! retransmits the value until each neighbour has acknowledged it.
//!
//! A host syncs its disk before it acknowledges or forwards a value, because the recipient will not
//! send that value to it again. After a restart, a host reloads its values and resends all of them,
//! because acknowledgements are not persisted.
//!
//! On a connected graph, retransmission brings every value to every host once the faults end.
//!
//! Not implemented: pruning of redundant links, and garbage collection of old values.

use std::fmt;

use seedbed::contract::Guarantee;
use seedbed::prelude::*;
use seedbed_services::broadcast::{Broadcast, BroadcastOp, BroadcastRet, Publication};

/// The file that holds the values a host knows.
const KNOWN: &str = "known";

/// The state of one node.
#[derive(Clone, Debug, Serialize)]
pub struct Flooding {
    params: Params,
    known: BTreeSet<Publication>,
    /// The values that each neighbour has not acknowledged yet.
    unacknowledged: BTreeMap<NodeId, BTreeSet<Publication>>,
}

options! {
    /// The scenario's `params`.
    pub struct Params {
        /// The graph of neighbours.
        pub topology: Topology = Topology::Total,
        /// The retransmission timeout.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(100),
        /// A bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The graph of neighbours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// A full mesh.
    Total,
    /// A line whose ends are connected.
    Ring,
    /// Each host is connected to the previous and the next host.
    Line,
    /// A square grid, filled row by row.
    Grid,
    /// A binary tree with the first host at its root.
    Tree,
}

bugs! {
    AckBeforeSync = "ack-before-sync" breaks "acked-is-durable" {
        about: "A host acknowledges a value before it is durable.",
    }
    DeliverTwice = "deliver-twice" breaks "delivered-once" {
        about: "A host delivers a value every time that it receives it.",
        source: "integrity of reliable broadcast (Hadzilacos and Toueg 1994, section 3.1)",
    }
}

/// The messages between hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Message)]
#[message(display, adjust_size = Gossip::wire_size)]
pub enum Gossip {
    /// Forwards a value.
    Value(Publication),
    /// Confirms that the sender has persisted the value.
    Ack(u64),
}

impl Gossip {
    /// A value travels with its payload, while an acknowledgement only names the value.
    fn wire_size(&self, encoded: u64) -> u64 {
        match self {
            Gossip::Value(publication) => encoded + u64::from(publication.payload),
            Gossip::Ack(_) => encoded,
        }
    }
}

impl fmt::Display for Gossip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Gossip::Value(Publication { value, .. }) | Gossip::Ack(value)) = self;
        write!(f, "value {value}")
    }
}

/// The retransmission timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RetryTimer;

impl Node for Flooding {
    type Service = Broadcast;
    type Message = Gossip;
    type Timer = RetryTimer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        let stored: Vec<Publication> = journal::open(&mut ctx.disk(), KNOWN).or_crash(ctx);
        let known = BTreeSet::from_iter(stored);
        let unacknowledged =
            neighbours(ctx, params.topology).map(|host| (host, known.clone())).collect();
        let mut flooding = Flooding { params: params.clone(), known, unacknowledged };
        flooding.retransmit(ctx);
        flooding
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Gossip) {
        match message {
            Gossip::Value(publication @ Publication { value, .. }) => {
                planted!(self, AckBeforeSync => ctx.send(from, Gossip::Ack(value)));
                self.learn(ctx, publication, Some(from));
                // A known value needs this sync too: its write may not be durable yet.
                ctx.sync();
                ctx.send(from, Gossip::Ack(value));
            }
            Gossip::Ack(value) => {
                if let Some(unacknowledged) = self.unacknowledged.get_mut(&from) {
                    unacknowledged.retain(|sent| sent.value != value);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: RetryTimer) {
        self.retransmit(ctx);
    }

    fn describe_timer(_: RetryTimer) -> String {
        "retransmission".to_owned()
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: BroadcastOp) {
        match op {
            BroadcastOp::Publish(publication) => {
                self.learn(ctx, publication, None);
                ctx.sync();
                ctx.reply(id, BroadcastRet::Published);
            }
            // This protocol cannot remove values.
            BroadcastOp::Withdraw(_) => ctx.try_elsewhere(id, None),
            BroadcastOp::Read => {
                let values = self.known.iter().map(|known| known.value).collect();
                ctx.reply(id, BroadcastRet::Values(values));
            }
        }
    }
}

impl Flooding {
    /// Stores a new value and forwards it to all neighbours except the sender.
    fn learn(&mut self, ctx: &mut Context<'_, Self>, new: Publication, from: Option<NodeId>) {
        let is_new = self.known.insert(new);
        if !is_new {
            planted!(self, DeliverTwice => ctx.deliver(new.value));
            return;
        }
        ctx.deliver(new.value);
        journal::append(&mut ctx.disk(), KNOWN, &new).or_crash(ctx);
        ctx.sync();
        for (host, unacknowledged) in &mut self.unacknowledged {
            if Some(*host) != from {
                unacknowledged.insert(new);
                ctx.send(*host, Gossip::Value(new));
            }
        }
        ctx.set_timer(RetryTimer, self.params.retry.duration());
    }

    /// Resends all unacknowledged values.
    fn retransmit(&mut self, ctx: &mut Context<'_, Self>) {
        // The latest value may not be durable yet.
        ctx.sync();
        for (host, unacknowledged) in &self.unacknowledged {
            for value in unacknowledged {
                ctx.send(*host, Gossip::Value(*value));
            }
        }
        if self.unacknowledged.values().any(|unacknowledged| !unacknowledged.is_empty()) {
            ctx.set_timer(RetryTimer, self.params.retry.duration());
        }
    }
}

fn neighbours(
    ctx: &Context<'_, Flooding>,
    topology: Topology,
) -> impl Iterator<Item = NodeId> + use<> {
    let members = ctx.members();
    let count = members.len();
    let index_of = |wanted: NodeId| members.iter().position(|host| *host == wanted).unwrap_or(0);
    let own = index_of(ctx.me());
    let near = |host: &NodeId| topology.are_neighbours(own, index_of(*host), count);
    let chosen: BTreeSet<NodeId> = ctx.peers().filter(near).collect();
    chosen.into_iter()
}

impl Topology {
    /// Whether the hosts at two different indices are neighbours in a cluster of `count` hosts.
    fn are_neighbours(self, one: usize, other: usize, count: usize) -> bool {
        let low = one.min(other);
        let high = one.max(other);
        match self {
            Topology::Total => true,
            Topology::Ring => high - low == 1 || high - low == count - 1,
            Topology::Line => high - low == 1,
            Topology::Grid => {
                let side = (1..).find(|side| side * side >= count).unwrap_or(count);
                high - low == side || (high - low == 1 && low % side < side - 1)
            }
            Topology::Tree => (high - 1) / 2 == low,
        }
    }
}

impl Protocol for Flooding {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("flooding", "broadcast by flooding with acknowledgements")
    };

    fn properties(_: &Params) -> Properties<Self> {
        Properties {
            invariants: vec![acked_is_durable()],
            milestones: milestones(),
            ..Properties::default()
        }
    }

    fn contract(params: &Params, hosts: usize) -> Contract {
        Contract {
            // It cannot remove values, so it makes no promise about removed ones.
            guarantees: Guarantee::all(["reads-sound", "nothing-lost"]),
            completion_time: params.retry.duration() * 50,
            ..default_contract::<Self>(hosts)
        }
    }
}

fn milestones() -> Vec<Milestone<Flooding>> {
    let heard =
        Milestone::each_host("rumor-heard", "the host knows a value", |_, _, node: &Flooding| {
            !node.known.is_empty()
        });
    let everywhere = Milestone::anywhere(
        "rumor-everywhere",
        "all running hosts have the same non-empty set of values",
        |world, _, node: &Flooding| {
            let alike = |(_, other): (NodeId, &Flooding)| other.known == node.known;
            !node.known.is_empty() && world.nodes().all(alike)
        },
    );
    vec![heard, everywhere]
}

/// A value must be durable when its acknowledgement leaves the host. The check reads the sent
/// message and the durable disk contents, because a buggy node's own state cannot be trusted.
fn acked_is_durable() -> Box<dyn Invariant<Flooding>> {
    let about = "an acknowledged value is on the disk of the host that acknowledges it";
    invariant::<Flooding>("acked-is-durable", about, Watch::SENT, |seen, world| {
        let Observation::Sent { from, message: Gossip::Ack(value), .. } = *seen else {
            return Ok(());
        };
        let durable: Vec<Publication> = journal::inspect(&world.durable(from), KNOWN);
        // The invariant is suspended on a host whose disk lost acknowledged writes.
        let is_kept =
            world.disk_has_lost_writes(from) || durable.iter().any(|known| known.value == *value);
        ensure(is_kept, || format!("{from} acknowledged {value}, but its disk does not hold it"))
    })
}
