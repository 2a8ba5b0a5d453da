//! Validates a search over schedules.

use seedbed_interface::FaultClass;
use seedbed_sim::TransportNeeds;
use serde_json::Value;

use crate::faults::FaultKind;
use crate::script::with_random;
use crate::search::{SearchGoal, SearchOrder, SearchStage};

use super::hosts::static_hosts;
use super::script::check_operation;
use super::{Cursor, NameKind, contract};

/// The state of a search has one entry per host, and the number of states grows exponentially.
const HOSTS_MAX: u64 = 16;

pub(super) fn check(root: &Cursor<'_>) {
    let (scenario, at) = (root.scenario, root.key("search"));
    if scenario.search.is_empty() {
        return;
    }
    let conflicts = [
        ("workloads", !scenario.workloads.is_empty(), "put the requests into `ask`"),
        ("faults", !scenario.faults.is_empty(), "use `among`, `lose` and `restarts`"),
        ("actions", !scenario.actions.is_empty(), "use `script`"),
        ("buggify", !scenario.buggify.is_off(), "remove `buggify`"),
        ("network", scenario.network.is_stream(), "a search reorders messages: use datagrams"),
    ];
    for (key, _, help) in conflicts.into_iter().filter(|(_, is_set, _)| *is_set) {
        root.key(key)
            .key_error(format!("this `{key}` cannot be combined with `search`"), Some(help));
    }
    let ordered = TransportNeeds::STREAMS | TransportNeeds::CONNECTIONS;
    if let Some(name) = root.vocabulary.protocol_that_needs(ordered) {
        let message = format!("a search reorders messages, but `{name}` needs them in order");
        at.key_error(message, Some("remove `search`, and sweep with faults instead"));
    }
    if scenario.nodes.count() > HOSTS_MAX {
        let message = format!("a search supports at most {HOSTS_MAX} hosts");
        root.key("nodes").error_with_help(message, "three hosts are usually enough");
    }
    let mut requests = 0;
    for (stage, at) in at.each(&scenario.search) {
        check_contract(stage, &at);
        for (selectors, at) in at.selectors() {
            at.error_if(selectors.is_empty(), "the list of hosts is empty");
            for (selector, at) in at.each(selectors) {
                if static_hosts(selector, &at).is_none() {
                    let message = format!("`{selector}` is not a fixed set of hosts");
                    at.error_with_help(message, "name hosts, roles or zones, or write `all`");
                }
            }
        }
        for (request, at) in at.key("ask").each(&stage.ask) {
            check_operation(&request.op, &at);
            let is_random = with_random(&request.op, &mut |_| Value::Null) != request.op;
            at.key("op").error_if(is_random, "a search needs a fixed value instead of `$random`");
            requests += 1;
        }
        for (key, goal) in [("until", &stage.until), ("never", &stage.never)] {
            for goal in goal.iter() {
                check_goal(goal, requests, &at.key(key));
            }
        }
        if stage.order == SearchOrder::Adversary {
            let message = "the adversary postpones replies, so it needs a request in `ask`";
            at.key("order").error_if(requests == 0, message);
            let message = "the adversary causes no faults: remove `among` and `restarts`";
            at.key("order").error_if(stage.among.is_some() || stage.restarts > 0, message);
        }
    }
}

/// The steps of a search are faults, so the protocol must tolerate them.
fn check_contract(stage: &SearchStage, at: &Cursor<'_>) {
    if stage.duplicates && stage.order != SearchOrder::Adversary {
        contract::check_not_excluded(FaultKind::Duplicate, &at.key("duplicates"));
    }
    if stage.moves_timers() {
        let help = "write `\"timeouts\": 0`, or `\"contract\": \"beyond\"` to check only what \
                    holds with any timing. If the protocol is yours, and its safety does not \
                    depend on time, give its tolerance `clocks: ClockTolerance::ANY`";
        contract::check_moved_timers(help, at);
    }
    if stage.restarts > 0 {
        contract::check_tolerated([FaultClass::Crashes], &at.key("restarts"));
    }
}

fn check_goal(goal: &SearchGoal, requests: u64, at: &Cursor<'_>) {
    let given = [goal.answered.is_some(), goal.milestone.is_some(), goal.sent.is_some()];
    if given.iter().filter(|is_given| **is_given).count() != 1 {
        let help = "write exactly one of `answered`, `milestone` and `sent`";
        at.error_with_help("a goal needs exactly one condition", help);
    }
    if goal.answered.is_some_and(|answered| answered > requests) {
        let message = format!("`answered` must be at most {requests}, the number of requests");
        at.key("answered").error(message);
    }
    for name in goal.milestone.iter() {
        at.key("milestone").require(NameKind::Milestone, name);
    }
    if let Some(kind) = &goal.sent {
        at.key("sent").require(NameKind::Kind, kind);
        let is_of_client =
            [seedbed_sim::control::CLIENT_REQUEST, seedbed_sim::control::CLIENT_REPLY]
                .contains(&&**kind);
        at.key("sent").error_if(is_of_client, "for replies to clients, use `answered`");
    }
    at.key("by").error_if(goal.by.is_some() && goal.sent.is_none(), "`by` requires `sent`");
}
