//! Validates the top-level fields: version, name, protocol, params, workloads, end and seeds.

use serde_json::Value;

use crate::catalog::ProtocolEntry;
use crate::end::End;
use crate::heading::{FORMAT_VERSION, StoredKind};
use crate::names::{is_valid_name, suggest};
use crate::path::Path;
use crate::units::Nanos;

use super::Cursor;
use super::vocabulary::NameKind;

pub(super) fn check(root: &Cursor<'_>) {
    let scenario = root.scenario;
    root.key("kind").error_if(scenario.kind != StoredKind::Scenario, "`kind` must be `scenario`");
    // Files are migrated before this, so only a setting can have another version.
    root.key("format_version").error_if(
        scenario.format_version != FORMAT_VERSION,
        "only the file itself can state an older format version",
    );
    check_name(&scenario.name, &root.key("name"));
    check_protocols(&root.key("protocol"));
    check_params(&root.key("params"));
    check_inputs(&root.key("inputs"));
    check_workloads(&root.key("workloads"));
    check_silences(&root.key("silences"));
    check_quiet_periods(&root.key("quiet_periods"));
    if let Some(end) = &scenario.end {
        check_end(end, &root.key("end"));
    }
    if let Some(name) = &scenario.faults_after {
        root.key("faults_after").require(NameKind::Milestone, name);
    }
    root.key("seeds").error_if(scenario.seeds == 0, "`seeds` must be at least 1");
}

/// The workloads end at the heal, so a later silence would have no effect.
fn check_silences(at: &Cursor<'_>) {
    let heal_at = at.scenario.end.as_ref().and_then(|end| end.heal_at);
    // With `faults_after`, the time of the heal is unknown until the run reaches that milestone.
    let heal_at = heal_at.filter(|_| at.scenario.faults_after.is_none());
    for (silence, at) in at.each(&at.scenario.silences) {
        at.key("for").error_if(silence.duration.0 == 0, "`for` must be greater than 0");
        if let Some(heal_at) = heal_at.filter(|heal_at| silence.at >= *heal_at) {
            let message =
                format!("`at` is {}, but must be before `heal_at` ({heal_at})", silence.at);
            at.key("at").error(message);
        }
    }
}

fn check_quiet_periods(at: &Cursor<'_>) {
    let scenario = at.scenario;
    if scenario.quiet_periods.is_empty() {
        return;
    }
    if !scenario.script.is_empty() || !scenario.search.is_empty() {
        return at.key_error("`quiet_periods` cannot be combined with `script` or `search`", None);
    }
    let Some(end) = &scenario.end else { return };
    let (Some(heal_at), None) = (end.heal_at, &end.heal_when) else {
        return at.key_error("`quiet_periods` needs `end.heal_at`, without `heal_when`", None);
    };
    for (period, at) in at.each(&scenario.quiet_periods) {
        at.key("for").error_if(period.duration.0 == 0, "`for` must be greater than 0");
        if period.at >= heal_at {
            let start = period.at;
            at.key("at")
                .error(format!("`at` is {start}, but must be before `heal_at` ({heal_at})"));
        }
    }
}

fn check_inputs(at: &Cursor<'_>) {
    let (scenario, known) = (at.scenario, &at.catalog.protocols);
    let without = scenario.protocol.names().find(|name| {
        !scenario.inputs.is_empty() && known.get(*name).is_some_and(|entry| !entry.takes_inputs)
    });
    if let Some(name) = without {
        let takes = known.iter().filter(|(_, entry)| entry.takes_inputs);
        let takes: Vec<&str> = takes.map(|(name, _)| name.as_str()).collect();
        let help = format!("protocols that support inputs: {}", takes.join(", "));
        at.error_with_help(format!("`{name}` does not support `inputs`"), help);
    }
}

/// The most characters in a name.
const NAME_MAX: usize = 120;

/// The name becomes part of file names.
fn check_name(name: &str, at: &Cursor<'_>) {
    let length = name.chars().count();
    if name.trim().is_empty() {
        at.error("the name is empty");
    } else if length > NAME_MAX {
        at.error(format!("the name has {length} characters; the maximum is {NAME_MAX}"));
    } else if !is_valid_name(name) {
        let help = "use letters, digits, `-`, `_`, `.` and `/`, as in `raft/cut-leader`";
        at.error_with_help(format!("`{name}` cannot be part of a file name"), help);
    }
}

fn check_protocols(at: &Cursor<'_>) {
    let (protocol, known) = (&at.scenario.protocol, &at.catalog.protocols);
    at.error_if(protocol.0.is_empty(), "the list of protocols is empty");
    for (index, (name, at)) in at.each(&protocol.0).enumerate() {
        if protocol.0[..index].contains(name) {
            at.error(format!("protocol `{name}` is listed twice"));
        }
        if !known.contains_key(name) {
            let (message, help) = at.catalog.unknown_protocol(name);
            at.error_with_help(message, help);
        }
    }
    let protocols = &at.vocabulary.protocols;
    let is_one = protocols.windows(2).all(|pair| pair[0].1.service == pair[1].1.service);
    at.error_if(!is_one, "these protocols do not offer the same service");
}

