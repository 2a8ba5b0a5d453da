//! A member.

use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::params::Params;
use super::rhythm::Rhythm;
use seedbed_services::{
    Membership, MembershipOp, MembershipRet, MembershipRoll, Opinion, Standing, roll_share,
};

/// A member.
#[derive(Debug, Serialize)]
pub struct Heartbeat {
    #[serde(skip)]
    params: Params,
    /// How often its own heart has beaten.
    count: u64,
    others: VecMap<NodeId, Other>,
    /// Changes with who takes part, itself included, and with nothing else.
    pub(super) digest: u64,
    pub(super) is_gone: bool,
}

/// What it knows of another member.
#[derive(Debug, Serialize)]
struct Other {
    count: u64,
    standing: Standing,
    rhythm: Rhythm,
    /// When it was given up.
    gone: Duration,
}

/// How often the heart of a member has beaten, and whether it has said goodbye.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beat {
    member: NodeId,
    count: u64,
    has_left: bool,
}

/// What members say to each other.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum Message {
    /// These hearts beat. Do you know of others, or of later beats?
    Beats(Vec<Beat>),
    /// This is what I know.
    Answer(Vec<Beat>),
}

/// When a member acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Its heart beats.
    Beat,
    /// Try somebody who does not take part.
    Reconnect,
}

