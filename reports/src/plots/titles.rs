//! Labels, titles and file names of quantities.

use seedbed_scenarios::format::measure_name;

use crate::results::Quantity;

use super::context::PlotContext;
use super::measures::Observations;
use super::unit::Unit;

/// The axis label of a quantity, without its unit.
pub(super) fn label(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("time from start to {name}"),
        Quantity::AfterHeal(name) => format!("time from heal to {name}"),
        Quantity::Measure(key) => measure_name(key).replace('_', " "),
    }
}

pub(super) fn title(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("Time until {name} is first reached"),
        Quantity::AfterHeal(name) => format!("Time from heal until {name} holds"),
        Quantity::Measure(_) => capitalized(&label(quantity)),
    }
}

pub(super) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Joins the sentences that are not empty.
pub(super) fn sentences(all: impl IntoIterator<Item = String>) -> String {
    all.into_iter().filter(|sentence| !sentence.is_empty()).collect::<Vec<String>>().join(" ")
}

/// The sentence in place of a plot without any point.
pub(super) fn if_empty(context: &PlotContext<'_>, quantity: &Quantity) -> String {
    let mut all = context.members.iter().map(|member| Observations::of(member.group, quantity));
    if all.clone().any(|observed| observed.has_happened()) {
        "This did not finish in most cases.".to_owned()
    } else if let Some(reason) = all.find_map(|observed| observed.reason) {
        format!("No run has a value, because {reason}.")
    } else {
        "No run has a value: there was nothing to measure.".to_owned()
    }
}

pub(super) fn file_name(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("time-to-{name}"),
        Quantity::AfterHeal(name) => format!("time-to-{name}-after-heal"),
        Quantity::Measure(name) => measure_name(name).to_owned(),
    }
}

/// The display unit of a quantity whose largest value is `highest`.
pub(super) fn unit(quantity: &Quantity, highest: f64) -> Unit {
    match quantity {
        Quantity::Milestone(_) | Quantity::AfterHeal(_) => Unit::of_time(highest),
        Quantity::Measure(name) if name.ends_with("_ns") => Unit::of_time(highest),
        Quantity::Measure(_) => Unit::PLAIN,
    }
}
