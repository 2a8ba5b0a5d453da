//! Scripts: names are bound before they are used, and every step can do something.

use seedbed_sim::{CLIENT_REPLY, CLIENT_REQUEST, VecSet};
use serde_json::Value;

use crate::catalog::Entry;
use crate::faults::{Fault, check_kinds};
use crate::json::Named;
use crate::names::suggest;
use crate::script::{
    Ask, ExpectReply, If, MeasureSteps, RandomValue, Repeat, Step, StepCondition, Submit, Times,
    with_random,
};
use crate::selector::Selector;

use super::At;
use super::faults::{Where, check_fault};
use super::hosts::check_range;
use super::selectors::describe_hosts;

/// What a step may refer to: in the order of the text, what stands before and around it.
#[derive(Clone, Default)]
struct Scope {
    /// Names that stand for hosts.
    hosts: VecSet<String>,
    /// Names that stand for submissions (and for the host that accepted).
    submissions: VecSet<String>,
    /// Whether something has begun beside the script.
    has_company: bool,
    /// Whether it is beside the script itself.
    is_beside: bool,
    /// Whether a `repeat` is around it.
    is_repeated: bool,
}

pub(super) fn check(at: &At<'_>) {
    check_steps(&at.scenario.script, &mut Scope::default(), at);
}

fn check_steps(steps: &[Step], scope: &mut Scope, at: &At<'_>) {
    for (step, at) in at.each(steps) {
        check_step(step, scope, &at);
        check_inner(step, scope, &at.key(step.key()));
    }
}

/// The steps inside a step. What is bound beside the script is nobody else's.
fn check_inner(step: &Step, scope: &mut Scope, at: &At<'_>) {
    let is_repeated = scope.is_repeated;
    scope.is_repeated |= matches!(step, Step::Repeat(_));
    let own = &mut scope.clone();
    let scope = match step {
        Step::Beside(_) => {
            scope.has_company = true;
            own.is_beside = true;
            own.is_repeated = false;
            own
        }
        _ => scope,
    };
    for (key, steps) in step.lists() {
        let at = at.key(key);
        at.refuse(steps.is_empty() && key == "steps", "there are no steps");
        check_steps(steps, scope, &at);
    }
    scope.is_repeated = is_repeated;
}

fn check_step(step: &Step, scope: &mut Scope, outer: &At<'_>) {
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
            if check_what(what, scope, at) > 1 {
                let help =
                    "write one of `op`, `ref` and `index`, or none for all that is applied so far";
                at.wrong_help("it says twice what is committed", help);
            }
            check_on(step.on, at);
        }
        Step::NotCommitted(step) => {
            let what = (step.op.as_ref(), step.reference.as_deref(), step.index);
            if check_what(what, scope, at) != 1 {
                let help = "write exactly one of `op`, `ref` and `index`";
                at.wrong_help("it does not say what is not committed", help);
            }
        }
        Step::Wait(wait) => check_range(wait.low, wait.high, at),
        Step::Repeat(repeat) => check_repeat(repeat, scope, at),
        Step::If(condition) => check_if(condition, scope, at),
        Step::Beside(_) if scope.is_beside => {
            at.wrong_key("this is beside the script already", None)
        }
        Step::Finish(_) if scope.is_beside => {
            at.wrong_key("only the script itself waits for what is beside it", None);
        }
        Step::Finish(_) if !scope.has_company => {
            at.wrong_key("nothing has begun beside the script before this", None);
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
                at.key("files").wrong_help("this names no file", "leave it out for all files");
            }
        }
        Step::Chance(_)
        | Step::Beside(_)
        | Step::InOneTerm(_)
        | Step::Finish(_)
        | Step::ExpectOneTerm(_)
        | Step::ExpectMemory(_) => {}
        Step::Bind(names) => {
            at.refuse(names.is_empty(), "no name is bound");
            names.keys().for_each(|name| bind(name, &mut scope.hosts, &at.key(name)));
        }
        Step::Fault(fault) => check_fault(fault, outer, Where::Inline),
        Step::Service(verb) => check_verb(verb, at),
    }
}

/// What is wrong with something that happens no times.
const NEVER: &str = "it is never done";

