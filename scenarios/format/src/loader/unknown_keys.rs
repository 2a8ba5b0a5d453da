//! Leads from an unknown key to the setting that the user has probably meant.
//!
//! A newcomer cannot know whether something is an option of the protocol, of its workload, of the
//! network or of a host, nor which of several usual words we have chosen for it. So we search the
//! names of all those settings, and then their descriptions. To make a setting findable under
//! another word, use that word in the first sentence of its doc comment.

use std::fmt;

use serde_json::Value;

use crate::catalog::{Catalog, ServiceEntry};
use crate::decode::UnknownKey;
use crate::document::Document;
use crate::error::Errors;
use crate::names::nearest;
use crate::path::{Path, Segment};
use crate::schema::SCENARIO;

/// The fields of a scenario whose parts are settings. Faults and steps are events instead.
const SETTING_GROUPS: [&str; 4] = ["network", "hosts", "end", "limits"];
/// More suggestions than this are no help, and a word in so many descriptions is no clue.
const SUGGESTIONS_MAX: usize = 3;

/// A field that a scenario can set.
struct Candidate<'a> {
    path: Path,
    description: &'a str,
}

/// Improves the help about each unknown key of a document.
pub(super) fn with_advice(errors: Errors, document: &Document, catalog: &Catalog) -> Errors {
    errors.advise_on_keys(|path, key, help| {
        let advice = advise(path, key, help, document.value(), catalog)?;
        let is_in_workload =
            advice.split('`').nth(1).is_some_and(|meant| meant.starts_with("workloads["));
        Some(match workloads_to_copy(path, document).filter(|_| is_in_workload) {
            Some(workloads) => {
                format!("{advice} Start from the default, `\"workloads\": {workloads}`")
            }
            None => advice,
        })
    })
}

/// The default workloads, if the user has to write them out to move the key at `path` there. An
/// entry with only that option might lack required ones. `vary` and `--set` keep the others.
fn workloads_to_copy<'a>(path: &Path, document: &'a Document) -> Option<&'a Value> {
    let is_written = document.origins.contains_key("workloads") || document.chooses(path);
    document.value().get("workloads").filter(|_| !is_written)
}

/// The help for the unknown key at `path`, unless the present `help` is the best there is.
fn advise(
    path: &Path,
    key: &UnknownKey,
    help: &str,
    scenario: &Value,
    catalog: &Catalog,
) -> Option<String> {
    Some(match find_advice(path, key.similar.as_deref(), scenario, catalog)? {
        Advice::Named(names) => format!("did you mean {names}?"),
        Advice::Guessed(names) => format!("did you mean {names}? If not: {help}"),
    })
}

/// The help for an unknown key that resembles none of the keys beside it.
pub(super) fn guess_setting(path: &Path, scenario: &Value, catalog: &Catalog) -> Option<String> {
    let (Advice::Named(names) | Advice::Guessed(names)) =
        find_advice(path, None, scenario, catalog)?;
    Some(format!("did you mean {names}?"))
}

/// Settings that an unknown key may stand for, joined by `or`.
enum Advice {
    /// Their names resemble it.
    Named(String),
    /// The clue is weaker, so the valid keys should stay in the help.
    Guessed(String),
}

