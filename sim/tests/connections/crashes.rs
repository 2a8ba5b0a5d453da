//! The view of a peer after a process crash, and after a power failure.

use seedbed_sim::control::{CrashPoint, CrashTiming, KernelFault, Transport};
use seedbed_sim::runtime::net::{CONNECTION_WINDOW, ConnectionCalls};
use seedbed_sim::{CrashModel, NodeId};

use crate::connections::world::{N1, N2, PORT, SILENCE, Word, World, word};

fn kill(host: NodeId) -> KernelFault {
    KernelFault::Crash(host, Some(CrashModel::Process))
}

fn power_failure(host: NodeId) -> KernelFault {
    KernelFault::Crash(host, Some(CrashModel::Strict))
}

#[test]
fn a_process_crash_closes_connections_and_refuses_new_ones() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.inject(10, kill(N2));
    world.send(20, N1, ends.client, 1);
    world.at(30, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
    assert_eq!(world.log(100), ["11ms n1 end", "22ms n1 Reset", "32ms n1 Refused"]);
    assert_eq!(world.sim.network().connection_count(), 0);
}

#[test]
fn a_process_that_dies_with_unread_messages_resets_its_peer() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.inject(5, KernelFault::Pause(N2));
    world.send(6, N1, ends.client, 1);
    world.inject(10, kill(N2));
    assert_eq!(world.log(100), ["11ms n1 Reset"]);
    assert_eq!(world.sim.messages().host_down, 1);
}

/// The first message is in flight at the crash, and a clog keeps the second on its host.
#[test]
fn only_a_machine_with_power_delivers_the_queue_of_a_dead_process() {
    let crash = |fault| {
        let mut world = World::new();
        let ends = world.connect(0);
        world.send(10, N2, ends.server, 1);
        let clog = world.inject(10, KernelFault::Clog(vec![(N2, N1)].into()));
        world.send(10, N2, ends.server, 2);
        world.inject(10, fault);
        world.release(20, clog);
        world.log(600_000)
    };
    assert_eq!(crash(kill(N2)), ["11ms n1 reads 1", "21ms n1 reads 2", "21ms n1 end"]);
    assert_eq!(crash(power_failure(N2)), ["11ms n1 reads 1"]);
}

#[test]
fn a_power_failure_after_a_process_crash_silences_the_machine() {
    let mut world = World::new();
    let ends = world.connect(0);
    let clog = world.inject(10, KernelFault::Clog(vec![(N2, N1)].into()));
    world.send(10, N2, ends.server, 1);
    world.inject(10, kill(N2));
    world.inject(15, power_failure(N2));
    world.release(20, clog);
    world.at(30, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
    assert_eq!(world.log(60_000), ["10030ms n1 TimedOut"]);
}

#[test]
fn a_sender_retransmits_to_a_machine_without_power() {
    let send = |reboot_ms| {
        let mut world = World::new();
        let ends = world.connect(0);
        let hold = world.inject(5, power_failure(N2));
        world.send(10, N1, ends.client, 1);
        world.release(reboot_ms, hold);
        let log = world.log(60_000);
        assert_eq!(world.sim.network().connection_count(), 0);
        log
    };
    // The message arrives at 11, 212 and 613 ms.
    assert_eq!(send(500), ["614ms n1 Reset"]);
    assert_eq!(send(20_000), ["10010ms n1 TimedOut"]);
}

#[test]
fn a_connect_waits_for_a_machine_without_power() {
    let connect = |reboot_ms| {
        let mut world = World::new();
        let hold = world.inject(5, power_failure(N2));
        world.at(10, N1, |ctx| ConnectionCalls::of(ctx).connect(N2, PORT));
        world.release(reboot_ms, hold);
        world.log(60_000)
    };
    assert_eq!(connect(500), ["614ms n1 connected", "615ms n2 accepts"]);
    assert_eq!(connect(20_000), ["10010ms n1 TimedOut"]);
}

#[test]
fn an_idle_connection_stays_half_open_unless_it_has_keepalive() {
    let wait = |has_keepalive, reboot_ms| {
        let mut world = World::new();
        let ends = world.connect(0);
        world.at(5, N1, move |ctx| {
            ConnectionCalls::of(ctx).set_keepalive(ends.client, has_keepalive)
        });
        let hold = world.inject(10, power_failure(N2));
        world.release(reboot_ms, hold);
        world.log(600_000)
    };
    assert_eq!(wait(false, 500), SILENCE);
    assert_eq!(wait(true, 500), ["10010ms n1 Reset"]);
    assert_eq!(wait(true, 20_000), ["10010ms n1 TimedOut"]);
}

/// TCP probes a closed window, so a blocked writer does not hang.
#[test]
fn a_sender_with_a_full_window_notices_a_power_failure() {
    let mut world = World::new();
    let ends = world.connect(0);
    world.at(5, N2, move |ctx| ConnectionCalls::of(ctx).set_reading(ends.server, false));
    let all = Word { value: 1, bytes: CONNECTION_WINDOW };
    world.at(10, N1, move |ctx| ConnectionCalls::of(ctx).send_on(ends.client, all));
    world.inject(50_000, power_failure(N2));
    assert_eq!(world.log(600_000), ["60000ms n1 TimedOut"]);
}

#[test]
fn a_stream_to_a_machine_without_power_delivers_after_the_reboot() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    let hold = world.inject(5, power_failure(N2));
    world.at(10, N1, |ctx| ctx.send(N2, word(1)));
    world.release(500, hold);
    assert_eq!(world.log(60_000), ["613ms n2 receives 1"]);
}

#[test]
fn a_stream_retransmits_as_soon_as_it_hears_from_the_rebooted_machine() {
    let mut world = World::tuned(|config| config.network.transport = Transport::Stream);
    let hold = world.inject(5, power_failure(N2));
    world.at(10, N1, |ctx| ctx.send(N2, word(1)));
    // The next retransmission would come after the timeout.
    world.release(6_500, hold);
    world.at(6_600, N2, |ctx| ctx.send(N1, word(2)));
    assert_eq!(world.log(60_000), ["6601ms n1 receives 2", "6602ms n2 receives 1"]);
}

#[test]
fn a_crash_can_fall_between_any_two_outputs_on_a_connection() {
    let crash = |at, salt| {
        let mut world = World::new();
        let ends = world.connect(0);
        let point = CrashPoint { at, model: Some(CrashModel::Strict), blank: false, salt };
        world.inject(5, KernelFault::CrashAt(N1, point));
        world.at(10, N1, move |ctx| {
            ConnectionCalls::of(ctx).send_on(ends.client, word(1));
            ConnectionCalls::of(ctx).send_on(ends.client, word(2));
            ConnectionCalls::of(ctx).close(ends.client);
        });
        world.log(100)
    };
    let all = ["11ms n2 reads 1", "11ms n2 reads 2", "11ms n2 end"];
    let mut seen: Vec<_> = (0..40).map(|salt| crash(CrashTiming::Step, salt)).collect();
    seen.sort();
    seen.dedup();
    assert_eq!(seen, [&all[..0], &all[..1], &all[..2], &all[..]]);
    assert_eq!(crash(CrashTiming::Send(None), 0), all[..1]);
}