fn check_times(times: Times, at: &At<'_>) {
    if times.high == 0 {
        at.wrong(NEVER);
    } else if times.low > times.high {
        let help = format!("write [{}, {}]", times.high, times.low);
        at.wrong_help(format!("{} is more than {}", times.low, times.high), help);
    }
}

fn check_repeat(repeat: &Repeat, scope: &Scope, at: &At<'_>) {
    match repeat.times {
        Some(times) => check_times(times, &at.key("times")),
        None if scope.is_beside => {}
        None => {
            let help = "only beside the script something repeats until the script ends";
            at.wrong_help("`times` is missing", help);
        }
    }
}

fn check_submit(submit: &Submit, scope: &mut Scope, at: &At<'_>) {
    check_operation(&submit.op, at);
    check_times(submit.times, &at.key("times"));
    if let Some(expect) = &submit.expect {
        check_expect(expect, &at.key("expect"));
    }
    bind_if_named(submit.bind.as_ref(), &mut scope.submissions, at);
}

/// What an operation must return, in the words of the service.
fn check_ret(ret: Option<&Value>, at: &At<'_>) {
    if let (Some(ret), Some(service)) = (ret, at.vocabulary.service) {
        at.key("ret").options(service.ret.as_ref(), ret);
    }
}

fn check_expect(expect: &ExpectReply, at: &At<'_>) {
    check_ret(expect.ret.as_ref(), at);
    if *expect == ExpectReply::default() {
        at.wrong_help("nothing is expected", "write `accepted`, `index` or `ret`");
    }
    let demands_reply = expect.index.is_some() || expect.ret.is_some();
    let message = "a submission that is not accepted has no index and no return";
    at.refuse(expect.accepted == Some(false) && demands_reply, message);
}

fn check_ask(ask: &Ask, at: &At<'_>) {
    check_operation(&ask.op, at);
    check_ret(ask.ret.as_ref(), at);
    if ask.not_before.is_some_and(|earliest| earliest >= ask.within) {
        let message = format!("no answer comes after this and within {}", ask.within);
        at.key("not_before").wrong(message);
    }
}

/// On how many hosts something must be.
fn check_on(on: u32, at: &At<'_>) {
    let hosts = at.scenario.nodes.count() + u64::from(at.scenario.spare);
    let at = at.key("on");
    at.refuse(on == 0, "no host agrees on anything by itself: write 1 or more");
    if u64::from(on) > hosts {
        at.wrong(format!("there are only {hosts} hosts"));
    }
}

fn check_operation(op: &Value, outer: &At<'_>) {
    let (vocabulary, at) = (outer.vocabulary, outer.key("op"));
    check_random(op, &at);
    if !vocabulary.is_complete {
        return;
    }
    let Some(service) = vocabulary.service else {
        return outer.wrong_key(format!("{} takes no operations", vocabulary.owner()), None);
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
        at.wrong_help(format!("there is no host `n{number}`"), help);
    }
}

