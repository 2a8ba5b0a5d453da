//! The values that come from outside the Compose files. Texts have references in their place.

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};

use seedbed_scenarios::format::imports::{ImportOrigin, REFERENCE_START, name_of, reference_to};
use seedbed_server::{Masker, Secret};
use serde_json::Value;

/// This many words suffice to recognise a value.
const WORDS_MAX: usize = 16;
/// Each import costs a slow hash.
pub(crate) const IMPORTS_MAX: usize = 500;
pub(super) const NAME_CHARS_MAX: usize = 200;
/// A literal text can imitate a reference, so the budget does not see all uses of a value.
const REVEALED_BYTES_MAX: usize = 256 << 20;
/// A longer path or command gets no references back.
const HIDDEN_BYTES_MAX: usize = 4096;

#[derive(Clone, Debug)]
pub(crate) struct ImportedValue {
    pub value: String,
    pub origin: ImportOrigin,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ImportTable {
    pub by_key: BTreeMap<String, ImportedValue>,
    /// The names of `--store-env`. Their values count as text of the files.
    pub storable: Vec<String>,
    /// The keys whose values the translation has needed, and may have copied.
    pub exposed: BTreeSet<String>,
    /// For a variable of a file: the references to the variables of the shell that it is made of.
    pub ingredients: BTreeMap<String, BTreeSet<String>>,
    revealed_bytes: Cell<usize>,
    /// For all values so far. Only an error needs it.
    masker: OnceCell<Masker>,
}

impl ImportTable {
    /// Returns the text that stands for the value.
    pub fn add(&mut self, name: &str, value: &str, origin: &ImportOrigin) -> String {
        if value.is_empty() || self.storable.iter().any(|other| other == name) {
            self.expose(&self.ingredients_of(name));
            return value.to_owned();
        }
        // The caller rejects a table that is too large.
        if self.by_key.len() > IMPORTS_MAX {
            return String::new();
        }
        let is_plain = |letter: char| letter.is_alphanumeric() || "_.-[]".contains(letter);
        let name =
            String::from_iter(name.chars().filter(|letter| is_plain(*letter)).take(NAME_CHARS_MAX));
        let (mut key, mut number) = (name.clone(), 1);
        while self.by_key.get(&key).is_some_and(|known| known.value != value) {
            number += 1;
            key = format!("{name}#{number}");
        }
        let new = || ImportedValue { value: value.to_owned(), origin: origin.clone() };
        if !self.by_key.contains_key(&key) {
            self.masker.take();
        }
        self.by_key.entry(key.clone()).or_insert_with(new);
        reference_to(&key)
    }

    /// A text with a reference to each variable of the shell that has gone into this one.
    pub fn ingredients_of(&self, key: &str) -> String {
        self.ingredients.get(name_of(key)).into_iter().flatten().map(String::as_str).collect()
    }

    /// These keys, and those of their ingredients.
    pub fn with_ingredients<'a>(&self, keys: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
        let mut all = BTreeSet::from_iter(keys.map(str::to_owned));
        let ingredients = String::from_iter(all.iter().map(|key| self.ingredients_of(key)));
        all.extend(self.references(&ingredients).map(|(key, _)| key.to_owned()));
        all
    }

    /// The key and the value of each reference in a text.
    pub fn references<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        text.split(REFERENCE_START).skip(1).filter_map(|rest| {
            let (key, _) = rest.split_once('}')?;
            Some((key, self.by_key.get(key)?.value.as_str()))
        })
    }

    /// An upper bound for the length of [`ImportTable::reveal`].
    pub fn revealed_len(&self, text: &str) -> usize {
        text.len() + self.references(text).map(|(_, value)| value.len()).sum::<usize>()
    }

    /// Whether [`ImportTable::reveal`] has given up. The caller then rejects the project.
    pub fn is_exhausted(&self) -> bool {
        self.revealed_bytes.get() > REVEALED_BYTES_MAX
    }

    /// Replaces each reference with its value.
    pub fn reveal(&self, text: &str) -> String {
        self.revealed_bytes.set(self.revealed_bytes.get() + self.revealed_len(text));
        if self.is_exhausted() {
            return text.to_owned();
        }
        let mut parts = text.split(REFERENCE_START);
        let mut revealed = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let known =
                part.split_once('}').and_then(|(key, rest)| Some((self.by_key.get(key)?, rest)));
            match known {
                Some((imported, rest)) => revealed.extend([&imported.value, rest]),
                None => revealed.extend([REFERENCE_START, part]),
            }
        }
        revealed
    }

    pub fn reveal_json(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.reveal(text),
            Value::Array(items) => {
                for item in items {
                    self.reveal_json(item);
                }
            }
            Value::Object(fields) => {
                for field in fields.values_mut() {
                    self.reveal_json(field);
                }
            }
            _ => {}
        }
    }

    /// Masks all values in a message, and the fields of those that the translation may have split.
    pub fn mask(&self, message: &str) -> String {
        let all = self.by_key.iter().map(|(key, known)| (key.as_str(), known.value.as_str()));
        let exposed = all.clone().filter(|(key, _)| self.exposed.contains(*key));
        let fields =
            exposed.flat_map(|(key, value)| value.split(':').map(move |field| (key, field)));
        self.masker.get_or_init(|| masker_of(all.chain(fields))).mask(message).into_owned()
    }

    /// Masks only the values of `template` in a text that was made from it.
    pub fn mask_derived(&self, template: &str, derived: &str) -> String {
        masker_of(self.references(template)).mask(derived).into_owned()
    }

    /// Notes that the values in a text may reach the scenario.
    pub fn expose(&mut self, text: &str) {
        let keys = Vec::from_iter(self.references(text).map(|(key, _)| key.to_owned()));
        if keys.iter().any(|key| !self.exposed.contains(key)) {
            self.masker.take();
        }
        self.exposed.extend(keys);
    }

    /// Puts the references of `template` back into a text that was made from their values.
    pub fn hide(&mut self, template: &str, derived: &str) -> String {
        let mut hidden = derived.to_owned();
        let keys = BTreeSet::from_iter(self.references(template).map(|(key, _)| key.to_owned()));
        for key in keys {
            let attempt = match hidden.len() {
                ..=HIDDEN_BYTES_MAX => {
                    hidden.replace(&self.by_key[&key].value, &reference_to(&key))
                }
                _ => hidden.clone(),
            };
            let uses = |text: &str| text.matches(&reference_to(&key)).count();
            if uses(&attempt) >= uses(template) && self.reveal(&attempt) == derived {
                hidden = attempt;
            } else {
                self.exposed.insert(key);
            }
        }
        hidden
    }

    /// The names of the exposed values that a text has. The translation changes the case and the
    /// punctuation of some values, so this looks for their words.
    pub fn names_stored_in(&self, text: &str) -> BTreeSet<String> {
        let text = text.to_lowercase();
        let is_stored = |key: &&String| {
            let value = self.by_key[*key].value.to_lowercase();
            let mut words = value.split(|letter: char| !letter.is_alphanumeric()).take(WORDS_MAX);
            words.all(|word| text.contains(word))
        };
        let exposed = self.with_ingredients(self.exposed.iter().map(String::as_str));
        exposed.iter().filter(is_stored).map(|key| name_of(key).to_owned()).collect()
    }
}

fn masker_of<'a>(values: impl Iterator<Item = (&'a str, &'a str)>) -> Masker {
    Masker::new(&Vec::from_iter(values.map(|(key, value)| Secret::of_variable(key, value))))
}
