//! `--set path=value`: a field of the scenario given on the command line.

use serde_json::{Map, Value, json};

use super::decode::Problem;
use super::error::{Error, ErrorKind, Errors};
use super::path::{Path, Segment};
use super::schema::SCENARIO;
use super::vary::SWEEP_FIELDS;

/// The fields whose defaults depend on the rest of the scenario, and on the earlier ones here.
pub(crate) const DEFAULTED_FIELDS: [&str; 4] = ["nodes", "inputs", "workloads", "end"];

/// One `path=value`.
#[derive(Clone, Debug, PartialEq)]
pub struct Setting {
    /// The field to set.
    pub path: Path,
    /// The new value.
    pub value: Value,
    /// How an error quotes it.
    pub text: String,
    /// Where it was written.
    pub origin: SettingOrigin,
}

/// The place that an error blames for a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingOrigin {
    /// `--set`, or a point of a sweep.
    SetFlag,
    /// `--protocol`.
    ProtocolFlag,
    /// A part of the file, such as a pin or a preset.
    File,
}

impl Setting {
    /// Reads `network.loss=2%`. The value is JSON if it parses as such, else a string.
    ///
    /// # Errors
    /// Returns a command-line error if the text is invalid.
    pub fn parse(text: &str) -> Result<Setting, Error> {
        let Some((path, value)) = split_at_equals(text) else {
            let message = format!("`--set {text}` has no `=`");
            let error = Error::new(ErrorKind::CommandLine, Path::root(), message);
            return Err(error.help(Some("write `--set network.loss=2%`".to_owned())));
        };
        let value = value.trim();
        let value = serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
        Setting::with_text(path.trim(), value, text.to_owned())
    }

    /// Reads several settings, and keeps their order.
    ///
    /// # Errors
    /// Returns an error for each text that is invalid.
    pub fn parse_all(texts: &[String]) -> Result<Vec<Setting>, Errors> {
        let mut settings = Vec::new();
        let mut errors = Vec::new();
        for text in texts {
            match Setting::parse(text) {
                Ok(setting) => settings.push(setting),
                Err(error) => errors.push(error),
            }
        }
        Errors::check(errors)?;
        Ok(settings)
    }

    /// Sets the field at a path such as `network.loss`.
    ///
    /// # Errors
    /// Returns a command-line error if the path is invalid.
    pub fn new(path: &str, value: Value) -> Result<Setting, Error> {
        let text = format!("{path}={value}");
        Setting::with_text(path, value, text)
    }

    /// The setting of `--protocol`.
    #[must_use]
    pub fn of_protocol(name: &str) -> Setting {
        Setting {
            path: Path::root().key("protocol"),
            value: name.into(),
            text: name.to_owned(),
            origin: SettingOrigin::ProtocolFlag,
        }
    }

    fn with_text(path: &str, value: Value, text: String) -> Result<Setting, Error> {
        let path = Path::parse(path).map_err(|why| {
            Error::new(ErrorKind::CommandLine, Path::root(), format!("in `--set {text}`: {why}"))
        })?;
        Ok(Setting { path, value, text, origin: SettingOrigin::SetFlag })
    }

    /// The flag that an error names.
    pub(super) fn flag(&self) -> String {
        match self.origin {
            SettingOrigin::ProtocolFlag => format!("`--protocol {}`", self.text),
            SettingOrigin::SetFlag | SettingOrigin::File => format!("`--set {}`", self.text),
        }
    }

    /// Whether this changes a part of a field that the scenario leaves to its default.
    pub(super) fn needs_default(&self, scenario: &Value) -> bool {
        let [Segment::Key(field), part, ..] = &self.path.0[..] else { return false };
        // These keys state an end of their own.
        let is_key = |key: &&str| matches!(part, Segment::Key(own) if own == key);
        let is_own_end = field == "end" && ["heal_at", "when", "at_most"].iter().any(is_key);
        DEFAULTED_FIELDS.contains(&field.as_str()) && scenario[field].is_null() && !is_own_end
    }

    /// Sets the value. Creates missing objects along the path, and the next entry of `hosts`. The
    /// entries of other lists have no meaning without their required keys.
    pub(super) fn apply(&self, whole: &mut Value) -> Result<(), Problem> {
        let (last, way) = self.path.0.split_last().ok_or_else(|| self.error(0, "is empty"))?;
        if self.path.is_in_any(&["extends"]) {
            return Err(self.error(1, "cannot be set, because base files are merged first"));
        }
        if self.path.is_in_any(&SWEEP_FIELDS) {
            return Err(self.error(1, "cannot be set: use `--vary`, or edit the file"));
        }
        let mut target = whole;
        for (depth, segment) in way.iter().enumerate() {
            target = self.step(target, segment, depth)?;
        }
        *self.step(target, last, way.len())? = self.value.clone();
        Ok(())
    }

    fn step<'a>(
        &self,
        target: &'a mut Value,
        segment: &Segment,
        depth: usize,
    ) -> Result<&'a mut Value, Problem> {
        let (way, rest) = self.path.0.split_at(depth);
        let field = match way {
            [Segment::Key(field)] => field.as_str(),
            _ => "",
        };
        match segment {
            Segment::Key(key) => {
                if target.is_array() || SCENARIO["properties"][field]["type"] == "array" {
                    let index = key.parse::<usize>().ok();
                    let rest = if index.is_some() { &rest[1..] } else { rest };
                    let meant = Path([way, &[Segment::Index(index.unwrap_or(0))], rest].concat());
                    return Err(self.error(depth, "is a list").help(format!("write `{meant}`")));
                }
                if target.is_null() {
                    *target = Value::Object(Map::new());
                }
                let object = target.as_object_mut();
                let object = object.ok_or_else(|| self.error(depth, "is not an object"))?;
                Ok(object.entry(key.clone()).or_insert(Value::Null))
            }
            Segment::Index(index) => {
                if target.is_null() && field == "hosts" {
                    *target = Value::Array(Vec::new());
                } else if target.is_null() {
                    let help = "write this list into the file, or give all of it as the value";
                    return Err(self.error(depth, "is not in the file").help(help.to_owned()));
                }
                let list = target.as_array_mut();
                let list = list.ok_or_else(|| self.error(depth, "is not a list"))?;
                let count = list.len();
                if field == "hosts" && *index == count {
                    list.push(json!({ "select": "all" }));
                }
                list.get_mut(*index).ok_or_else(|| {
                    self.error(depth, &format!("has length {count}; indexes start at 0"))
                })
            }
        }
    }

    fn error(&self, depth: usize, why: &str) -> Problem {
        let place = Path(self.path.0[..depth].to_vec());
        let name = if depth == 0 { "the scenario".to_owned() } else { format!("`{place}`") };
        Problem::key(&place, format!("{name} {why}"))
    }
}

/// Splits at the first `=` that is outside of `["..."]`.
fn split_at_equals(text: &str) -> Option<(&str, &str)> {
    let mut quoted = false;
    let mut escaped = false;
    for (offset, letter) in text.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            '=' if !quoted => return Some((&text[..offset], &text[offset + 1..])),
            _ => {}
        }
    }
    None
}
