//! A program cannot change the real machine by mistake.

use std::ffi::OsStr;
use std::net::{TcpListener, TcpStream};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirEntryExt;
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::{env, fs};

use nix::sys::prctl;
use nix::unistd::AccessFlags;

use crate::guest::guest;
use crate::host::say;

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_system_is_read_only() {
    let cluster = guest(|| {
        let beside_program = env::current_exe().unwrap().with_extension("written");
        say(fs::write(beside_program, "").unwrap_err().kind());
    });
    assert_eq!(cluster.run(0).lines(), ["read-only filesystem or storage medium"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn access_stat_and_open_agree_about_the_files_in_proc() {
    let cluster = guest(|| {
        for path in ["/proc/zoneinfo", "/proc/meminfo"] {
            let is_readable = nix::unistd::access(path, AccessFlags::R_OK).is_ok();
            let (exists, opens) = (fs::metadata(path).is_ok(), fs::File::open(path).is_ok());
            say(format!("{is_readable} {exists} {opens}"));
        }
    });
    assert_eq!(cluster.run(0).lines(), ["false false false", "true true true"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn each_run_has_fresh_scratch_folders() {
    const FILES: [&str; 2] = ["file", "/tmp/file-of-a-seedbed-test"];
    let cluster = guest(|| {
        for file in FILES {
            say(fs::exists(file).unwrap());
            fs::write(file, "text").unwrap();
            say(fs::read_to_string(file).unwrap());
        }
    });
    for _ in 0..2 {
        assert_eq!(cluster.run(0).lines(), ["false", "text", "false", "text"]);
    }
    assert!(!FILES.iter().any(|file| fs::exists(file).unwrap()));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn without_a_network_no_socket_opens() {
    let mut cluster = guest(|| say(TcpStream::connect("127.0.0.1:9").is_err()));
    cluster.has_network = false;
    let run = cluster.run(0);
    assert_eq!(run.lines(), ["true"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn no_connection_reaches_the_real_machine() {
    let mut cluster = guest(|| {
        say(TcpStream::connect(env::var("PORT").unwrap()).unwrap_err().kind());
        say(UnixStream::connect(env::var("SOCKET").unwrap()).unwrap_err().kind());
        let through_link = format!("/proc/self/root{}", env::var("SOCKET").unwrap());
        say(UnixDatagram::unbound().unwrap().send_to(b"x", through_link).unwrap_err().kind());
    });
    // The program sees this folder, unlike one in `/tmp`.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let path = folder.path().join("s").display().to_string();
    let (tcp, _unix) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), UnixListener::bind(&path).unwrap());
    let port = tcp.local_addr().unwrap().to_string();
    cluster.spec.environment = [("PORT".to_owned(), port), ("SOCKET".to_owned(), path)].into();
    assert_eq!(
        cluster.run(0).lines(),
        ["connection refused", "entity not found", "entity not found"]
    );
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_footprint_has_the_program_and_the_files_that_it_reads() {
    const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let cluster = guest(|| say(fs::read(FILE).unwrap().len()));
    let footprint = cluster.run(0).sim.programs().footprint();
    assert!(footprint.files.contains_key(FILE), "{footprint:?}");
    assert!(footprint.files.contains_key(env::current_exe().unwrap().to_str().unwrap()));
    assert!(footprint.settings.contains_key("kernel"));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_listing_in_proc_repeats() {
    let cluster = guest(|| {
        for entry in fs::read_dir("/proc/self/fd").unwrap() {
            say(entry.unwrap().ino());
        }
    });
    assert_eq!(cluster.run(0).lines(), cluster.run(0).lines());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_program_that_is_not_dumpable_keeps_its_disk() {
    let cluster = guest(|| {
        prctl::set_dumpable(false).unwrap();
        say(prctl::get_dumpable().unwrap());
        fs::create_dir_all("outer/inner").unwrap();
        // This uses paths that start at a descriptor.
        fs::remove_dir_all("outer").unwrap();
        fs::create_dir("outer").unwrap();
    });
    assert_eq!(cluster.run(0).lines(), ["false"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_name_of_a_mapped_file_need_not_be_utf8() {
    let cluster = guest(|| {
        let name = OsStr::from_bytes(b"./caf\xe9");
        fs::copy("/bin/sh", name).unwrap();
        say(std::process::Command::new(name).args(["-c", ":"]).status().unwrap().success());
    });
    assert_eq!(cluster.run(0).lines(), ["true"]);
}
