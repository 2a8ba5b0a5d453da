//! The states that a power failure can leave.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use super::guest::Job;
use super::{Runtime, Subject, Trial, native};

/// The search for forbidden states takes at least this many seeds.
const SEEDS_MIN: u64 = 12;
/// Each allowed state must occur within this many seeds.
const SEEDS_MAX: u64 = 200;

/// A power failure under the rules of ext4, which may reorder the unsynced operations.
pub struct CrashSubject {
    /// Runs before the power failure, and records nothing.
    pub write: Subject,
    /// Runs after the restart. Its entries, joined by spaces, are the state.
    pub read: Subject,
    /// All states that Linux allows.
    pub states: &'static [&'static str],
}

impl CrashSubject {
    pub fn assert_states(&self, runtime: Runtime) {
        let crash = json!({ "at": "20s", "select": "n1", "for": "100ms", "lose": "reorder" });
        let trial = Trial::new(runtime, self.write)
            .after_restart(self.read)
            .with("hosts", json!([{ "select": "all", "disk": { "file_system": "ext4" } }]))
            .faults(json!([{ "crash": crash }]));
        if trial.check_gap() {
            return;
        }
        let mut missing = BTreeSet::from_iter(self.states.iter().copied());
        for seed in 1..=SEEDS_MAX {
            let state = trial.run(seed).texts().join(" ");
            assert!(self.states.contains(&&*state), "seed {seed}: `{state}` is not allowed");
            missing.remove(&*state);
            if missing.is_empty() && seed >= SEEDS_MIN {
                return;
            }
        }
        panic!("none of {SEEDS_MAX} seeds reaches {missing:?}");
    }

    /// A copy of a mounted image lacks the page cache, like a disk after a power failure.
    pub fn assert_states_of_ext4(&self) {
        let folder = tempfile::tempdir().unwrap();
        let image = folder.path().join("image");
        File::create(&image).unwrap().set_len(128 << 20).unwrap();
        execute(Command::new("mkfs.ext4").args(["-q", "-b", "4096"]).arg(&image));
        let disk = MountedImage::new(&image);
        let check_state = |moment: &str| {
            // The mount namespace of a parallel test may keep an earlier copy mounted.
            let copy = folder.path().join(moment.replace(' ', "-"));
            execute(Command::new("cp").arg(&image).arg(&copy));
            let entries = native::run(&Job::new(self.read), &MountedImage::new(&copy).0);
            let state = Vec::from_iter(entries.into_iter().map(|entry| entry.text)).join(" ");
            assert!(self.states.contains(&&*state), "ext4 has the state `{state}` {moment}");
        };
        native::run(&Job::new(self.write), &disk.0);
        check_state("at once");
        File::create(disk.0.join("other")).unwrap().sync_all().unwrap();
        check_state("after a commit of its journal");
        nix::unistd::syncfs(File::open(&disk.0).unwrap()).unwrap();
        check_state("after all writeback");
    }
}

/// The mount point of an image.
struct MountedImage(PathBuf);

impl MountedImage {
    fn new(image: &Path) -> MountedImage {
        let folder = image.with_extension("mounted");
        fs::create_dir_all(&folder).unwrap();
        // A periodic commit could change the image during a copy.
        execute(Command::new("mount").args(["-o", "loop,commit=600"]).arg(image).arg(&folder));
        MountedImage(folder)
    }
}

impl Drop for MountedImage {
    fn drop(&mut self) {
        execute(Command::new("umount").arg(&self.0));
    }
}

fn execute(command: &mut Command) {
    assert!(command.status().unwrap().success(), "{command:?} has failed");
}
