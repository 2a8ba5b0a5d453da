//! Checks `plots` against the grid and the measures of its scenario.

use seedbed_sim::VecMap;
use serde_json::Value;

use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::{Error, Errors};
use crate::measure_names::measure_name;
use crate::names::{is_name_letter, suggest};
use crate::path::Path;
use crate::spec::Scenario;
use crate::study::{PlotSpec, Plots, PublishedCurve};
use crate::units::Quantity;

/// Checks the `plots` of a document, and returns them with each measure named by its key in the
/// results. `variations` are the scenarios at some points, which together have each varied value.
///
/// # Errors
/// Returns each name that no variation measures or varies, and each malformed published value.
pub fn validate_plots(
    document: &Document,
    variations: &[&Scenario],
    catalog: &Catalog,
) -> Result<Plots, Errors> {
    let mut plots = document.plots.clone().unwrap_or_default();
    let mut checker = Checker { plots: &plots, document, errors: Vec::new() };
    checker.check_picture();
    let keys = checker.check_measures(variations, catalog);
    checker.check_published();
    Errors::check(checker.errors)?;
    let published = plots.published.iter_mut().map(|published| &mut published.measure);
    for name in plots.measures.iter_mut().map(|plot| &mut plot.name).chain(published) {
        if let Some(key) = keys.iter().find(|key| measure_name(key) == measure_name(name)) {
            name.clone_from(key);
        }
    }
    Ok(plots)
}

fn place_of(key: &str) -> Path {
    Path::root().key("plots").key(key)
}

struct Checker<'a> {
    plots: &'a Plots,
    document: &'a Document,
    errors: Vec<Error>,
}

