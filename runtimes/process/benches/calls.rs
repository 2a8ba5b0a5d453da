//! Measures the cost of an intercepted system call.
//!
//! ```console
//! $ cargo bench -p seedbed-process
//! ```
//!
//! One iteration makes 1,000 calls, so a millisecond in the table is a microsecond per call. Times
//! are wall-clock times, so read the column `fastest` on a busy machine.
#![allow(clippy::disallowed_types, reason = "the benchmark measures a read of the clock")]

#[path = "../tests/process/host.rs"]
#[allow(dead_code, reason = "the tests use more of it")]
mod host;

use std::hint::black_box;
use std::io::{self, Read as _, Write as _};
use std::time::{Duration, Instant};
use std::{env, thread};

use divan::Bencher;
use host::{Cluster, is_simulated, say};

const CALLS: [&str; 3] = ["clock", "yield", "pipe"];

fn main() {
    if !is_simulated() {
        return divan::main();
    }
    let name = env::args().nth(1).expect("the name of a call");
    loop {
        make_calls(&name);
        say("done");
        thread::sleep(Duration::from_secs(10));
    }
}

fn make_calls(name: &str) {
    let (mut reader, mut writer) = io::pipe().unwrap();
    for index in 0..1_000 {
        match name {
            "clock" => _ = black_box(Instant::now()),
            "yield" => thread::yield_now(),
            _ if index % 2 == 0 => writer.write_all(b"a message").unwrap(),
            _ => reader.read_exact(&mut [0; 9]).unwrap(),
        }
    }
}

#[divan::bench(args = CALLS)]
fn real(name: &str) {
    make_calls(name);
}

#[divan::bench(args = CALLS, sample_size = 1)]
fn intercepted(bencher: Bencher<'_, '_>, name: &str) {
    let command = vec![env::current_exe().unwrap().display().to_string(), name.to_owned()];
    let mut run = Cluster::new(command).start(0);
    let mut now_ms = 1;
    run.until_ms(now_ms);
    bencher.bench_local(|| {
        let rounds = run.lines().len();
        while run.lines().len() == rounds {
            now_ms += 5_000;
            run.until_ms(now_ms);
        }
    });
}