/// `similar` is the key of the same object that is spelt almost alike, if there is one.
fn find_advice(
    path: &Path,
    similar: Option<&str>,
    scenario: &Value,
    catalog: &Catalog,
) -> Option<Advice> {
    let written = path.last_key().filter(|_| is_setting(path))?;
    let mut candidates = candidates(scenario, catalog);
    // The nearer a setting is to the place of the key, and to the top, the likelier it was meant.
    candidates.sort_by_key(|one| (one.path.0.first() != path.0.first(), one.path.0.len()));
    let matching = |fits: &dyn Fn(&Candidate<'_>) -> bool| -> Vec<String> {
        let mut found = Vec::from_iter(candidates.iter().filter(|candidate| fits(candidate)));
        let value = path.find(scenario);
        if found.iter().any(|one| one.has_keys_of(value, &candidates)) {
            found.retain(|one| one.has_keys_of(value, &candidates));
        }
        found.iter().map(|one| one.narrowed(value, &candidates).to_string()).collect()
    };

    // A similar key of the same object wins, unless the name of another setting is closer.
    let spelling =
        nearest(written, similar.into_iter().chain(candidates.iter().map(Candidate::name)));
    let is_beside = |name: &str| candidates.iter().any(|one| one.path == path.parent().key(name));
    if spelling.is_some_and(|name| Some(name) == similar || is_beside(name)) {
        return None;
    }
    let wanted = singulars_of(written);
    let mut named = matching(&|one| Some(one.name()) == spelling || one.is_called(&wanted));
    if !named.is_empty() {
        named.truncate(SUGGESTIONS_MAX);
        return Some(Advice::Named(named.join(" or ")));
    }

    let by_description = matching(&|one| one.is_described_by(written));
    let by_last_word = matching(&|one| wanted.ends_with(&singulars_of(one.name())));
    let mut guesses = [by_description, by_last_word].into_iter();
    let guess = guesses.find(|found| (1..=SUGGESTIONS_MAX).contains(&found.len()))?;
    Some(Advice::Guessed(guess.join(" or ")))
}

fn is_setting(path: &Path) -> bool {
    let [Segment::Key(group), _, ..] = &path.0[..] else { return true };
    ["params", "workloads"].iter().chain(&SETTING_GROUPS).any(|known| known == group)
}

impl Candidate<'_> {
    fn name(&self) -> &str {
        self.path.last_key().unwrap_or_default()
    }

    /// Whether the written value is an object whose keys are all settings inside this one.
    fn has_keys_of(&self, written: Option<&Value>, all: &[Self]) -> bool {
        let is_inside = |key: &String| all.iter().any(|other| other.path == self.path.key(key));
        written.and_then(Value::as_object).is_some_and(|fields| fields.keys().all(is_inside))
    }

    /// The setting inside this one that the written value names, so that `disk.latency` leads to
    /// `hosts[0].disk.latency` and not only to `hosts[0].disk`.
    fn narrowed<'s>(&'s self, written: Option<&Value>, all: &'s [Self]) -> &'s Self {
        let fields = written.and_then(Value::as_object).filter(|fields| fields.len() == 1);
        let Some((key, value)) = fields.and_then(|fields| fields.iter().next()) else {
            return self;
        };
        let inner = all.iter().find(|other| other.path == self.path.key(key));
        inner.map_or(self, |inner| inner.narrowed(Some(value), all))
    }

    /// Whether the path has all of these words, and its last word is among them. That holds for
    /// `timeout` and `election_timeout`, and for `clock_drift` and `clock.drift`.
    fn is_called(&self, wanted: &[String]) -> bool {
        let words = singulars_of(&self.path.to_string());
        words.last().is_some_and(|last| wanted.contains(last))
            && wanted.iter().all(|word| words.contains(word))
    }

    /// Only the first sentence says what a setting is, because later ones often mention others. A
    /// plural matters here: `proposers` asks for their number, and not for a proposer's timeout.
    fn is_described_by(&self, key: &str) -> bool {
        let text = self.description.replace('\n', " ");
        let sentence = text.split(". ").next().unwrap_or_default();
        words_of(key).all(|wanted| words_of(sentence).any(|word| word == wanted))
    }
}

impl fmt::Display for Candidate<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = if self.path.0.len() == 1 { " at the top level" } else { "" };
        write!(f, "`{}`{place}", self.path)
    }
}

/// The words of a name or a text, in lower case.
fn words_of(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_lowercase)
}

/// The words of a name, without the `s` of a plural.
fn singulars_of(name: &str) -> Vec<String> {
    words_of(name).map(|word| word.strip_suffix('s').unwrap_or(&word).to_owned()).collect()
}