impl Checker<'_> {
    fn add(&mut self, path: &Path, message: impl Into<String>, help: Option<String>) {
        self.errors.push(self.document.error(path, message, help));
    }

    /// Reports an error unless `name` is in `valid`.
    fn require(&mut self, path: &Path, what: &str, name: &str, valid: &[String]) {
        let valid = valid.iter().map(|key| measure_name(key));
        if !valid.clone().any(|known| known == measure_name(name)) {
            let help = suggest(name, valid);
            self.add(path, format!("unknown {what} `{name}`"), help);
        }
    }

    fn require_varied(&mut self, place: &Path, path: &str) {
        let varied = Vec::from_iter(self.document.varied.iter().map(|one| one.field.path.clone()));
        self.require(place, "varied field", path, &varied);
    }

    fn check_picture(&mut self) {
        let Some(name) = &self.plots.picture else { return };
        let is_allowed = |letter: char| is_name_letter(letter) || letter == '-';
        if name.is_empty() || !name.chars().all(is_allowed) {
            self.add(&place_of("picture"), "use letters, digits and `-`", None);
        }
    }

    /// Checks that each plotted measure exists in at least one of `variations`, which may have
    /// different protocols. Returns the keys of all that can be plotted.
    fn check_measures(&mut self, variations: &[&Scenario], catalog: &Catalog) -> Vec<String> {
        let mut names = Vec::new();
        for name in variations.iter().flat_map(|scenario| drawable(scenario, catalog)) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        for (index, plot) in self.plots.measures.iter().enumerate() {
            let place = place_of("measures").index(index);
            let name = measure_name(&plot.name);
            let is_offered = |scenario: &&Scenario| offers(scenario, name, catalog);
            if names.iter().all(|key| measure_name(key) != name)
                && variations.iter().any(is_offered)
            {
                let message = format!("the scenario does not measure `{name}`");
                let help = format!("add \"{name}\" to the top-level `measures`");
                self.add(&place.key("name"), message, Some(help));
            } else {
                self.require(&place.key("name"), "measure", &plot.name, &names);
            }
            if let Some(against) = &plot.against {
                self.require_varied(&place.key("against"), against);
            }
        }
        names
    }

    fn check_published(&mut self) {
        let measures = self.plots.measures.iter().map(|plot| plot.name.clone());
        let measures: Vec<String> = measures.collect();
        for (index, published) in self.plots.published.iter().enumerate() {
            let place = place_of("published").index(index);
            let what = "plotted measure";
            self.require(&place.key("measure"), what, &published.measure, &measures);
            for (number, point) in published.points.iter().enumerate() {
                let place = place.key("points").index(number);
                self.check_at(&point.at, &place);
                for name in point.numbers.keys().filter(|name| !is_statistic(name)) {
                    let message = format!("unknown statistic `{name}`");
                    let help = "write `mean`, `min`, `max`, or a percentile such as `p50`";
                    self.add(&place.key("numbers").key(name), message, Some(help.to_owned()));
                }
            }
            for (number, curve) in published.curves.iter().enumerate() {
                let place = place.key("curves").index(number);
                self.check_at(&curve.at, &place);
                self.check_curve(&published.measure, curve, &place);
            }
        }
    }

    /// Checks that published numbers refer to points of the grid.
    fn check_at(&mut self, at: &VecMap<String, Value>, place: &Path) {
        for (path, value) in at {
            let place = place.key("at").key(path);
            match self.document.varied.iter().find(|varied| varied.field.path == *path) {
                None => self.require_varied(&place, path),
                Some(known) if known.field.values.contains(value) => {}
                Some(_) => self.add(&place, format!("{value} is not a value of `{path}`"), None),
            }
        }
    }

    /// Checks that a published curve matches a plot of its measure.
    fn check_curve(&mut self, measure: &str, curve: &PublishedCurve, place: &Path) {
        let (across, up) = (curve.x.len(), curve.y.len());
        if across != up || across < 2 {
            let message = format!(
                "`x` and `y` must have the same length of at least 2, found {across} and \
                     {up}"
            );
            self.add(&place.key("y"), message, None);
        }
        let is_drawn = |plot: &PlotSpec| {
            measure_name(&plot.name) == measure_name(measure) && plot.against == curve.against
        };
        if !self.plots.measures.iter().any(is_drawn) {
            let message = match &curve.against {
                Some(path) => format!("`{measure}` is not plotted against `{path}`"),
                None => format!("the distribution of `{measure}` is not plotted"),
            };
            let help = "use the same `against` as in `measures`".to_owned();
            self.add(place, message, Some(help));
        }
        if curve.against.is_some() {
            return;
        }
        let is_number = |value: &Value| serde_json::from_value::<Quantity>(value.clone()).is_ok();
        if let Some(wrong) = curve.x.iter().position(|value| !is_number(value)) {
            let message = "expected a number, or a duration such as \"287ms\"";
            self.add(&place.key("x").index(wrong), message, None);
        }
        if let Some(wrong) = curve.y.iter().position(|share| !(0.0..=1.0).contains(&share.0)) {
            self.add(&place.key("y").index(wrong), "a share of runs must be between 0 and 1", None);
        }
    }
}

/// The measures and milestones that can be plotted.
fn drawable(scenario: &Scenario, catalog: &Catalog) -> Vec<String> {
    let entries = scenario.protocol.names().filter_map(|name| catalog.protocols.get(name));
    let mut names: Vec<String> = catalog.measures.iter().map(|entry| entry.name.clone()).collect();
    names.extend(
        scenario
            .measures
            .iter()
            .filter(|measure| measure.part.is_some())
            .map(|measure| measure.name.clone()),
    );
    for entry in entries {
        // Apart from the main ones, a protocol's measures are taken only on request.
        let taken = entry.measures.iter().filter(|one| {
            entry.main_measures.contains(&&*one.name) || scenario.wants_measure(&one.name)
        });
        names.extend(taken.map(|one| one.name.clone()));
        for milestone in &entry.milestones {
            names.push(format!("milestones.{}", milestone.name));
            names.push(format!("milestones_after_heal.{}", milestone.name));
        }
    }
    names
}

/// Whether a protocol of the scenario has this measure.
fn offers(scenario: &Scenario, name: &str, catalog: &Catalog) -> bool {
    let entries = scenario.protocol.names().filter_map(|name| catalog.protocols.get(name));
    entries.flat_map(|entry| &entry.measures).any(|one| measure_name(&one.name) == name)
}

fn is_statistic(name: &str) -> bool {
    let percentile = name.strip_prefix('p').and_then(|digits| digits.parse::<f64>().ok());
    ["mean", "min", "max"].contains(&name)
        || percentile.is_some_and(|percent| (0.0..=100.0).contains(&percent))
}
