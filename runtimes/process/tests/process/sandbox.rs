//! A program cannot change the real machine by mistake.

use std::net::TcpStream;
use std::{env, fs};

use crate::guest::Guest;
use crate::host::say;

#[test]
fn the_system_is_read_only() {
    let Some(guest) = Guest::new(|| {
        let beside_program = env::current_exe().unwrap().with_extension("written");
        say(fs::write(beside_program, "").unwrap_err().kind());
    }) else {
        return;
    };
    assert_eq!(guest.run(0).lines(), ["read-only filesystem or storage medium"]);
}

#[test]
fn each_run_has_fresh_scratch_folders() {
    const FILES: [&str; 2] = ["file", "/tmp/file-of-a-seedbed-test"];
    let Some(guest) = Guest::new(|| {
        for file in FILES {
            say(fs::exists(file).unwrap());
            fs::write(file, "text").unwrap();
            say(fs::read_to_string(file).unwrap());
        }
    }) else {
        return;
    };
    for _ in 0..2 {
        assert_eq!(guest.run(0).lines(), ["false", "text", "false", "text"]);
    }
    assert!(!FILES.iter().any(|file| fs::exists(file).unwrap()));
}

#[test]
fn sockets_are_refused_and_listed() {
    let Some(guest) = Guest::new(|| say(TcpStream::connect("127.0.0.1:9").is_err())) else {
        return;
    };
    let run = guest.run(0);
    assert_eq!(run.lines(), ["true"]);
    let refused = run.sim.footprint().refused_calls;
    assert!(refused.iter().any(|call| call.starts_with("socket")), "{refused:?}");
}

#[test]
fn the_footprint_has_the_program_and_the_files_that_it_reads() {
    const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let Some(guest) = Guest::new(|| say(fs::read(FILE).unwrap().len())) else { return };
    let footprint = guest.run(0).sim.footprint();
    assert!(footprint.files.contains(FILE), "{footprint:?}");
    assert!(footprint.files.contains(env::current_exe().unwrap().to_str().unwrap()));
    assert!(footprint.settings.contains_key("kernel"));
}
