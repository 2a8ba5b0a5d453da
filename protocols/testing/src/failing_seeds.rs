//! Remembers which seed shows each planted bug, so that a short test need not search for it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;
use std::{env, fs};

use seedbed_extent::is_full;

type SeedByName = BTreeMap<String, u64>;

/// A file of seeds that `cargo xtask bless` writes. It leaves out seed 0, which is tried anyway.
#[derive(Debug)]
pub(crate) struct FailingSeeds {
    path: PathBuf,
    recorded: SeedByName,
    found: Mutex<SeedByName>,
}

fn is_blessing() -> bool {
    env::var_os("SNAPSHOTS").is_some_and(|action| action == "overwrite")
}

impl FailingSeeds {
    pub(crate) fn read(path: &str) -> FailingSeeds {
        let text = fs::read_to_string(path).expect("a file of seeds");
        let recorded = serde_json::from_str(&text).expect("a JSON object of seeds");
        FailingSeeds { path: path.into(), recorded, found: Mutex::default() }
    }

    /// Finds a seed below `limit` that `fails`, and tries the recorded one first.
    ///
    /// After an edit of a protocol, that seed may no longer fail. The search then starts from 0, so
    /// an outdated file only costs time.
    pub(crate) fn find(
        &self,
        name: &str,
        limit: u64,
        mut fails: impl FnMut(u64) -> bool,
    ) -> Option<u64> {
        let searches_anyway = is_full() || is_blessing();
        let recorded = self.recorded.get(name).filter(|seed| **seed < limit && !searches_anyway);
        let seed = recorded.copied().into_iter().chain(0..limit).find(|seed| fails(*seed))?;
        self.found.lock().expect("no holder panics").insert(name.to_owned(), seed);
        Some(seed)
    }

    /// With `SNAPSHOTS=overwrite`, records the seeds that were found. If only some tests have run,
    /// the other seeds stay.
    pub(crate) fn save(&self, all_tests_ran: bool) {
        if !is_blessing() {
            return;
        }
        let mut seeds = if all_tests_ran { SeedByName::new() } else { self.recorded.clone() };
        seeds.append(&mut self.found.lock().expect("no holder panics"));
        seeds.retain(|_, seed| *seed != 0);
        let text = serde_json::to_string_pretty(&seeds).expect("JSON") + "\n";
        fs::write(&self.path, text).expect("a writable file");
    }
}
