//! Loads study files and validates them against their scenario.

use std::path::{Path as FilePath, PathBuf};

use seedbed_sim::VecMap;
use serde_json::Value;

use crate::format::names::suggest;
use crate::format::{
    Catalog, Document, Error, Errors, Files, Path, PlotSpec, PublishedCurve, Quantity, Scenario,
    Study, VariedField, load_from, measure_name, settings_at,
};
use crate::sweep::grid_points;

/// A validated study.
#[derive(Clone, Debug)]
pub struct LoadedStudy {
    /// The content of the file.
    pub study: Study,
    /// Its scenario file.
    pub scenario: PathBuf,
}

/// Loads a study and its scenario, and checks that they are consistent.
///
/// # Errors
/// Returns the errors in either file, with their locations.
pub fn load_study(
    files: &dyn Files,
    path: &FilePath,
    catalog: &Catalog,
) -> Result<LoadedStudy, Errors> {
    let document = Document::read(files, path, &[])?;
    let mut study = document.decode_study()?;
    let folder = path.parent().unwrap_or(FilePath::new(""));
    let scenario = files.resolve(folder, &study.scenario);
    if scenario.is_dir() || files.list(&scenario).is_err() {
        let message = format!("file `{}` does not exist", scenario.display());
        let help = Some("`scenario` is relative to the study's own file".to_owned());
        return Err(document.error(&Path::root().key("scenario"), message, help).into());
    }
    let base = load_from(files, &scenario, &[], catalog)?;
    let varied = study.varied();
    let mut checker = Checker { study: &study, document: &document, varied, errors: Vec::new() };
    checker.check_head();
    checker.check_grid();
    let mut variations = Vec::new();
    if checker.errors.is_empty() {
        variations = checker.check_values(files, &scenario, catalog);
    }
    if variations.is_empty() {
        variations.push(base.scenario);
    }
    let keys = checker.check_measures(&variations, catalog);
    checker.check_published();
    Errors::check(checker.errors)?;
    let published = study.published.iter_mut().map(|published| &mut published.measure);
    for name in study.measures.iter_mut().map(|plot| &mut plot.name).chain(published) {
        if let Some(key) = keys.iter().find(|key| measure_name(key) == measure_name(name)) {
            name.clone_from(key);
        }
    }
    Ok(LoadedStudy { study, scenario })
}

