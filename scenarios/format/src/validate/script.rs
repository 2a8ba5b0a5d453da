//! Validates scripts: variables are bound before use, and every step can have an effect.

use seedbed_sim::VecSet;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};
use serde_json::Value;

use crate::catalog::Entry;
use crate::faults::{FaultSpec, check_kinds};
use crate::named::Named;
use crate::names::suggest;
use crate::script::{
    Ask, ChosenMessage, ExpectReply, If, MeasureSteps, RandomValue, Repeat, Step, StepCondition,
    Submit, Times, with_random,
};
use crate::selector::Selector;

use super::faults::{FaultContext, check_fault};
use super::hosts::check_range;
use super::selectors::describe_hosts;
use super::{Cursor, NameKind, contract};

/// The variables and enclosing blocks visible to a step.
#[derive(Clone, Default)]
struct Scope {
    /// Variables bound to hosts.
    hosts: VecSet<String>,
    /// Variables bound to submissions. As selectors, they match the accepting host.
    submissions: VecSet<String>,
    /// Whether a `beside` block precedes the step.
    has_background: bool,
    /// Whether the step is inside `beside`.
    is_beside: bool,
    /// Whether the step is inside `repeat`.
    is_repeated: bool,
}

pub(super) fn check(at: &Cursor<'_>) {
    check_steps(&at.scenario.script, &mut Scope::default(), at);
}

fn check_steps(steps: &[Step], scope: &mut Scope, at: &Cursor<'_>) {
    for (step, at) in at.each(steps) {
        check_step(step, scope, &at);
        check_inner(step, scope, &at.key(step.key()));
    }
}

/// Validates nested steps. Variables bound inside `beside` are local to it.
fn check_inner(step: &Step, scope: &mut Scope, at: &Cursor<'_>) {
    let is_repeated = scope.is_repeated;
    scope.is_repeated |= matches!(step, Step::Repeat(_));
    let own = &mut scope.clone();
    let scope = match step {
        Step::Beside(_) => {
            scope.has_background = true;
            own.is_beside = true;
            own.is_repeated = false;
            own
        }
        _ => scope,
    };
    for (key, steps) in step.lists() {
        let at = at.key(key);
        at.error_if(steps.is_empty() && key == "steps", "`steps` must not be empty");
        check_steps(steps, scope, &at);
    }
    scope.is_repeated = is_repeated;
}

fn check_step(step: &Step, scope: &mut Scope, outer: &Cursor<'_>) {
    check_selectors(step, scope, outer);
    let at = &outer.key(step.key());
    match step {
        Step::Submit(submit) => check_submit(submit, scope, at),
        Step::Ask(ask) => check_ask(ask, at),
        Step::Answered(step) => check_reference(&step.reference, scope, at),
        Step::Agree(agree) => {
            check_operation(&agree.op, at);
            check_on(agree.on, at);
            bind_if_named(agree.bind.as_ref(), &mut scope.submissions, at);
        }
        Step::Committed(step) => {
            let what = (step.op.as_ref(), step.reference.as_deref(), step.index);
            if check_operation_choice(what, scope, at) > 1 {
                let help = "keep one of them, or omit all to check every operation applied so far";
                at.error_with_help("`op`, `ref` and `index` cannot be combined", help);
            }
            check_on(step.on, at);
        }
        Step::NotCommitted(step) => {
            let what = (step.op.as_ref(), step.reference.as_deref(), step.index);
            if check_operation_choice(what, scope, at) != 1 {
                let help = "write exactly one of `op`, `ref` and `index`";
                at.error_with_help("the operation is missing or ambiguous", help);
            }
        }
        Step::Wait(wait) => check_range(wait.low, wait.high, at),
        Step::Repeat(repeat) => check_repeat(repeat, scope, at),
        Step::If(condition) => check_if(condition, scope, at),
        Step::Beside(_) if scope.is_beside => at.key_error("`beside` cannot be nested", None),
        Step::Finish(_) if scope.is_beside => {
            at.key_error("`finish` is not allowed inside `beside`", None);
        }
        Step::Finish(_) if !scope.has_background => {
            at.key_error("`finish` requires an earlier `beside`", None);
        }
        Step::Measure(measure) => check_measure(measure, at),
        Step::ExpectLeader(expect) => {
            require_leader(at);
            bind_if_named(expect.bind.as_ref(), &mut scope.hosts, at);
        }
        Step::ExpectNoLeader(_) => require_leader(at),
        Step::ExpectDisk(expect) => {
            let names_none = |files: &Vec<String>| files.iter().all(String::is_empty);
            if expect.files.as_ref().is_some_and(names_none) {
                at.key("files").error_with_help("`files` is empty", "omit it to match all files");
            }
        }
        Step::Bind(names) => {
            at.error_if(names.is_empty(), "`bind` must define at least one name");
            for name in names.keys() {
                bind(name, &mut scope.hosts, &at.key(name));
            }
        }
        Step::Service(verb) => check_verb(verb, at),
        _ => check_instant(step, outer, FaultContext::Inline),
    }
}

