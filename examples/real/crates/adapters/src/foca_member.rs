//! The crate `foca` as the service `membership`, with `Config::new_lan` and its own codec.
//!
//! The crate has no storage, and does not tell a departure from a crash.

use std::fmt;

use foca::{Codec, Foca, Header, Identity, Message as Kind, Notification, PostcardCodec, State};
use seedbed::contract::ClockTolerance;
use seedbed::generate::{Declaration, between};
use seedbed::prelude::*;
use seedbed::{Rng, message_kinds};
use seedbed_services_extra::membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp, MembershipRet,
};

const RETRY_PERIOD: Duration = Duration::from_secs(1);

options! {
    pub struct FocaParams {
        /// The period of `periodic_announce`.
        #[range("1ms..1h", usual = "2s..1min")]
        announce: Nanos = Nanos::from_secs(30),
        /// The period of `periodic_announce_to_down_members`.
        #[range("1ms..1h", usual = "2s..65s")]
        announce_to_down: Nanos = Nanos::from_secs(65),
        /// The crate stops its timers when it has no active member, so the adapter then announces
        /// the host each second. With `retry`, it also does so after a `Rejoin`, until `Active`.
        retry: bool = false,
        /// Without this, `Identity::renew` returns `None`, as for the crate's `SocketAddr`.
        renew: bool = true,
    }
}

/// A new boot, join or renewal of a host has a higher `life`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id {
    host: NodeId,
    life: u64,
    can_renew: bool,
}

impl Identity for Id {
    type Addr = NodeId;

    fn renew(&self) -> Option<Id> {
        self.can_renew.then_some(Id { life: self.life + 1, ..*self })
    }

    fn addr(&self) -> NodeId {
        self.host
    }

    fn win_addr_conflict(&self, other: &Id) -> bool {
        self.life > other.life
    }
}

impl fmt::Debug for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host, self.life)
    }
}

/// The bytes that the crate sends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Datagram(#[serde(with = "seedbed_sim::codec::bytes")] Vec<u8>);

impl Datagram {
    fn header(&self) -> Header<Id> {
        PostcardCodec.decode_header(&self.0[..]).expect("a packet of the crate")
    }
}

impl Message for Datagram {
    message_kinds!(|packet| packet.header().message => {
        Kind::Ping(_) => "ping",
        Kind::Ack(_) => "ack",
        Kind::PingReq { .. } | Kind::IndirectPing { .. } => "indirect-ping",
        Kind::IndirectAck { .. } | Kind::ForwardedAck { .. } => "indirect-ack",
        Kind::Announce => "announce",
        Kind::Feed => "feed",
        Kind::Gossip | Kind::Broadcast => "gossip",
        Kind::TurnUndead => "turn-undead",
    });

    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Header { src, dst, .. } = self.header();
        write!(f, "{src:?} to {dst:?}")
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A timer of the instance that started with this life.
    Foca(u64, foca::Timer<Id>),
    Retry,
}

type FocaCtx<'a> = Context<'a, FocaMember>;
type Instance = Foca<Id, PostcardCodec, Rng, foca::NoCustomBroadcast>;

#[derive(Serialize)]
pub struct FocaMember {
    #[serde(skip)]
    foca: Instance,
    first_life: u64,
    has_left: bool,
    /// Whether the crate has reported `Rejoin`, and not yet `Active`.
    is_rejoining: bool,
    /// The crate's table after the last step.
    members: BTreeMap<NodeId, MemberUpdate>,
    #[serde(skip)]
    params: FocaParams,
}

/// The crate's way to the world, during one call.
struct Runtime<'a, 'b> {
    ctx: &'a mut FocaCtx<'b>,
    first_life: u64,
    is_rejoining: &'a mut bool,
}

impl foca::Runtime<Id> for Runtime<'_, '_> {
    fn notify(&mut self, notification: Notification<'_, Id>) {
        self.ctx.note(|| format!("is told {notification:?}"));
        match notification {
            Notification::Rejoin(_) => *self.is_rejoining = true,
            Notification::Active => *self.is_rejoining = false,
            _ => {}
        }
    }

    fn send_to(&mut self, to: Id, data: &[u8]) {
        self.ctx.send(to.host, Datagram(data.to_vec()));
    }

    fn submit_after(&mut self, timer: foca::Timer<Id>, after: Duration) {
        self.ctx.add_timer(Timer::Foca(self.first_life, timer), after);
    }
}

impl Node for FocaMember {
    type Service = Membership;
    type Message = Datagram;
    type Timer = Timer;
    type Params = FocaParams;

    fn boot(ctx: &mut FocaCtx, params: &FocaParams) -> Self {
        // A real host would use the time, or count its boots.
        FocaMember::join(ctx, params, u64::from(ctx.incarnation()) * 10_000)
    }