impl Node for Heartbeat {
    type Service = Membership;
    type Message = Message;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        Heartbeat::set_out(ctx, params, 0)
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message) {
        if self.is_gone {
            return self.repeat_goodbye(ctx, from, &message);
        }
        match message {
            Message::Beats(beats) => {
                beats.into_iter().for_each(|beat| self.hear(ctx, beat));
                ctx.send(from, Message::Answer(self.beats(ctx, from)));
            }
            Message::Answer(beats) => beats.into_iter().for_each(|beat| self.hear(ctx, beat)),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        if self.is_gone {
            return;
        }
        match timer {
            Timer::Beat => {
                self.count += 1;
                self.judge(ctx);
                if let Some(other) = ctx.rng().pick(&self.living()).copied() {
                    ctx.send(other, Message::Beats(self.beats(ctx, other)));
                }
                ctx.set_timer(Timer::Beat, self.params.period.duration());
            }
            Timer::Reconnect => {
                if let Some(every) = self.params.reconnect {
                    self.reconnect(ctx);
                    ctx.set_timer(Timer::Reconnect, every.duration());
                }
            }
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: MembershipOp) {
        match op {
            MembershipOp::Members if self.is_gone => {
                ctx.reply(id, MembershipRet::Roll(MembershipRoll::of_one_who_left(ctx.me())));
            }
            MembershipOp::Members => ctx.reply(id, MembershipRet::Roll(self.told_roll(ctx.me()))),
            MembershipOp::Leave => {
                if !self.is_gone {
                    self.say_goodbye(ctx);
                }
                ctx.reply(id, MembershipRet::Left);
            }
            MembershipOp::Join => {
                if self.is_gone {
                    // By now the silence of all others would be their death: it begins anew.
                    let params = self.params.clone();
                    *self = Heartbeat::set_out(ctx, &params, self.count + 1);
                    self.say_of_myself(ctx, Standing::Alive);
                }
                ctx.reply(id, MembershipRet::Joined);
            }
        }
    }
}

impl Heartbeat {
    /// A member that knows nobody, and whose heart has beaten so often.
    fn set_out(ctx: &mut Context<'_, Self>, params: &Params, count: u64) -> Heartbeat {
        let period = params.period.duration();
        let first = ctx.rng().duration(Duration::ZERO, period);
        ctx.set_timer(Timer::Beat, first);
        if let Some(every) = params.reconnect {
            let first = ctx.rng().duration(Duration::ZERO, every.duration().min(period));
            ctx.set_timer(Timer::Reconnect, first);
        }
        let digest = roll_share(ctx.me(), Standing::Alive);
        let others = VecMap::new();
        Heartbeat { params: params.clone(), count, others, digest, is_gone: false }
    }

    /// Announces the leave to the live members that it knows, and stops its heartbeats.
    fn say_goodbye(&mut self, ctx: &mut Context<'_, Self>) {
        (self.is_gone, self.count) = (true, self.count + 1);
        for other in self.living() {
            ctx.send(other, Message::Answer(self.beats(ctx, other)));
        }
        self.say_of_myself(ctx, Standing::Left);
    }

    /// Corrects a sender that lists this member as alive or dead. The first goodbye may have been
    /// lost, or may have reached only members that also left.
    fn repeat_goodbye(&self, ctx: &mut Context<'_, Self>, to: NodeId, message: &Message) {
        let (Message::Beats(beats) | Message::Answer(beats)) = message;
        let member = ctx.me();
        if let Some(listed) = beats.iter().find(|beat| beat.member == member && !beat.has_left) {
            // The sender may know a higher count from before a restart.
            let count = self.count.max(listed.count.saturating_add(1));
            ctx.send(to, Message::Answer(vec![Beat { member, count, has_left: true }]));
        }
    }

    fn say_of_myself(&self, ctx: &mut Context<'_, Self>, standing: Standing) {
        ctx.deliver(Opinion { member: ctx.me(), standing, version: self.count });
    }

    /// Whose hearts beat.
    pub(super) fn living(&self) -> Vec<NodeId> {
        let living = self.others.iter().filter(|(_, other)| other.standing.takes_part());
        living.map(|(member, _)| *member).collect()
    }

    /// Whose hearts beat, as far as it has heard; of those who have left that they have; and how
    /// often the heart of `to` has beaten, which may have forgotten.
    fn beats(&self, ctx: &Context<'_, Self>, to: NodeId) -> Vec<Beat> {
        let own = Beat { member: ctx.me(), count: self.count, has_left: self.is_gone };
        // Who has left long ago is not spoken of any more: those who have forgotten would learn of
        // it again from those who have not, for ever.
        let (now, told_for) = (ctx.elapsed(), self.params.forget_after.duration() / 2);
        let is_told = |member: NodeId, other: &Other| match other.standing {
            _ if member == to => true,
            Standing::Left => now < other.gone + told_for,
            standing => standing.takes_part(),
        };
        let others = self.others.iter().filter(|(member, other)| is_told(**member, other));
        let others = others.map(|(member, other)| Beat {
            member: *member,
            count: other.count,
            has_left: other.standing == Standing::Left,
        });
        [own].into_iter().chain(others).collect()
    }

    /// A heart beats on, or has stopped on purpose.
    fn hear(&mut self, ctx: &mut Context<'_, Self>, beat: Beat) {
        let Beat { member, count, has_left } = beat;
        if member == ctx.me() {
            // Others wait for more than it has counted in this life.
            if count > self.count && self.params.bug != Some(Bug::CountsFromZero) {
                self.count = count.saturating_add(1);
            }
            return;
        }
        let (now, usual) = (ctx.elapsed(), self.params.period.duration() * 2);
        let standing = if has_left { Standing::Left } else { Standing::Alive };
        let before = match self.others.get_mut(&member) {
            Some(other) if other.count >= count => return,
            Some(other) => {
                other.count = count;
                if other.standing.takes_part() {
                    other.rhythm.hear(now);
                } else {
                    other.rhythm = Rhythm::new(now, usual);
                }
                Some(std::mem::replace(&mut other.standing, standing))
            }
            None => {
                let rhythm = Rhythm::new(now, usual);
                self.others.insert(member, Other { count, standing, rhythm, gone: now });
                None
            }
        };
        if before != Some(standing) {
            self.note(ctx, member, before, standing, count);
        }
    }

    /// Gives up those whose hearts have stopped, and forgets those who have been gone for long.
    fn judge(&mut self, ctx: &mut Context<'_, Self>) {
        let (now, detector) = (ctx.elapsed(), self.params.detector);
        let forget_after = match self.params.bug {
            Some(Bug::ForgetsAtOnce) => Duration::ZERO,
            Some(Bug::CountsFromZero) | None => self.params.forget_after.duration(),
        };
        let mut changed = Vec::new();
        self.others.retain(|member, other| {
            let before = other.standing;
            if before.takes_part() && other.rhythm.has_stopped(now, detector) {
                other.standing = Standing::Dead;
                other.gone = now;
                changed.push((*member, before, Standing::Dead, other.count));
            } else if !before.takes_part() && now >= other.gone + forget_after {
                changed.push((*member, before, Standing::Forgotten, other.count));
                return false;
            }
            true
        });
        for (member, before, standing, count) in changed {
            self.note(ctx, member, Some(before), standing, count);
        }
    }

    fn note(
        &mut self,
        ctx: &mut Context<'_, Self>,
        member: NodeId,
        before: Option<Standing>,
        standing: Standing,
        version: u64,
    ) {
        let share = |standing: Standing| match standing.takes_part() {
            true => roll_share(member, standing),
            false => 0,
        };
        self.digest ^= before.map_or(0, share) ^ share(standing);
        if standing == Standing::Left
            && let Some(other) = self.others.get_mut(&member)
        {
            other.gone = ctx.elapsed();
        }
        ctx.deliver(Opinion { member, standing, version });
    }

    /// Contacts a configured host that is not a live member. This is also how members join.
    /// Hosts that left are included, because they may have restarted since.
    fn reconnect(&self, ctx: &mut Context<'_, Self>) {
        let is_absent = |peer: &NodeId| match self.others.get(peer) {
            Some(other) => !other.standing.takes_part(),
            None => true,
        };
        let absent: Vec<NodeId> = ctx.peers().filter(is_absent).collect();
        if let Some(host) = ctx.rng().pick(&absent).copied() {
            ctx.send(host, Message::Beats(self.beats(ctx, host)));
        }
    }

    /// The roll as clients see it.
    fn told_roll(&self, me: NodeId) -> MembershipRoll {
        let others = self.others.iter().map(|(member, other)| (*member, other.standing));
        MembershipRoll::new(me, others.chain([(me, Standing::Alive)]))
    }
}
