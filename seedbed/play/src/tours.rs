//! The narrated tours. Each is a file in `tours/`, whose name gives the order.

use std::sync::LazyLock;

use include_dir::{Dir, include_dir};
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::format::names::suggest;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use crate::{Session, read_folder};

static FILES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/tours");
static TOURS: LazyLock<Vec<Tour>> = LazyLock::new(|| read_folder(&FILES));

/// One run with a text for some of its moments. The page gets the serialized fields.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tour {
    /// The name in the address: `#tour=raft`.
    pub name: String,
    title: String,
    /// One sentence for the list of tours.
    about: String,
    #[serde(skip_serializing)]
    scenario: Value,
    #[serde(skip_serializing)]
    seed: u64,
    /// Invariant: not empty, and ordered by time.
    pub stops: Vec<TourStop>,
}

/// A moment of a [`Tour`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TourStop {
    /// The virtual time. The page gets it in nanoseconds.
    #[serde(serialize_with = "as_number")]
    pub at: Nanos,
    text: String,
    /// Milestones, or parts of the events' sentences, since the previous stop. A test looks for
    /// each, and so notices if a change to the protocol changes the story.
    #[serde(skip_serializing)]
    pub evidence: Vec<String>,
}

fn as_number<S: Serializer>(time: &Nanos, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(time.0)
}

impl Tour {
    /// All tours, in order.
    #[must_use]
    pub fn all() -> &'static [Tour] {
        &TOURS
    }

    pub(crate) fn named(name: &str) -> Result<&'static Tour, String> {
        Tour::all().iter().find(|tour| tour.name == name).ok_or_else(|| {
            let help = suggest(name, Tour::all().iter().map(|tour| tour.name.as_str()));
            format!("unknown tour `{name}`; {}", help.unwrap_or_default())
        })
    }

    /// The tour that tells this very run. After a click, its texts may no longer be true.
    pub(crate) fn of(session: &Session) -> Option<&'static Tour> {
        Tour::all().iter().find(|tour| tour.start() == *session)
    }

    pub(crate) fn protocol(&self) -> &str {
        self.scenario["protocol"].as_str().unwrap_or_default()
    }

    pub(crate) fn start(&self) -> Session {
        Session::new(self.scenario.clone(), self.seed)
    }
}
