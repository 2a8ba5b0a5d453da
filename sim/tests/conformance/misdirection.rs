//! Messages delivered to the wrong host.

use seedbed_sim::control::{Config, KernelFault, LinkConfig, Shaping};
use seedbed_sim::{NodeId, Probability};

use crate::conformance::wire::{Report, Wire, assert_share, transmit};
use crate::kernel::puppet::{C1, N1, N2, N3, World, obey, spread, word};

const COUNT: u64 = 20_000;
const N4: NodeId = NodeId::host(3);

fn fifth() -> Probability {
    Probability::from_ratio(1, 5)
}

fn misdirecting(hosts: u32) -> [Report; 2] {
    let shaping = Shaping { misdirect: fifth(), ..Shaping::default() };
    let mut own = Wire::new(hosts, |config| config.network.everywhere.misdirect = fifth());
    let mut fault = Wire::new(hosts, |_| {});
    fault.world.sim.inject(KernelFault::Shape(vec![(N1, N2)].into(), shaping)).unwrap();
    own.send(10, COUNT);
    fault.send(10, COUNT);
    [own.finish(), fault.finish()]
}

/// Misdirected messages spread evenly over the other hosts and count as delivered.
#[test]
fn messages_are_misdirected_at_the_configured_rate() {
    for report in misdirecting(5) {
        let misdirected = report.count(|outcome| outcome.misdirected_to.is_some());
        assert_share(misdirected, COUNT, 0.2, 1.0);
        assert_eq!(misdirected, report.counts.misdirected);
        assert_eq!(report.counts.delivered, COUNT);
        for host in [N3, N4, NodeId::host(4)] {
            let here = report.count(|outcome| outcome.misdirected_to == Some(host));
            assert_share(here, misdirected, 1.0 / 3.0, 1.0);
        }
    }
}

#[test]
fn a_misdirected_message_keeps_its_sender() {
    let mut world = World::tuned(
        3,
        |config| config.network.everywhere.misdirect = Probability::ALWAYS,
        obey(|ctx, _, order| ctx.send(N2, word(order))),
    );
    world.order_at(10, N1, 1).order_at(20, N3, 2);
    assert_eq!(world.seen(30), ["11ms n3 has 1 of n1", "21ms n1 has 2 of n3"]);
}

#[test]
fn misdirection_has_no_effect_with_two_hosts() {
    let mut wire = Wire::new(2, |config| config.network.everywhere.misdirect = Probability::ALWAYS);
    wire.send(10, 10);
    let report = wire.finish();
    assert_eq!((report.counts.misdirected, report.counts.delivered), (0, 10));
    let mut world = World::new(2, |_, _, _| {});
    let shaping = Shaping { misdirect: Probability::ALWAYS, ..Shaping::default() };
    assert_eq!(world.stop_at(5).inject(KernelFault::Shape(vec![(N1, N2)].into(), shaping)), None);
}

/// A cut or clog on either link blocks the message: the intended link or the actual one.
#[test]
fn cuts_and_clogs_block_misdirected_messages() {
    let play = |fault| {
        let mut wire =
            Wire::new(3, |config| config.network.everywhere.misdirect = Probability::ALWAYS);
        let hold = wire.world.sim.inject(fault).unwrap();
        wire.send(10, 10);
        wire.world.until(50);
        let before = wire.world.sim.messages();
        wire.world.sim.release(hold);
        (before, wire.finish().counts)
    };
    for link in [(N1, N2), (N1, N3)] {
        let (_, after) = play(KernelFault::Cut(vec![link].into()));
        assert_eq!((after.cut, after.delivered, after.misdirected), (10, 0, 0), "{link:?}");
        let (before, after) = play(KernelFault::Clog(vec![link].into()));
        assert_eq!((before.delivered, before.in_flight_at_end), (0, 10), "{link:?}");
        assert_eq!((after.delivered, after.misdirected), (10, 10), "{link:?}");
    }
}

#[test]
fn the_addressee_check_drops_misdirected_messages() {
    let tune = |config: &mut Config| {
        config.network.everywhere.misdirect = fifth();
        config.network.addressee = true;
    };
    let report = transmit(COUNT, tune, []);
    assert_share(report.counts.undecodable, COUNT, 0.2, 1.0);
    assert_eq!(report.counts.misdirected, report.counts.undecodable);
    assert_eq!(
        report.count(|outcome| outcome.misdirected_to.is_some() && outcome.after_ns.is_some()),
        0
    );
}

#[test]
fn misdirection_does_not_change_latencies() {
    let plain = transmit(2000, |config| config.network.everywhere.latency = spread(), []);
    let tune = |link: &mut LinkConfig| (link.latency, link.misdirect) = (spread(), fifth());
    let report = transmit(2000, |config| tune(&mut config.network.everywhere), []);
    let times = |report: &Report| {
        report.outcomes.iter().map(|outcome| outcome.after_ns).collect::<Vec<_>>()
    };
    assert_eq!(times(&plain), times(&report));
}

/// Client messages use connections, which have fixed endpoints.
#[test]
fn client_messages_are_never_misdirected() {
    let mut world = World::new(3, |_, _, _| {});
    let shaping = Shaping { misdirect: Probability::ALWAYS, ..Shaping::default() };
    assert_eq!(
        world.stop_at(5).inject(KernelFault::Shape(vec![(C1, N1), (N1, C1)].into(), shaping)),
        None
    );
}
