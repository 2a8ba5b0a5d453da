//! The challenges of the course. Each is a file in `challenges/`, whose name gives the order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use include_dir::{Dir, include_dir};
use seedbed_interface::{FaultClass, decode};
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::format::{FaultSpec, Nanos, Selector, Step, TimedAction};
use seedbed_scenarios::run::{RunOutput, ShapeChange};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{PlayedRun, Session, read_folder};

static FILES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/challenges");

static CHALLENGES: LazyLock<Vec<Challenge>> = LazyLock::new(|| read_folder(&FILES));

/// A scenario with a goal that only clicks can reach. The page gets the serialized fields.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Challenge {
    /// The name in the address: `#challenge=two-leaders`.
    pub name: String,
    /// The unit of the course, as its overview names it.
    pub unit: String,
    /// The heading.
    pub title: String,
    /// The situation, the goal and the rules.
    task: String,
    hint: String,
    /// The page shows it once the challenge is solved.
    #[serde(skip_serializing)]
    lesson: String,
    #[serde(skip_serializing)]
    scenario: Value,
    #[serde(skip_serializing)]
    seed: u64,
    #[serde(skip_serializing)]
    goal: Goal,
    /// The keys of the allowed actions. Repairs, such as a restart, are always allowed.
    #[serde(skip_serializing)]
    allowed: Vec<String>,
    /// Repairs do not count.
    #[serde(skip_serializing)]
    clicks_max: Option<usize>,
    /// Clicks that reach the goal. Tests run them.
    #[serde(skip_serializing)]
    pub solution: Vec<TimedAction>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Goal {
    /// The run violates this property first.
    Violation(String),
    /// The run reaches this milestone.
    Milestone(String),
    /// At this time, at least this many hosts have a tile with the text in the shape.
    Picture { at: Nanos, shape: String, text: String, hosts: usize },
}

/// The result of a run for its challenge.
#[derive(Debug, Serialize)]
pub struct ChallengeResult {
    #[serde(flatten)]
    challenge: &'static Challenge,
    /// Whether the run solves it.
    pub state: ChallengeState,
    /// The lesson, or the reason why the run does not count.
    pub message: String,
    /// The time at which the run reaches the goal, with or without the rules.
    goal_ns: Option<u64>,
}

/// See [`ChallengeResult`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ChallengeState {
    /// The run does not reach the goal.
    Open,
    /// The run reaches the goal within the rules.
    Solved,
    /// The run breaks a rule.
    Void,
}

impl Challenge {
    /// All challenges, in the order of the course.
    #[must_use]
    pub fn all() -> &'static [Challenge] {
        &CHALLENGES
    }

    pub(crate) fn named(name: &str) -> Result<&'static Challenge, String> {
        Challenge::all().iter().find(|challenge| challenge.name == name).ok_or_else(|| {
            let names = Challenge::all().iter().map(|challenge| challenge.name.as_str());
            format!("unknown challenge `{name}`; {}", suggest(name, names).unwrap_or_default())
        })
    }

    pub(crate) fn protocol(&self) -> &str {
        self.scenario["protocol"].as_str().unwrap_or_default()
    }

    pub(crate) fn start(&self) -> Session {
        let challenge = Some(self.name.clone());
        Session { scenario: self.scenario.clone(), seed: self.seed, challenge }
    }

    pub(crate) fn judge(&'static self, played: &PlayedRun) -> ChallengeResult {
        let output = &played.explained.output;
        let reached_at = self.goal.reached_at(output);
        let (state, message) = if let Some(rule) = self.broken_rule(played) {
            (ChallengeState::Void, rule)
        } else if let Some(time) = reached_at {
            let message = format!("The run reaches the goal at {}.", time.approximate());
            (ChallengeState::Solved, format!("{message} {}", self.lesson))
        } else if let (Some(_), Some(property)) = (&output.violation, &output.record.property) {
            let message = format!("The run violates `{property}`, but that is not the goal.");
            (ChallengeState::Open, message)
        } else {
            (ChallengeState::Open, String::new())
        };
        ChallengeResult { challenge: self, state, message, goal_ns: reached_at.map(|time| time.0) }
    }

    fn broken_rule(&self, played: &PlayedRun) -> Option<String> {
        if !self.is_start_of(&played.session) {
            return Some("The options, the bug or the seed have changed. Undo that.".to_owned());
        }
        let actions = played.unit.scenario.actions.iter().map(|timed| &timed.action);
        if actions.clone().any(exceeds_a_click) {
            return Some("A crash must name one host, and no disk may be erased.".to_owned());
        }
        let is_free = |action: &Step| action.is_repair() || matches!(action, Step::Wait(_));
        let keys: Vec<_> = actions.filter(|action| !is_free(action)).map(Step::key).collect();
        if let Some(key) = keys.iter().find(|key| self.allowed.iter().all(|own| own != *key)) {
            let allowed = self.allowed.join("`, `");
            return Some(format!("Undo the click `{key}`. This challenge allows `{allowed}`."));
        }
        let most = self.clicks_max.filter(|most| keys.len() > *most)?;
        Some(format!("You have used {} clicks, but the limit is {most}. Undo some.", keys.len()))
    }

    /// Clicks only add actions, and postpone the final heal.
    fn is_start_of(&self, session: &Session) -> bool {
        let split = |scenario: &Value| {
            let mut rest = scenario.clone();
            rest.as_object_mut()?.remove("actions");
            let heal_at: Nanos = decode(&rest.pointer_mut("/end/heal_at")?.take()).ok()?;
            Some((rest, heal_at))
        };
        let (Some((start, first_heal)), Some((played, heal))) =
            (split(&self.scenario), split(&session.scenario))
        else {
            return false;
        };
        session.seed == self.seed && played == start && heal >= first_heal
    }
}

/// The page offers no such action, but a link may contain one.
fn exceeds_a_click(action: &Step) -> bool {
    let Step::Fault(fault) = action else { return false };
    let is_one_host = |selectors: &[Selector]| matches!(selectors, [Selector::Host(_)]);
    action.fault_class() == Some(FaultClass::Amnesia)
        || matches!(&**fault, FaultSpec::Crash(crash) if !is_one_host(&crash.select.0))
}

impl Goal {
    fn reached_at(&self, output: &RunOutput) -> Option<Nanos> {
        match self {
            Goal::Violation(property) => {
                let point = output.violation.as_ref()?;
                output.record.violates(property).then_some(Nanos(point.time_ns))
            }
            Goal::Milestone(name) => output.record.milestones.get(name).copied().map(Nanos),
            Goal::Picture { at, shape, text, hosts } => {
                let recording = output.recording.as_ref()?;
                let last = recording.lines.iter().rfind(|line| line.time_ns <= at.0)?.event;
                let past = recording.pictures.partition_point(|change| change.event <= last);
                let count = count_hosts_with(&recording.pictures[..past], shape, text);
                (output.record.virtual_time_ns >= at.0 && count >= *hosts).then_some(*at)
            }
        }
    }
}

/// The number of hosts whose shape has a tile with this text after the changes.
fn count_hosts_with(changes: &[ShapeChange], shape: &str, text: &str) -> usize {
    let mut matching = BTreeMap::<_, BTreeSet<&String>>::new();
    for change in changes.iter().filter(|change| change.shape.name == shape) {
        let keys = matching.entry(change.host).or_default();
        keys.retain(|key| !change.is_gone && !change.removed.contains(key));
        for (key, tile) in &change.shape.tiles {
            if tile.text == text {
                keys.insert(key);
            } else {
                keys.remove(key);
            }
        }
    }
    matching.values().filter(|keys| !keys.is_empty()).count()
}