/// Validates the steps that scripts share with `actions`.
pub(super) fn check_instant(step: &Step, outer: &Cursor<'_>, context: FaultContext) {
    let at = &outer.key(step.key());
    match step {
        Step::Fault(fault) => check_fault(fault, outer, context),
        Step::DelayMessage(message) => {
            at.error_if(message.by.is_none(), "`by` is missing");
            check_message_kind(message, at);
        }
        Step::DropMessage(message) | Step::DeliverMessage(message) => {
            at.key("by").error_if(message.by.is_some(), "only `delay_message` has `by`");
            check_message_kind(message, at);
        }
        Step::FireTimer(_) | Step::HoldTimers(_) if context != FaultContext::Manual => {
            let help = "if its safety does not depend on time, give its tolerance `clocks: \
                        ClockTolerance::ANY`; otherwise write `\"contract\": \"beyond\"`, and name \
                        its invariants in `checks`";
            contract::check_moved_timers(help, at);
        }
        Step::Request(request) => {
            let has_placeholder = with_random(&request.op, &mut |_| Value::Null) != request.op;
            let message = "`request` cannot use `$random`: write a value, or use `ask` in a script";
            at.key("op").error_if(has_placeholder, message);
            check_operation(&request.op, at);
        }
        _ => {}
    }
}

fn check_message_kind(message: &ChosenMessage, at: &Cursor<'_>) {
    if let Some(kind) = &message.kind {
        at.key("kind").require(NameKind::Kind, kind);
    }
}

const NEVER: &str = "`times` must be at least 1";

fn check_times(times: Times, at: &Cursor<'_>) {
    if times.high == 0 {
        at.error(NEVER);
    } else if times.low > times.high {
        let help = format!("write [{}, {}]", times.high, times.low);
        at.error_with_help(
            format!("the minimum {} is above the maximum {}", times.low, times.high),
            help,
        );
    }
}

fn check_repeat(repeat: &Repeat, scope: &Scope, at: &Cursor<'_>) {
    match repeat.times {
        Some(times) => check_times(times, &at.key("times")),
        None if scope.is_beside => {}
        None => {
            let help = "`times` is optional only inside `beside`";
            at.error_with_help("`times` is missing", help);
        }
    }
}

fn check_submit(submit: &Submit, scope: &mut Scope, at: &Cursor<'_>) {
    check_operation(&submit.op, at);
    check_times(submit.times, &at.key("times"));
    if let Some(expect) = &submit.expect {
        check_expect(expect, &at.key("expect"));
    }
    bind_if_named(submit.bind.as_ref(), &mut scope.submissions, at);
}

fn check_ret(ret: Option<&Value>, at: &Cursor<'_>) {
    if let (Some(ret), Some(service)) = (ret, at.vocabulary.service) {
        at.key("ret").options(service.ret.as_ref(), ret);
    }
}