/// What stands for something drawn, or seems to.
fn check_random(op: &Value, at: &At<'_>) {
    match op {
        Value::String(text) => {
            if let Err(message) = RandomValue::parse(text) {
                at.wrong_hinted(&message);
            }
        }
        Value::Array(items) => at.each(items).for_each(|(item, at)| check_random(item, &at)),
        Value::Object(fields) => {
            fields.iter().for_each(|(key, value)| check_random(value, &at.key(key)));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Looks at what is committed or not; returns in how many ways the file says so.
fn check_what(
    (op, reference, index): (Option<&Value>, Option<&str>, Option<u64>),
    scope: &Scope,
    at: &At<'_>,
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

/// The name of a submission, under `ref`.
fn check_reference(name: &str, scope: &Scope, at: &At<'_>) {
    let bare = name.strip_prefix('$').unwrap_or(name);
    if !scope.submissions.contains(bare) {
        let help = suggest(bare, scope.submissions.iter().map(String::as_str));
        let help = help.unwrap_or_else(|| "name one with `bind` of `submit` or `agree`".to_owned());
        at.key("ref").wrong_help(format!("no submission is called `{bare}` before this"), help);
    }
}

fn check_if(condition: &If, scope: &Scope, at: &At<'_>) {
    if condition.conditions().count() != 1 {
        let help = "write exactly one of `alive`, `connected`, `reachable`, `leader`, `accepted`, \
                    `round` and `same`";
        at.wrong_help("it does not say on which condition", help);
    }
    for condition in condition.conditions() {
        match condition {
            StepCondition::Leader(_) => require_leader(&at.key("leader")),
            StepCondition::Round(rounds) => {
                let at = at.key("round");
                if !scope.is_repeated {
                    at.wrong_key("there are no rounds: no `repeat` is around this", None);
                } else if rounds.is_empty() || rounds.contains(&0) {
                    at.wrong("list rounds by their numbers, from 1 on");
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

fn check_measure(measure: &MeasureSteps, at: &At<'_>) {
    check_kinds(measure.kinds.as_ref(), at);
    let of_client = |kind: &String| [CLIENT_REQUEST, CLIENT_REPLY].contains(&kind.as_str());
    if measure.kinds.iter().flatten().any(of_client) {
        let help = "without `kinds`, `from` and `to` it is counted with everything else";
        at.key("kinds").wrong_help("no host sends this to another", help);
    }
    match (measure.at_least, measure.at_most) {
        (None, None) => at.wrong_help("nothing is demanded", "write `at_most` or `at_least`"),
        (Some(low), Some(high)) if low > high => {
            let message = format!("`at_least` {} is more than `at_most` {}", low.0, high.0);
            at.key("at_least").wrong(message);
        }
        (Some(_), _) | (None, Some(_)) => {}
    }
}

/// Steps about leaders need a protocol that has some.
fn require_leader(at: &At<'_>) {
    if at.vocabulary.is_complete && !at.vocabulary.selectors.contains(&"leader") {
        at.wrong_key(format!("{} has no selector `leader`", at.vocabulary.owner()), None);
    }
}

fn bind_if_named(name: Option<&String>, names: &mut VecSet<String>, at: &At<'_>) {
    if let Some(name) = name {
        bind(name, names, &at.key("bind"));
    }
}

fn bind(name: &str, names: &mut VecSet<String>, at: &At<'_>) {
    let usable = matches!(
        Selector::parse(&format!("${name}")),
        Ok(Selector::Bound { offset: 0, name: read }) if read == name
    );
    if !usable {
        let help = "use letters, digits and `_`; `$` stands only before its uses";
        at.wrong_help(format!("`{name}` cannot be bound"), help);
    }
    names.insert(name.to_owned());
}

/// The selectors of a step, but not those of the steps inside it: each names something, and what it
/// names is bound.
fn check_selectors(step: &Step, scope: &Scope, outer: &At<'_>) {
    let steps = step.lists().into_iter().map(|(key, _)| outer.path.key(step.key()).key(key));
    let steps: Vec<_> = steps.collect();
    let mut own = outer.selectors(step);
    own.retain(|(_, at)| !steps.iter().any(|steps| steps.holds(&at.path)));
    for (selectors, at) in own {
        at.refuse(selectors.is_empty(), "this names no host");
        for (selector, at) in at.each(&selectors) {
            let Selector::Bound { name, .. } = selector else { continue };
            if scope.hosts.contains(name) || scope.submissions.contains(name) {
                continue;
            }
            let valid = scope.hosts.iter().chain(&scope.submissions).map(String::as_str);
            let help = suggest(name, valid);
            let help = help.unwrap_or_else(|| "bind it with `bind` before".to_owned());
            at.wrong_help(format!("`${name}` is not bound before this"), help);
        }
    }
}

fn check_verb(verb: &Named, at: &At<'_>) {
    let verbs: &[Entry] = at.vocabulary.service.map_or(&[], |service| &service.verbs);
    if let Some(known) = verbs.iter().find(|known| known.name == verb.name) {
        at.options(known.options.as_ref(), &verb.options);
    } else if at.vocabulary.is_complete {
        let own = verbs.iter().map(|known| known.name.as_str());
        let valid = Step::NAMES.iter().chain(Fault::NAMES).copied().chain(own);
        at.unknown_key(format!("unknown step `{}`", verb.name), &verb.name, valid);
    }
}
