//! Loads one scenario file at the points of a grid, and blames each error on the right value.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::slice;

use seedbed_sim::control::panic_message;

use crate::format::{
    Error, ErrorReport, Errors, LoadedScenario, Path as ScenarioPath, Plots, ScenarioFile, Setting,
    VariedField, WrittenField, share_defaults, validate_plots,
};
use crate::harness::Testbed;
use crate::load::Point;
use crate::sweep::grid_points;

/// A parsed scenario file, with the testbed that validates it.
#[derive(Debug)]
pub struct OpenScenario<'a> {
    /// The protocols and the files that the scenario may name.
    pub testbed: &'a Testbed,
    /// The file.
    pub file: ScenarioFile,
}

impl OpenScenario<'_> {
    /// The valid scenario with these settings.
    pub fn load(&self, settings: &[Setting]) -> Result<LoadedScenario, Errors> {
        let Testbed { files, runner, .. } = self.testbed;
        let load = || self.testbed.accept(self.file.load(files, settings, &runner.catalog)?);
        // Validation calls protocol code, such as `contract`, which may panic.
        catch_unwind(AssertUnwindSafe(load)).unwrap_or_else(|payload| {
            let message = format!("checking this scenario panicked: {}", panic_message(&*payload));
            Err(self.file.at(settings)?.error(&ScenarioPath::root(), message, None).into())
        })
    }

    /// The fields that the file itself varies.
    pub fn varied_fields(&self) -> Result<Vec<VariedField>, Errors> {
        Ok(self.file.at(&[])?.varied.into_iter().map(|written| written.field).collect())
    }

    /// Whether the file has `plots`.
    pub fn is_study(&self) -> bool {
        self.file.at(&[]).is_ok_and(|written| written.plots.is_some())
    }

    /// Loads the scenario, and then again with each of its variants and each value of its `vary`.
    /// All results have the defaults that those points share in a sweep.
    pub fn load_each_value(&self, settings: &[Setting]) -> Result<Vec<LoadedScenario>, Errors> {
        let mut all = vec![self.load(settings)?];
        if settings.is_empty() && !all[0].document.varied.is_empty() {
            self.check_grid()?;
        }
        let mut wrong = Vec::new();
        for WrittenField { field, place, .. } in all[0].document.varied.clone() {
            for (index, value) in field.values.into_iter().enumerate() {
                let varied = Setting::new(&field.path, value)?;
                let is_set = settings.iter().any(|setting| setting.path == varied.path);
                match self.load(&[settings, slice::from_ref(&varied)].concat()) {
                    Ok(loaded) => all.push(loaded),
                    // The other settings need to suit only the value that is set.
                    Err(_) if is_set => {}
                    Err(errors) if settings.is_empty() => {
                        wrong.extend(self.blame_value(&place.index(index), &errors)?);
                    }
                    Err(errors) => wrong.extend_from_slice(errors.list()),
                }
            }
        }
        Errors::check(wrong)?;
        share_defaults(&self.testbed.files, &mut all, &self.testbed.runner.catalog)?;
        Ok(all)
    }

    /// Checks that the file's own grid is not too large.
    pub fn check_grid(&self) -> Result<(), Errors> {
        let document = self.file.at(&[])?;
        match (grid_points(&[], &self.varied_fields()?), document.varied.last()) {
            (Err(problem), Some(last)) => Err(document.error(&last.place, problem, None).into()),
            _ => Ok(()),
        }
    }

    /// Loads the file at one point of a sweep, which includes the values of `flags`.
    pub fn load_point(&self, point: &Point, flags: &[Setting]) -> Result<LoadedScenario, Errors> {
        let mut settings = Vec::new();
        for (path, value) in point {
            let setting = Setting::new(path, value.clone())?;
            // An error should quote a flag as it was typed.
            let typed = flags.iter().find(|flag| flag.path == setting.path);
            settings.push(typed.cloned().unwrap_or(setting));
        }
        match self.load(&settings) {
            Err(errors) if errors.is_command_line() => {
                self.check_own_values(point)?;
                Err(errors)
            }
            result => result,
        }
    }

    /// If the values that the file's own grid gives to a point are wrong by themselves, returns an
    /// error at the first such value.
    fn check_own_values(&self, point: &Point) -> Result<(), Errors> {
        let mut settings = Vec::new();
        let mut places = Vec::new();
        for WrittenField { field, place, .. } in self.file.at(&[])?.varied {
            let chosen = point.get(&field.path);
            if let Some(index) = field.values.iter().position(|value| Some(value) == chosen) {
                settings.push(Setting::new(&field.path, field.values[index].clone())?);
                places.push(place.index(index));
            }
        }
        if self.load(&settings).is_ok() {
            return Ok(());
        }
        for (count, place) in (1..).zip(&places) {
            if let Err(errors) = self.load(&settings[..count]) {
                Errors::check(self.blame_value(place, &errors)?)?;
            }
        }
        Ok(())
    }

    /// The errors that a value of the file's own grid has caused. The loader blames a conflict with
    /// another field on the command line, so this reports it at the `place` of the value instead.
    fn blame_value(&self, place: &ScenarioPath, errors: &Errors) -> Result<Vec<Error>, Errors> {
        if !errors.is_command_line() && !errors.is_skip() {
            return Ok(errors.list().to_vec());
        }
        let ErrorReport { message, help, .. } = errors.list()[0].report();
        Ok(vec![self.file.at(&[])?.error(place, message, help)])
    }

    /// The validated `plots` of the file. Empty if it has none.
    pub fn load_plots(&self, settings: &[Setting]) -> Result<Plots, Errors> {
        let written = self.file.at(&[])?;
        if written.plots.is_none() {
            return Ok(Plots::default());
        }
        let points = self.load_each_value(settings)?;
        let variations = Vec::from_iter(points.iter().map(|point| &point.scenario));
        validate_plots(&written, &variations, &self.testbed.runner.catalog)
    }
}
