//! Sweeps in `cargo test`.

use std::fmt::Display;

use seedbed_common::Protocol;
use seedbed_scenarios::harness::testing::{LibraryBuild, ScenarioSource, TestSweep};

use crate::Registry;

pub(crate) const THIS_BUILD: LibraryBuild = LibraryBuild {
    commit: seedbed_version::COMMIT,
    #[cfg(feature = "pages")]
    draw_page: Some(|trace| seedbed_reports::failure::page(&[trace.into()])),
    #[cfg(not(feature = "pages"))]
    draw_page: None,
};

/// Prepares a sweep of the protocol `P` in a test. The scenario is a path from the root of the
/// package, a built-in name, or a JSON value. A value may omit `format_version`, `name` and
/// `protocol`. Built-in names need the feature `library`, and a built-in scenario in `suites/` runs
/// with `P` in place of its own protocol.
///
/// ```
/// use seedbed::prelude::*;
/// use seedbed_raft::Raft;
///
/// sweep::<Raft>("raft/calm").seeds(2).assert_passes();
///
/// let end = json!({ "heal_at": "1s", "settle": "5s" });
/// for nodes in [1, 3] {
///     sweep::<Raft>(json!({ "nodes": nodes, "end": end })).seeds(5).assert_passes();
/// }
/// ```
///
/// The seeds run on all cores. With `SEEDBED_SEEDS=5000` or `SEEDBED_SEEDS=17..18` in the
/// environment, those seeds run instead. `SEEDBED_CAMPAIGN=NAME` takes fresh seeds from a name,
/// and keeps each new kind of failure in `seedbed-regressions`. Every sweep tries those first.
pub fn sweep<P: Protocol>(scenario: impl Into<ScenarioSource>) -> Sweep {
    Sweep(TestSweep {
        registry: Registry::new().with::<P>().inner,
        library: THIS_BUILD,
        protocol: P::INFO.name,
        scenario: scenario.into(),
        settings: Vec::new(),
        known: Vec::new(),
        seeds: None,
        require_reached: false,
    })
}

/// Prepares a sweep in which each seed generates the options, hosts, clients and faults of `P`,
/// like `sweep --protocol`. It runs 2,000 seeds by default.
///
/// ```
/// # use {seedbed::sweep_protocol, seedbed_raft::Raft};
/// sweep_protocol::<Raft>().seeds(20).assert_passes();
/// ```
pub fn sweep_protocol<P: Protocol>() -> Sweep {
    sweep::<P>(ScenarioSource::Generated)
}

/// A sweep in a test; see [`sweep`].
#[derive(Debug)]
#[must_use = "call `assert_passes` or `assert_violates` to run the sweep"]
pub struct Sweep(TestSweep);

impl Sweep {
    /// Runs the seeds `0..count`, unless the variable `SEEDBED_SEEDS` names others. The default is
    /// the scenario's `seeds`, or 2,000 for [`sweep_protocol`].
    pub fn seeds(mut self, count: u64) -> Sweep {
        self.0.seeds = Some(count);
        self
    }

    /// Sets a field of the scenario, like `--set`: `.set("network.loss", "5%")`.
    pub fn set(mut self, path: &str, value: impl Display) -> Sweep {
        self.0.settings.push(format!("{path}={value}"));
        self
    }

    /// Lists a known failure by its signature, or by its property. The sweep then fails only on
    /// other failures.
    pub fn known(mut self, failure: &str, reason: &str) -> Sweep {
        self.0.known.push(serde_json::json!({ "failure": failure, "reason": reason }));
        self
    }

    /// Makes [`Sweep::assert_passes`] fail if no seed reaches some message kind, operation or
    /// milestone, like `--require-reached`. An [`Exemption`](crate::properties::Exemption) excuses
    /// one that no seed can reach.
    pub fn require_reached(mut self) -> Sweep {
        self.0.require_reached = true;
        self
    }

    /// Runs the sweep.
    ///
    /// # Panics
    /// If the command `sweep` would fail: the scenario is invalid, a property is violated, or a
    /// verdict is unknown. A violation leaves a failure file and its trace or page in
    /// `failures/TEST/`, and the message tells its explanation and the command to replay it. The
    /// page needs the feature `pages`.
    #[track_caller]
    pub fn assert_passes(self) {
        if let Err(message) = self.0.expect_pass() {
            panic!("{message}");
        }
    }

    /// Runs seeds until one violates `property`. Use it to test that a check finds a planted bug.
    ///
    /// ```
    /// # use {seedbed::sweep, seedbed_raft::Raft};
    /// sweep::<Raft>("raft/calm")
    ///     .set("params.bug", "vote-not-persisted")
    ///     .assert_violates("persist-before-send");
    /// ```
    ///
    /// # Panics
    /// If the scenario is invalid, or no seed violates the property.
    #[track_caller]
    pub fn assert_violates(self, property: &str) {
        if let Err(message) = self.0.expect_violation(property) {
            panic!("{message}");
        }
    }
}
