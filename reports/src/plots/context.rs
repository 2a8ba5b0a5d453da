//! The labels, styles and captions shared by all plots of one scenario.

use seedbed_scenarios::VecSet;
use seedbed_scenarios::format::{PlotSpec, Selector, Study, VARIANT, VariedField};
use seedbed_scenarios::load::{Convergence, Criteria};
use seedbed_scenarios::sweep::{Description, in_words};
use seedbed_scenarios::util::sample::Sample;
use seedbed_scenarios::util::text::pluralize;
use serde_json::Value;

use crate::figure::{Style, StyleMap, grouped};
use crate::results::{Group, Quantity, Results, Source};

use super::label_styles::LabelStyles;
use super::measures;
use super::names::Names;
use super::titles::capitalized;
use super::unit;

/// A plot with more curves is unreadable.
pub(super) const CURVES_MAX: usize = 12;

const BYTES_SENT: &str = "bytes_sent";

/// The data shared by all plots of one scenario.
pub(super) struct PlotContext<'a> {
    /// The file name prefix, if there are several scenarios.
    prefix: String,
    pub members: Vec<Member<'a>>,
    /// The parameter paths whose values differ between the groups, in grid order.
    pub varied: Vec<String>,
    names: Names,
    pub label_styles: LabelStyles,
    pub milestones: StyleMap,
    pub study: Option<&'a Study>,
    /// The description of the runs, for plots that show all members.
    pub source: String,
    pub sources: &'a [Source],
}

/// A group with its label and style.
#[derive(Clone)]
pub(super) struct Member<'a> {
    pub group: &'a Group,
    pub label: String,
    pub style: Style,
    parts: Vec<Part>,
}

/// One component of a label. With a `path`, it names a parameter value. Otherwise it names the
/// source or the protocol.
#[derive(Clone)]
struct Part {
    path: Option<String>,
    text: String,
}

fn joined<'p>(parts: impl Iterator<Item = &'p Part>) -> String {
    parts.map(|part| part.text.as_str()).collect::<Vec<&str>>().join(", ")
}

impl Member<'_> {
    /// Registers the full label. For each parameter, also registers the label without that
    /// parameter.
    fn register_labels(&self, label_styles: &mut LabelStyles) {
        let sort = |without: Option<&str>| {
            let paths = self.parts.iter().map(|part| part.path.as_deref());
            let kept = paths.filter(|path| path.is_none() || *path != without);
            kept.map(Option::unwrap_or_default).collect::<Vec<&str>>().join(" ")
        };
        label_styles.register(&self.label, sort(None));
        for path in self.parts.iter().filter_map(|part| part.path.as_deref()) {
            label_styles.register(&self.label_without(path), sort(Some(path)));
        }
    }

    /// The components that name the source and the protocol.
    pub(super) fn origin(&self) -> String {
        joined(self.parts.iter().filter(|part| part.path.is_none()))
    }

    /// The label without the component for `path`.
    pub(super) fn label_without(&self, path: &str) -> String {
        joined(self.parts.iter().filter(|part| part.path.as_deref() != Some(path)))
    }
}

