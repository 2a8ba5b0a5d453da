//! Formatting of values for people.

use std::collections::BTreeSet;
use std::ops::Range;

use seedbed_format::Nanos;
use seedbed_sim::Probability;

/// Whether a measure is in nanoseconds.
#[must_use]
pub fn is_time_measure(name: &str) -> bool {
    name.ends_with("_ns") || name.starts_with("milestones")
}

/// Rounds a value of the measure `name`. Times get a unit.
#[must_use]
pub fn format_measure(name: &str, value: f64) -> String {
    match is_time_measure(name) {
        true => {
            // `approximate` cuts off the digits below this step.
            let step = if value < 1e6 {
                1.0
            } else if value < 1e7 {
                1e3
            } else {
                1e6
            };
            Nanos(((value / step).round() * step) as u64).approximate()
        }
        false if value.abs() >= 1e4 => value.round().to_string(),
        false => ((value * 1e4).round() / 1e4).to_string(),
    }
}

/// A count with its noun: `1 run`, `2 runs`.
#[must_use]
pub fn count_of(count: u64, noun: &str) -> String {
    format!("{count} {}", pluralize(count, noun))
}

/// The form of `noun` that follows `count`: `run` or `runs`.
#[must_use]
pub fn pluralize(count: u64, noun: &str) -> String {
    format!("{noun}{}", if count == 1 { "" } else { "s" })
}

/// A probability as `12.5%`.
pub(crate) fn percent(chance: Probability) -> String {
    format!("{}%", (chance.ratio() * 1e8).round() / 1e6)
}

/// A text for a medium without a font for code. A name such as `pre_vote` loses its backticks.
/// Ordinary words get single quotes in their place.
#[must_use]
pub fn plain(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once('`')
        && let Some((code, after)) = opened.split_once('`')
    {
        let is_name = !code.contains(' ') && !code.chars().all(char::is_alphabetic);
        let quote = if is_name { "" } else { "'" };
        plain.extend([before, quote, code, quote]);
        rest = after;
    }
    plain + rest
}

/// Virtual time: `3.412s`.
#[must_use]
pub fn seconds(time_ns: u64) -> String {
    let text = format!("{}.{:09}", time_ns / 1_000_000_000, time_ns % 1_000_000_000);
    // Less than a millisecond is shown to the nanosecond.
    let kept = if (1..1_000_000).contains(&time_ns) { text.len() } else { text.len() - 6 };
    format!("{}s", &text[..kept])
}

/// Replaces the middle of a text by ` ... ` if it has more than `room` characters. The end stays,
/// because logs and appended values change there.
#[must_use]
pub fn abridge(text: &str, room: usize) -> String {
    // Only the two ends are read, because a value may have megabytes.
    let head: Vec<char> = text.chars().take(room + 1).collect();
    if head.len() <= room {
        return text.to_owned();
    }
    let tail: Vec<char> = text.chars().rev().take(room / 3 + 1).collect();
    // A part of a number would read as another number.
    let length_of = |letters: &[char], most: usize| {
        let splits_number = |at: &usize| letters[at - 1..=*at].iter().all(char::is_ascii_digit);
        (1..=most).rfind(|at| !splits_number(at)).unwrap_or(most)
    };
    let head = String::from_iter(&head[..length_of(&head, room.saturating_sub(room / 3 + 5))]);
    let tail = String::from_iter(tail[..length_of(&tail, room / 3)].iter().rev());
    format!("{head} ... {tail}")
}

/// Replaces ASCII's control characters with question marks, except tabs and line breaks.
#[must_use]
pub fn without_controls(text: String) -> String {
    let mut bytes = text.into_bytes();
    for byte in &mut bytes {
        // Without a branch, the loop handles many bytes at once.
        let is_space = (*byte == b'\t') | (*byte == b'\n') | (*byte == b'\r');
        *byte = if byte.is_ascii_control() & !is_space { b'?' } else { *byte };
    }
    String::from_utf8(bytes).expect("only ASCII was replaced")
}