/// All settings of a scenario: the options of its protocols and workloads, then the general ones.
fn candidates<'a>(scenario: &Value, catalog: &'a Catalog) -> Vec<Candidate<'a>> {
    let mut found = Vec::new();
    let protocols = match &scenario["protocol"] {
        Value::Array(names) => &names[..],
        name => std::slice::from_ref(name),
    };
    let mut service = None;
    for name in protocols.iter().filter_map(Value::as_str) {
        let Some(protocol) = catalog.protocols.get(name) else { continue };
        let params = Path::root().key("params");
        let params = if protocols.len() > 1 { params.key(name) } else { params };
        add_fields(&params, &protocol.schema, &mut found);
        service = protocol.service.as_ref().and_then(|name| catalog.services.get(name));
    }
    if let Some(service) = service {
        add_workloads(&scenario["workloads"], service, &mut found);
    }
    for (key, field) in fields_of(&SCENARIO) {
        let path = Path::root().key(key);
        if let Some(entry) = field.get("items").filter(|_| SETTING_GROUPS.contains(&key)) {
            add_fields(&path.index(entry_for_all_hosts(&scenario[key])), entry, &mut found);
            continue;
        }
        found.push(Candidate { path: path.clone(), description: description_of(field) });
        if SETTING_GROUPS.contains(&key) {
            add_fields(&path, field, &mut found);
        }
    }
    found
}

/// The position in `hosts` of the last entry that applies to all hosts, or else of a new one.
fn entry_for_all_hosts(hosts: &Value) -> usize {
    let entries = hosts.as_array().map_or(&[][..], Vec::as_slice);
    let is_for_all = |entry: &Value| entry["select"].is_null() || entry["select"] == "all";
    entries.iter().rposition(is_for_all).unwrap_or(entries.len())
}

/// Most workloads share options such as `clients`, so each name counts only once. The workloads
/// that the scenario has come first.
fn add_workloads<'a>(written: &Value, service: &'a ServiceEntry, found: &mut Vec<Candidate<'a>>) {
    let written = written.as_array().map_or(&[][..], Vec::as_slice);
    let index_of = |name: &str| written.iter().position(|entry| entry.get(name).is_some());
    let mut workloads = Vec::from_iter(&service.workloads);
    workloads.sort_by_key(|workload| index_of(&workload.name).unwrap_or(usize::MAX));
    let first = found.len();
    for workload in workloads {
        let index = index_of(&workload.name).unwrap_or(0);
        let mut options = Vec::new();
        let path = Path::root().key("workloads").index(index).key(&workload.name);
        add_fields(&path, &workload.schema, &mut options);
        options.retain(|option| found[first..].iter().all(|other| other.name() != option.name()));
        found.extend(options);
    }
}

/// Adds the fields of an object, and those of the objects in it.
fn add_fields<'a>(path: &Path, schema: &'a Value, found: &mut Vec<Candidate<'a>>) {
    for (key, field) in fields_of(schema) {
        found.push(Candidate { path: path.key(key), description: description_of(field) });
        add_fields(&path.key(key), field, found);
    }
}

/// The fields that a user may write in an object, which may be optional or refer to a definition.
fn fields_of(schema: &Value) -> Vec<(&str, &Value)> {
    if let Some(name) = schema["$ref"].as_str().and_then(|name| name.strip_prefix("#/$defs/")) {
        return fields_of(&SCENARIO["$defs"][name]);
    }
    if let Some([present, absent]) = schema["anyOf"].as_array().map(Vec::as_slice)
        && absent["type"] == "null"
    {
        return fields_of(present);
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    let fields = fields.filter(|(_, field)| field.get("written_by").is_none());
    fields.map(|(key, field)| (key.as_str(), field)).collect()
}

fn description_of(field: &Value) -> &str {
    field["description"].as_str().unwrap_or_default()
}
