//! The measures that every sweep prints and plots first.

use seedbed_interface::AnyProtocol;
use serde::{Deserialize, Serialize};

use super::standard::{MESSAGES, MESSAGES_PER_OPERATION, STANDARD_MEASURES, TIME_TO_CONVERGE};

/// The main measures of every protocol. They follow its own, the most telling first.
const COSTS: [&str; 2] = [MESSAGES_PER_OPERATION, MESSAGES];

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

    /// The measures that a protocol names, then its convergence time, and then the costs.
    /// Panics if the protocol names a measure that does not exist.
    pub fn all_of(protocol: &dyn AnyProtocol) -> Vec<MainMeasure> {
        let words = protocol.vocabulary();
        let mut known = [words.measures, protocol.service().history_measures()].concat();
        known.extend(STANDARD_MEASURES.iter().map(|measure| (measure.key, measure.about)));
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
        if !words.convergence_after_heal.is_empty() {
            let milestones = words.convergence_after_heal.join(" and ");
            let about = format!("the time from the end of the last fault until {milestones}");
            all.push(MainMeasure { name: TIME_TO_CONVERGE.to_owned(), about });
        }
        all.extend(COSTS.iter().map(describe));
        all
    }
}