fn check_expect(expect: &ExpectReply, at: &Cursor<'_>) {
    check_ret(expect.ret.as_ref(), at);
    if *expect == ExpectReply::default() {
        at.error_with_help("`expect` is empty", "write `accepted`, `index` or `ret`");
    }
    let demands_reply = expect.index.is_some() || expect.ret.is_some();
    let message = "`index` and `ret` cannot be combined with `\"accepted\": false`";
    at.error_if(expect.accepted == Some(false) && demands_reply, message);
}

fn check_ask(ask: &Ask, at: &Cursor<'_>) {
    check_operation(&ask.op, at);
    check_ret(ask.ret.as_ref(), at);
    if ask.not_before.is_some_and(|earliest| earliest >= ask.within) {
        let message = format!("`not_before` must be less than `within` ({})", ask.within);
        at.key("not_before").error(message);
    }
}

fn check_on(on: u32, at: &Cursor<'_>) {
    let hosts = at.scenario.nodes.count() + u64::from(at.scenario.spare);
    let at = at.key("on");
    at.error_if(on == 0, "`on` must be at least 1");
    if u64::from(on) > hosts {
        at.error(format!("`on` must be at most {hosts}, the number of hosts"));
    }
}

pub(super) fn check_operation(op: &Value, outer: &Cursor<'_>) {
    let (vocabulary, at) = (outer.vocabulary, outer.key("op"));
    check_random(op, &at);
    if !vocabulary.is_complete {
        return;
    }
    let Some(service) = vocabulary.service else {
        return outer
            .key_error(format!("{} accepts no client operations", vocabulary.owner()), None);
    };
    let sample = |value| match value {
        RandomValue::Number => Value::from(1),
        RandomValue::Text(_) => Value::from("text"),
    };
    let op = with_random(op, &mut { sample });
    at.options(service.operation.as_ref(), &op);
    let named = service.hosts_named.as_ref().map(|of| (of.0)(&op)).unwrap_or_default();
    if let Some(number) = named.iter().find(|number| !vocabulary.has_host(**number)) {
        let help = describe_hosts(&vocabulary.hosts);
        at.error_with_help(format!("unknown host `n{number}`"), help);
    }
}

