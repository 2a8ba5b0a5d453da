//! Sleeps, timeouts, pipes, children and signals take simulated time.

use std::io::{Read as _, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::Command;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{io, process, thread};

use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::getpgrp;
use seedbed_process::ExitReason;

use crate::guest::guest;
use crate::host::say;

const HOUR: Duration = Duration::from_secs(3600);

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn sleeps_and_timeouts_end_in_order() {
    let cluster = guest(|| {
        let start = Instant::now();
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            thread::sleep(3 * HOUR);
            sender.send("news").unwrap();
        });
        for _ in 0..2 {
            say(format!("{:?} {}", receiver.recv_timeout(2 * HOUR), start.elapsed().as_secs()));
        }
    });
    assert_eq!(cluster.run(0).lines(), ["Err(Timeout) 7200", "Ok(\"news\") 10800"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_full_pipe_blocks_its_writer_until_the_reader_wakes() {
    let cluster = guest(|| {
        let start = Instant::now();
        let (mut reader, mut writer) = io::pipe().unwrap();
        thread::spawn(move || {
            writer.write_all(&[7; 1_000_000]).unwrap();
            say(format!("written after {} s", start.elapsed().as_secs()));
        });
        thread::sleep(HOUR);
        say(reader.read_to_end(&mut Vec::new()).unwrap());
    });
    assert_eq!(cluster.run(0).lines(), ["written after 3600 s", "1000000"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn children_share_the_clock_and_receive_signals() {
    let cluster = guest(|| {
        let start = Instant::now();
        let output = Command::new("sh").args(["-c", "sleep 60; echo done"]).output().unwrap();
        say(format!("{} {}", output.stdout.trim_ascii().escape_ascii(), start.elapsed().as_secs()));

        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        thread::sleep(Duration::from_secs(5));
        child.kill().unwrap();
        say(format!("{:?} {}", child.wait().unwrap().signal(), start.elapsed().as_secs()));
    });
    assert_eq!(cluster.run(0).lines(), ["done 60", "Some(9) 65"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_wait_for_a_group_ignores_other_children() {
    let cluster = guest(|| {
        let start = Instant::now();
        let mut outsider = Command::new("true").process_group(0).spawn().unwrap();
        let mut member = Command::new("sleep").arg("60").spawn().unwrap();
        thread::sleep(Duration::from_secs(1));
        waitid(Id::PGid(getpgrp()), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT).unwrap();
        say(start.elapsed().as_secs());
        outsider.wait().and(member.wait()).unwrap();
    });
    assert_eq!(cluster.run(0).lines(), ["60"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_node_learns_the_exit_code() {
    let cluster = guest(|| process::exit(3));
    assert_eq!(cluster.run(0).host().exit, Some(ExitReason::Code(3)));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_node_learns_the_fatal_signal() {
    let cluster = guest(|| process::abort());
    assert_eq!(cluster.run(0).host().exit, Some(ExitReason::Signal("SIGABRT".to_owned())));
}