/// Builds a context for each scenario in `wanted`, in the order of the results. An empty list
/// selects all scenarios.
pub(super) fn contexts<'a>(results: &'a Results, wanted: &[String]) -> Vec<PlotContext<'a>> {
    let mut names: Vec<&str> = Vec::new();
    for group in &results.groups {
        if !names.contains(&group.spread.scenario.as_str()) {
            names.push(&group.spread.scenario);
        }
    }
    let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|other| other == name);
    let all = || results.groups.iter();
    let milestones = StyleMap::new(all().flat_map(milestones_of));
    let protocols = StyleMap::new(all().map(|group| group.spread.protocol.as_str()));
    let many = names.iter().filter(|name| is_wanted(name)).count() > 1;
    let context = |name: &&'_ str| {
        let groups: Vec<&Group> = all().filter(|group| group.spread.scenario == **name).collect();
        let varied = varied_paths(results, &groups);
        let study = groups.iter().find_map(|group| results.sources[group.source].study.as_ref());
        let names = Names::new(varied.iter().map(String::as_str));
        let members = members_of(results, &groups, (&varied, &names, study));
        PlotContext {
            prefix: if many { format!("{}-", slug(name)) } else { String::new() },
            source: source_line(&results.sources, &groups, ""),
            sources: &results.sources,
            members,
            varied,
            names,
            label_styles: LabelStyles::default(),
            milestones: milestones.clone(),
            study,
        }
    };
    let mut contexts: Vec<(&str, PlotContext<'a>)> =
        names.iter().map(|name| (*name, context(name))).collect();
    // Assign styles before filtering, so that they do not depend on `wanted`.
    let mut label_styles = LabelStyles::default();
    let members = contexts.iter().flat_map(|(_, context)| &context.members);
    for member in members {
        member.register_labels(&mut label_styles);
    }
    for context in contexts.iter_mut().map(|(_, context)| context) {
        context.label_styles = label_styles.clone();
        for member in &mut context.members {
            // If only the protocol differs, use the protocol's style.
            let is_protocol = member.label == member.group.spread.protocol;
            let book = is_protocol.then_some(&protocols);
            let label = &member.label;
            member.style = book.map_or_else(|| label_styles.style(label), |book| book.style(label));
        }
    }
    contexts.into_iter().filter(|(name, _)| is_wanted(name)).map(|(_, context)| context).collect()
}

fn milestones_of(group: &Group) -> impl Iterator<Item = &str> {
    let timed = group.spread.milestones.keys().chain(group.spread.milestones_after_heal.keys());
    let reached = group.spread.series.iter().flat_map(|series| series.reached.keys());
    timed.chain(reached).map(String::as_str)
}

/// The paths whose values differ between groups. Paths from `--vary` come first, in the order
/// given.
fn varied_paths(results: &Results, groups: &[&Group]) -> Vec<String> {
    let mut paths: Vec<&str> = Vec::new();
    let sources: VecSet<usize> = groups.iter().map(|group| group.source).collect();
    let given = sources.iter().flat_map(|source| &results.sources[*source].vary);
    let others = groups.iter().flat_map(|group| group.spread.point.keys());
    for path in given.map(|(path, _)| path).chain(others) {
        if !paths.contains(&path.as_str()) {
            paths.push(path);
        }
    }
    let differs = |path: &&str| {
        let first = groups.first().and_then(|group| group.spread.point.get(*path));
        groups.iter().any(|group| group.spread.point.get(*path) != first)
    };
    paths.into_iter().filter(differs).map(str::to_owned).collect()
}

fn members_of<'a>(
    results: &Results,
    groups: &[&'a Group],
    (varied, names, study): (&[String], &Names, Option<&Study>),
) -> Vec<Member<'a>> {
    let first = groups.first();
    let many_sources =
        groups.iter().any(|group| Some(group.source) != first.map(|first| first.source));
    let many_protocols = !varied.iter().any(|path| path == VARIANT || path == "protocol")
        && groups
            .iter()
            .any(|group| Some(&group.spread.protocol) != first.map(|first| &first.spread.protocol));
    let member = |group: &&'a Group| {
        let mut parts: Vec<Part> = Vec::new();
        if many_sources {
            let text = results.sources[group.source].label.clone();
            parts.push(Part { path: None, text });
        }
        if many_protocols {
            parts.push(Part { path: None, text: group.spread.protocol.clone() });
        }
        for path in varied {
            let text = match group.spread.point.get(path) {
                Some(value) => value_name(study, names, path, value),
                None => format!("{} as in the scenario", names.of(path)),
            };
            parts.push(Part { path: Some(path.clone()), text });
        }
        Member { group, label: joined(parts.iter()), style: Style::of_slot(0), parts }
    };
    groups.iter().map(member).collect()
}

