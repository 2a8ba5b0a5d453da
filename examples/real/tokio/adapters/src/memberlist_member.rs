//! seedbed's `membership` service on the crate memberlist, with its own TCP and UDP transport.
//!
//! Each host keeps a second list from the crate's events. An invariant compares it with the
//! crate's own list. The crate does not tell the application whether a member has left or died.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use memberlist::delegate::{CompositeDelegate, EventDelegate, VoidDelegate};
use memberlist::net::NetTransportOptions;
use memberlist::proto::{MaybeResolvedAddress, NodeState};
use memberlist::tokio::{TokioSocketAddrResolver, TokioTcpMemberlist};
use seedbed::clients::Answer;
use seedbed::contract::{ClockTolerance, Waiver};
use seedbed::generate::{Declaration, between};
use seedbed::prelude::*;
use seedbed_services_extra::membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp, MembershipRet,
};
use seedbed_tokio::{Host, Program, Result, hosted};
use tokio::time::{interval, sleep};

const PORT: u16 = 7946;
/// The crate stops contacting dead members. Like Serf, the adapter joins them periodically.
const REJOIN_PERIOD: Duration = Duration::from_secs(5);
const LEAVE_TIMEOUT: Duration = Duration::from_millis(800);

options! {
    /// All other options of the crate are those of `Options::lan`.
    pub struct MemberlistParams {
        /// The time between two probes. The default is the crate's.
        #[range("1ms..1h", usual = "200ms..2s")]
        probe_interval: Nanos = Nanos::from_millis(500),
        /// The time until a probe asks other hosts for help. The default is the crate's.
        #[range("1ms..1h", usual = "100ms..1s")]
        probe_timeout: Nanos = Nanos::from_secs(1),
        /// Whether a probe also tries TCP after its timeout.
        tcp_pings: bool = true,
        /// Whether the event handler waits for 1 ms, as for a lock or for I/O.
        handler_waits: bool = false,
    }
}

#[derive(Default, Serialize)]
pub struct MemberlistMember {
    /// The result of `online_members`.
    online: BTreeSet<NodeId>,
    /// The members that are online according to the events.
    notified: BTreeSet<NodeId>,
}

hosted!(MemberlistMember, service = Membership, params = MemberlistParams);

/// The id of a member is the index of its host.
type Member = Arc<NodeState<u32, SocketAddr>>;
type Void = VoidDelegate<u32, SocketAddr>;
type Delegate = CompositeDelegate<u32, SocketAddr, Void, Void, Events>;
type Cluster = TokioTcpMemberlist<u32, TokioSocketAddrResolver, Delegate>;

#[derive(Clone)]
struct Events {
    host: Host<MemberlistMember>,
    notified: Arc<Mutex<BTreeSet<NodeId>>>,
}

impl Events {
    async fn record(&self, member: Member, status: MemberStatus) {
        if self.host.params().handler_waits {
            sleep(Duration::from_millis(1)).await;
        }
        let member = NodeId::host(*member.id());
        let mut notified = self.notified.lock().unwrap();
        if status.is_live() {
            notified.insert(member);
        } else {
            notified.remove(&member);
        }
        self.host.deliver(MemberUpdate { member, status, version: 0 });
    }
}

impl EventDelegate for Events {
    type Id = u32;
    type Address = SocketAddr;

    async fn notify_join(&self, member: Member) {
        self.record(member, MemberStatus::Alive).await;
    }

    async fn notify_leave(&self, member: Member) {
        self.record(member, MemberStatus::Dead).await;
    }

    async fn notify_update(&self, _: Member) {}
}

/// One instance of the crate. A host that has left needs a new one.
struct Instance {
    cluster: Cluster,
    events: Events,
}

impl Instance {
    async fn start(host: &Host<MemberlistMember>) -> Result<Instance> {
        let params = host.params();
        let options = memberlist::Options::lan()
            .with_probe_interval(params.probe_interval.duration())
            .with_probe_timeout(params.probe_timeout.duration())
            .with_disable_reliable_pings(!params.tcp_pings);
        let mut transport = NetTransportOptions::new(host.me().index() as u32);
        transport.add_bind_address(host.address_of(host.me(), PORT));
        let events = Events { host: host.clone(), notified: Arc::default() };
        let delegate = CompositeDelegate::new().with_event_delegate(events.clone());
        let cluster = Cluster::with_delegate(delegate, transport, options).await?;
        Ok(Instance { cluster, events })
    }

