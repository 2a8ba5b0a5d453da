//! Real programs beside Rust hosts.

use seedbed::programs::{Command, compose_service};
use seedbed::tokio::{CrashLoss, Fault, Result, Sim};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::{counter, ms, next_number};

const COMPOSE_FILE: &str = "tests/attribute/compose.yaml";

fn redis(fsync: &str) -> Command {
    Command::new("redis-server").args([
        "--protected-mode",
        "no",
        "--appendonly",
        "yes",
        "--appendfsync",
        fsync,
    ])
}

fn shell(script: &str) -> Command {
    Command::new("bash").args(["-ec", script])
}

async fn increment() -> Result<u32> {
    let mut line = String::new();
    let request = async {
        let mut stream = BufReader::new(TcpStream::connect("db:6379").await?);
        stream.write_all(b"INCR n\r\n").await?;
        stream.read_line(&mut line).await
    };
    timeout(ms(1_000), request).await??;
    Ok(line.trim_matches([':', '\r', '\n']).parse()?)
}

async fn count_across_a_power_failure(sim: Sim) -> Result {
    let before = increment().await?;
    sim.inject(Fault::crash("db").losing(CrashLoss::Strict));
    sim.restart("db").await;
    assert_eq!(increment().await?, before + 1, "a write is lost");
    Ok(())
}

#[seedbed::test(seeds = 3)]
#[ignore = "needs redis-server"]
async fn faults_reach_a_program(sim: Sim) -> Result {
    sim.program("db", redis("always")).await;
    count_across_a_power_failure(sim).await?;
    sim.partition("test", "db");
    assert!(increment().await.is_err());
    sim.heal().await;
    timeout(ms(5_000), sim.stop("db")).await?;
    assert!(!sim.is_up("db") && increment().await.is_err());
    sim.restart("db").await;
    assert_eq!(increment().await?, 3);
    sim.pause("db");
    assert!(increment().await.is_err());
    Ok(())
}

#[seedbed::test(seeds = 1)]
#[ignore = "needs redis-server"]
#[should_panic(expected = "Ready to accept connections")]
async fn a_lost_write_fails_with_the_log_of_the_program(sim: Sim) {
    sim.program("db", redis("no")).await;
    count_across_a_power_failure(sim).await.unwrap();
}

#[seedbed::test(seeds = 2)]
#[ignore = "needs redis-server"]
async fn a_service_of_a_compose_file_runs(sim: Sim) -> Result {
    sim.program("db", compose_service(COMPOSE_FILE, "cache")).await;
    count_across_a_power_failure(sim).await
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "did you mean `cache`")]
async fn an_unknown_service_is_an_error(sim: Sim) {
    sim.program("db", compose_service(COMPOSE_FILE, "cach")).await;
}

#[seedbed::test(seeds = 2)]
#[ignore = "needs user namespaces"]
async fn a_job_has_the_files_of_its_setup_and_reaches_a_rust_host(sim: Sim) -> Result {
    sim.host("server", counter).await;
    let job = shell("sleep 3; cat </dev/tcp/$(<peer)/80").env("PEER", "server");
    sim.program("job", job.setup(["sh", "-c", "echo $PEER >peer"])).await;
    assert!(!sim.is_host_running("job"));
    assert_eq!(next_number().await?, 2);
    Ok(())
}

#[seedbed::test(seeds = 1)]
#[ignore = "needs user namespaces"]
#[should_panic(expected = "the program on job exited with code 3")]
async fn an_error_of_a_program_fails_even_if_it_is_not_awaited(sim: Sim) {
    sim.program("job", shell("exit 3"));
}

#[seedbed::test(seeds = 1)]
#[ignore = "needs user namespaces"]
async fn a_policy_restarts_a_program(sim: Sim) {
    sim.program("job", shell("echo >>starts; test $(wc -l <starts) = 3").restart_on_failure())
        .await;
}

#[seedbed::test(seeds = 1, limit = "5s")]
#[ignore = "needs user namespaces"]
#[should_panic(expected = "db is not ready: its health check exited with code 1")]
async fn a_hang_names_an_unhealthy_program(sim: Sim) {
    sim.program("db", shell("sleep 100").health_check(["false"])).await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "to install it: apt install missing-db")]
async fn a_missing_program_says_what_to_install(sim: Sim) {
    sim.program("db", Command::new("missing-db").install_hint("apt install missing-db")).await;
}

#[seedbed::test(seeds = 1)]
#[ignore = "needs user namespaces"]
#[should_panic(expected = "has ended before the program on job was ready")]
async fn a_job_that_outlasts_its_test_does_not_pass(sim: Sim) {
    sim.program("job", shell("sleep 5; exit 3"));
}

#[seedbed::test(seeds = 1, limit = "100s")]
#[ignore = "needs user namespaces"]
#[should_panic(expected = "has neither exited nor served")]
async fn a_silent_program_does_not_count_as_ready(sim: Sim) {
    sim.program("job", shell("sleep 70; exit 3")).await;
}
