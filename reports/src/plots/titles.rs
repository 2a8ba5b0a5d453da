//! Labels, titles and file names of quantities.

use crate::results::Quantity;

use super::context::PlotContext;
use super::unit::Unit;

/// The axis label of a quantity, without its unit.
pub(super) fn label(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("time from start to {name}"),
        Quantity::AfterHeal(name) => format!("time from heal to {name}"),
        Quantity::Measure(name) => match name.as_str() {
            "messages_per_operation" => "messages per operation".to_owned(),
            "probes_in_vain" => "failed probes".to_owned(),
            "bytes_sent" => "bytes sent in a run".to_owned(),
            "messages_sent" => "messages sent in a run".to_owned(),
            "operations_ok" => "successful operations in a run".to_owned(),
            "latency_p50_ns" => "median operation latency of a run".to_owned(),
            "latency_p99_ns" => "99th percentile of operation latency of a run".to_owned(),
            other => other.strip_suffix("_ns").unwrap_or(other).replace('_', " "),
        },
    }
}

pub(super) fn title(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("Time until {name} is first reached"),
        Quantity::AfterHeal(name) => format!("Time from heal until {name} holds"),
        Quantity::Measure(_) => {
            let label = label(quantity);
            let mut letters = label.chars();
            let first = letters.next().map(|letter| letter.to_uppercase().to_string());
            format!("{}{}", first.unwrap_or_default(), letters.as_str())
        }
    }
}

pub(super) fn file_name(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Milestone(name) => format!("time-to-{name}"),
        Quantity::AfterHeal(name) => format!("time-to-{name}-after-heal"),
        Quantity::Measure(name) => name.strip_suffix("_ns").unwrap_or(name).to_owned(),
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

/// Whether a quantity is plotted by default.
pub(super) fn is_drawn(quantity: &Quantity, context: &PlotContext<'_>) -> bool {
    match quantity {
        Quantity::Milestone(_) => true,
        // The time from the heal until an incident, such as a split vote, says nothing.
        Quantity::AfterHeal(name) => {
            context.convergence().is_none_or(|chosen| chosen.after_heal.contains(name))
        }
        Quantity::Measure(name) => match name.as_str() {
            // These mostly reflect the length of the run.
            "messages_sent" | "operations_ok" => false,
            // Prefer the full latency distribution if it is available.
            "latency_p50_ns" | "latency_p99_ns" => {
                let series =
                    context.members.iter().filter_map(|member| member.group.spread.series.as_ref());
                series.into_iter().all(|series| series.latency.is_empty())
            }
            _ => true,
        },
    }
}