    /// Reads and publishes both lists. The crate calls the event handler under the write lock of
    /// its list, so no event is in progress when the read returns.
    async fn online(&self) -> BTreeSet<NodeId> {
        let members = self.cluster.online_members().await;
        let online: BTreeSet<_> = members.iter().map(|member| NodeId::host(*member.id())).collect();
        let notified = self.events.notified.lock().unwrap().clone();
        self.events.host.publish(MemberlistMember { online: online.clone(), notified });
        online
    }

    async fn join_missing(&self) {
        let host = &self.events.host;
        let online = self.online().await;
        for peer in host.members().into_iter().filter(|peer| !online.contains(peer)) {
            let address = MaybeResolvedAddress::Resolved(host.address_of(peer, PORT));
            let cluster = self.cluster.clone();
            tokio::spawn(async move { cluster.join(address).await.is_ok() });
        }
    }
}

impl Program for MemberlistMember {
    async fn main(host: Host<Self>) -> Result {
        let mut instance = Some(Instance::start(&host).await?);
        // Let the other hosts boot.
        sleep(Duration::from_millis(20)).await;
        let mut rejoin = interval(REJOIN_PERIOD);
        loop {
            tokio::select! {
                (id, op) = host.next_request() => {
                    let ret = execute(&host, &mut instance, op).await?;
                    host.answer(id, Answer::Done(ret));
                }
                _ = rejoin.tick() => if let Some(instance) = &instance {
                    instance.join_missing().await;
                }
            }
        }
    }
}

async fn execute(
    host: &Host<MemberlistMember>,
    instance: &mut Option<Instance>,
    op: MembershipOp,
) -> Result<MembershipRet> {
    match op {
        MembershipOp::Members => {
            let Some(instance) = instance else {
                return Ok(MembershipRet::Roll(MemberList::after_leaving(host.me())));
            };
            let online = instance.online().await;
            let members = online.into_iter().map(|member| (member, MemberStatus::Alive));
            Ok(MembershipRet::Roll(MemberList::new(host.me(), members)))
        }
        MembershipOp::Leave => {
            if let Some(Instance { cluster, .. }) = instance.take() {
                if let Err(error) = cluster.leave(LEAVE_TIMEOUT).await {
                    host.note(format!("leaves with the error: {error}"));
                }
                cluster.shutdown().await?;
            }
            Ok(MembershipRet::Left)
        }
        MembershipOp::Join => {
            if instance.is_none() {
                instance.insert(Instance::start(host).await?).join_missing().await;
            }
            Ok(MembershipRet::Joined)
        }
    }
}

impl Protocol for MemberlistMember {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: MemberlistParams::schema,
        ..ProtocolInfo::new(
            "memberlist",
            "the crate memberlist 0.8.5, which implements SWIM and Lifeguard",
        )
    };

    fn properties(_: &MemberlistParams) -> Properties<Self> {
        Properties { invariants: invariants(), ..Properties::default() }
    }

    fn contract(_: &MemberlistParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance { clocks: ClockTolerance::ANY, ..Tolerance::of_memory(hosts) },
            waivers: vec![Waiver::new(
                "no-resurrection",
                "the crate does not show its incarnation numbers",
            )],
            // Two rounds of the crate's exchange of full states, and time for the joins.
            convergence_time: Duration::from_secs(60) + 4 * REJOIN_PERIOD,
            ..default_contract::<Self>(hosts)
        }
    }

    fn generated_fields(_: &MemberlistParams) -> Declaration {
        Declaration::new().nodes(between(2, 6))
    }
}

fn invariants() -> Vec<Box<dyn Invariant<MemberlistMember>>> {
    let about = "the events of the crate report each change of its list";
    vec![state_invariant("events-match-list", about, |host, state: &MemberlistMember, _| {
        let Some(member) = state.online.symmetric_difference(&state.notified).next() else {
            return Ok(());
        };
        let event = if state.online.contains(member) { "join" } else { "leave" };
        violation(format!("{host} has missed the {event} event of {member}"))
    })]
}