fn varied_field<'a>(study: Option<&'a Study>, path: &str) -> Option<&'a VariedField> {
    study?.vary.iter().find(|field| field.path == path)
}

/// The label that a study gives to a parameter value.
pub(super) fn study_label(study: Option<&Study>, path: &str, value: &Value) -> Option<String> {
    varied_field(study, path)?.label_of(value).cloned()
}

/// The length of a list of hosts, if it tells that list from the other values of its field. A label
/// then gives the number instead of the names.
pub(super) fn host_count(study: Option<&Study>, path: &str, value: &Value) -> Option<u64> {
    // A role, a zone or `random:30%` may stand for any number of hosts.
    let is_one_host = |item: &Value| {
        let selector = item.as_str().and_then(|text| Selector::parse(text).ok());
        matches!(selector, Some(Selector::Host(_) | Selector::Named { offset: 1.., .. }))
    };
    let length = |value: &Value| {
        let items = value.as_array()?;
        items.iter().all(is_one_host).then_some(items.len() as u64)
    };
    let values = &varied_field(study, path)?.values;
    let lengths: VecSet<u64> = values.iter().map(length).collect::<Option<_>>()?;
    let are_distinct = lengths.len() == values.len();
    length(value).filter(|_| are_distinct && lengths.iter().any(|length| *length > 1))
}

/// The legend text of a parameter value: the study's label, or a default such as `hosts 3`.
pub(super) fn value_name(
    study: Option<&Study>,
    names: &Names,
    path: &str,
    value: &Value,
) -> String {
    let words = match host_count(study, path, value) {
        Some(count) => count_of(count, "host"),
        None => in_words(value),
    };
    let default = || format!("{} {words}", field_title(study, names, path));
    study_label(study, path, value).unwrap_or_else(default)
}

fn field_title(study: Option<&Study>, names: &Names, path: &str) -> String {
    let field = varied_field(study, path);
    field.and_then(|field| field.title.clone()).unwrap_or_else(|| names.in_words(path))
}

/// Describes the runs in a plot. `label` names the group if the plot shows one of several.
fn source_line(sources: &[Source], groups: &[&Group], label: &str) -> String {
    let runs: u64 = groups.iter().map(|group| group.spread.runs).sum();
    let mut protocols: Vec<&str> =
        groups.iter().map(|group| group.spread.protocol.as_str()).collect();
    protocols.sort_unstable();
    protocols.dedup();
    let scenario = groups.first().map_or("", |group| group.spread.scenario.as_str());
    let points = match groups.len() {
        0 | 1 => String::new(),
        count => format!(" in {count} groups"),
    };
    let rounded = groups.iter().any(|group| group.is_rounded());
    let precision = if rounded { "; values from histograms, accurate to 0.4 %" } else { "" };
    let mut set: Vec<String> = Vec::new();
    if let Some(group) = groups.first() {
        let given = sources[group.source].vary.iter().map(|(path, _)| path);
        let given: Vec<&String> = given.collect();
        let same = group.spread.point.iter().filter(|(path, value)| {
            // Checks and measures only observe the runs.
            !given.contains(path)
                && !["checks", "measures"].contains(&path.as_str())
                && groups.iter().all(|other| other.spread.point.get(*path) == Some(value))
        });
        set = same.map(|(path, value)| format!("{path} = {}", in_words(value))).collect();
    }
    let set = if set.is_empty() { String::new() } else { format!("; {}", set.join(", ")) };
    let protocols = protocols.join(", ");
    let label = if label.is_empty() { String::new() } else { format!(", {label}") };
    let runs = count_of(runs, "run");
    format!("Scenario {scenario} ({protocols}){label}, {runs}{points}{set}{precision}.")
}

/// `1 run`, `1,200 runs`.
pub(crate) fn count_of(count: u64, noun: &str) -> String {
    format!("{} {}", grouped(count), pluralize(count, noun))
}

