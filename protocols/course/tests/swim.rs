//! Tests a single SWIM member against statements in the papers.

use std::time::Duration;

use seedbed_course::membership::swim::{
    Body, Claim, Lifeguard, Swim, SwimMessage, SwimParams, SwimTimer, Update,
};
use seedbed_services_extra::membership::{MemberStatus, MemberUpdate};
use seedbed_sim::NodeId;
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};

const ME: NodeId = NodeId::host(0);
const OTHER: NodeId = NodeId::host(1);
const THIRD: NodeId = NodeId::host(2);

type Effects = Vec<EffectOf<Swim>>;

/// Boots a member of a group of five, and returns it with the effects of the boot.
fn boot(params: SwimParams) -> (NodeHarness<Swim>, Effects) {
    let params = SwimParams { compare: None, reconnect: None, synchronous: true, ..params };
    let mut member = NodeHarness::new(ME, 5, params, 0);
    let effects = member.boot();
    (member, effects)
}

fn message(body: Body) -> SwimMessage {
    SwimMessage { body, incarnation: 0, about_receiver: None, updates: Vec::new() }
}

/// A message that carries one claim about `member`.
fn message_with_claim(body: Body, member: NodeId, claim: Claim) -> SwimMessage {
    SwimMessage { updates: vec![Update { member, claim, origin: THIRD }], ..message(body) }
}

fn sent(effects: &Effects) -> Vec<(NodeId, SwimMessage)> {
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, message.clone())),
        _ => None,
    });
    sent.collect()
}

fn only_sent(effects: &Effects) -> (NodeId, SwimMessage) {
    let mut messages = sent(effects);
    assert_eq!(messages.len(), 1, "expected one message");
    messages.remove(0)
}

/// The membership changes that were delivered, in order.
fn delivered(effects: &Effects) -> Vec<(NodeId, MemberStatus)> {
    let changes = effects.iter().filter_map(|effect| match effect {
        Effect::Deliver(MemberUpdate { member, status, .. }) => Some((*member, *status)),
        _ => None,
    });
    changes.collect()
}

/// The delay with which `effects` last set the timer.
fn delay_of(wanted: SwimTimer, effects: &Effects) -> Duration {
    let delay = effects.iter().rev().find_map(|effect| match effect {
        Effect::SetTimer { timer, after } if *timer == wanted => Some(*after),
        _ => None,
    });
    delay.expect("the timer is set")
}

/// Fires a timer that `effects` have set.
fn fire(member: &mut NodeHarness<Swim>, timer: SwimTimer, effects: &Effects) -> Effects {
    member.advance(delay_of(timer, effects));
    member.timer(timer)
}

/// Section 3.1: after a ping times out, k helpers probe the target. An indirect ack is enough.
#[test]
fn an_indirect_ack_prevents_a_suspicion() {
    let (mut member, booted) = boot(SwimParams::default());
    let period = fire(&mut member, SwimTimer::Period, &booted);
    let (target, ping) = only_sent(&period);
    let Body::Ping { sequence, requester: None } = ping.body else { panic!("not a probe: {ping}") };

    let requests = sent(&fire(&mut member, SwimTimer::PingTimeout, &period));
    assert_eq!(requests.len(), 3);
    for (helper, request) in &requests {
        assert!(*helper != target && *helper != ME);
        let Body::PingRequest { target: requested, sequence: probe } = request.body else {
            panic!("not a ping request: {request}")
        };
        assert_eq!((requested, probe), (target, sequence));
    }

    let (helper, _) = requests[0];
    member.message(helper, message(Body::Ack { sequence, requester: None }));
    let next_period = fire(&mut member, SwimTimer::Period, &period);
    assert_eq!(delivered(&next_period), []);
}

/// Sections 3.1 and 4.2: the target is suspected if no ack arrives within the period.
#[test]
fn a_silent_member_is_suspected_and_then_dead() {
    let (mut member, booted) = boot(SwimParams::default());
    let period = fire(&mut member, SwimTimer::Period, &booted);
    let (target, _) = only_sent(&period);
    fire(&mut member, SwimTimer::PingTimeout, &period);
    let next_period = fire(&mut member, SwimTimer::Period, &period);
    assert_eq!(delivered(&next_period), [(target, MemberStatus::Suspect)]);

    // 3 ln(n + 1) periods, with n = 5 and the logarithm rounded up.
    assert_eq!(delay_of(SwimTimer::SuspicionTimeout, &next_period), Duration::from_secs(6));
    let timeout = fire(&mut member, SwimTimer::SuspicionTimeout, &next_period);
    assert_eq!(delivered(&timeout), [(target, MemberStatus::Dead)]);
}

