//! The seed finds races between system calls, and leaves a correct program alone.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
use std::time::{Duration, Instant};
use std::{io, thread};

use seedbed_scenarios::run::TraceKind;

use crate::harness::{Runtime, Trial, TrialRun, Verdict};

verdict_subjects![
    a_race_across_a_sync_fails,
    a_lock_prevents_that_race,
    a_race_between_two_calls_fails,
    stalls_take_little_time,
];

fn first_failure(trial: &Trial) -> TrialRun {
    let failure = (0..30).map(|seed| trial.run(seed)).find(|run| run.verdict() != Verdict::Pass);
    let failure = failure.expect("a seed finds the race");
    assert!(failure.describe().contains("lost the race"), "{}", failure.describe());
    failure
}

/// The reader fails only if a whole sync of the writer fits before its `pread`.
fn read_beside_a_writer(lock: Option<&Mutex<()>>) -> io::Result<()> {
    let (file, generation) = (File::create_new("log")?, AtomicU8::new(0));
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for next in 1..=50 {
                thread::sleep(Duration::from_micros(500));
                let _guard = lock.map(Mutex::lock);
                generation.store(next, SeqCst);
                file.sync_all().and_then(|()| file.write_all_at(&[next], 0)).unwrap();
            }
        });
        while !writer.is_finished() {
            thread::sleep(Duration::from_micros(300));
            let _guard = lock.map(Mutex::lock);
            let (known, mut found) = (generation.load(SeqCst), [0]);
            file.read_at(&mut found, 0)?;
            assert!(found[0] <= known || known == 0, "lost the race");
        }
        Ok(())
    })
}

fn a_race_across_a_sync_fails(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| read_beside_a_writer(None));
    let failure = first_failure(&trial).output;
    assert_eq!(trial.run(failure.record.seed).output.record.digest, failure.record.digest);
    let lines = failure.recording.unwrap().lines;
    let mut stalls = lines.iter().filter(|line| line.what == TraceKind::Stall);
    assert!(stalls.any(|stall| stall.text.ends_with("before `pread64`")));
}

fn a_lock_prevents_that_race(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| read_beside_a_writer(Some(&Mutex::new(()))));
    trial.assert_verdict(Verdict::Pass);
}

fn a_race_between_two_calls_fails(runtime: Runtime) {
    fn create_missing_folders() -> io::Result<()> {
        for name in (0..20).map(|number| number.to_string()) {
            if !fs::exists(&name)? {
                fs::create_dir(&name).map_err(|_| io::Error::other("lost the race"))?;
            }
        }
        Ok(())
    }
    first_failure(&Trial::new(runtime, |_, _| {
        let other = thread::spawn(create_missing_folders);
        create_missing_folders().and(other.join().unwrap())
    }));
}

fn stalls_take_little_time(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| {
        thread::spawn(thread::park);
        let start = Instant::now();
        for _ in 0..2_000 {
            std::env::current_dir()?;
        }
        assert!(start.elapsed() < Duration::from_millis(40), "{:?}", start.elapsed());
        Ok(())
    });
    trial.assert_verdict(Verdict::Pass);
}