/// Makes a text safe for use in a file name.
pub(super) fn slug(text: &str) -> String {
    let mut name = String::new();
    for letter in text.chars() {
        let letter = if letter.is_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
        if letter != '-' || !(name.is_empty() || name.ends_with('-')) {
            name.push(letter);
        }
    }
    name.trim_end_matches('-').to_owned()
}

impl<'a> PlotContext<'a> {
    /// The file name of a plot, without an extension.
    pub(super) fn name(&self, what: &str) -> String {
        format!("{}{}", self.prefix, slug(what))
    }

    /// Describes the runs of these members.
    pub(super) fn source_of(&self, members: &[&Member<'a>]) -> String {
        let groups: Vec<&Group> = members.iter().map(|member| member.group).collect();
        let label = match members {
            [one] if self.members.len() > 1 => one.label.as_str(),
            _ => "",
        };
        source_line(self.sources, &groups, label)
    }

    pub(super) fn value_name(&self, path: &str, value: &Value) -> String {
        value_name(self.study, &self.names, path, value)
    }

    /// The short name of a varied path.
    pub(super) fn short<'p>(&'p self, path: &'p str) -> &'p str {
        self.names.of(path)
    }

    /// At most `CURVES_MAX` members to plot, and a note if some are omitted.
    pub(super) fn shown(&self) -> (Vec<&Member<'a>>, Option<String>) {
        let count = self.members.len();
        if count <= CURVES_MAX {
            return (self.members.iter().collect(), None);
        }
        let last = count - 1;
        let picked = (0..CURVES_MAX).map(|step| &self.members[step * last / (CURVES_MAX - 1)]);
        let note = format!("{CURVES_MAX} of {count} points.");
        (picked.collect(), Some(note))
    }

    pub(super) fn quantities(&self) -> Vec<Quantity> {
        let all = self.members.iter().flat_map(|member| member.group.quantities());
        let unique: VecSet<Quantity> = all.collect();
        unique.into_iter().collect()
    }

    /// The scenario's criteria, if the results have them.
    pub(super) fn criteria(&self) -> Option<&'a Criteria> {
        let group = self.members.first()?.group;
        let mut all = self.sources[group.source].criteria.iter();
        all.find(|(name, _)| *name == group.spread.scenario).map(|(_, criteria)| criteria)
    }

    /// The milestones that mean convergence. If a protocol marks none, uses those that `checks`
    /// requires in time.
    pub(super) fn convergence(&self) -> Convergence {
        let checked = self.criteria().map_or(&[][..], |criteria| &criteria.checked);
        let (mut first, mut after_heal) = (VecSet::new(), VecSet::new());
        for Member { group, .. } in &self.members {
            let marked = self.sources[group.source].convergence.get(&group.spread.protocol);
            if let Some(marked) = marked.filter(|marked| !marked.first.is_empty()) {
                first.extend(marked.first.iter().cloned());
                after_heal.extend(marked.after_heal.iter().cloned());
            } else {
                first.extend(checked.iter().cloned());
                after_heal.extend(checked.iter().cloned());
            }
        }
        let (first, after_heal) = (first.into_iter().collect(), after_heal.into_iter().collect());
        Convergence { first, after_heal, ..Convergence::default() }
    }

