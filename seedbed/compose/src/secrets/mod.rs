//! Gives a run the values of its `imports`, and keeps them out of its output.
//!
//! Argon2id (RFC 9106) derives two numbers from each value. The scenario stores one, to recognise
//! the value. The other is a key for the run's digests, which cover all that a program writes.
//! Without it, they would be a cheap test for a guess.

mod output;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{env, io};

use argon2::Argon2;
use seedbed_scenarios::format::imports::{Import, ImportOrigin, name_of};
use seedbed_scenarios::format::{Scenario, read_regular};
use seedbed_scenarios::load::ImportedValues;
use seedbed_scenarios::run::{RunDigest, RunOutput};
use seedbed_server::{Masker, Secret};
use serde_json::Value;
use sha2::{Digest, Sha256};

use self::output::mask_output;
use crate::read::{Environment, IMPORTS_MAX, ImportTable, ImportedValue, find_in_env_files};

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

/// The table knows a secret's file only by its hash, but programs see the content.
fn secret_of(key: &str, import: &Import, value: &str) -> Result<Secret, String> {
    let ImportOrigin::SecretFile(file) = &import.from else {
        return Ok(Secret::of_variable(key, value));
    };
    let content = read_regular(file)
        .map_err(|error| format!("cannot read `{key}` from {}: {error}", file.display()))?;
    Ok(Secret { key: key.to_owned(), value: content, is_file: true })
}

/// The runs of a sweep share one masker.
fn masker_for(secrets: Vec<Secret>) -> Masker {
    static LATEST: Mutex<Option<(Vec<Secret>, Masker)>> = Mutex::new(None);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    latest.take_if(|(known, _)| *known != secrets);
    let (_, masker) = latest.get_or_insert_with(|| {
        let masker = Masker::new(&secrets);
        (secrets, masker)
    });
    masker.clone()
}

/// Reads the imports of a scenario. Pass this function to `Registry::with_imports`.
///
/// # Errors
/// Names each value that is missing or has changed.
pub fn read_imports(scenario: &Scenario) -> Result<Box<dyn ImportedValues>, String> {
    if scenario.imports.len() > IMPORTS_MAX {
        return Err(format!("a scenario may have at most {IMPORTS_MAX} `imports`"));
    }
    let mut imports = RunImports::default();
    let mut secrets = Vec::new();
    let mut problems = String::new();
    for (key, import) in &scenario.imports {
        let found = find(name_of(key), import)
            .and_then(|known| Ok((secret_of(key, import, &known.value)?, known)));
        match found {
            Ok((secret, KnownValue { value, digest_key })) => {
                secrets.push(secret);
                imports.keyed_hash.update(digest_key);
                let imported = ImportedValue { value, origin: import.from.clone() };
                imports.table.by_key.insert(key.clone(), imported);
            }
            Err(problem) => problems += &format!("\n    {problem}"),
        }
    }
    if problems.is_empty() {
        imports.masker = masker_for(secrets);
        return Ok(Box::new(imports));
    }
    Err(format!(
        "{} needs values that its file does not store:{problems}\n  help: provide the same \
         values, or run `test` again",
        scenario.name
    ))
}

#[derive(Default)]
struct RunImports {
    table: ImportTable,
    keyed_hash: Sha256,
    masker: Masker,
}

impl RunImports {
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
            self.masker.mask(path) == path
                && !in_paths.iter().any(|value| path.contains(value))
                && !origins.iter().any(|origin| real.starts_with(origin))
        };
        output.record.program_files.retain(|name, _| is_public(name));
        output.footprint.program_files.retain(|name| is_public(name));
        output.footprint.files.retain(|name, _| is_public(name));
        output.footprint.settings.retain(|name, value| is_public(name) && is_public(value));
    }
}

impl ImportedValues for RunImports {
    fn reveal(&self, value: &mut Value) {
        self.table.reveal_json(value);
    }

    fn conceal(&self, run: &dyn Fn() -> RunOutput) -> RunOutput {
        let mut output = self.masker.during(run);
        if output.record.digest != RunDigest::ABORTED {
            output.record.digest.0 = self.seal(output.record.digest.0);
        }
        for digest in output.recording.iter_mut().flat_map(|recording| &mut recording.digests) {
            *digest = self.seal(*digest);
        }
        self.conceal_files(&mut output);
        if self.masker.has_secrets() {
            mask_output(&self.masker, &mut output);
        }
        output
    }
}
