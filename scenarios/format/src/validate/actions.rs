//! Validates the actions by hand. They may exceed the contract, and may follow the final heal.

use serde_json::Value;

use super::faults::{FaultContext, check_fault};
use super::script::check_operation;
use super::{Cursor, NameKind};
use crate::actions::{ChosenMessage, ManualAction};
use crate::script::with_random;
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

fn check_action(action: &ManualAction, outer: &Cursor<'_>) {
    use ManualAction as A;
    let at = &outer.key(action.key());
    match action {
        A::Fault(fault) if fault.kind().is_composite() || fault.params().is_some() => {
            let message = "an action must be a single fault without `params`";
            at.key_error(message, Some("move it to `faults`"));
        }
        A::Fault(fault) => check_fault(fault, outer, FaultContext::Manual),
        A::DelayMessage(message) => {
            at.error_if(message.by.is_none(), "`by` is missing");
            check_kind(message, at);
        }
        A::DropMessage(message) | A::DeliverMessage(message) => {
            at.key("by").error_if(message.by.is_some(), "only `delay_message` has `by`");
            check_kind(message, at);
        }
        A::Request(request) => {
            let has_placeholder = with_random(&request.op, &mut |_| Value::Null) != request.op;
            at.key("op").error_if(has_placeholder, "only a script may use `$random`");
            check_operation(&request.op, at);
        }
        A::FireTimer(_) | A::HoldTimers(_) | A::ReleaseTimers(_) => {}
        A::Reconnect(_) | A::Wait(_) => {}
    }
}

fn check_kind(message: &ChosenMessage, at: &Cursor<'_>) {
    if let Some(kind) = &message.kind {
        at.key("kind").require(NameKind::Kind, kind);
    }
}
