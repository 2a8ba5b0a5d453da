//! Reads `vary`, `variants` and `plots`, and locates the mistakes in their values.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Document;
use crate::decode::Problem;
use crate::error::{Error, ErrorKind, Errors};
use crate::names::suggest;
use crate::path::Path;
use crate::set::Setting;
use crate::vary::{VARIANT, Variant, VariedField, VariedFields, WrittenField, names_files};

impl Document {
    /// The label of the variant that is applied, if the file has variants.
    #[must_use]
    pub fn variant(&self) -> Option<&str> {
        self.variant.as_ref().map(|(variant, _)| variant.label.as_str())
    }

    /// The paths that the applied variant sets, and to which the command line gives other values.
    #[must_use]
    pub fn overridden_in_variant(&self) -> Vec<&str> {
        let Some((variant, _)) = &self.variant else { return Vec::new() };
        // The settings of the variant come first.
        let (own, flags) = self.settings.split_at(variant.set.len());
        let is_overridden = |own: &Setting| {
            flags.iter().any(|flag| flag.path.holds(&own.path) && flag.value != own.value)
        };
        let paths = variant.set.keys().zip(own).filter(|(_, own)| is_overridden(own));
        paths.map(|(path, _)| path.as_str()).collect()
    }

    /// Fills `varied` and `plots`, and returns the variants.
    pub(super) fn read_sweep_fields(&mut self) -> Result<Vec<Variant>, Errors> {
        let variants: Vec<Variant> = self.read_field("variants")?;
        self.varied.extend(self.field_of_variants(&variants)?);
        self.varied.extend(self.read_vary()?);
        self.check_settings_of(&variants)?;
        self.plots = self.read_field("plots")?;
        Ok(variants)
    }

    fn read_field<T: DeserializeOwned + Default>(&self, key: &str) -> Result<T, Errors> {
        let written = &self.value[key];
        if written.is_null() {
            return Ok(T::default());
        }
        let error_in = |value: &Value| seedbed_interface::decode::<T>(value).err();
        Errors::check(self.errors_at(&Path::root().key(key), written, &error_in))?;
        Ok(seedbed_interface::decode(written).expect("the value has no errors"))
    }

    /// Reads `vary`, in the order of the file.
    fn read_vary(&self) -> Result<Vec<WrittenField>, Errors> {
        let VariedFields(fields) = self.read_field("vary")?;
        let (root, is_list) = (Path::root().key("vary"), self.value["vary"].is_array());
        let mut all: Vec<WrittenField> = Vec::new();
        for (index, field) in fields.into_iter().enumerate() {
            let entry = if is_list { root.index(index) } else { root.key(&field.path) };
            let target = self.check_field(&field, "vary", &entry)?;
            if self.varied.iter().chain(&all).any(|earlier| earlier.target == target) {
                let message = format!("`{target}` is varied twice");
                return Err(self.error(&entry, message, None).into());
            }
            let place = if is_list { entry.key("values") } else { entry };
            all.push(WrittenField { field, place, target });
        }
        // A JSON object does not keep the order of its keys.
        all.sort_by_key(|one| self.source_of("vary").place(&one.place, false).span.start);
        Ok(all)
    }

    /// The varied field whose values are the labels of the variants.
    fn field_of_variants(&self, variants: &[Variant]) -> Result<Option<WrittenField>, Errors> {
        let place = Path::root().key("variants");
        if let Some(index) = variants.iter().position(|variant| variant.label.trim().is_empty()) {
            let entry = place.index(index).key("label");
            return Err(self.error(&entry, "`label` must not be empty", None).into());
        }
        if variants.is_empty() {
            return Ok(None);
        }
        let labels = Vec::from_iter(variants.iter().map(|variant| variant.label.clone()));
        let values = labels.iter().map(|label| label.as_str().into()).collect();
        let field = VariedField { labels, ..VariedField::new(VARIANT, values) };
        let target = self.check_field(&field, "variants", &place)?;
        Ok(Some(WrittenField { field, place, target }))
    }

    /// Rejects a setting that `vary` would replace, as the variant's label would then be false.
    fn check_settings_of(&self, variants: &[Variant]) -> Result<(), Errors> {
        for (index, variant) in variants.iter().enumerate() {
            for (path, value) in &variant.set {
                let entry = Path::root().key("variants").index(index).key("set").key(path);
                let field = VariedField::new(path, vec![value.clone()]);
                let target = self.check_field(&field, "variants", &entry)?;
                let mut varied_paths = self.varied.iter().map(|varied| &varied.target);
                if let Some(varied) = varied_paths.find(|varied| varied.holds(&target)) {
                    let message = format!("this has no effect, because `{varied}` is varied");
                    return Err(self.error(&entry, message, None).into());
                }
            }
        }
        Ok(())
    }

