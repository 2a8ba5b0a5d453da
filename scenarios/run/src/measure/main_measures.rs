//! The measures that every sweep prints and plots first.

use seedbed_interface::AnyProtocol;
use serde::{Deserialize, Serialize};

use super::convergence::{
    CONVERGENCE_AFTER_HEAL, CONVERGENCE_FROM_START, IDLE_MESSAGE_RATE, MESSAGES_PER_OPERATION,
    MESSAGES_UNTIL_IDLE, TIME_UNTIL_IDLE,
};
use super::standard::measure_names;

/// The main measures of every protocol. They follow its own, the most telling first.
const COSTS: [&str; 4] =
    [MESSAGES_PER_OPERATION, MESSAGES_UNTIL_IDLE, TIME_UNTIL_IDLE, IDLE_MESSAGE_RATE];

/// A main measure, as the results of a sweep store it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MainMeasure {
    /// Its name in the record of a run.
    pub name: String,
    /// A one-line description.
    pub about: String,
}

impl MainMeasure {
    /// Whether this is one of the costs that all protocols have.
    #[must_use]
    pub fn is_cost(&self) -> bool {
        COSTS.contains(&self.name.as_str())
    }

    /// Whether this measure counts from the heal, and so says little unless that ends a fault.
    #[must_use]
    pub fn follows_heal(&self) -> bool {
        self.name == CONVERGENCE_AFTER_HEAL
    }

    /// The measures that a protocol names, then its convergence time, and then the costs.
    /// Panics if the protocol names a measure that does not exist.
    pub fn all_of(protocol: &dyn AnyProtocol) -> Vec<MainMeasure> {
        let words = protocol.vocabulary();
        let of_history = protocol.service().history_measures();
        let known = [&words.measures[..], &of_history[..], measure_names()].concat();
        let describe = |name: &&str| {
            let Some((_, about)) = known.iter().find(|(other, _)| other == name) else {
                panic!(
                    "`MAIN_MEASURES` of `{}` names the unknown measure `{name}`",
                    protocol.name()
                );
            };
            MainMeasure { name: (*name).to_owned(), about: (*about).to_owned() }
        };
        let mut all: Vec<MainMeasure> = words.main_measures.iter().map(describe).collect();
        for (name, since, milestones) in [
            (CONVERGENCE_AFTER_HEAL, "heal", &words.convergence_after_heal),
            (CONVERGENCE_FROM_START, "start", &words.convergence),
        ] {
            if !milestones.is_empty() {
                let about = format!("the time from the {since} until {}", milestones.join(" and "));
                all.push(MainMeasure { name: name.to_owned(), about });
            }
        }
        all.extend(COSTS.iter().map(describe));
        all
    }
}
