//! Finds `Debug` output in texts that are meant for people.

use regex_lite::Regex;
use seedbed_scenarios::run::{TraceKind, TraceLine};

/// The traces of `Debug`: a variant with fields, a name in camel case, or an absent option.
const DEBUG_OUTPUT: &str = r"\b[A-Z]\w*(\(| \{)|\b([A-Z][a-z]+){2,}\b|\bNone\b";

/// Names that the papers write in camel case.
const PROPER_NAMES: [&str; 3] = ["TrueTime", "MapReduce", "KeepAlive"];

/// The lines whose text comes from the protocol or its service.
const DESCRIBED: [TraceKind; 7] = [
    TraceKind::Sent,
    TraceKind::Handled,
    TraceKind::TimerFired,
    TraceKind::Note,
    TraceKind::Invoke,
    TraceKind::Ended,
    TraceKind::Delivered,
];

/// Returns one example of `Debug` output for each type of line and kind of message.
pub(crate) fn debug_output(lines: &[TraceLine]) -> Vec<String> {
    let pattern = Regex::new(DEBUG_OUTPUT).expect("a valid pattern");
    let mut examples: Vec<&TraceLine> = Vec::new();
    for line in lines.iter().filter(|line| DESCRIBED.contains(&line.what)) {
        // A variant without fields has no other mark than its capital letter.
        let is_bare_variant =
            line.what == TraceKind::TimerFired && line.text.starts_with(char::is_uppercase);
        let is_known = examples.iter().any(|known| known.kind == line.kind);
        if !is_known && (is_bare_variant || has_debug_output(&pattern, &line.text)) {
            examples.push(line);
        }
    }
    let describe = |line: &TraceLine| {
        format!("{} {}: {}", line.what, line.kind.as_deref().unwrap_or_default(), line.text)
    };
    examples.into_iter().map(describe).collect()
}

fn has_debug_output(pattern: &Regex, text: &str) -> bool {
    // The search is slow, and most texts have no capital letter at all.
    if !text.contains(char::is_uppercase) {
        return false;
    }
    // Every second part is in quotes, and therefore a user's data.
    let mut outside_quotes = text.split('"').step_by(2);
    outside_quotes
        .any(|part| pattern.find_iter(part).any(|found| !PROPER_NAMES.contains(&found.as_str())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_is_told_from_words() {
        let pattern = Regex::new(DEBUG_OUTPUT).unwrap();
        for text in ["Vote { term: 1 }", "hint Some(n1)", "hint None", "TimeoutNow"] {
            assert!(has_debug_output(&pattern, text), "{text}");
        }
        for text in ["term 1, hint none", r#"put x "Some(1)""#, "at level QUORUM", "TrueTime"] {
            assert!(!has_debug_output(&pattern, text), "{text}");
        }
    }
}