    /// Checks a field at `entry`, which is inside the top-level field `key`. Returns its path.
    fn check_field(&self, field: &VariedField, key: &str, entry: &Path) -> Result<Path, Errors> {
        let target = field.check().map_err(|why| self.error(entry, why, None))?;
        // Inputs are read from the folder of the file that has `inputs`. A file must not gain
        // access to another folder by extending a scenario there.
        let has_foreign_inputs = self.folder_of("inputs") != self.folder_of(key);
        if has_foreign_inputs && field.values.iter().any(|value| names_files(&target, value)) {
            let message = "cannot choose input files for the `inputs` of another folder";
            let help = Some("write `inputs` in this file".to_owned());
            return Err(self.error(entry, message, help).into());
        }
        Ok(target)
    }

    /// Replaces the setting `variant=LABEL` with the settings of that variant, or of the first one
    /// if there is no such setting. They go first, so that the other settings override them.
    pub(super) fn choose_variant(
        &mut self,
        mut variants: Vec<Variant>,
        mut settings: Vec<Setting>,
    ) -> Result<Vec<Setting>, Errors> {
        let mut index = 0;
        let is_choice = |setting: &mut Setting| setting.path == Path::root().key(VARIANT);
        for setting in settings.extract_if(.., is_choice) {
            index = self.index_of(&variants, &setting.value)?;
        }
        if variants.is_empty() {
            return Ok(settings);
        }
        let variant = variants.swap_remove(index);
        let own = variant.set.iter().map(|(path, value)| Setting::new(path, value.clone()));
        let own = own.collect::<Result<Vec<Setting>, Error>>()?;
        self.variant = Some((variant, Path::root().key("variants").index(index)));
        Ok([own, settings].concat())
    }

    /// The position of the variant that the command line names.
    fn index_of(&self, variants: &[Variant], label: &Value) -> Result<usize, Error> {
        // A label such as `3` arrives as a number.
        let label = label.as_str().map_or_else(|| label.to_string(), str::to_owned);
        variants.iter().position(|variant| variant.label == label).ok_or_else(|| {
            let help = suggest(&label, variants.iter().map(|variant| variant.label.as_str()));
            let help = help.or(Some("this scenario has no `variants`".to_owned()));
            let message = format!("`{}` has no variant `{label}`", self.sources[0].path.display());
            Error::new(ErrorKind::CommandLine, Path::root(), message).help(help)
        })
    }

    /// Locates the problem of a setting, if it is from the file's `vary` or `variants`.
    pub(super) fn locate_in_grid(&self, setting: &Setting, problem: &Problem) -> Option<Error> {
        let WrittenSetting { field, key, value } = self.find_in_grid(setting)?;
        let (path, in_key) = match problem.path.0.strip_prefix(&setting.path.0[..]) {
            Some(inside @ [_, ..]) => {
                (value.join(&Path(inside.to_vec()).existing(&setting.value)), problem.in_key)
            }
            _ if problem.in_key => (key, true),
            _ => (value, false),
        };
        let place = self.source_of(field).place(&path, in_key);
        let error = Error::new(ErrorKind::Meaning, path, &problem.message);
        Some(error.at(place).help(problem.help.clone()))
    }

    fn find_in_grid(&self, setting: &Setting) -> Option<WrittenSetting> {
        for WrittenField { field, place, target } in &self.varied {
            let index = field.values.iter().position(|value| *value == setting.value);
            if let Some(index) = index.filter(|_| *target == setting.path) {
                let (key, value) = (place.clone(), place.index(index));
                return Some(WrittenSetting { field: "vary", key, value });
            }
        }
        let (variant, place) = self.variant.as_ref()?;
        let is_same = |(path, value): &(&String, &Value)| {
            Path::parse(path).is_ok_and(|path| path == setting.path) && **value == setting.value
        };
        let (path, _) = variant.set.iter().find(is_same)?;
        let entry = place.key("set").key(path);
        Some(WrittenSetting { field: "variants", key: entry.clone(), value: entry })
    }
}

/// The places at which a file gives the path and the value of a setting.
struct WrittenSetting {
    /// The top-level field that contains both.
    field: &'static str,
    key: Path,
    value: Path,
}
