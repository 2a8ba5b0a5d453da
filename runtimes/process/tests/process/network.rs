//! TCP and UDP follow the simulated network.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream, ToSocketAddrs as _};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt};
use nix::sys::utsname::uname;
use seedbed_sim::control::KernelFault;
use seedbed_sim::{CrashModel, NodeId};

use crate::guest::guest;
use crate::host::{HOST, say, show};

const OTHER: NodeId = NodeId::host(1);
/// The other host listens after this time.
const MOMENT: Duration = Duration::from_millis(100);

/// n2 sends a byte each second. n1 says the second at which each arrives, or the error.
fn send_ticks() {
    if uname().unwrap().nodename() == "n2" {
        let mut stream = TcpListener::bind("0.0.0.0:7").unwrap().accept().unwrap().0;
        loop {
            thread::sleep(Duration::from_secs(1));
            stream.write_all(b"t").unwrap();
        }
    }
    let start = Instant::now();
    thread::sleep(MOMENT);
    let mut stream = TcpStream::connect("n2:7").unwrap();
    loop {
        match stream.read(&mut [0]) {
            Ok(1) => say(start.elapsed().as_secs()),
            end => return show(end),
        }
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_partition_delays_a_stream_without_loss() {
    let mut cluster = guest(send_ticks);
    cluster.hosts = 2;
    let mut run = cluster.start(0);
    run.until_ms(1_500);
    run.sim.inject(KernelFault::Cut(vec![(OTHER, HOST)].into()));
    run.until_ms(4_500);
    assert_eq!(run.lines(), ["1"]);
    run.sim.heal();
    run.until_ms(9_500);
    assert_eq!(run.lines().len(), 9);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_peer_notices_a_kill_but_not_a_power_failure() {
    let mut cluster = guest(send_ticks);
    cluster.hosts = 2;
    for (model, expected) in
        [(CrashModel::Process, &["1", "Ok(0)"][..]), (CrashModel::Strict, &["1"])]
    {
        let mut run = cluster.start(0);
        run.until_ms(1_500);
        run.sim.inject(KernelFault::Crash(OTHER, Some(model)));
        run.until_ms(9_500);
        assert_eq!(run.lines(), expected);
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_list_of_interfaces_has_the_address_of_the_host() {
    let cluster = guest(|| {
        for interface in nix::ifaddrs::getifaddrs().unwrap() {
            if let Some(address) = interface.address.as_ref().and_then(|any| any.as_sockaddr_in()) {
                say(address.ip());
            }
        }
    });
    assert_eq!(cluster.run(0).lines(), ["127.0.0.1", "10.0.0.1"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn only_the_names_of_hosts_resolve() {
    let cluster = guest(|| {
        for name in ["n1:1", "localhost:1", "example.com:1"] {
            say(format!("{:?}", name.to_socket_addrs().ok().map(Vec::from_iter)));
        }
    });
    assert_eq!(cluster.run(0).lines(), ["Some([10.0.0.1:1])", "Some([127.0.0.1:1])", "None"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn only_its_options_save_a_socket_from_hanging_for_15_minutes() {
    let mut cluster = guest(|| {
        let _listener = TcpListener::bind("0.0.0.0:7").unwrap();
        thread::sleep(MOMENT);
        let [limited, idle, plain] = [(); 3].map(|()| TcpStream::connect("n2:7").unwrap());
        let start = Instant::now();
        setsockopt(&limited, sockopt::TcpUserTimeout, &3_000).unwrap();
        setsockopt(&idle, sockopt::KeepAlive, &true).unwrap();
        setsockopt(&idle, sockopt::TcpKeepIdle, &10).unwrap();
        setsockopt(&idle, sockopt::TcpKeepInterval, &2).unwrap();
        setsockopt(&idle, sockopt::TcpKeepCount, &3).unwrap();
        thread::sleep(Duration::from_secs(2));
        for mut stream in [&limited, &plain] {
            stream.write_all(b"x").unwrap();
        }
        for mut stream in [limited, idle, plain] {
            let error = stream.read(&mut [0]).unwrap_err().kind();
            // The seed chooses whether ARP notices the missing host.
            let error = error.to_string().replace("host unreachable", "timed out");
            say(format!("{error} at {:.0}", start.elapsed().as_secs_f64()));
        }
    });
    cluster.hosts = 2;
    let mut run = cluster.start(0);
    run.until_ms(1_000);
    run.sim.inject(KernelFault::Crash(OTHER, Some(CrashModel::Strict)));
    run.until_ms(1_000_000);
    assert_eq!(run.lines(), ["timed out at 5", "timed out at 16", "timed out at 927"]);
}