fn check_params(at: &Cursor<'_>) {
    let scenario = at.scenario;
    if !scenario.params.is_null() && !scenario.params.is_object() {
        return at.error("expected an object");
    }
    let (protocols, is_list) = (&scenario.protocol, scenario.protocol.is_list());
    let keys = scenario.params.as_object().filter(|_| is_list).into_iter().flatten();
    for (key, _) in keys.filter(|(key, _)| !protocols.0.contains(key)) {
        let message =
            format!("`params` is keyed by protocol here, but `{key}` is not listed in `protocol`");
        at.key(key).unknown_key(message, key, protocols.names());
    }
    for (name, entry) in &at.vocabulary.protocols {
        let inside = at.key(name);
        let at = if is_list { &inside } else { at };
        let params = scenario.params_of(name);
        let is_right = at.options(entry.params.as_ref(), params);
        check_bug(name, entry, params, at);
        for (index, host) in scenario.hosts.iter().enumerate() {
            let Some(own) = &host.params else { continue };
            let at = at.at(Path::root().key("hosts").index(index).key("params"));
            let (own, at) = own_params(name, own, at);
            check_bug(name, entry, own, &at);
            // Check overrides only if the shared params are valid. Otherwise each override would
            // repeat the same error.
            if is_right {
                at.options(entry.params.as_ref(), &scenario.params_of_host(name, host));
            }
        }
    }
}

/// One protocol's part of `params`, with its cursor.
fn own_params<'v, 'a>(
    protocol: &str,
    params: &'v Value,
    at: Cursor<'a>,
) -> (&'v Value, Cursor<'a>) {
    match params.get(protocol) {
        Some(own) if at.scenario.protocol.is_list() => (own, at.key(protocol)),
        Some(_) | None => (params, at),
    }
}

/// Validates a fault's `params` override. Combinations with per-host `params` are checked when the
/// run is built.
pub(super) fn check_params_over(over: &Value, at: &Cursor<'_>) {
    if !over.is_object() {
        return at.error("expected an object");
    }
    for (name, entry) in &at.vocabulary.protocols {
        let (own, at) = own_params(name, over, at.at(at.path.clone()));
        check_bug(name, entry, own, &at);
        let mut whole = at.scenario.params_of(name).clone();
        at.scenario.merge_params(name, &mut whole, over);
        at.options(entry.params.as_ref(), &whole);
    }
}

fn check_bug(name: &str, entry: &ProtocolEntry, params: &Value, at: &Cursor<'_>) {
    let place = at.key("bug");
    // Decoding the params may have reported this already.
    if let Some(bug) = params.get("bug").and_then(Value::as_str)
        && !entry.bugs.iter().any(|known| known.name == bug)
        && !place.has_options_error()
    {
        let help = suggest(bug, entry.bugs.iter().map(|bug| bug.name.as_str()));
        let help = help.unwrap_or_else(|| "it has no planted bugs".to_owned());
        place.error_with_help(format!("protocol `{name}` has no planted bug `{bug}`"), help);
    }
}

fn check_workloads(at: &Cursor<'_>) {
    if !at.vocabulary.is_complete {
        return;
    }
    for (workload, at) in at.each(&at.scenario.workloads) {
        let (name, at) = (&workload.name, at.key(&workload.name));
        let Some(service) = at.vocabulary.service else {
            let message = format!("{} accepts no client operations", at.vocabulary.owner());
            at.key_error(message, Some("remove `workloads`"));
            continue;
        };
        match service.workloads.iter().find(|known| known.name == *name) {
            Some(known) => drop(at.options(known.options.as_ref(), &workload.options)),
            None => {
                let valid = service.workloads.iter().map(|known| known.name.as_str());
                at.unknown_key(format!("unknown workload `{name}`"), name, valid);
            }
        }
    }
}

fn check_end(end: &End, at: &Cursor<'_>) {
    let heals = end.heal_at.is_some() || end.settle.is_some();
    let waits = end.when.is_some() || end.at_most.is_some();
    if end.core_only {
        check_core(waits, &at.key("core_only"));
    }
    if let Some(name) = &end.heal_when {
        let at = at.key("heal_when");
        at.require(NameKind::Milestone, name);
        at.error_if(!heals, "`heal_when` requires `heal_at`");
    }
    if heals && waits {
        at.error("`heal_at` and `settle` cannot be combined with `when` and `at_most`");
    } else if heals {
        at.error_if(end.heal_at.is_none(), "`heal_at` is missing");
    } else if let Some(name) = &end.when {
        at.key("when").require(NameKind::Milestone, name);
        let none = end.at_most.unwrap_or_default() == Nanos::ZERO;
        at.error_if(none, "`at_most` is required and must be greater than 0");
    } else if waits {
        at.error("`when` is missing");
    } else {
        at.error_with_help("`end` is empty", "write `heal_at`, or `when` and `at_most`");
    }
}

fn check_core(waits: bool, at: &Cursor<'_>) {
    if waits {
        at.key_error("`core_only` requires `heal_at`, and cannot be combined with `when`", None);
    }
    let mut protocols = at.vocabulary.protocols.iter();
    if let Some((name, _)) = protocols.find(|(_, entry)| !entry.names_cores) {
        let help = "remove `core_only` to heal all hosts";
        at.key_error(format!("`{name}` does not define a core"), Some(help));
    }
}
