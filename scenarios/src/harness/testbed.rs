//! Loads and runs scenarios with the protocols of a registry.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use seedbed_interface::Probe;
use seedbed_interface::filter::FILTER_PREFIX;
use seedbed_sim::control::panic_message;
use serde_json::Value;

use crate::failure::{Build, Failure};
use crate::format::{
    Document, Error, ErrorReport, Errors, FileKind, LoadedScenario, Path as ScenarioPath, Plots,
    Setting, VARIANT, VariedField, WrittenField, convergence_warning, input_warnings,
    load_document, load_from, nearest_path, parse_document, read_document, share_defaults,
    validate_plots,
};
use crate::harness::consent::describe_program_inputs;
use crate::harness::files::expect_kind;
use crate::harness::machine::require_features;
use crate::harness::{CommandError, Exit};
use crate::load::library::{DiskAndLibrary, ROOT, is_built_in};
use crate::load::{
    Point, Reachable, Registry, RegistryRunner, RunPlan, Runner, ScenarioLoader, Unit, plan_units,
    trial,
};
use crate::run::{RunOptions, RunOutput};
use crate::sweep::grid_points;

/// The built-in scenario that leaves everything but its protocol to the seed.
pub const GENERATED: &str = "builtin:/suites/generated.base.json";

/// The protocols of this binary.
#[derive(Clone, Debug)]
pub struct Testbed {
    /// The protocols, and the names that scenarios can use.
    pub runner: RegistryRunner,
    /// The commit that this program was built from.
    pub commit: &'static str,
    /// The disk with the folders of `--allow-read`, and the built-in scenarios.
    pub files: DiskAndLibrary,
    /// Tests the machine before a scenario starts an external program.
    pub probe_machine: Option<fn() -> Vec<Probe>>,
}

impl Testbed {
    /// A testbed with these protocols.
    pub fn new(registry: Registry, commit: &'static str, allowed: Vec<PathBuf>) -> Testbed {
        let files = registry.files(allowed);
        Testbed { runner: RegistryRunner::new(registry), commit, files, probe_machine: None }
    }

    /// Returns a copy for files that the command line has not named. They get the inputs and the
    /// programs of these units, which must have consent, but not all that `--trust` allows.
    pub fn with_permissions_of(&self, units: &[Unit]) -> Testbed {
        let found = units.iter().flat_map(|unit| unit.scenario.loaded_inputs.found.values());
        let allowed =
            found.map(|found| &found.at).chain(&self.files.disk.allowed).cloned().collect();
        let registry = &self.runner.registry;
        let plans =
            units.iter().flat_map(|unit| registry.plans(&unit.scenario).unwrap_or_default());
        Testbed::new(registry.clone().without_trust(), self.commit, allowed)
            .allowing_programs(plans.flat_map(|plan| plan.programs))
    }

    /// Returns a copy that may also start these programs.
    pub fn allowing_programs(&self, programs: impl IntoIterator<Item = String>) -> Testbed {
        let mut copy = self.clone();
        for program in programs {
            copy.runner.registry = copy.runner.registry.allowing_program(program);
        }
        copy
    }

    /// Rejects units that would start a program which the command line has not allowed, or which
    /// this machine cannot run. Each run checks this too, but an early error is clearer.
    pub fn require_consent(&self, units: &[Unit]) -> Result<(), CommandError> {
        let registry = &self.runner.registry;
        for unit in units {
            for plan in registry.plans(&unit.scenario).unwrap_or_default() {
                registry.allowed_programs().check(&plan.programs).map_err(|problem| {
                    let name = &unit.scenario.name;
                    let inputs = describe_program_inputs(&unit.json);
                    CommandError::usage(format!(
                        "{name}: {problem}\n  note: these options can run code too:{inputs}"
                    ))
                })?;
                if let Some(probe_machine) = self.probe_machine.filter(|_| needs_sandbox(&plan)) {
                    require_features(probe_machine, "seedbed")?;
                }
            }
            registry.check_imports(&unit.scenario).map_err(CommandError::usage)?;
        }
        Ok(())
    }

    /// Whether the hosts of a unit run external programs.
    pub fn needs_sandbox(&self, unit: &Unit) -> bool {
        self.runner.registry.plans(&unit.scenario).unwrap_or_default().iter().any(needs_sandbox)
    }

    /// A paragraph on how to get the built-in protocols that this program lacks. Usually empty.
    pub fn missing_note(&self) -> String {
        self.runner
            .registry
            .missing_help()
            .map(|help| format!("\nnote: {help}\n"))
            .unwrap_or_default()
    }

    /// The version of this program.
    pub fn build(&self) -> Result<Build, CommandError> {
        Build::current(env!("CARGO_PKG_VERSION"), self.commit)
            .map_err(CommandError::disk(Path::new("the executable of this program")))
    }

