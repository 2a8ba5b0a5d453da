//! A socket whose acknowledgements cannot come back.

use seedbed_linux::netstack::{SocketError, SocketId};
use seedbed_sim::Probability;
use seedbed_sim::control::{KernelFault, Links, PortFilter, Shaping};

use crate::machines::Machines;
use crate::world::{N1, N2, PORT};

fn back() -> Links {
    vec![(N2, N1)].into()
}

fn total_loss() -> Shaping {
    Shaping { loss: Probability::ALWAYS, ..Shaping::default() }
}

fn port(number: u16) -> PortFilter {
    PortFilter { ports: vec![number], label: 0 }
}

/// The faults that drop every acknowledgement of a socket.
fn socket_cuts() -> [KernelFault; 4] {
    [
        KernelFault::Cut(back()),
        KernelFault::Shape(back(), total_loss()),
        KernelFault::CutPorts(back(), port(PORT)),
        KernelFault::Shape(back(), Shaping { ports: Some(port(PORT)), ..total_loss() }),
    ]
}

/// Writes one byte every 100 ms. Returns how many bytes the peer has received in all.
fn tick(machines: &mut Machines, [client, server]: [SocketId; 2], writes: usize) -> usize {
    for _ in 0..writes {
        machines.on(N1, |sockets| sockets.write(client, b"x")).unwrap();
        machines.wait(100);
    }
    machines.on(N2, |sockets| sockets.unread_bytes(server))
}

#[test]
fn a_socket_stops_after_three_writes_and_resumes_at_its_next_retransmission() {
    for fault in socket_cuts() {
        let mut machines = Machines::new();
        let pair = machines.pair();
        let hold = machines.sim.inject(fault.clone()).unwrap();
        assert_eq!(tick(&mut machines, pair, 20), 3, "{fault:?}");
        machines.sim.release(hold);
        // The retransmissions are at 0.5, 0.9, 1.7 and 3.3 s.
        assert_eq!(tick(&mut machines, pair, 13), 3, "{fault:?}");
        assert_eq!(tick(&mut machines, pair, 1), 34, "{fault:?}");
        // A second fault gets the whole timeout again.
        machines.sim.inject(fault.clone());
        assert_eq!(tick(&mut machines, pair, 20), 37, "{fault:?}");
    }
}

#[test]
fn a_segment_of_the_peer_or_the_final_heal_ends_the_backoff() {
    for heals in [false, true] {
        let mut machines = Machines::new();
        let pair @ [_, server] = machines.pair();
        let hold = machines.sim.inject(KernelFault::Cut(back())).unwrap();
        tick(&mut machines, pair, 20);
        machines.sim.release(hold);
        if heals {
            machines.sim.heal();
        } else {
            machines.on(N2, |sockets| sockets.write(server, b"y")).unwrap();
        }
        assert_eq!(tick(&mut machines, pair, 1), 21);
    }
}

#[test]
fn a_socket_resumes_as_soon_as_a_clog_ends() {
    let mut machines = Machines::new();
    let pair = machines.pair();
    let hold = machines.sim.inject(KernelFault::Clog(back())).unwrap();
    assert_eq!(tick(&mut machines, pair, 20), 3);
    machines.sim.release(hold);
    assert_eq!(tick(&mut machines, pair, 1), 21);
}

#[test]
fn the_timeout_of_a_socket_counts_from_its_first_unacknowledged_write() {
    for fault in socket_cuts() {
        let mut machines = Machines::new();
        let pair @ [client, _] = machines.pair();
        machines.on(N1, |sockets| {
            sockets.configure(client, |settings| settings.timers.user_timeout_ms = Some(3_000));
        });
        machines.sim.inject(fault.clone());
        tick(&mut machines, pair, 33);
        assert_eq!(machines.on(N1, |sockets| sockets.take_error(client)), None, "{fault:?}");
        machines.wait(150);
        let error = machines.on(N1, |sockets| sockets.take_error(client));
        assert_eq!(error, Some(SocketError::TimedOut), "{fault:?}");
    }
}

#[test]
fn faults_that_let_acknowledgements_pass_do_not_stop_the_sender() {
    let faults = [
        KernelFault::CutPorts(back(), port(PORT + 1)),
        KernelFault::CutKinds(back(), vec![0]),
        KernelFault::Shape(back(), Shaping { kinds: vec![0], ..total_loss() }),
        KernelFault::Shape(back(), Shaping { loss: Probability::from_ratio(1, 2), ..total_loss() }),
    ];
    for fault in faults {
        let mut machines = Machines::new();
        let pair = machines.pair();
        machines.sim.inject(fault.clone()).unwrap();
        assert_eq!(tick(&mut machines, pair, 20), 20, "{fault:?}");
    }
}
