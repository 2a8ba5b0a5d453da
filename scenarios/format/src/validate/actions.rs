//! Validates the actions by hand. They may exceed the contract, and may follow the final heal.

use super::Cursor;
use super::faults::FaultContext;
use super::script::{check_instant, check_verb};
use crate::script::Step;
use crate::units::Nanos;

pub(super) fn check(at: &Cursor<'_>) {
    let mut latest = Nanos::ZERO;
    for (entry, at) in at.each(&at.scenario.actions) {
        if entry.at < latest {
            let message = format!("`at` is {}, but an earlier action has {latest}", entry.at);
            at.key("at").error_with_help(message, "sort the actions by time");
        }
        latest = entry.at;
        check_action(&entry.action, &at.key("do"));
    }
}

fn check_action(step: &Step, outer: &Cursor<'_>) {
    let at = &outer.key(step.key());
    match step {
        Step::Fault(fault) if fault.kind().is_composite() || fault.params().is_some() => {
            let message = "an action must be a single fault without `params`";
            at.key_error(message, Some("move it to `faults`"));
        }
        _ if step.is_instant() => check_instant(step, outer, FaultContext::Manual),
        Step::Service(verb) => check_verb(verb, at),
        Step::Wait(_) => {
            at.error_with_help("an action takes no time", "write `\"0\"`, and a later `at`");
        }
        _ => {
            let message =
                format!("`{}` cannot be an action, which acts at one instant", step.key());
            at.key_error(message, Some("move it to `script`, after a `wait`"));
        }
    }
}