/// Shortens a text to about `room` characters, and keeps the words that are `wanted`. Replaces
/// each gap by `...`.
#[must_use]
pub fn abridge_around(text: &str, room: usize, wanted: impl Fn(&str) -> bool) -> String {
    if text.len() <= room {
        return text.to_owned();
    }
    let words: Vec<&str> = text.split(' ').collect();
    let wanted: Vec<usize> = (0..words.len()).filter(|at| wanted(words[*at])).collect();
    keep_words(&words, room, &wanted)
}

/// A search for the new words of a longer text would take more time than its step of the run.
const WORDS_BYTES_MAX: usize = 16 << 10;

/// Like [`abridge_difference`], for a text whose words do not help.
fn abridge_between_letters(text: &str, other: &str, room: usize) -> String {
    let common = text.bytes().zip(other.bytes()).take_while(|(one, other)| one == other).count();
    let before = text[..text.floor_char_boundary(common)].char_indices().rev();
    let start = before.take(room / 4).last().map_or(0, |(at, _)| at);
    format!("{}{}", if start > 0 { "... " } else { "" }, abridge(&text[start..], room))
}

/// Shortens `text` to about `room` characters, and keeps the part in which it differs from `other`.
#[must_use]
pub fn abridge_difference(text: &str, other: &str, room: usize) -> String {
    if text.len() <= room {
        return text.to_owned();
    }
    if text.len() > WORDS_BYTES_MAX {
        return abridge_between_letters(text, other, room);
    }
    let words: Vec<&str> = text.split(' ').collect();
    let others: Vec<&str> = other.split(' ').collect();
    let first = words.iter().zip(&others).take_while(|(one, other)| one == other).count();
    let first = first.min(words.len() - 1);
    if words[first].len() > room / 2 {
        return abridge_between_letters(text, other, room);
    }
    let known: BTreeSet<&str> = others.iter().map(|word| word.trim_matches(['[', ']'])).collect();
    let is_new = |at: &usize| !known.contains(words[*at].trim_matches(['[', ']']));
    let wanted: Vec<usize> = (0..words.len()).filter(is_new).chain([first]).collect();
    keep_words(&words, room, &wanted)
}

/// A quoted text or a list in a message keeps about this many characters.
const VALUE_CHARS_MAX: usize = 72;

/// Shortens the long values in a message, which are its quoted texts and its lists. Each keeps the
/// items that the message itself names, or else the part that differs from the most similar value.
#[must_use]
pub fn abridge_values(message: &str) -> String {
    let values = find_values(message);
    let mut prose = message.lines().next().unwrap_or_default().to_owned();
    for value in values.iter().filter(|value| value.len() > VALUE_CHARS_MAX) {
        prose = prose.replace(&message[value.clone()], "");
    }
    fn bare(word: &str) -> &str {
        word.trim_matches(|letter: char| !letter.is_alphanumeric())
    }
    let named = BTreeSet::from_iter(prose.split(' ').map(bare));
    let is_named = |word: &str| word.contains(char::is_numeric) && named.contains(bare(word));

    let (mut text, mut position) = (String::new(), 0);
    for range in values.iter().filter(|value| value.len() > VALUE_CHARS_MAX) {
        let value = &message[range.clone()];
        let common =
            |other: &&str| value.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
        let others = values.iter().map(|other| &message[other.clone()]);
        let similar =
            others.filter(|other| *other != value && common(other) > 0).max_by_key(common);
        text += &message[position..range.start];
        text += &match similar.filter(|_| !value.split(' ').any(is_named)) {
            Some(other) => abridge_difference(value, other, VALUE_CHARS_MAX),
            None => abridge_around(value, VALUE_CHARS_MAX, is_named),
        };
        position = range.end;
    }
    text + &message[position..]
}

