//! A program cannot exhaust the real machine, or reach it through a special file.

use std::fs::File;
use std::hint::black_box;
use std::io::{Read, Write};
use std::os::unix::fs::symlink;
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::time::Duration;
use std::{env, fs, thread};

use nix::fcntl::{OFlag, open};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::stat::Mode;
use seedbed_common::units::{Nanos, Size};

use crate::guest::guest;
use crate::host::{Cluster, say};

#[track_caller]
fn assert_unknown(cluster: &Cluster, property: &str, text: &str) {
    let run = cluster.run(0);
    let obstacle = run.sim.programs().obstacle().expect("an unknown run");
    assert!(obstacle.property == property && obstacle.message.contains(text), "{obstacle:?}");
}

/// Even without optimisation, this must take far less than each `cpu_limit` below.
fn compute() {
    black_box((0..500_000_u64).map(black_box).max());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn no_path_opens_a_real_pipe() {
    let mut cluster = guest(|| {
        let folder = env::var("FOLDER").unwrap();
        symlink("/proc/self/cwd/pipe", "/tmp/link").unwrap();
        env::set_current_dir(folder).unwrap();
        say(fs::write(env::var("PIPE").unwrap(), "escaped").is_ok());
    });
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    nix::unistd::mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    let mut reader = File::from(open(&pipe, OFlag::O_NONBLOCK, Mode::empty()).unwrap());
    cluster.spec.environment.insert("FOLDER".to_owned(), folder.path().display().to_string());
    for path in [pipe.to_str().unwrap(), "pipe", "/tmp/link", "/dev/fd/../cwd/./pipe"] {
        cluster.spec.environment.insert("PIPE".to_owned(), path.to_owned());
        assert_unknown(&cluster, "not-simulated", "pipe or device of the real machine");
    }
    assert_eq!(reader.read(&mut [0]).unwrap(), 0);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_folder_without_a_usable_path_hides_nothing() {
    let mut cluster = guest(|| {
        symlink(env::var("FOLDER").unwrap(), "/tmp/real").unwrap();
        // The supervisor itself writes to this name.
        symlink("/tmp/real/pipe", "/seedbed/handover").unwrap();
        fs::read("/proc/uptime").unwrap();

        // The text of `/proc/self/cwd` leads to harmless files.
        fs::create_dir("/tmp/gone").unwrap();
        env::set_current_dir("/tmp/gone").unwrap();
        fs::remove_dir("/tmp/gone").unwrap();
        fs::create_dir("/dev/shm/real").unwrap();
        fs::write("/dev/shm/real/socket", "").unwrap();
        symlink("/dev/shm/real", "/tmp/gone (deleted)").unwrap();
        UnixDatagram::unbound().unwrap().send_to(b"x", "../real/socket").unwrap_err();
        fs::write("../real/pipe", "escaped").unwrap();
    });
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    nix::unistd::mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    let mut reader = File::from(open(&pipe, OFlag::O_NONBLOCK, Mode::empty()).unwrap());
    let _receiver = UnixDatagram::bind(folder.path().join("socket")).unwrap();
    cluster.spec.environment.insert("FOLDER".to_owned(), folder.path().display().to_string());
    assert_unknown(&cluster, "not-simulated", "../real/pipe, which is a pipe");
    assert_eq!(reader.read(&mut [0]).unwrap(), 0);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_program_is_not_blamed_for_a_read_only_var_tmp() {
    let cluster = guest(|| fs::write("/var/tmp/file-of-a-seedbed-test", "").unwrap());
    assert_unknown(&cluster, "not-simulated", "/var/tmp");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn no_link_leads_to_a_real_socket() {
    let mut cluster = guest(|| {
        // For the supervisor, the link leads to these two sockets.
        let _decoys = (UnixListener::bind("stream"), UnixDatagram::bind("datagram"));
        symlink("/proc/self/cwd", "/tmp/link").unwrap();
        env::set_current_dir(env::var("FOLDER").unwrap()).unwrap();
        say(UnixStream::connect("/tmp/link/stream").is_ok());
        say(UnixDatagram::unbound().unwrap().send_to(b"x", "/tmp/link/datagram").is_ok());
    });
    let folder = tempfile::tempdir().unwrap();
    let _listener = UnixListener::bind(folder.path().join("stream")).unwrap();
    let _receiver = UnixDatagram::bind(folder.path().join("datagram")).unwrap();
    cluster.spec.environment.insert("FOLDER".to_owned(), folder.path().display().to_string());
    assert_eq!(cluster.run(0).lines(), ["false", "false"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_project_and_its_parents_are_read_only() {
    let cluster = guest(|| {
        env::set_current_dir(seedbed_process::PROJECT_FOLDER).unwrap();
        for path in ["written", "../written", "../linux/written"] {
            say(fs::write(path, "").unwrap_err().kind());
        }
    });
    assert_eq!(cluster.run(0).lines(), ["read-only filesystem or storage medium"; 3]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn only_resident_memory_counts() {
    let mut cluster = guest(|| {
        let reserved = black_box(Vec::<u8>::with_capacity(1 << 30));
        let used = black_box(vec![1_u8; 64 << 20]);
        // The supervisor needs real time for a sample.
        for _ in 0..20_000 {
            thread::yield_now();
        }
        say(reserved.len() + (used.len() >> 20));
    });
    cluster.spec.options.memory = Size(128 << 20);
    assert_eq!(cluster.run(0).lines(), ["64"]);
    cluster.spec.options.memory = Size(32 << 20);
    assert_unknown(&cluster, "out-of-memory", "more than 32MiB");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_file_in_memory_counts() {
    let mut cluster = guest(|| {
        let mut file = File::from(memfd_create("large", MFdFlags::empty()).unwrap());
        for _ in 0..20 {
            file.write_all(&vec![1; 1 << 20]).unwrap();
        }
        loop {
            compute();
        }
    });
    cluster.spec.options.memory = Size(16 << 20);
    assert_unknown(&cluster, "out-of-memory", "more than 16MiB");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn calls_do_not_renew_the_cpu_limit() {
    let mut cluster = guest(|| {
        while fs::exists(".").unwrap() {
            compute();
        }
    });
    cluster.spec.options.cpu_limit = Nanos(200_000_000);
    assert_unknown(&cluster, "busy-loop", "without waiting");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn short_sleeps_do_not_escape_the_cpu_limit() {
    let mut cluster = guest(|| {
        loop {
            compute();
            thread::sleep(Duration::from_micros(5));
        }
    });
    cluster.spec.options.cpu_limit = Nanos(100_000_000);
    cluster.spec.options.timer_slack = Nanos(1);
    assert_unknown(&cluster, "busy-loop", "in one simulated second");
}
