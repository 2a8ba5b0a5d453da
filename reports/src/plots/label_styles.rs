//! Gives each group label the same style in all plots of a report.

use seedbed_scenarios::VecMap;

use crate::figure::Style;

/// Maps labels to styles. Labels that name the same parameters form a *category*. A plot shows only
/// one category, so each category can reuse the first styles, which are the most distinct.
#[derive(Clone, Debug, Default)]
pub(super) struct LabelStyles {
    slots: VecMap<String, usize>,
    /// The number of labels in each category.
    counts: VecMap<String, usize>,
}

impl LabelStyles {
    /// Gives a new label the next style of its category.
    pub(super) fn register(&mut self, label: &str, sort: String) {
        if !self.slots.contains_key(label) {
            let next = self.counts.entry(sort).or_default();
            self.slots.insert(label.to_owned(), *next);
            *next += 1;
        }
    }

    pub(super) fn style(&self, label: &str) -> Style {
        Style::of_slot(self.slots.get(label).copied().unwrap_or(0))
    }
}