struct Checker<'a> {
    study: &'a Study,
    document: &'a Document,
    varied: Vec<VariedField>,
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
        let varied: Vec<String> = self.varied.iter().map(|varied| varied.path.clone()).collect();
        self.require(place, "varied field", path, &varied);
    }

    fn check_head(&mut self) {
        let study = self.study;
        let is_file_name = |name: &String| {
            !name.is_empty()
                && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
        };
        let rules = [
            ("format_version", study.format_version == 1, "`format_version` must be 1"),
            ("name", !study.name.trim().is_empty(), "`name` must not be empty"),
            ("seeds", study.seeds != Some(0), "`seeds` must be greater than 0"),
            ("picture", study.picture.iter().all(is_file_name), "use letters, digits and `-`"),
        ];
        for (field, _, message) in rules.into_iter().filter(|(_, holds, _)| !holds) {
            self.add(&Path::root().key(field), message, None);
        }
    }

    /// The place in the file of the values of an entry of [`Study::varied`].
    fn place_of(&self, index: usize) -> Path {
        match index.checked_sub(self.varied.len() - self.document.varied.len()) {
            Some(index) => self.document.varied[index].place.clone(),
            None => Path::root().key("variants"),
        }
    }

    /// Validates the variants with the rules of `vary`, and the grid as a whole.
    fn check_grid(&mut self) {
        let place = Path::root().key("vary");
        if let Some(Err(why)) = self.varied.first().map(VariedField::check) {
            self.add(&self.place_of(0), why, None);
        }
        let set: Vec<(String, Value)> = self.study.set.clone().into_iter().collect();
        let points = grid_points(&set, &self.varied).map_err(|why| self.add(&place, why, None));
        // A study must not gain access to files in the scenario's folder, which may differ from its
        // own.
        let of_variants = self.study.variants.iter().flat_map(|variant| &variant.set);
        for (path, value) in of_variants.clone() {
            if let Err(why) = VariedField::new(path, vec![value.clone()]).check() {
                self.add(&Path::root().key("variants"), why, None);
            }
        }
        let mut settings = points.iter().flatten().flatten().chain(of_variants);
        if settings.any(|(path, value)| names_input_files(path, value)) {
            let help = Some("name them in the scenario".to_owned());
            self.add(&place, "a study cannot set or vary the paths of input files", help);
        }
    }

    /// Checks that each varied value gives a valid scenario. The other varied fields keep their
    /// first values during the check. Returns the valid scenarios.
    fn check_values(
        &mut self,
        files: &dyn Files,
        scenario: &FilePath,
        catalog: &Catalog,
    ) -> Vec<Scenario> {
        let (study, varied) = (self.study, self.varied.clone());
        let mut firsts = study.set.clone();
        firsts.extend(varied.iter().map(|varied| (varied.path.clone(), varied.values[0].clone())));
        let mut points = Vec::new();
        for (index, VariedField { path, values, .. }) in varied.iter().enumerate() {
            let place = self.place_of(index);
            for (number, value) in values.iter().enumerate() {
                let mut point = firsts.clone();
                point.insert(path.clone(), value.clone());
                points.push((place.index(number), point));
            }
        }
        if points.is_empty() && !firsts.is_empty() {
            points.push((Path::root().key("set"), firsts));
        }
        let mut reported = seedbed_sim::VecSet::new();
        let mut valid = Vec::new();
        for (place, point) in points {
            let settings = settings_at(&point, &study.variants);
            match load_from(files, scenario, &settings, catalog) {
                Ok(loaded) => valid.push(loaded.scenario),
                Err(errors) => {
                    // A mistake in a first value is part of most points. Report it once.
                    let message = errors.list()[0].message().to_owned();
                    if reported.insert(message.clone()) {
                        self.add(&place, message, errors.list()[0].report().help);
                    }
                }
            }
        }
        valid
    }

    /// Checks that each plotted measure exists in at least one of `variations`. These are the
    /// scenario with the study's settings, which may add measures or change the protocol. Returns
    /// the keys of all that can be plotted.
    fn check_measures(&mut self, variations: &[Scenario], catalog: &Catalog) -> Vec<String> {
        let mut names = Vec::new();
        for name in variations.iter().flat_map(|scenario| drawable(scenario, catalog)) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        for (index, plot) in self.study.measures.iter().enumerate() {
            let place = Path::root().key("measures").index(index);
            let name = measure_name(&plot.name);
            let is_offered = |scenario: &Scenario| offers(scenario, name, catalog);
            if names.iter().all(|key| measure_name(key) != name)
                && variations.iter().any(is_offered)
            {
                let message = format!("the scenario does not measure `{name}`");
                let help = format!("add \"{name}\" to its `measures`");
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
        let measures = self.study.measures.iter().map(|plot| plot.name.clone());
        let measures: Vec<String> = measures.collect();
        for (index, published) in self.study.published.iter().enumerate() {
            let place = Path::root().key("published").index(index);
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
            match self.varied.iter().find(|varied| varied.path == *path) {
                None => self.require_varied(&place, path),
                Some(known) if known.values.contains(value) => {}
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
        if !self.study.measures.iter().any(is_drawn) {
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

fn names_input_files(path: &str, value: &Value) -> bool {
    let path = Path::parse(path.trim()).unwrap_or_default().to_string();
    let is_path = path.ends_with(".files") && value.is_string();
    path.starts_with("inputs") && (is_path || value.to_string().contains(r#""files":""#))
}

fn is_statistic(name: &str) -> bool {
    let percentile = name.strip_prefix('p').and_then(|digits| digits.parse::<f64>().ok());
    ["mean", "min", "max"].contains(&name)
        || percentile.is_some_and(|percent| (0.0..=100.0).contains(&percent))
}
