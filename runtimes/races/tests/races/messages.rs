//! The message of a race, its replay with more log lines, and the warnings about a build.

use std::process::Command;
use std::sync::Mutex;
use std::{env, fmt, fs};

use seedbed::tokio::Sim;

use crate::{leak, twice};

struct Account(Mutex<u32>);

impl Account {
    fn balance(&self) -> u32 {
        *self.0.lock().unwrap()
    }

    async fn deposit(&self) {
        for _ in 0..3 {
            let old = self.balance();
            // These stand for lines that a user adds.
            if env::var("RUST_LOG").is_ok_and(|filter| filter == "debug") {
                let _span = tracing::info_span!("deposit", old).entered();
                println!("println has {self}");
                eprintln!("eprintln has {self}");
                log::info!("log has {self}");
                tracing::info!("tracing has {self}");
                dbg!(&self.0);
            }
            *self.0.lock().unwrap() = old + 1;
        }
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} coins", self.balance())
    }
}

#[seedbed::test(flavor = "multi_thread")]
#[should_panic(expected = "app stalls thread")]
async fn subject(sim: Sim) {
    let account = leak(Account(Mutex::new(0)));
    sim.client("app", async { tracing_subscriber::fmt().init() }).await;
    sim.client("app", twice(|| account.deposit())).await;
    assert_eq!(account.balance(), 6);
}

fn run_subject(test: &mut Command) -> String {
    test.args(["--exact", "messages::subject", "--nocapture"]).env_remove("SEEDBED_SEEDS");
    String::from_utf8(test.output().unwrap().stderr).unwrap()
}

#[test]
fn a_race_shows_its_switch_and_replays_with_more_log_lines() {
    let mut test = Command::new(env::current_exe().unwrap());
    let quiet = run_subject(test.env("RUST_LOG", "error"));
    assert!(quiet.contains("in `races::messages::Account::"), "{quiet}");
    let switches = quiet.lines().filter(|line| line.contains(" thread 1"));
    assert!((1..=3).contains(&switches.count()), "{quiet}");
    assert!(!quiet.contains("cannot find") && !quiet.contains("`races`"), "{quiet}");

    let file = quiet.split("SEEDBED_REPLAY=").nth(1).unwrap().split(" cargo").next().unwrap();
    let mut test = Command::new(env::current_exe().unwrap());
    let loud =
        run_subject(test.env("RUST_LOG", "debug").env("SEEDBED_REPLAY", file.trim_matches('\'')));
    assert!(loud.contains("replayed exactly") && loud.contains("tracing has"), "{loud}");
}

#[test]
fn a_renamed_private_static_gives_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let (copy, mut bytes) =
        (folder.path().join("test"), fs::read(env::current_exe().unwrap()).unwrap());
    // The names of the symbols are at the end of the file.
    let name = b"19NEXT_OWNED_TASKS_ID";
    let place = bytes.windows(name.len()).rposition(|window| window == name).unwrap();
    bytes[place + 2] = b'T';
    fs::write(copy.with_extension("new"), bytes).unwrap();
    // A child of another test could inherit the written file, and Linux would then not execute it.
    Command::new("sh")
        .args(["-c", r#"cp "$0.new" "$0" && chmod +x "$0""#])
        .arg(&copy)
        .status()
        .unwrap();
    let output = run_subject(&mut Command::new(copy));
    assert!(output.contains("cannot find `tokio::runtime::NEXT_OWNED_TASKS_ID`"), "{output}");
}
