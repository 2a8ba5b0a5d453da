//! Tests a single SWIM member against statements in the papers.

use std::time::Duration;

use seedbed_common::services::membership::{MemberStatus, MemberUpdate};
use seedbed_membership::swim::{Body, Claim, Lifeguard, Swim, SwimMessage, SwimParams, Update};
use seedbed_sim::NodeId;
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};

const ME: NodeId = NodeId::host(0);
const OTHER: NodeId = NodeId::host(1);
const THIRD: NodeId = NodeId::host(2);

/// Boots a member and returns it with the effects of the boot.
fn member(params: SwimParams) -> (NodeHarness<Swim>, Vec<EffectOf<Swim>>) {
    let params = SwimParams { compare: None, reconnect: None, synchronous: true, ..params };
    let mut desk = NodeHarness::new(ME, 5, params, 0);
    let booted = desk.boot();
    (desk, booted)
}

fn message_with(body: Body) -> SwimMessage {
    SwimMessage { body, incarnation: 0, about_you: None, news: Vec::new() }
}

fn news(member: NodeId, status: MemberStatus, incarnation: u32) -> Update {
    Update { member, claim: Claim { incarnation, status }, by: THIRD }
}

fn sent(effects: &[EffectOf<Swim>]) -> Vec<(NodeId, SwimMessage)> {
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, message.clone())),
        _ => None,
    });
    sent.collect()
}

/// The membership changes that were delivered, in order.
fn delivered(effects: &[EffectOf<Swim>]) -> Vec<(NodeId, MemberStatus)> {
    let opinions = effects.iter().filter_map(|effect| match effect {
        Effect::Deliver(MemberUpdate { member, status, .. }) => Some((*member, *status)),
        _ => None,
    });
    opinions.collect()
}

/// Fires the most recently set timer whose name starts with `name`.
fn fire(
    desk: &mut NodeHarness<Swim>,
    effects: &[EffectOf<Swim>],
    name: &str,
) -> Vec<EffectOf<Swim>> {
    let timer = effects.iter().rev().find_map(|effect| match effect {
        Effect::SetTimer { timer, after } if format!("{timer:?}").starts_with(name) => {
            Some((*timer, *after))
        }
        _ => None,
    });
    let (timer, after) = timer.unwrap_or_else(|| panic!("no timer {name}"));
    desk.advance(after);
    desk.timer(timer)
}

/// Section 3.1: after a ping times out, k helpers probe the target. An indirect ack is enough.
#[test]
fn others_are_asked_before_anybody_is_suspected() {
    let (mut desk, period) = member(SwimParams::default());
    let begun = fire(&mut desk, &period, "Period");
    let [(target, ping)] = &sent(&begun)[..] else { panic!("one ping a period") };
    let Body::Ping { sequence, relay: None } = ping.body else { panic!("{ping:?}") };
    let late = fire(&mut desk, &begun, "PingTimeout");
    let requests = sent(&late);
    assert_eq!(requests.len(), 3);
    for (helper, request) in &requests {
        assert!(helper != target && *helper != ME);
        let Body::PingRequest { target: whom, sequence: which } = request.body else {
            panic!("{request:?}")
        };
        assert_eq!((whom, which), (*target, sequence));
    }
    desk.message(requests[0].0, message_with(Body::Ack { sequence, relay: None }));
    let next = fire(&mut desk, &begun, "Period");
    assert_eq!(delivered(&next), []);
}

/// Section 3.1: the target is suspected if no ack arrives within the period.
#[test]
fn a_silent_member_is_suspected_and_then_dead() {
    let (mut desk, period) = member(SwimParams::default());
    let begun = fire(&mut desk, &period, "Period");
    let target = sent(&begun)[0].0;
    fire(&mut desk, &begun, "PingTimeout");
    let next = fire(&mut desk, &begun, "Period");
    assert_eq!(delivered(&next), [(target, MemberStatus::Suspect)]);
    // 3 ln(n + 1) periods, n = 5.
    let Some(Effect::SetTimer { after, .. }) = next.iter().find(|it| {
        matches!(it, Effect::SetTimer { timer, .. }
            if format!("{timer:?}") == "SuspicionTimeout")
    }) else {
        panic!("no verdict")
    };
    assert_eq!(*after, Duration::from_secs(6));
    let verdict = fire(&mut desk, &next, "SuspicionTimeout");
    assert_eq!(delivered(&verdict), [(target, MemberStatus::Dead)]);
}