    pub(super) fn first_source(&self) -> &'a Source {
        &self.sources[self.members[0].group.source]
    }

    pub(super) fn description(&self) -> Option<&'a Description> {
        self.first_source().descriptions.get(&self.members[0].group.spread.scenario)
    }

    /// The `about` of the scenario. It may be empty.
    pub(super) fn question(&self) -> &'a str {
        self.description().map_or("", |facts| &facts.about)
    }

    /// The scenario's own measures, and then the main ones.
    pub(super) fn measures(&self) -> Vec<Quantity> {
        let groups: Vec<&Group> = self.members.iter().map(|member| member.group).collect();
        measures::all_measures(self.sources, &groups)
    }

    /// The measures that the scenario names, in its order.
    pub(super) fn named_measures(&self) -> Vec<Quantity> {
        let mut named = Vec::new();
        for Member { group, .. } in &self.members {
            let (own, _) = self.sources[group.source].measures_of(&group.spread);
            for quantity in own.iter().map(|measure| Quantity::parse(&measure.name)) {
                if !named.contains(&quantity) {
                    named.push(quantity);
                }
            }
        }
        named
    }

    /// Whether this is one of the costs that all protocols have.
    pub(super) fn is_cost(&self, quantity: &Quantity) -> bool {
        let (_, main) = self.first_source().measures_of(&self.members[0].group.spread);
        main.iter().any(|measure| measure.is_cost() && measure.name == quantity.key())
    }

    /// Whether some group has the values of this quantity only in a histogram.
    pub(super) fn is_rounded(&self, quantity: &Quantity) -> bool {
        let mut samples = self.members.iter().filter_map(|member| member.group.sample(quantity));
        samples.any(Sample::is_rounded)
    }

    /// The description of a measure as a sentence. Empty if the results have none.
    pub(super) fn meaning(&self, quantity: &Quantity) -> String {
        if quantity.key() == BYTES_SENT {
            return self.whose_bytes();
        }
        let mut groups = self.members.iter().map(|member| member.group);
        let about =
            groups.find_map(|group| measures::about(&self.sources[group.source], group, quantity));
        about.map(|about| capitalized(&about) + ".").unwrap_or_default()
    }

    /// A sentence for each plot of bytes, which a reader might take for those of a real system.
    pub(super) fn whose_bytes(&self) -> String {
        let (mut protocols, mut overheads) = (VecSet::new(), VecSet::new());
        for Member { group, .. } in &self.members {
            protocols.insert(group.spread.protocol.as_str());
            let description = self.sources[group.source].descriptions.get(&group.spread.scenario);
            overheads.extend(description.iter().flat_map(|facts| &facts.overheads).copied());
        }
        let added = match Vec::from_iter(overheads)[..] {
            [] | [0] => "without headers (network.overhead is 0)".to_owned(),
            [bytes] => format!("plus {bytes} B for each message"),
            [least, .., most] => format!("plus {least} to {most} B for each message"),
        };
        let protocols = Vec::from_iter(protocols).join(" and ");
        format!("Bytes in the encoding of the simulated {protocols}, {added}.")
    }

    /// The field on the x axis, unless a study names another. Variants make the series.
    pub(super) fn main_field(&self) -> Option<&str> {
        let of_vary = self.varied.iter().find(|path| *path != VARIANT);
        of_vary.or(self.varied.first()).map(String::as_str)
    }

    /// The title of a varied field's axis and column.
    pub(super) fn field_title(&self, path: &str) -> String {
        field_title(self.study, &self.names, path)
    }

    /// The plots that the study requests.
    pub(super) fn studied(&self) -> &'a [PlotSpec] {
        self.study.map_or(&[], |study| &study.plots.measures)
    }

    /// The distinct values of a varied path, in grid order.
    pub(super) fn values_of(&self, path: &str) -> Vec<&'a Value> {
        let mut values: Vec<&Value> = Vec::new();
        for value in self.members.iter().filter_map(|member| member.group.spread.point.get(path)) {
            if !values.contains(&value) {
                values.push(value);
            }
        }
        // Groups are sorted by protocol first, which may differ between variants.
        let given = varied_field(self.study, path).map_or(&[][..], |field| &field.values);
        values.sort_by_key(|value| given.iter().position(|other| other == *value));
        values
    }

    /// The varied paths whose values are all numbers with a common unit.
    pub(super) fn numeric_paths(&self) -> Vec<String> {
        let numeric = |path: &&String| unit::numbers(&self.values_of(path)).is_some();
        self.varied.iter().filter(numeric).cloned().collect()
    }
}
