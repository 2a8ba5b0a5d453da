//! The names of measures, and the scenarios to which they apply.
//!
//! A measure has one name, such as `failover_time`. Its *key* in JSON records adds the unit of a
//! time: `failover_time_ns`. Files may give either, and a loaded scenario has only keys.

use crate::catalog::{Catalog, Entry, MeasureNeed, ProtocolEntry};
use crate::expect::{Check, Expect};
use crate::names::{list_names, nearest};
use crate::spec::Scenario;

const TIME_UNIT: &str = "_ns";
/// The measure that counts from the heal.
pub(crate) const TIME_TO_CONVERGE: &str = "time_to_converge";
const SUGGESTIONS_MAX: usize = 3;
/// Words that people use, each with the one that our measures use instead.
const SYNONYMS: [(&str, &str); 9] = [
    ("ops", "operations"),
    ("requests", "operations"),
    ("qps", "throughput"),
    ("tps", "throughput"),
    ("get", "read"),
    ("put", "write"),
    ("downtime", "outage"),
    ("uptime", "availability"),
    ("rtt", "latency"),
];

/// The name of the measure with this key.
#[must_use]
pub fn measure_name(key: &str) -> &str {
    key.strip_suffix(TIME_UNIT).unwrap_or(key)
}

impl MeasureNeed {
    /// Why no scenario of this protocol can have the measure, and what to do instead.
    #[must_use]
    pub fn unmet_by_protocol(self, protocol: &ProtocolEntry) -> Option<&'static str> {
        match self {
            Self::Clients | Self::Reads if protocol.service.is_none() => {
                Some("the protocol has no clients; `messages` and `messages_per_second` need none")
            }
            Self::Reads if !protocol.has_reads => Some(
                "the protocol does not tell reads from writes; use `latency_p50` or `latency_p99`",
            ),
            Self::Convergence if !protocol.converges => Some(
                "the protocol has no milestone of convergence; for the time of another one, write \
                 `milestones.NAME`",
            ),
            _ => None,
        }
    }

    /// Why this scenario cannot have the measure, and what to change.
    pub(crate) fn unmet_by_scenario(self, scenario: &Scenario) -> Option<String> {
        // A seed may still add the workloads, and a search or a click may send operations too.
        let may_change = !scenario.generate.0.is_empty();
        let is_directed = !scenario.script.is_empty()
            || !scenario.search.is_empty()
            || !scenario.actions.is_empty();
        let has_workload = |name| scenario.workloads.iter().any(|workload| workload.name == name);
        match self {
            _ if may_change => None,
            Self::Clients | Self::Reads if scenario.workloads.is_empty() && !is_directed => {
                let help = "no client sends anything; add a workload, or remove `workloads` to get \
                            the default one";
                Some(help.into())
            }
            Self::Workload(name) if !has_workload(name) => {
                Some(format!(r#"it needs the workload `{name}`, as in [{{"{name}": {{}}}}]"#))
            }
            Self::Script if !is_directed => Some("it needs a `script`".into()),
            Self::Search if scenario.search.is_empty() => Some("it needs a `search`".into()),
            _ => None,
        }
    }
}

/// Help for an unknown measure. People seldom misspell one, but often call it something else, so
/// this looks for their words in the names and descriptions of the `valid` measures.
pub(crate) fn suggest_measure(wrong: &str, valid: &[&Entry]) -> String {
    let wrong = measure_name(wrong);
    let names: Vec<&str> = valid.iter().map(|entry| measure_name(&entry.name)).collect();
    if let Some(name) = nearest(wrong, names.iter().copied())
        && strsim::damerau_levenshtein(wrong, name) == 1
    {
        return format!("did you mean `{name}`?");
    }
    let count_in = |text: &str| {
        words(wrong).filter(|word| words(text).any(|own| is_same_word(word, own))).count()
    };
    let score = |entry: &Entry| {
        let name = measure_name(&entry.name);
        (count_in(&format!("{name} {}", entry.about)), count_in(name))
    };
    let best = valid.iter().map(|entry| score(entry)).max().filter(|(words, _)| *words > 0);
    let found = valid.iter().filter(|entry| Some(score(entry)) == best).take(SUGGESTIONS_MAX);
    let found: Vec<String> =
        found.map(|entry| format!("`{}` ({})", measure_name(&entry.name), entry.about)).collect();
    if found.is_empty() {
        return format!("expected one of {}", list_names(&names));
    }
    format!("did you mean {}?", found.join(", or "))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let all = text.split(|letter: char| !letter.is_alphanumeric());
    let telling = all.filter(|word| word.len() > 2 && !["per", "the"].contains(word));
    telling
        .map(|word| SYNONYMS.iter().find(|(other, _)| *other == word).map_or(word, |(_, own)| own))
}

/// Whether one word only adds an ending to the other, as `convergence` does to `converge`.
fn is_same_word(one: &str, other: &str) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

/// Replaces the names in a scenario with keys, and adds the descriptions of its measures.
/// Validation reports the unknown names.
pub(crate) fn resolve(scenario: &mut Scenario, catalog: &Catalog) {
    let protocols = scenario.protocol.names().filter_map(|name| catalog.protocols.get(name));
    let known: Vec<&Entry> =
        protocols.flat_map(|protocol| &protocol.measures).chain(&catalog.measures).collect();
    let find = |name: &str| {
        let by_key = known.iter().find(|entry| entry.name == name);
        by_key.or_else(|| known.iter().find(|entry| measure_name(&entry.name) == name))
    };
    for measure in &mut scenario.measures {
        if let Some(part) = &mut measure.part {
            let Some(entry) = find(&part.of) else { continue };
            part.of.clone_from(&entry.name);
            if part.of.ends_with(TIME_UNIT) {
                measure.name = format!("{}{TIME_UNIT}", measure_name(&measure.name));
            }
            let about = format!("{} of some operations", measure_name(&part.of));
            measure.about.get_or_insert(about);
        } else if let Some(entry) = find(&measure.name) {
            measure.name.clone_from(&entry.name);
            measure.about.get_or_insert_with(|| entry.about.clone());
        }
    }
    for check in scenario.checks.iter_mut().flatten() {
        if let Check::Checker(bound) = check
            && let Some(entry) = find(&bound.name)
        {
            bound.name.clone_from(&entry.name);
        }
    }
    // A missed bound violates the property that has the name of its measure.
    if let Expect::Violation(expected) = &mut scenario.expect {
        expected.property = measure_name(&expected.property).to_owned();
    }
    for failure in scenario.known.iter_mut().filter_map(|known| known.failure.as_mut()) {
        *failure = measure_name(failure).to_owned();
    }
}
