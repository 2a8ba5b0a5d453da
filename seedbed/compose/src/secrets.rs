//! Gives a run the values of its `imports`, and keeps them out of its output.
//!
//! Argon2id (RFC 9106) derives two numbers from each value. The scenario stores one, to recognise
//! the value. The other is a key for the run's digests, which cover all that a program writes.
//! Without it, they would be a cheap test for a guess.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{env, io};

use argon2::Argon2;
use seedbed_scenarios::format::imports::{Import, ImportOrigin, name_of, reference_to};
use seedbed_scenarios::format::{Scenario, read_regular};
use seedbed_scenarios::load::ImportedValues;
use seedbed_scenarios::run::{RunDigest, RunOutput};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::read::{Environment, IMPORTS_MAX, ImportTable, ImportedValue, find_in_env_files};

/// The properties whose messages quote the options of a service.
const QUOTING_PROPERTIES: [&str; 5] =
    ["cannot-start", "first-boot-failed", "invalid-description", "setup-failed", "untested"];

/// The values that this process has hashed, by their check. Each run asks for them.
static KNOWN: Mutex<BTreeMap<String, KnownValue>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct KnownValue {
    value: String,
    digest_key: [u8; 16],
}

/// The variables of the shell.
pub(crate) fn shell_variables() -> Environment {
    let pairs = env::vars_os();
    pairs
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .collect()
}

/// The value that stands for the content of a secret's file. It stays in memory.
pub(crate) fn value_of_file(path: &Path) -> io::Result<String> {
    Ok(hex::encode(Sha256::digest(read_regular(path)?)))
}

/// The entry of the scenario. Its salt is fixed, so that a test has the same scenario each time.
pub(crate) fn describe_import(project: &str, key: &str, imported: &ImportedValue) -> Import {
    let salt = hex::encode(&Sha256::digest(format!("{project} {key}"))[..8]);
    Import { from: imported.origin.clone(), check: remember(&salt, &imported.value) }
}

/// Returns the check of a value, as `SALT-HASH`.
fn remember(salt: &str, value: &str) -> String {
    let mut halves = [[0; 16]; 2];
    Argon2::default()
        .hash_password_into(value.as_bytes(), &Sha256::digest(salt), halves.as_flattened_mut())
        .expect("the lengths are valid");
    let [hash, digest_key] = halves;
    let check = format!("{salt}-{:032x}", u128::from_be_bytes(hash));
    let known = KnownValue { value: value.to_owned(), digest_key };
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner).insert(check.clone(), known);
    check
}

pub(crate) fn describe_origin(origin: &ImportOrigin) -> String {
    match origin {
        ImportOrigin::Shell => "the shell".to_owned(),
        ImportOrigin::EnvFiles(files) => {
            Vec::from_iter(files.iter().map(|file| file.display().to_string())).join(" or ")
        }
        ImportOrigin::SecretFile(file) => format!("the file {}", file.display()),
    }
}

fn find(name: &str, import: &Import) -> Result<KnownValue, String> {
    let known = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner).get(&import.check).cloned();
    if let Some(known) = known() {
        return Ok(known);
    }
    let mut candidates = Vec::from_iter(env::var(name));
    match &import.from {
        ImportOrigin::Shell => {}
        ImportOrigin::EnvFiles(files) => {
            candidates.extend(find_in_env_files(name, files, shell_variables()))
        }
        ImportOrigin::SecretFile(file) => candidates = Vec::from_iter(value_of_file(file)),
    }
    candidates.dedup();
    let (salt, _) = import.check.split_once('-').unwrap_or_default();
    for value in &candidates {
        remember(salt, value);
    }
    known().ok_or_else(|| {
        let problem = if candidates.is_empty() { "is missing" } else { "has another value now" };
        format!("`{name}` {problem}; the test took it from {}", describe_origin(&import.from))
    })
}

