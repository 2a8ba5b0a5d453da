//! Generates options from their schema.
//!
//! The schema has the defaults and the usual ranges. The rest comes from the decoder: it names the
//! variants of an enum when it sees an unknown one, and it accepts `null` for an optional field.

use seedbed_interface::{DecodeErrorKind, OptionsError, Path, Segment};
use seedbed_sim::Rng;
use serde_json::{Value, json};

use super::{chance, pick};
use crate::format::generate::{GeneratorStreams, Magnitude, MagnitudeUnit, draw_between};

/// Returns the problem with a set of options, if they have one.
type ProblemOf<'a> = &'a dyn Fn(&Value) -> Option<OptionsError>;

/// An option, or a group of options.
#[derive(Clone, Debug)]
pub(super) struct OptionTree {
    path: Path,
    default: Value,
    /// Whether the option accepts `null`.
    is_optional: bool,
    shape: OptionShape,
}

#[derive(Clone, Debug)]
enum OptionShape {
    /// The generator leaves the option alone, because it has no range.
    Opaque,
    Flag,
    /// A number, or a list of numbers, with the ends of its usual range.
    Number(Magnitude, Magnitude),
    /// The variants of an enum, each with its content, if it has any.
    Variants(Vec<(&'static str, Option<OptionTree>)>),
    Group(Vec<OptionTree>),
}

/// How far the options of one scenario are from their defaults.
#[derive(Clone, Copy, Debug)]
struct Variation {
    /// Each option changes with this many chances in 8.
    eighths: u64,
    /// Whether all times are near the low ends of their ranges. Leases, sessions and retention
    /// periods then end within a short run.
    has_short_times: bool,
}

/// A new value for an option.
struct OptionChange {
    path: Path,
    value: Value,
}

impl OptionTree {
    pub(super) fn new(schema: &Value, problem_of: ProblemOf<'_>) -> OptionTree {
        OptionTree {
            default: json!({}),
            is_optional: false,
            ..Self::read(Path::root(), schema, problem_of)
        }
    }

    fn read(path: Path, schema: &Value, problem_of: ProblemOf<'_>) -> OptionTree {
        let probe = |value: Value| {
            let mut options = json!({});
            set(&mut options, &path, value);
            problem_of(&options).and_then(|problem| problem.cause)
        };
        let child = |name: &str| {
            let inner = schema["properties"].get(name)?;
            Some(OptionTree::read(path.key(name), inner, problem_of))
        };
        let fields = schema["properties"].as_object();
        let shape = if let Some((low, high)) = usual_range(schema) {
            OptionShape::Number(low, high)
        } else if let Some(DecodeErrorKind::UnknownName(_, names)) = probe(json!("?")).as_deref() {
            OptionShape::Variants(names.iter().map(|name| (*name, child(name))).collect())
        } else if let Some(fields) = fields {
            // A planted bug is never generated.
            let names = fields.keys().filter(|name| *name != "bug");
            OptionShape::Group(names.filter_map(|name| child(name)).collect())
        } else if !path.0.is_empty() && probe(json!(true)).is_none() {
            OptionShape::Flag
        } else {
            OptionShape::Opaque
        };
        let is_optional = probe(Value::Null).is_none();
        OptionTree { default: schema["default"].clone(), is_optional, shape, path }
    }

    /// The option of a group with this name.
    pub(super) fn field(&self, name: &str) -> Option<&OptionTree> {
        let OptionShape::Group(fields) = &self.shape else { return None };
        fields.iter().find(|field| field.path.last_key() == Some(name))
    }

    /// The option with a name such as `raft.heartbeat`.
    pub(super) fn nested(&self, name: &str) -> Option<&OptionTree> {
        name.split('.').try_fold(self, OptionTree::field)
    }

    /// The full names of all options in this group.
    pub(super) fn names(&self) -> Vec<String> {
        match &self.shape {
            OptionShape::Group(fields) => fields.iter().flat_map(OptionTree::names).collect(),
            _ => vec![self.path.to_string()],
        }
    }

    /// An override that gives the option `name` another value than it has in `options`. A time, a
    /// size or a rate is halved or doubled, so that the run keeps its pace. What is off stays off.
    pub(super) fn other_value(&self, name: &str, options: &Value, rng: &mut Rng) -> Option<Value> {
        let (mut option, mut current) = (self, options);
        for key in name.split('.') {
            option = option.field(key)?;
            current = option.path.find(options).unwrap_or(&option.default);
            if current.is_null() && option.is_optional {
                return None;
            }
        }
        let value = match &option.shape {
            OptionShape::Flag => Value::from(current != &Value::Bool(true)),
            OptionShape::Number(low, high) if current.is_number() => {
                option.draw_numbers(*low, *high, false, rng)
            }
            OptionShape::Number(low, high) => {
                let halves = pick(rng, &[1, 4]);
                let scaled = |amount: u64| {
                    let amount = (amount.saturating_mul(halves) / 2).clamp(low.amount, high.amount);
                    Magnitude { amount, ..*low }.to_json()
                };
                let mut values = amounts_of(current).into_iter().map(scaled);
                if current.is_array() { values.collect() } else { values.next()? }
            }
            OptionShape::Variants(variants) => {
                let plain =
                    variants.iter().filter(|(name, content)| content.is_none() && current != name);
                json!(rng.pick(&Vec::from_iter(plain))?.0)
            }
            OptionShape::Group(_) | OptionShape::Opaque => return None,
        };
        let mut change = json!({});
        set(&mut change, &option.path, value);
        Some(change)
    }

    /// The nearest value to `amount` in the usual range of this option.
    pub(super) fn nearest(&self, amount: u64) -> Option<Value> {
        let OptionShape::Number(low, high) = self.shape else { return None };
        Some(Magnitude { amount: amount.clamp(low.amount, high.amount), ..low }.to_json())
    }

    /// Changes some of the options that `fixed` does not have. It keeps a change only if the result
    /// `is_acceptable`. `name` selects the random streams.
    pub(super) fn generate(
        &self,
        fixed: Value,
        name: &str,
        streams: GeneratorStreams,
        is_acceptable: &dyn Fn(&Value) -> bool,
    ) -> Value {
        let mut rng = streams.open(name);
        let variation = Variation {
            eighths: pick(&mut rng, &[1, 2, 2, 4, 4, 6]),
            has_short_times: chance(&mut rng, 1, 2),
        };
        let mut changes = Vec::new();
        let open = |path: &Path| streams.open(&format!("{name}.{path}"));
        self.add_changes(&fixed, variation, &open, &mut changes);

        let mut options = fixed;
        let mut is_right = is_acceptable(&options);
        // One change may need another first, as a shorter timeout needs a shorter heartbeat.
        for _ in 0..2 {
            changes.retain(|change| {
                let mut changed = options.clone();
                set(&mut changed, &change.path, change.value.clone());
                let is_still_right = is_acceptable(&changed);
                if is_right && !is_still_right {
                    return true;
                }
                options = changed;
                is_right = is_still_right;
                false
            });
        }
        options
    }

    fn add_changes(
        &self,
        fixed: &Value,
        variation: Variation,
        open: &dyn Fn(&Path) -> Rng,
        changes: &mut Vec<OptionChange>,
    ) {
        let given = self.path.find(fixed);
        let is_group = matches!(self.shape, OptionShape::Group(_));
        if given.is_some_and(|given| !is_group || !given.is_object()) {
            return;
        }
        let mut rng = open(&self.path);
        let is_changed = given.is_none() && chance(&mut rng, variation.eighths, 8);
        let mut change = |value| changes.push(OptionChange { path: self.path.clone(), value });
        let is_on = given.is_some() || !self.is_optional || !self.default.is_null();
        if is_changed && is_on && self.is_optional && chance(&mut rng, 1, 4) {
            return change(Value::Null);
        }
        if !is_on && !is_changed {
            return;
        }
        match &self.shape {
            OptionShape::Opaque => {}
            OptionShape::Flag if is_changed => change(Value::from(match self.default.as_bool() {
                Some(default) => !default,
                None => chance(&mut rng, 1, 2),
            })),
            OptionShape::Flag => {}
            OptionShape::Number(low, high) => {
                let is_short = variation.has_short_times && low.unit == MagnitudeUnit::Time;
                if is_changed || is_short {
                    change(self.draw_numbers(*low, *high, is_short, &mut rng));
                }
            }
            OptionShape::Variants(variants) => {
                let is_default =
                    |name: &str| self.default == name || self.default.get(name).is_some();
                let others: Vec<_> =
                    variants.iter().filter(|(name, _)| !is_default(name)).collect();
                let default = variants.iter().find(|(name, _)| is_default(name));
                let other = rng.pick(&others).copied().filter(|_| is_changed);
                match other.or(default) {
                    Some((name, None)) if other.is_some() => change(json!(name)),
                    Some((name, Some(content))) => {
                        if other.is_some() {
                            change(json!({ *name: content.any_value(&mut rng) }));
                        }
                        content.add_changes(fixed, variation, open, changes);
                    }
                    Some((_, None)) | None => {}
                }
            }
            OptionShape::Group(fields) => {
                if !is_on {
                    change(json!({}));
                }
                for field in fields {
                    field.add_changes(fixed, variation, open, changes);
                }
            }
        }
    }

    /// A value for the content of a variant, which has no default.
    fn any_value(&self, rng: &mut Rng) -> Value {
        match self.shape {
            OptionShape::Number(low, high) => self.draw_numbers(low, high, false, rng),
            _ => json!({}),
        }
    }

    /// Draws a number. For a list, it draws the first and keeps the ratios of the others.
    fn draw_numbers(
        &self,
        low: Magnitude,
        high: Magnitude,
        is_short: bool,
        rng: &mut Rng,
    ) -> Value {
        let amounts = amounts_of(&self.default);
        let default = amounts.first().copied().filter(|amount| *amount > 0);
        let (least, most) = (low.amount, high.amount);
        let near_default =
            default.map(|amount| ((amount / 10).max(least), amount.saturating_mul(10)));
        // A range from 0 has no smallest scale, so a thousandth of its top stands in.
        let smallest = if least == 0 { (most / 1_000).max(1) } else { least };
        let near_low = (least, smallest.saturating_mul(10));
        let (from, to) = match (low.unit, rng.below(8)) {
            (MagnitudeUnit::Percent, _) => (least, most),
            (MagnitudeUnit::Time, _) if is_short => near_low,
            (_, 0) => (least, most),
            (MagnitudeUnit::Time, _) | (_, 1..=2) => near_default.unwrap_or((least, most)),
            // Small sizes and thresholds are the ones that a short run crosses.
            (_, 3..=4) => (least, smallest.saturating_mul(100)),
            _ => near_low,
        };
        let amount = draw_between(rng, from.min(most), to.min(most));
        match default {
            Some(first) if self.default.is_array() => {
                let scaled = amounts.iter().map(|other| {
                    let scaled = u128::from(amount) * u128::from(*other) / u128::from(first);
                    Magnitude { amount: u64::try_from(scaled).unwrap_or(u64::MAX), ..low }.to_json()
                });
                scaled.collect()
            }
            _ => Magnitude { amount, ..low }.to_json(),
        }
    }

    /// The values of all options that are times, in nanoseconds.
    pub(super) fn times(&self, options: &Value) -> Vec<u64> {
        let value = self.path.find(options).filter(|_| !self.path.0.is_empty());
        let value = value.unwrap_or(&self.default);
        match &self.shape {
            OptionShape::Number(low, _) if low.unit == MagnitudeUnit::Time => amounts_of(value),
            OptionShape::Group(_) if value.is_null() && self.is_optional => Vec::new(),
            OptionShape::Group(fields) => {
                fields.iter().flat_map(|field| field.times(options)).collect()
            }
            OptionShape::Variants(variants) => {
                let chosen = variants.iter().find(|(name, _)| value.get(name).is_some());
                chosen
                    .and_then(|(_, content)| Some(content.as_ref()?.times(options)))
                    .unwrap_or_default()
            }
            OptionShape::Number(..) | OptionShape::Flag | OptionShape::Opaque => Vec::new(),
        }
    }
}

fn usual_range(schema: &Value) -> Option<(Magnitude, Magnitude)> {
    let (low, high) = schema["range"]["usual"].as_str()?.split_once("..")?;
    let (low, high) = (Magnitude::parse(&json!(low))?, Magnitude::parse(&json!(high))?);
    (low.unit == high.unit).then_some((low, high))
}

/// The amount of a number, or those of a list.
fn amounts_of(value: &Value) -> Vec<u64> {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    items.iter().filter_map(Magnitude::parse).map(|magnitude| magnitude.amount).collect()
}

/// Sets the value at a path of keys. It replaces anything on the way that is not an object.
fn set(options: &mut Value, path: &Path, value: Value) {
    let mut target = options;
    for segment in &path.0 {
        let Segment::Key(key) = segment else { return };
        if !target.is_object() {
            *target = json!({});
        }
        target = &mut target[key];
    }
    *target = value;
}