    fn on_message(&mut self, ctx: &mut FocaCtx, _: NodeId, Datagram(bytes): Datagram) {
        self.call(ctx, |foca, runtime| foca.handle_data(&bytes, runtime));
    }

    fn on_timer(&mut self, ctx: &mut FocaCtx, timer: Timer) {
        match timer {
            Timer::Foca(life, timer) if life == self.first_life => {
                self.call(ctx, |foca, runtime| foca.handle_timer(timer, runtime));
            }
            Timer::Foca(..) => {}
            Timer::Retry => {
                ctx.set_timer(Timer::Retry, RETRY_PERIOD);
                if self.foca.num_members() == 0 || (self.params.retry && self.is_rejoining) {
                    self.announce(ctx);
                }
            }
        }
    }

    fn describe_timer(timer: Timer) -> String {
        match timer {
            Timer::Foca(_, timer) => format!("{timer:?}"),
            Timer::Retry => "retry".to_owned(),
        }
    }

    fn on_request(&mut self, ctx: &mut FocaCtx, id: OpId, op: MembershipOp) {
        let me = ctx.me();
        let result = match op {
            MembershipOp::Members if self.has_left => {
                MembershipRet::Roll(MemberList::after_leaving(me))
            }
            MembershipOp::Members => {
                let hosts = self.foca.iter_members().map(|member| member.id().host).chain([me]);
                MembershipRet::Roll(MemberList::new(
                    me,
                    hosts.map(|host| (host, MemberStatus::Alive)),
                ))
            }
            MembershipOp::Leave => {
                self.call(ctx, |foca, runtime| foca.leave_cluster(runtime));
                self.has_left = true;
                ctx.deliver(MemberUpdate { member: me, status: MemberStatus::Left, version: 0 });
                MembershipRet::Left
            }
            MembershipOp::Join => {
                if self.has_left {
                    *self = FocaMember::join(ctx, &self.params, self.foca.identity().life + 1);
                }
                MembershipRet::Joined
            }
        };
        ctx.reply(id, result);
    }
}

impl FocaMember {
    fn join(ctx: &mut FocaCtx, params: &FocaParams, life: u64) -> FocaMember {
        let hosts = (ctx.members().len() as u32).try_into().expect("at least one host");
        let mut config = foca::Config::new_lan(hosts);
        for (task, period) in [
            (&mut config.periodic_announce, params.announce),
            (&mut config.periodic_announce_to_down_members, params.announce_to_down),
        ] {
            task.as_mut().expect("`new_lan` has both").frequency = period.duration();
        }
        let id = Id { host: ctx.me(), life, can_renew: params.renew };
        let mut member = FocaMember {
            foca: Foca::new(id, config, ctx.rng().fork(), PostcardCodec),
            first_life: life,
            has_left: false,
            is_rejoining: false,
            members: BTreeMap::new(),
            params: params.clone(),
        };
        member.announce(ctx);
        ctx.set_timer(Timer::Retry, RETRY_PERIOD);
        member
    }

    fn announce(&mut self, ctx: &mut FocaCtx) {
        for host in ctx.peers().collect::<Vec<_>>() {
            let id = Id { host, life: 0, can_renew: false };
            self.call(ctx, |foca, runtime| foca.announce(id, runtime));
        }
    }

    /// Calls the crate, and delivers the changes of its table.
    fn call(
        &mut self,
        ctx: &mut FocaCtx,
        call: impl FnOnce(&mut Instance, Runtime) -> Result<(), foca::Error>,
    ) {
        if self.has_left {
            return;
        }
        let runtime =
            Runtime { ctx, first_life: self.first_life, is_rejoining: &mut self.is_rejoining };
        if let Err(error) = call(&mut self.foca, runtime) {
            ctx.note(|| format!("gets the error: {error}"));
        }
        for entry in self.foca.iter_membership_state() {
            let status = match entry.state() {
                State::Alive => MemberStatus::Alive,
                State::Suspect => MemberStatus::Suspect,
                State::Down => MemberStatus::Dead,
            };
            let version = entry.id().life * 1_000 + u64::from(entry.incarnation());
            let update = MemberUpdate { member: entry.id().host, status, version };
            if update.member != ctx.me()
                && self.members.insert(update.member, update) != Some(update)
            {
                ctx.deliver(update);
            }
        }
    }
}

impl Protocol for FocaMember {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: FocaParams::schema,
        ..ProtocolInfo::new("foca", "the crate foca 2.0.0, which implements SWIM")
    };

    fn contract(params: &FocaParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance { clocks: ClockTolerance::ANY, ..Tolerance::of_memory(hosts) },
            // Four rounds of the slower task that repairs the lists.
            convergence_time: Duration::from_secs(20)
                + 4 * params.announce.max(params.announce_to_down).duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn generated_fields(_: &FocaParams) -> Declaration {
        // An identity that cannot renew needs an operator after each long partition.
        Declaration::new().nodes(between(2, 8)).params(json!({ "renew": true }))
    }
}
