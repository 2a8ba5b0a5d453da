//! Programs that install a logger or a subscriber of their own, some time after their boot.

use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_tokio::Host;

use crate::probe::{Probe, Trial, cases, lines};
use crate::statics::with_crash;

cases![own_subscriber, own_logger];

#[test]
fn each_boot_can_install_one_logger() {
    let expected = [
        ("own_subscriber", [" INFO traced", " INFO logged", " INFO in a thread"]),
        ("own_logger", ["early: traced", "[INFO ] logged", "early: in a thread"]),
    ];
    for (case, later) in expected {
        assert_eq!(with_crash(case), "done");
        let output = Trial::of(case).traced().output();
        let earlier = ["early: traced", "early: logged"];
        assert_eq!(lines(&output, "log"), [&earlier[..], &later].concat());
        assert_eq!(output.record.digest, Trial::of(case).output().record.digest);
    }
}

async fn talk_around(install: fn() -> Result) -> Result<String> {
    let talk = || {
        tracing::info!(target: "early", "traced");
        log::info!(target: "early", "logged");
    };
    talk();
    let thread = std::thread::spawn(|| {
        std::thread::sleep(Duration::from_millis(200));
        tracing::info!(target: "early", "in a thread");
    });
    tokio::time::sleep(Duration::from_millis(100)).await;
    install()?;
    assert!(install().is_err());
    talk();
    thread.join().unwrap();
    Ok("done".to_owned())
}

async fn own_subscriber(_: Host<Probe>) -> Result<String> {
    talk_around(|| tracing_subscriber::fmt().without_time().with_target(false).try_init()).await
}

async fn own_logger(_: Host<Probe>) -> Result<String> {
    talk_around(|| {
        Ok(env_logger::builder().parse_filters("info").format_target(false).try_init()?)
    })
    .await
}
