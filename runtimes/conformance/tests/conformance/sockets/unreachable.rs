//! The errors for a peer that is missing or down. A native run has no second host.

use std::collections::BTreeSet;
use std::net::{TcpStream, UdpSocket};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::json;

use crate::harness::{Runtime, Subject, Trial};

verdict_subjects![
    an_unused_address_is_unreachable,
    a_host_without_power_is_unreachable_or_silent,
    a_host_without_its_process_refuses_a_datagram,
];

const UNTIL_CRASH: Duration = Duration::from_secs(10);

fn with_crash_of_n2(runtime: Runtime, lose: &str, subject: Subject) -> Trial {
    let crash = json!({ "at": "5s", "select": "n2", "for": "1h", "lose": lose });
    Trial::new(runtime, subject).with("nodes", json!(2)).faults(json!([{ "crash": crash }]))
}

/// Linux gives up after three ARP requests.
fn an_unused_address_is_unreachable(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let start = Instant::now();
        let error = TcpStream::connect("10.0.0.99:80").unwrap_err();
        log.value((error.kind(), start.elapsed().as_secs_f64().round()));
        Ok(())
    });
    assert_eq!(trial.run(0).texts(), ["(HostUnreachable, 3.0)"]);
}

fn a_host_without_power_is_unreachable_or_silent(runtime: Runtime) {
    let trial = with_crash_of_n2(runtime, "strict", |log, _| {
        thread::sleep(UNTIL_CRASH);
        let errors = (0..16).map(|_| TcpStream::connect("10.0.0.2:80").unwrap_err().kind());
        log.value(BTreeSet::from_iter(errors));
        Ok(())
    });
    assert_eq!(trial.run(0).texts(), ["{HostUnreachable, TimedOut}"]);
}

fn a_host_without_its_process_refuses_a_datagram(runtime: Runtime) {
    for (lose, error) in [("nothing", "ConnectionRefused"), ("strict", "WouldBlock")] {
        let trial = with_crash_of_n2(runtime, lose, |log, _| {
            let socket = UdpSocket::bind("0.0.0.0:53")?;
            thread::sleep(UNTIL_CRASH);
            socket.connect("10.0.0.2:53")?;
            socket.set_read_timeout(Some(Duration::from_secs(1)))?;
            socket.send(b"x")?;
            log.value(socket.recv(&mut [0]).unwrap_err().kind());
            Ok(())
        });
        assert_eq!(trial.run(0).texts(), [error]);
    }
}