    /// Reads a scenario file as JSON, without validating it.
    pub fn read(&self, path: &Path, settings: &[String]) -> Result<Document, Errors> {
        read_document(&self.files, path, settings, &self.runner.catalog)
    }

    /// Reads a scenario file with settings `path=value`.
    pub fn load(&self, path: &Path, settings: &[String]) -> Result<LoadedScenario, Errors> {
        let load = || self.accept(load_from(&self.files, path, settings, &self.runner.catalog)?);
        // Validation calls protocol code, such as `contract`, which may panic.
        catch_unwind(AssertUnwindSafe(load)).unwrap_or_else(|payload| {
            let message = format!("checking this scenario panicked: {}", panic_message(&*payload));
            let document = self.read(path, settings)?;
            Err(document.error(&ScenarioPath::root(), message, None).into())
        })
    }

    /// Resolves an argument that names a file, a folder or a part of the built-in library. The disk
    /// comes first, so that a built-in name never hides a user's file.
    pub fn locate(&self, argument: &Path) -> Result<PathBuf, CommandError> {
        let name = argument.to_string_lossy();
        let with_extension = PathBuf::from(format!("{name}.json"));
        if argument.exists() {
            return Ok(argument.to_owned());
        }
        let inside = name.strip_prefix(ROOT).map_or(&*name, |rest| rest.trim_start_matches('/'));
        if let Some(found) = self.files.library.find(inside) {
            return Ok(if with_extension.is_file() { with_extension } else { found });
        }
        let folder = Path::new(".").join(argument.parent().unwrap_or(argument));
        let is_meant_as_file = argument.extension().is_some() && folder.is_dir();
        if is_meant_as_file || argument.is_absolute() || nearest_path(argument).is_some() {
            // The loader reports the missing file, and suggests a similar one.
            return Ok(argument.to_owned());
        }
        Err(self.unknown(inside))
    }

    /// The error for a name that the library does not have.
    pub fn unknown(&self, name: &str) -> CommandError {
        let nearest = self.files.library.nearest_name(name);
        let hint =
            nearest.map(|nearest| format!("; did you mean `{nearest}`?")).unwrap_or_default();
        let message = format!(
            "unknown scenario or file `{name}`{hint}\n  \
             help: `list scenarios` prints the built-in names"
        );
        CommandError::new(Exit::BadFile, message)
    }

    /// Whether a located path is a folder.
    pub fn is_folder(&self, path: &Path) -> bool {
        path.is_dir() || self.files.library.is_folder(path)
    }

    /// The kind of the file at a located path. Returns `None` if the file is unreadable.
    pub fn kind_of(&self, path: &Path) -> Option<FileKind> {
        if is_built_in(path) { Some(FileKind::Scenario) } else { FileKind::of_file(path) }
    }

    /// Reads a scenario file or a built-in scenario, and applies the settings. Returns one unit per
    /// protocol.
    pub fn load_units(
        &self,
        name: &Path,
        settings: &[String],
        warn: &dyn Fn(&str),
    ) -> Result<Vec<Unit>, CommandError> {
        let path = self.locate(name)?;
        if self.files.library.is_folder(&path) {
            let folder = name.display();
            let problem = format!(
                "this is a folder: run all of its scenarios with `sweep`, or choose one from \
                 `list scenarios {folder}`"
            );
            return Err(CommandError::bad_file(name, problem));
        }
        expect_kind(&path, FileKind::Scenario)?;
        let loaded = self.load_each_value(&path, settings)?.swap_remove(0);
        warn(&(describe_warnings(&loaded) + &describe_single_point(&loaded)));
        let units = units_of(loaded, point_of(settings)?)?;
        self.require_consent(&units)?;
        Ok(units)
    }

    /// Loads a scenario, and then again with each of its variants and each value of its `vary`. All
    /// results have the defaults that those points share in a sweep.
    pub fn load_each_value(
        &self,
        file: &Path,
        settings: &[String],
    ) -> Result<Vec<LoadedScenario>, Errors> {
        let (mut all, mut wrong) = (vec![self.load(file, settings)?], Vec::new());
        if settings.is_empty() && !all[0].document.varied.is_empty() {
            self.check_grid(file)?;
        }
        for WrittenField { field, place, .. } in all[0].document.varied.clone() {
            let VariedField { path, values, .. } = field;
            let is_set = settings.iter().any(|setting| setting.starts_with(&format!("{path}=")));
            for (index, value) in values.iter().enumerate() {
                match self.load(file, &[settings, &[format!("{path}={value}")]].concat()) {
                    Ok(loaded) => all.push(loaded),
                    // The other settings need to suit only the value that is set.
                    Err(_) if is_set => {}
                    Err(errors) if settings.is_empty() => {
                        wrong.extend(self.blame_value(file, &place.index(index), &errors)?);
                    }
                    Err(errors) => wrong.extend_from_slice(errors.list()),
                }
            }
        }
        Errors::check(wrong)?;
        share_defaults(&self.files, &mut all, &self.runner.catalog)?;
        Ok(all)
    }