/// Section 4.2: a suspect refutes the suspicion with a higher incarnation.
#[test]
fn a_suspect_refutes() {
    let (mut desk, _) = member(SwimParams::default());
    let ping = Body::Ping { sequence: 7, relay: None };
    let accused = SwimMessage {
        news: vec![news(ME, MemberStatus::Suspect, 0)],
        ..message_with(ping.clone())
    };
    let answers = sent(&desk.message(OTHER, accused));
    let [(to, answer)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!((*to, answer.incarnation), (OTHER, 1));
    let own = answer.news.iter().find(|update| update.member == ME).expect("a refutation");
    assert_eq!(own.claim, Claim::alive(1));
    // A stale suspicion needs no second refutation.
    let late = SwimMessage { news: vec![news(ME, MemberStatus::Suspect, 0)], ..message_with(ping) };
    assert_eq!(sent(&desk.message(OTHER, late))[0].1.incarnation, 1);
}

/// Section 4.2: the higher incarnation wins, and the worse state breaks a tie. The arrival order
/// does not matter.
#[test]
fn old_news_changes_nothing() {
    let (mut desk, _) = member(SwimParams::default());
    let mut on_update = |status, incarnation| {
        let news = vec![news(THIRD, status, incarnation)];
        delivered(&desk.message(OTHER, SwimMessage { news, ..message_with(Body::Gossip) }))
    };
    assert_eq!(on_update(MemberStatus::Suspect, 1), [(THIRD, MemberStatus::Suspect)]);
    assert_eq!(on_update(MemberStatus::Alive, 1), []);
    assert_eq!(on_update(MemberStatus::Alive, 2), [(THIRD, MemberStatus::Alive)]);
    assert_eq!(on_update(MemberStatus::Suspect, 1), []);
    assert_eq!(on_update(MemberStatus::Dead, 2), [(THIRD, MemberStatus::Dead)]);
    assert_eq!(on_update(MemberStatus::Suspect, 2), []);
    assert_eq!(on_update(MemberStatus::Left, 2), [(THIRD, MemberStatus::Left)]);
    assert_eq!(on_update(MemberStatus::Alive, 3), [(THIRD, MemberStatus::Alive)]);
}

/// Section 4.1: each update is piggybacked a limited number of times.
#[test]
fn news_travels_on_answers_a_limited_number_of_times() {
    let (mut desk, _) = member(SwimParams::default());
    let told = SwimMessage {
        news: vec![news(THIRD, MemberStatus::Left, 0)],
        ..message_with(Body::Gossip)
    };
    desk.message(OTHER, told);
    let answers = (0..20).map(|sequence| {
        let ping = message_with(Body::Ping { sequence, relay: None });
        sent(&desk.message(OTHER, ping))[0].1.news.len()
    });
    // 3 ln(n + 1), with n = 4 remaining members.
    assert_eq!(answers.sum::<usize>(), 6);
}

/// Lifeguard, section IV: an unhealthy member waits longer, and pings carry the suspicion.
#[test]
fn lifeguard_backs_off_and_notifies_suspects() {
    let lifeguard = Lifeguard { probe: true, buddy: true, suspicion: None };
    let (mut desk, period) = member(SwimParams { lifeguard, ..SwimParams::default() });
    let mut begun = fire(&mut desk, &period, "Period");
    fire(&mut desk, &begun, "PingTimeout");
    // All three helpers are silent too, so the problem may be local.
    begun = fire(&mut desk, &begun, "Period");
    let next = begun.iter().find_map(|effect| match effect {
        Effect::SetTimer { timer, after } if format!("{timer:?}") == "Period" => Some(*after),
        _ => None,
    });
    assert_eq!(next, Some(Duration::from_secs(3)));
    let suspect = delivered(&begun)[0].0;
    let mut pinged = Vec::new();
    while !pinged.contains(&suspect) {
        for (to, message) in sent(&begun) {
            if matches!(message.body, Body::Ping { .. }) {
                let is_told =
                    message.about_you.is_some_and(|it| it.status == MemberStatus::Suspect);
                assert_eq!(is_told, to == suspect);
                pinged.push(to);
                if let Body::Ping { sequence, .. } = message.body {
                    desk.message(to, message_with(Body::Ack { sequence, relay: None }));
                }
            }
        }
        begun = fire(&mut desk, &begun, "Period");
    }
}
