//! One subject of each kind, and wrong subjects that the harness must reject.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;

use crate::harness::{CrashSubject, Runtime, Transcript, Trial, Verdict};

subjects![a_child_reports_its_exit_code];
crash_subjects![an_unsynced_overwrite];
verdict_subjects![an_abort_fails];

fn a_child_reports_its_exit_code(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.result(Command::new("sh").args(["-c", "exit 3"]).status());
    Ok(())
}

fn an_unsynced_overwrite() -> CrashSubject {
    CrashSubject {
        write: |_, folder| {
            let file = File::create("file")?;
            file.write_all_at(b"old", 0)?;
            file.sync_all()?;
            File::open(folder)?.sync_all()?;
            file.write_all_at(b"new", 0)
        },
        read: |log, _| {
            log.text(fs::read_to_string("file")?);
            Ok(())
        },
        states: &["old", "new"],
    }
}

fn an_abort_fails(runtime: Runtime) {
    Trial::new(runtime, |_, _| std::process::abort()).assert_verdict(Verdict::Fail);
}

#[test]
#[should_panic(expected = "differs from Linux")]
fn the_harness_finds_a_different_result() {
    let trial = Trial::new(Runtime::Tokio, |log, folder| {
        log.value(folder);
        Ok(())
    });
    trial.assert_as_on_linux();
}

#[test]
#[should_panic(expected = "is not allowed")]
fn the_harness_finds_a_forbidden_state() {
    CrashSubject { states: &["old"], ..an_unsynced_overwrite() }.assert_states(Runtime::Tokio);
}