    /// Checks that the file's own grid is not too large.
    pub fn check_grid(&self, file: &Path) -> Result<(), Errors> {
        let document = self.read(file, &[])?;
        let fields = Vec::from_iter(document.varied.iter().map(|written| written.field.clone()));
        match (grid_points(&[], &fields), document.varied.last()) {
            (Err(problem), Some(last)) => Err(document.error(&last.place, problem, None).into()),
            _ => Ok(()),
        }
    }

    /// Loads a file at one point of a sweep. If the values that the file's own grid gives to this
    /// point are wrong by themselves, the error is at the first such value.
    pub fn load_point(&self, file: &Path, point: &Point) -> Result<LoadedScenario, Errors> {
        let setting = |path: &str| format!("{path}={}", point[path]);
        let errors = match self.load(file, &Vec::from_iter(point.keys().map(|path| setting(path))))
        {
            Err(errors) if errors.is_command_line() => errors,
            result => return result,
        };
        let (mut settings, mut places) = (Vec::new(), Vec::new());
        for WrittenField { field, place, .. } in self.read(file, &[])?.varied {
            let chosen = point.get(&field.path);
            if let Some(index) = field.values.iter().position(|value| Some(value) == chosen) {
                settings.push(setting(&field.path));
                places.push(place.index(index));
            }
        }
        if self.load(file, &settings).is_err() {
            for (count, place) in (1..).zip(&places) {
                if let Err(errors) = self.load(file, &settings[..count]) {
                    Errors::check(self.blame_value(file, place, &errors)?)?;
                }
            }
        }
        Err(errors)
    }

    /// The errors that a value of the file's own grid has caused. The loader blames a conflict with
    /// another field on the command line, so this reports it at the `place` of the value instead.
    fn blame_value(
        &self,
        file: &Path,
        place: &ScenarioPath,
        errors: &Errors,
    ) -> Result<Vec<Error>, Errors> {
        if !errors.is_command_line() && !errors.is_skip() {
            return Ok(errors.list().to_vec());
        }
        let ErrorReport { message, help, .. } = errors.list()[0].report();
        let written = self.read(file, &[])?;
        Ok(vec![written.error(place, message, help)])
    }

    /// The validated `plots` of a scenario file. Empty if it has none.
    pub fn load_plots(&self, file: &Path, settings: &[String]) -> Result<Plots, Errors> {
        let written = self.read(file, &[])?;
        if written.plots.is_none() {
            return Ok(Plots::default());
        }
        let points = self.load_each_value(file, settings)?;
        let variations = Vec::from_iter(points.iter().map(|point| &point.scenario));
        validate_plots(&written, &variations, &self.runner.catalog)
    }

    /// Reads a scenario from a JSON value. Error messages use `name` as the file name.
    pub fn units_of_value(
        &self,
        name: &Path,
        json: &Value,
        settings: &[String],
    ) -> Result<Vec<Unit>, CommandError> {
        units_of(self.accept(self.load_value(name, json, settings)?)?, point_of(settings)?)
    }

    fn load_value(
        &self,
        name: &Path,
        json: &Value,
        settings: &[String],
    ) -> Result<LoadedScenario, Errors> {
        let (text, catalog) = (format!("{json:#}"), &self.runner.catalog);
        let document = parse_document(&self.files, name, text.as_bytes(), settings, catalog)?;
        load_document(&self.files, document, catalog)
    }

    /// Runs the protocol-specific validation that the catalog does not cover.
    fn accept(&self, loaded: LoadedScenario) -> Result<LoadedScenario, Errors> {
        let Err(error) = self.runner.registry.plans(&loaded.scenario) else { return Ok(loaded) };
        let place = ScenarioPath::parse(&error.path).unwrap_or_default();
        Err(loaded.document.error(&place, error.message, None).into())
    }

    /// Warns of what short trial runs find.
    pub fn trial_warnings(&self, loaded: &LoadedScenario) -> Vec<ErrorReport> {
        let plans = self.runner.registry.plans(&loaded.scenario).unwrap_or_default();
        let mut reports = Vec::new();
        for warning in plans.iter().flat_map(trial::warnings) {
            let place = ScenarioPath::parse(&warning.path).unwrap_or_default();
            let error = loaded.document.error(&place, warning.message, None);
            reports.extend(Errors::from(error).reports());
        }
        reports
    }

