//! A program with a server and a client, on the hosts of a scenario.

use seedbed::generate::Declaration;
use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_tokio::{Host, Program, hosted};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::probe::run;

#[derive(Default, Serialize)]
struct Greeting {}

hosted!(Greeting);

impl Program for Greeting {
    async fn main(host: Host<Greeting>) -> Result {
        if host.role() == "server" {
            let listener = TcpListener::bind("0.0.0.0:80").await?;
            loop {
                listener.accept().await?.0.write_u8(42).await?;
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(TcpStream::connect("server:80").await?.read_u8().await?, 42);
        host.reached("greeted");
        std::future::pending().await
    }
}

impl Protocol for Greeting {
    const INFO: ProtocolInfo = ProtocolInfo {
        roles: &[("server", "greets"), ("client", "asks once")],
        ..ProtocolInfo::new("greeting", "")
    };

    fn properties(_: &()) -> Properties<Greeting> {
        let greeted = Milestone::reported("greeted", "the client has its greeting");
        Properties { milestones: vec![greeted], ..Properties::default() }
    }

    fn generated_fields(_: &()) -> Declaration {
        Declaration::new().nodes(json!({ "server": 1, "client": 1 }))
    }
}

fn scenario(fault: Value) -> Value {
    let end = json!({ "when": "greeted", "at_most": "10s" });
    json!({ "nodes": { "server": 1, "client": 1 }, "faults": [fault], "end": end })
}

#[test]
fn the_client_must_finish_in_time() {
    let partition = |time| json!({ "partition": { "at": "500ms", "for": time, "isolate": "n1" } });
    sweep::<Greeting>(scenario(partition("2s"))).seeds(10).assert_passes();
    sweep::<Greeting>(scenario(partition("1m"))).seeds(1).assert_violates("greeted");
}

#[test]
fn an_error_fails_the_run_unless_the_program_has_a_supervisor() {
    let crash = json!({ "at": "500ms", "for": "2s", "select": "server", "lose": "nothing" });
    let mut scenario = scenario(json!({ "crash": crash }));
    let record = run::<Greeting>(scenario.clone(), 0, &RunOptions::default()).record;
    assert!(record.violates("keeps-running"));
    assert!(record.message.unwrap().contains("exited with an error: Connection refused"));

    scenario["checks"] = json!([{ "without": ["keeps-running"] }]);
    assert_eq!(run::<Greeting>(scenario, 0, &RunOptions::default()).record.verdict, Verdict::Pass);
}

#[test]
fn generated_scenarios_find_a_client_without_retries() {
    sweep_protocol::<Greeting>().seeds(200).assert_violates("keeps-running");
}