/// The places of the contents of the outermost quotes and square brackets. None spans two lines.
fn find_values(message: &str) -> Vec<Range<usize>> {
    let mut values = Vec::new();
    let (mut start, mut depth, mut is_quoted) = (0, 0_u32, false);
    for (at, letter) in message.char_indices() {
        let was_inside = is_quoted || depth > 0;
        match letter {
            '\n' => {
                (depth, is_quoted) = (0, false);
                continue;
            }
            '"' if !message[..at].ends_with('\\') => is_quoted = !is_quoted,
            '[' if !is_quoted => depth += 1,
            ']' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        match (was_inside, is_quoted || depth > 0) {
            (false, true) => start = at + 1,
            (true, false) => values.push(start..at),
            _ => {}
        }
    }
    values
}

/// Keeps the words at the positions `wanted`, then the first and the last word, then the neighbours
/// of all those, as long as they fit.
fn keep_words(words: &[&str], room: usize, wanted: &[usize]) -> String {
    if wanted.is_empty() {
        return abridge(&words.join(" "), room);
    }
    let neighbours = wanted.iter().flat_map(|at| [at.saturating_sub(1), at + 1]);
    let order = wanted.iter().copied().chain([0, words.len() - 1]).chain(neighbours);
    let (mut kept, mut used) = (BTreeSet::new(), 0);
    for at in order.filter(|at| *at < words.len()) {
        if (kept.is_empty() || used + words[at].len() < room) && kept.insert(at) {
            used += words[at].len() + 1;
        }
    }
    let mut parts: Vec<String> = Vec::new();
    for (at, word) in words.iter().enumerate() {
        if kept.contains(&at) {
            parts.push(abridge(word, room));
        } else if at == 0 || kept.contains(&(at - 1)) {
            parts.push("...".to_owned());
        }
    }
    parts.join(" ")
}

/// Truncates the durations in `Debug` output to three decimals. `Duration` prints up to nine.
pub(crate) fn shorten_durations(text: String) -> String {
    // This fast path matters because every trace line passes through here. Few lines contain a
    // decimal number.
    let ends_with_digit = |start: &str| start.ends_with(|letter: char| letter.is_ascii_digit());
    if !text.match_indices('.').any(|(at, _)| ends_with_digit(&text[..at])) {
        return text;
    }
    let mut short = String::with_capacity(text.len());
    for (index, part) in text.split_inclusive('.').enumerate() {
        let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let unit = rest.split(|letter: char| !letter.is_alphanumeric()).next();
        if index > 0 && part.len() - rest.len() > 3 && matches!(unit, Some("s" | "ms")) {
            short.extend([&part[..3], rest]);
        } else {
            short.push_str(part);
        }
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_backticks_are_replaced() {
        assert_eq!(plain("`get x` missed `k1`, ` alone"), "'get x' missed k1, ` alone");
    }

    #[test]
    fn short_times_are_shown_to_the_nanosecond() {
        assert_eq!(seconds(3_412_345_678), "3.412s");
        assert_eq!(seconds(0), "0.000s");
        assert_eq!(seconds(999), "0.000000999s");
        assert_eq!(seconds(60_000_000_000), "60.000s");
    }

    #[test]
    fn a_shortened_value_keeps_the_part_that_differs() {
        let all: Vec<String> = (100..140).map(|item| item.to_string()).collect();
        let (before, after) = (all.join(" "), all.join(" ").replace("120 ", ""));
        assert_eq!(abridge_difference(&before, &after, 24), "100 ... 119 120 121 ... 139");
        assert_eq!(abridge_difference(&after, &before, 24), "100 ... 119 121 122 ... 139");
        let [one, other] = ["a", "b"].map(|middle| format!("{middle:-^400}"));
        assert!(abridge_difference(&one, &other, 24).contains("-a-"));
    }

    #[test]
    fn the_values_of_a_message_keep_what_differs_or_what_it_names() {
        let all = Vec::from_iter((100..900).map(|item| format!("c1-{item}"))).join(" ");
        let message = format!("k1 is \"{all}\" instead of \"{}\"", all.replace("c1-500 ", ""));
        let short = abridge_values(&message);
        assert!(short.len() < 200 && short.matches('"').count() == 4, "{short}");
        assert!(
            short.contains("c1-499 c1-500 c1-501") && short.contains("c1-499 c1-501"),
            "{short}"
        );
        let short = abridge_values(&format!("c1-321 was removed\n  read: [{all}]"));
        assert!(short.ends_with("[c1-100 ... c1-320 c1-321 c1-322 ... c1-899]"), "{short}");
    }

    #[test]
    fn only_durations_are_shortened() {
        let short = shorten_durations("Grant(2.852980745s, 1.234567ms, 1.5s, n1#1.12345)".into());
        assert_eq!(short, "Grant(2.852s, 1.234ms, 1.5s, n1#1.12345)");
    }
}
