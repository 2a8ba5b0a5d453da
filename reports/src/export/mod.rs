//! One run in the formats of other tools. `docs/reference/trace.md` describes them.
//!
//! Each function takes the events of a run, and its explanation if the run failed.

mod mermaid;
mod perfetto;
mod shiviz;

use seedbed_scenarios::failure::explain::{Event, EventGraph, Trigger};

pub use self::mermaid::mermaid;
pub use self::perfetto::perfetto;
pub use self::shiviz::shiviz;

/// A short name that similar events share.
fn event_name<'a>(graph: &'a EventGraph, event: &Event) -> &'a str {
    match event.trigger {
        Trigger::Message => event.received.map_or("loopback", |index| &graph.messages[index].kind),
        Trigger::Boot => "boot",
        Trigger::Restart => "restart",
        Trigger::PowerFailure => "power failure",
        Trigger::Reboot => "reboot",
        Trigger::ProcessCrash => "killed",
        Trigger::Stop => "stop",
        Trigger::Pause => "pause",
        Trigger::Resume => "resume",
        Trigger::Timer => "timer",
        Trigger::Woken => "woken",
        Trigger::Durable => "sync completes",
        Trigger::Synced => "synced",
        Trigger::DiskError => "disk error",
        Trigger::Disconnect => "disconnect",
        Trigger::Connection => "connection",
        Trigger::Invoke => "invoke",
        Trigger::Continue => "continue",
    }
}

/// An event with its content and its effects.
fn event_text(graph: &EventGraph, event: &Event) -> String {
    let name = event_name(graph, event);
    let mut parts = vec![match event.received.map(|index| &graph.messages[index]) {
        Some(it) => format!("{name} from {}: {}", graph.lanes[it.from].name, it.text),
        None if event.text.is_empty() => name.to_owned(),
        None => format!("{name}: {}", event.text),
    }];
    parts.extend(event.status.iter().map(|status| format!("now {status}")));
    parts.extend_from_slice(&event.notes);
    if let Some(operation) = event.ended.map(|index| &graph.operations[index]) {
        parts.push(format!("{} ends with {}", operation.id, operation.outcome_name()));
    }
    // An unhandled message has no receive event, so mention it at the sender.
    for message in event.produced.iter().map(|index| &graph.messages[*index]) {
        if message.handled.is_none() {
            let (to, fate) = (&graph.lanes[message.to].name, message.fate.phrase());
            parts.push(format!("{} to {to} is {fate}", message.kind));
        }
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use seedbed_scenarios::failure::explain::{ExplainedStep, Explanation, Lane};

    use super::*;

    /// A failure with one event, in which every text is `text`.
    fn failure(text: &str, steps: usize) -> (EventGraph, Explanation) {
        let lanes = vec![Lane { name: "n1".to_owned(), ..Lane::default() }];
        let events = vec![Event { text: text.to_owned(), ..Event::default() }];
        let step = ExplainedStep {
            event: 0,
            text: text.to_owned(),
            details: Vec::new(),
            ..ExplainedStep::default()
        };
        let explanation = Explanation {
            title: text.to_owned(),
            steps: vec![step; steps],
            ..Explanation::default()
        };
        (EventGraph { lanes, events, ..EventGraph::default() }, explanation)
    }

    #[test]
    fn texts_cannot_add_lines_tags_or_directives() {
        let (graph, explanation) = failure("a\nb\u{2028}<i>;#%%$`", 1);
        let diagram = mermaid(&graph, Some(&explanation));
        assert_eq!(diagram.matches("#60;i#62;#59;#35;#37;#37;#36;#96;").count(), 2, "{diagram}");
        assert_eq!(diagram.lines().count(), 4);
        assert!(shiviz(&graph, None).ends_with(" continue: a b \u{2039}i>;#%%$`\n"));
    }

    #[test]
    fn a_long_explanation_keeps_its_end_within_the_limit_of_mermaid() {
        let (graph, explanation) = failure(&"\u{1f600}".repeat(10_000), 90);
        let diagram = mermaid(&graph, Some(&explanation));
        assert!(diagram.len() < 50_000);
        assert!(diagram.contains("earlier rows omitted") && diagram.contains(": 90."));
    }
}