    /// Loads the unit from the scenario embedded in a failure file.
    pub fn unit_of_failure(&self, path: &Path, failure: &Failure) -> Result<Unit, CommandError> {
        let (json, protocol) = (&failure.scenario, &failure.protocol);
        let name = PathBuf::from(format!("{} (scenario)", path.display()));
        let loaded = self.load_value(&name, json, &[])?;
        failure
            .check_inputs(&loaded.scenario.loaded_inputs)
            .map_err(|error| CommandError::bad_file(path, error))?;
        let units = units_of(self.accept(loaded)?, failure.point.clone())?;
        self.require_consent(&units)?;
        units.into_iter().find(|unit| unit.protocol == *protocol).ok_or_else(|| {
            CommandError::bad_file(
                &name,
                format!("the scenario does not list the protocol `{protocol}`"),
            )
        })
    }
}

/// The setting that names the scenario [`GENERATED`] after its protocol.
pub fn generated_name(protocol: &str) -> String {
    format!("name=\"{protocol}/generated\"")
}

fn needs_sandbox(plan: &RunPlan) -> bool {
    plan.programs.iter().any(|name| !name.starts_with(FILTER_PREFIX))
}

/// The warnings that every command prints about a scenario file. Empty if there are none.
pub fn describe_warnings(loaded: &LoadedScenario) -> String {
    let mut text = String::new();
    for note in loaded.document.migration_notes() {
        text += &format!("note: {note}\n");
    }
    for warning in input_warnings(loaded).into_iter().chain(convergence_warning(loaded)) {
        text += &format!("warning: {warning}\n");
    }
    if let Some(label) = loaded.document.variant() {
        for path in loaded.document.overridden_in_variant() {
            text +=
                &format!("warning: the command line overrides `{path}` of the variant `{label}`\n");
        }
    }
    if !loaded.dropped.is_empty() {
        let (name, protocol) = (&loaded.scenario.name, loaded.scenario.protocol.0.join(", "));
        let dropped = loaded.dropped.join(", ");
        text += &format!(
            "warning: {name} runs `{protocol}` without these parts of its own protocol: {dropped}\n"
        );
    }
    text
}

/// The line about a scenario of whose grid only one point runs. Empty if it has no grid.
fn describe_single_point(loaded: &LoadedScenario) -> String {
    let mut values =
        Vec::from_iter(loaded.document.variant().map(|label| format!("{VARIANT}={label:?}")));
    for varied in &loaded.document.varied {
        let path = ScenarioPath::parse(&varied.field.path).unwrap_or_default();
        values.extend(path.find(loaded.document.value()).map(|value| format!("{path}={value}")));
    }
    if values.is_empty() {
        return String::new();
    }
    let (name, values) = (&loaded.scenario.name, values.join(", "));
    format!("note: {name} runs only with {values}; `sweep` tries every combination\n")
}

/// The line about a scenario that does not apply to the chosen protocol.
pub fn describe_skip(file: &Path, errors: &Errors) -> String {
    format!("skipped {}: {}\n", file.display(), errors.list()[0].message())
}

fn point_of(settings: &[String]) -> Result<Point, CommandError> {
    let points = grid_points(&read_settings(settings)?, &[]);
    Ok(points.map_err(CommandError::usage)?.remove(0))
}

/// The units of a scenario, one for each of its protocols.
fn units_of(loaded: LoadedScenario, point: Point) -> Result<Vec<Unit>, CommandError> {
    let json = loaded.scenario.loaded_inputs.locate(loaded.document.value());
    plan_units(vec![vec![(point, loaded.scenario, json)]])
        .map_err(|error| CommandError::new(Exit::BadFile, error))
}

/// Parses `path=value` settings, and keeps their order.
pub fn read_settings(texts: &[String]) -> Result<Vec<(String, Value)>, Errors> {
    let read = texts.iter().map(|text| {
        let setting = Setting::parse(text)?;
        Ok((setting.path.to_string(), setting.value))
    });
    read.collect()
}

impl ScenarioLoader for Testbed {
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        self.runner.prepare(scenario, protocol)
    }
}

impl Runner for Testbed {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        self.runner.run(unit, seed, options)
    }

    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.runner.reachable(protocol)
    }
}

/// Rejects a scenario whose name clashes with an earlier one. Their failure files would overwrite
/// each other.
pub fn require_unique_name(
    loaded: &LoadedScenario,
    file: &Path,
    names: &mut BTreeMap<String, PathBuf>,
) -> Result<(), Errors> {
    let first = names.entry(loaded.scenario.name.replace('/', "-")).or_insert(file.to_owned());
    if first == file {
        return Ok(());
    }
    let message = format!("`{}` has the same name as `{}`", file.display(), first.display());
    Err(loaded.document.error(&ScenarioPath::root().key("name"), message, None).into())
}
