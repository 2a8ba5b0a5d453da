//! A run that must fail. If it passes, the checks are broken, and no verdict can be trusted.

use seedbed_scenarios::load::ScenarioLoader;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::{Value, json};

use crate::{CommandError, Exit};

/// Runs the canary if this program includes the protocol `raft`.
pub fn check(bench: &dyn ScenarioLoader) -> Result<(), CommandError> {
    let run = |unit: Unit| bench.run(&unit, 0, &RunOptions::default()).record.verdict;
    if bench.prepare(&scenario(), "raft").map(run).is_none_or(|verdict| verdict == Verdict::Fail) {
        return Ok(());
    }
    let message = "self-test failed: the checks missed the planted Raft bug \
         `vote-not-persisted`. Do not trust the verdicts of this build";
    Err(CommandError::new(Exit::Internal, message))
}

fn scenario() -> Value {
    json!({
        "format_version": 2, "name": "canary", "protocol": "raft", "nodes": 3,
        "params": { "bug": "vote-not-persisted" },
        "workloads": [],
        "end": { "heal_at": "2s", "settle": "3s" },
    })
}

#[cfg(test)]
mod tests {
    use seedbed_scenarios::Registry;
    use seedbed_scenarios::load::Runner;
    use seedbed_scenarios::load::Unit;
    use seedbed_scenarios::run::RunOutput;

    use super::*;
    use crate::Testbed;

    /// A testbed that leaves out the planted bug.
    struct Blind(Testbed);

    impl ScenarioLoader for Blind {
        fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
            let mut harmless = scenario.clone();
            harmless["params"] = json!({});
            self.0.prepare(&harmless, protocol)
        }
    }

    impl Runner for Blind {
        fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
            self.0.run(unit, seed, options)
        }
    }

    #[test]
    fn the_canary_detects_broken_checks() {
        let standard =
            || Testbed::new(seedbed_raft::protocols().into_iter().collect(), "", Vec::new());
        assert!(standard().prepare(&scenario(), "raft").is_some(), "there is a canary");
        assert!(check(&standard()).is_ok());
        assert!(matches!(check(&Blind(standard())), Err(CommandError::Other(Exit::Internal, _))));
        assert!(check(&Testbed::new(Registry::default(), "", Vec::new())).is_ok(), "there is none");
    }
}