/// Validates the `$random` placeholders in an operation.
fn check_random(op: &Value, at: &Cursor<'_>) {
    match op {
        Value::String(text) => {
            if let Err(message) = RandomValue::parse(text) {
                at.error(message);
            }
        }
        Value::Array(items) => at.each(items).for_each(|(item, at)| check_random(item, &at)),
        Value::Object(fields) => {
            for (key, value) in fields.iter() {
                check_random(value, &at.key(key));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Validates `op`, `ref` and `index`, and returns how many of them are set.
fn check_operation_choice(
    (op, reference, index): (Option<&Value>, Option<&str>, Option<u64>),
    scope: &Scope,
    at: &Cursor<'_>,
) -> usize {
    if let Some(op) = op {
        check_operation(op, at);
    }
    if let Some(name) = reference {
        check_reference(name, scope, at);
    }
    let ways = [op.is_some(), reference.is_some(), index.is_some()];
    ways.into_iter().filter(|given| *given).count()
}

/// Requires `ref` to name an earlier submission.
fn check_reference(name: &str, scope: &Scope, at: &Cursor<'_>) {
    let bare = name.strip_prefix('$').unwrap_or(name);
    if !scope.submissions.contains(bare) {
        let help = suggest(bare, scope.submissions.iter().map(String::as_str));
        let help =
            help.unwrap_or_else(|| "set `bind` in an earlier `submit` or `agree`".to_owned());
        at.key("ref").error_with_help(format!("no earlier submission is named `{bare}`"), help);
    }
}

fn check_if(condition: &If, scope: &Scope, at: &Cursor<'_>) {
    if condition.conditions().count() != 1 {
        let help = "write exactly one of `alive`, `connected`, `reachable`, `leader`, `accepted`, \
                    `round` and `same`";
        at.error_with_help("`if` needs exactly one condition", help);
    }
    for condition in condition.conditions() {
        match condition {
            StepCondition::Leader(_) => require_leader(&at.key("leader")),
            StepCondition::Round(rounds) => {
                let at = at.key("round");
                if !scope.is_repeated {
                    at.key_error("`round` is allowed only inside `repeat`", None);
                } else if rounds.is_empty() || rounds.contains(&0) {
                    at.error("`round` must list round numbers of 1 or more");
                }
            }
            StepCondition::Alive(_)
            | StepCondition::Connected(_)
            | StepCondition::Reachable(_)
            | StepCondition::Accepted(_)
            | StepCondition::Same(..) => {}
        }
    }
}

fn check_measure(measure: &MeasureSteps, at: &Cursor<'_>) {
    check_kinds(measure.kinds.as_ref(), &at.in_fault());
    let of_client = |kind: &String| [CLIENT_REQUEST, CLIENT_REPLY].contains(&kind.as_str());
    if measure.kinds.iter().flatten().any(of_client) {
        let help = "omit `kinds`, `from` and `to` to count all traffic, including that of clients";
        at.key("kinds").error_with_help("`kinds` can select only messages between hosts", help);
    }
    match (measure.at_least, measure.at_most) {
        (None, None) => {
            at.error_with_help("`measure` has no bound", "write `at_most` or `at_least`")
        }
        (Some(low), Some(high)) if low > high => {
            let message = format!("`at_least` {} is more than `at_most` {}", low.0, high.0);
            at.key("at_least").error(message);
        }
        (Some(_), _) | (None, Some(_)) => {}
    }
}

fn require_leader(at: &Cursor<'_>) {
    if at.vocabulary.is_complete && !at.vocabulary.selectors.contains(&"leader") {
        at.key_error(format!("{} has no selector `leader`", at.vocabulary.owner()), None);
    }
}

fn bind_if_named(name: Option<&String>, names: &mut VecSet<String>, at: &Cursor<'_>) {
    if let Some(name) = name {
        bind(name, names, &at.key("bind"));
    }
}

fn bind(name: &str, names: &mut VecSet<String>, at: &Cursor<'_>) {
    let usable = matches!(
        Selector::parse(&format!("${name}")),
        Ok(Selector::Bound { offset: 0, name: read }) if read == name
    );
    if !usable {
        let help = "use letters, digits and `_`; add `$` only where the variable is used";
        at.error_with_help(format!("invalid variable name `{name}`"), help);
    }
    names.insert(name.to_owned());
}

/// Checks that a step's selector lists are not empty and use only bound variables. Skips nested
/// steps.
fn check_selectors(step: &Step, scope: &Scope, outer: &Cursor<'_>) {
    let steps = step.lists().into_iter().map(|(key, _)| outer.path.key(step.key()).key(key));
    let steps: Vec<_> = steps.collect();
    let own = outer.selectors().filter(|(_, at)| !steps.iter().any(|steps| steps.holds(&at.path)));
    for (selectors, at) in own {
        // A fault may select no host as a baseline, and checks that itself.
        let is_no_host = selectors.iter().all(Selector::is_no_host);
        at.error_if(is_no_host && !matches!(step, Step::Fault(_)), "the list of hosts is empty");
        for (selector, at) in at.each(selectors) {
            let Selector::Bound { name, .. } = selector.without_count() else { continue };
            if scope.hosts.contains(name) || scope.submissions.contains(name) {
                continue;
            }
            let valid = scope.hosts.iter().chain(&scope.submissions).map(String::as_str);
            let help = suggest(name, valid);
            let help =
                help.unwrap_or_else(|| "define it with `bind` in an earlier step".to_owned());
            at.error_with_help(format!("unknown variable `${name}`"), help);
        }
    }
}

pub(super) fn check_verb(verb: &Named, at: &Cursor<'_>) {
    let verbs: &[Entry] = at.vocabulary.service.map_or(&[], |service| &service.verbs);
    if let Some(known) = verbs.iter().find(|known| known.name == verb.name) {
        at.options(known.options.as_ref(), &verb.options);
    } else if at.vocabulary.is_complete {
        let own = verbs.iter().map(|known| known.name.as_str());
        let valid = Step::NAMES.iter().chain(FaultSpec::NAMES).copied().chain(own);
        at.unknown_key(format!("unknown step `{}`", verb.name), &verb.name, valid);
    }
}