/// Reads the imports of a scenario. Pass this function to `Registry::with_imports`.
///
/// # Errors
/// Names each value that is missing or has changed.
pub fn read_imports(scenario: &Scenario) -> Result<Box<dyn ImportedValues>, String> {
    if scenario.imports.len() > IMPORTS_MAX {
        return Err(format!("a scenario may have at most {IMPORTS_MAX} `imports`"));
    }
    let mut secrets = Secrets::default();
    let mut problems = String::new();
    for (key, import) in &scenario.imports {
        match find(name_of(key), import) {
            Ok(KnownValue { value, digest_key }) => {
                secrets.keyed_hash.update(digest_key);
                let imported = ImportedValue { value, origin: import.from.clone() };
                secrets.table.by_key.insert(key.clone(), imported);
            }
            Err(problem) => problems += &format!("\n    {problem}"),
        }
    }
    if problems.is_empty() {
        return Ok(Box::new(secrets));
    }
    Err(format!(
        "{} needs values that its file does not store:{problems}\n  help: provide the same \
         values, or run `test` again",
        scenario.name
    ))
}

#[derive(Default)]
struct Secrets {
    table: ImportTable,
    keyed_hash: Sha256,
}

impl Secrets {
    fn seal(&self, digest: u64) -> u64 {
        let hash = self.keyed_hash.clone().chain_update(digest.to_le_bytes()).finalize();
        u64::from_le_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    /// Removes the files that have a value in their content or in their path.
    fn conceal_files(&self, output: &mut RunOutput) {
        let programs = output.programs.join(" ");
        let in_paths =
            self.table.references(&programs).map(|(_, value)| value.trim_matches(['.', '/']));
        let in_paths = Vec::from_iter(in_paths.filter(|value| !value.is_empty()));
        let origins = self.table.by_key.values().flat_map(|imported| match &imported.origin {
            ImportOrigin::Shell => &[],
            ImportOrigin::EnvFiles(files) => &files[..],
            ImportOrigin::SecretFile(file) => std::slice::from_ref(file),
        });
        let origins = Vec::from_iter(origins.flat_map(|file| file.canonicalize()));
        let is_public = |path: &str| {
            let real = Path::new(path).canonicalize().unwrap_or_default();
            !in_paths.iter().any(|value| path.contains(value))
                && !origins.iter().any(|origin| real.starts_with(origin))
        };
        output.record.program_files.retain(|name, _| is_public(name));
        output.footprint.program_files.retain(|name| is_public(name));
        output.footprint.files.retain(|name, _| is_public(name));
        output.footprint.settings.retain(|name, value| is_public(name) && is_public(value));
    }
}

/// Replaces the values in a text with their references.
fn mask<'a>(text: &mut String, imports: impl Iterator<Item = (&'a str, &'a str)>) {
    // A shorter value occurs in any text by chance.
    let mut longest_first = Vec::from_iter(imports.filter(|(_, value)| value.len() > 3));
    longest_first.sort_by_key(|(_, value)| Reverse(value.len()));
    for (key, value) in longest_first {
        *text = text.replace(value, &reference_to(key));
    }
}

impl ImportedValues for Secrets {
    fn reveal(&self, value: &mut Value) {
        self.table.reveal_json(value);
    }

    fn conceal(&self, output: &mut RunOutput) {
        if output.record.digest != RunDigest::ABORTED {
            output.record.digest.0 = self.seal(output.record.digest.0);
        }
        for digest in output.recording.iter_mut().flat_map(|recording| &mut recording.digests) {
            *digest = self.seal(*digest);
        }
        self.conceal_files(output);

        let all =
            || self.table.by_key.iter().map(|(key, known)| (key.as_str(), known.value.as_str()));
        for condition in &mut output.conditions {
            mask(condition, all());
        }
        let property = output.record.property.as_deref().unwrap_or_default();
        match &mut output.record.message {
            Some(message) if QUOTING_PROPERTIES.contains(&property) => mask(message, all()),
            // Any message may name a program or a path.
            Some(message) => mask(message, self.table.references(&output.programs.join(" "))),
            None => {}
        }
    }
}