/// Section 4.2: a suspect refutes the suspicion with a higher incarnation.
#[test]
fn a_suspect_refutes() {
    let (mut member, _) = boot(SwimParams::default());
    let suspicion = Claim { incarnation: 0, status: MemberStatus::Suspect };
    let ping = message_with_claim(Body::Ping { sequence: 7, requester: None }, ME, suspicion);
    let (receiver, ack) = only_sent(&member.message(OTHER, ping.clone()));
    assert_eq!((receiver, ack.incarnation), (OTHER, 1));
    let refutation = ack.updates.iter().find(|update| update.member == ME).expect("a refutation");
    assert_eq!(refutation.claim, Claim::alive(1));

    // The same suspicion is now stale, and needs no second refutation.
    let (_, ack) = only_sent(&member.message(OTHER, ping));
    assert_eq!(ack.incarnation, 1);
}

/// Section 4.2: the higher incarnation wins, and the worse state breaks a tie. The arrival order
/// does not matter.
#[test]
fn a_weaker_claim_changes_nothing() {
    let (mut member, _) = boot(SwimParams::default());
    let mut on_claim = |status, incarnation| {
        let gossip = message_with_claim(Body::Gossip, THIRD, Claim { incarnation, status });
        delivered(&member.message(OTHER, gossip))
    };
    assert_eq!(on_claim(MemberStatus::Suspect, 1), [(THIRD, MemberStatus::Suspect)]);
    assert_eq!(on_claim(MemberStatus::Alive, 1), []);
    assert_eq!(on_claim(MemberStatus::Alive, 2), [(THIRD, MemberStatus::Alive)]);
    assert_eq!(on_claim(MemberStatus::Suspect, 1), []);
    assert_eq!(on_claim(MemberStatus::Dead, 2), [(THIRD, MemberStatus::Dead)]);
    assert_eq!(on_claim(MemberStatus::Suspect, 2), []);
    assert_eq!(on_claim(MemberStatus::Left, 2), [(THIRD, MemberStatus::Left)]);
    assert_eq!(on_claim(MemberStatus::Alive, 3), [(THIRD, MemberStatus::Alive)]);
}

/// Section 4.1: each update is piggybacked a limited number of times.
#[test]
fn an_update_is_piggybacked_a_limited_number_of_times() {
    let (mut member, _) = boot(SwimParams::default());
    let leave = Claim { incarnation: 0, status: MemberStatus::Left };
    member.message(OTHER, message_with_claim(Body::Gossip, THIRD, leave));
    let mut copies = 0;
    for sequence in 0..20 {
        let ping = message(Body::Ping { sequence, requester: None });
        let (_, ack) = only_sent(&member.message(OTHER, ping));
        copies += ack.updates.len();
    }
    // 3 ln(n + 1), with n = 4 remaining members.
    assert_eq!(copies, 6);
}

/// Lifeguard, section IV: an unhealthy member waits longer, and pings carry the suspicion.
#[test]
fn lifeguard_backs_off_and_notifies_suspects() {
    let lifeguard = Lifeguard { probe: true, buddy: true, ..Lifeguard::default() };
    let (mut member, booted) = boot(SwimParams { lifeguard, ..SwimParams::default() });
    let mut period = fire(&mut member, SwimTimer::Period, &booted);
    fire(&mut member, SwimTimer::PingTimeout, &period);

    // All three helpers are silent too, so the problem may be local.
    period = fire(&mut member, SwimTimer::Period, &period);
    assert_eq!(delay_of(SwimTimer::Period, &period), Duration::from_secs(3));

    // Acknowledge each probe until the suspect has its turn. Only that ping has the suspicion.
    let (suspect, _) = delivered(&period)[0];
    loop {
        let (target, ping) = only_sent(&period);
        let Body::Ping { sequence, .. } = ping.body else { panic!("not a probe: {ping}") };
        let has_suspicion =
            ping.about_receiver.is_some_and(|claim| claim.status == MemberStatus::Suspect);
        assert_eq!(has_suspicion, target == suspect);
        if target == suspect {
            break;
        }
        member.message(target, message(Body::Ack { sequence, requester: None }));
        period = fire(&mut member, SwimTimer::Period, &period);
    }
}
