//! One program that runs any of the tests' cases, and publishes the result.

use std::pin::Pin;

use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_scenarios::load::RegistryRunner;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::load::ScenarioLoader;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel, Verdict};
use seedbed_tokio::{Host, Program, hosted};
use serde_json::Value;

pub type CaseFuture = Pin<Box<dyn Future<Output = Result<String>>>>;
pub type Case = (&'static str, fn(Host<Probe>) -> CaseFuture);

/// Lists async functions that take a `Host<Probe>` and return a `Result<String>`.
macro_rules! cases {
    ($($name:ident),* $(,)?) => {
        pub const CASES: &[$crate::probe::Case] =
            &[$((stringify!($name), |host| Box::pin($name(host)))),*];
    };
}
pub(crate) use cases;

#[derive(Default, Serialize)]
pub struct Probe {
    result: Option<String>,
}

#[derive(Clone, Default, Deserialize)]
pub struct ProbeParams {
    case: String,
    /// The hosts get clones of one value.
    #[serde(skip)]
    pub shared: std::sync::Arc<crate::sharing::Shared>,
}

hosted!(Probe, params = ProbeParams);

impl Program for Probe {
    async fn main(host: Host<Probe>) -> Result {
        use crate::{api, endings, faults, leaks, loggers, sharing, statics};
        let all = [
            api::CASES,
            endings::CASES,
            faults::CASES,
            leaks::CASES,
            loggers::CASES,
            sharing::CASES,
            statics::CASES,
        ];
        let case = all.concat().into_iter().find(|(name, _)| *name == host.params().case);
        let result = case.expect("a listed case").1(host.clone()).await;
        host.publish(Probe { result: Some(result.unwrap_or_else(|error| format!("{error}"))) });
        std::future::pending().await
    }
}

impl Protocol for Probe {
    const INFO: ProtocolInfo = ProtocolInfo::new("probe", "");

    fn contract(_: &ProbeParams, hosts: usize) -> Contract {
        Contract { completion_time: Duration::ZERO, ..default_contract::<Self>(hosts) }
    }
}

/// Runs a scenario that lacks its version, name and protocol.
pub fn run<P: Protocol>(mut scenario: Value, seed: u64, options: &RunOptions) -> RunOutput {
    scenario["format_version"] = json!(1);
    scenario["name"] = json!("test");
    scenario["protocol"] = json!(P::INFO.name);
    let registry = seedbed_scenarios::Registry::new().with(seedbed_common::entry::<P>());
    let runner = RegistryRunner::new(registry);
    runner.run(&runner.prepare(&scenario, P::INFO.name).expect("a valid scenario"), seed, options)
}

/// A run of one case. By default it has one host, no faults, and lasts for a minute.
pub struct Trial {
    scenario: Value,
    seed: u64,
    trace: TraceLevel,
}

impl Trial {
    pub fn of(case: &str) -> Trial {
        let end = json!({ "heal_at": "50s", "settle": "10s" });
        let scenario = json!({ "nodes": 1, "params": { "case": case }, "end": end });
        Trial { scenario, seed: 0, trace: TraceLevel::Off }
    }

    pub fn with(mut self, field: &str, value: Value) -> Trial {
        self.scenario[field] = value;
        self
    }

    pub fn fault(self, fault: Value) -> Trial {
        self.with("faults", json!([fault])).with("contract", json!("beyond"))
    }

    pub fn seed(self, seed: u64) -> Trial {
        Trial { seed, ..self }
    }

    pub fn traced(self) -> Trial {
        Trial { trace: TraceLevel::Full, ..self }
    }

    pub fn output(self) -> RunOutput {
        let show = vec!["n1".to_owned()];
        let options = RunOptions { trace: self.trace, show, ..RunOptions::default() };
        run::<Probe>(self.scenario, self.seed, &options)
    }

    /// The result of the case on `n1`, or the text of its error.
    #[track_caller]
    pub fn result(self) -> String {
        let output = self.output();
        assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
        output.shown[0].1["result"].as_str().expect("the case has ended").to_owned()
    }
}

/// The texts of the trace lines of one type, such as `sent`.
pub fn lines<'a>(output: &'a RunOutput, what: &str) -> Vec<&'a str> {
    let all = &output.recording.as_ref().expect("a traced run").lines;
    all.iter().filter(|line| line.what.to_string() == what).map(|line| line.text.as_str()).collect()
}

/// Runs another test of this executable with a variable set. The test must pass.
pub fn output_of_test(name: &str, variable: &str, value: &str) -> String {
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    let output = command.args(["--exact", name, "--nocapture"]).env(variable, value).output();
    let text = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(text.contains(" 1 passed"), "{text}");
    text
}
