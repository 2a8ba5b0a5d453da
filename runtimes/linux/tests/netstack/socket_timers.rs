//! The timers of Linux's TCP: timeouts, backoff, keepalive and `TIME_WAIT`.

use seedbed_linux::netstack::{SocketError, SocketId};
use seedbed_sim::CrashModel;
use seedbed_sim::control::KernelFault;
use seedbed_sim::runtime::net::{SocketKind, TcpTimers};

use crate::machines::{Machines, address};
use crate::world::{N1, N2, config, ms};

fn cut() -> KernelFault {
    KernelFault::Cut(vec![(N1, N2), (N2, N1)].into())
}

/// Asserts that a socket of n1 fails after this time, within 50 ms.
#[track_caller]
fn assert_fails(machines: &mut Machines, id: SocketId, after_ms: u64, error: SocketError) {
    machines.wait(after_ms - 50);
    assert_eq!(machines.on(N1, |sockets| sockets.take_error(id)), None);
    machines.wait(100);
    let found = machines.on(N1, |sockets| sockets.take_error(id));
    // The seed chooses the error for a peer without power.
    let may_be_unreachable = error == SocketError::TimedOut && !machines.sim.is_up(N2);
    if !may_be_unreachable || found != Some(SocketError::HostUnreachable) {
        assert_eq!(found, Some(error));
    }
}

/// A connected socket of n1 with keepalive.
fn client_with(machines: &mut Machines, timers: TcpTimers) -> SocketId {
    let [client, _] = machines.pair();
    machines.on(N1, |sockets| {
        sockets.configure(client, |settings| {
            settings.has_keepalive = true;
            settings.timers = timers;
        });
    });
    client
}

fn quick_keepalive() -> TcpTimers {
    TcpTimers {
        keepalive_idle_s: Some(10),
        keepalive_interval_s: Some(2),
        keepalive_probes: Some(3),
        ..TcpTimers::default()
    }
}

#[test]
fn a_sender_hangs_for_15_minutes_in_spite_of_keepalive_unless_it_has_a_user_timeout() {
    for (user_timeout_ms, after_ms) in [(None, 924_600), (Some(3_000), 3_400)] {
        for fault in [cut(), KernelFault::Crash(N2, None)] {
            let mut machines = Machines::new();
            let timers = TcpTimers { user_timeout_ms, ..quick_keepalive() };
            let client = client_with(&mut machines, timers);
            machines.sim.inject(fault);
            machines.on(N1, |sockets| sockets.write(client, b"x")).unwrap();
            assert_fails(&mut machines, client, after_ms, SocketError::TimedOut);
        }
    }
}

#[test]
fn a_handshake_times_out_after_127_seconds_or_an_explicit_dead_link() {
    for (limits_sockets, after_ms) in [(false, 127_000), (true, 5_000)] {
        let mut config = config();
        config.network.timeouts.dead_link = ms(5_000);
        config.network.timeouts.limits_sockets = limits_sockets;
        let mut machines = Machines::with(config, false);
        machines.sim.inject(cut());
        let client = machines.connect(N1, "10.0.0.2:80");
        assert_fails(&mut machines, client, after_ms, SocketError::TimedOut);
    }
}

#[test]
fn keepalive_notices_a_power_failure_after_its_last_probe() {
    let with_timeout = TcpTimers { user_timeout_ms: Some(29_000), ..quick_keepalive() };
    let cases = [(TcpTimers::default(), 7_875), (quick_keepalive(), 36), (with_timeout, 50)];
    for (timers, at_s) in cases {
        let mut machines = Machines::new();
        let client = client_with(&mut machines, timers);
        machines.wait(25_000);
        machines.sim.inject(KernelFault::Crash(N2, None));
        assert_fails(&mut machines, client, (at_s - 25) * 1_000, SocketError::TimedOut);
    }
}

#[test]
fn a_rebooted_peer_resets_the_first_keepalive_probe() {
    let mut machines = Machines::new();
    let client = client_with(&mut machines, quick_keepalive());
    let hold = machines.sim.inject(KernelFault::Crash(N2, None)).unwrap();
    machines.sim.release(hold);
    assert_fails(&mut machines, client, 10_000, SocketError::ConnectionReset);
}

#[test]
fn the_backoff_outlasts_a_cut_but_not_the_final_heal() {
    for (heals, delay_ms) in [(false, 21_000), (true, 0)] {
        let mut machines = Machines::new();
        let [client, server] = machines.pair();
        let hold = machines.sim.inject(cut()).unwrap();
        machines.on(N1, |sockets| sockets.write(client, b"x")).unwrap();
        machines.wait(30_000);
        machines.sim.release(hold);
        if heals {
            machines.sim.heal();
        }
        machines.wait(delay_ms);
        assert_eq!(machines.on(N2, |sockets| sockets.unread_bytes(server)), 0);
        machines.wait(5);
        assert_eq!(machines.on(N2, |sockets| sockets.unread_bytes(server)), 1);
    }
}

#[test]
fn time_wait_outlasts_a_process_for_a_minute_but_not_a_power_failure() {
    let can_bind_after = |model, pause_ms| {
        let mut machines = Machines::new();
        machines.pair();
        let hold = machines.sim.inject(KernelFault::Crash(N2, Some(model))).unwrap();
        machines.sim.release(hold);
        machines.wait(pause_ms);
        let socket = machines.on(N2, |sockets| sockets.open(SocketKind::Tcp));
        machines.on(N2, |sockets| sockets.bind(socket, address("0.0.0.0:80")).is_ok())
    };
    assert!(!can_bind_after(CrashModel::Process, 59_000));
    assert!(can_bind_after(CrashModel::Process, 61_000));
    assert!(can_bind_after(CrashModel::Strict, 5_000));
}
