//! The names that users may choose, and suggestions for misspelt names.

/// Whether a character is a letter or a digit in any script. Many scripts need marks and joiners
/// that Unicode does not count as letters, so all beyond ASCII is allowed unless it hides text.
#[must_use]
pub fn is_name_letter(letter: char) -> bool {
    let changes_direction = matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let hides_text = letter.is_control() || letter.is_whitespace() || changes_direction;
    letter.is_ascii_alphanumeric() || !(letter.is_ascii() || hides_text)
}

/// Whether the name of a scenario can be part of a file name.
pub(crate) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |letter: char| is_name_letter(letter) || "-_./+ ".contains(letter);
    name.chars().all(is_allowed) && !name.starts_with('/') && !name.contains("..")
}

/// Makes a name from any text, such as the name of a file.
#[must_use]
pub fn name_from(text: &str) -> String {
    text.replace(|letter: char| !is_name_letter(letter) && letter != '_', "-")
}

/// A suggestion lists at most this many names that differ only in their prefix.
const NAMESAKES_MAX: usize = 3;

/// The valid name closest to `wrong`, if any is close enough.
#[must_use]
pub fn nearest<'a>(wrong: &str, valid: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wrong_folded = wrong.to_lowercase().replace('-', "_");
    let reach = (wrong.chars().count() / 3).max(1);
    let mut best: Option<(usize, &str)> = None;
    for name in valid {
        let name_folded = name.to_lowercase().replace('-', "_");
        let distance = strsim::damerau_levenshtein(&wrong_folded, &name_folded);
        // Short words always have a small edit distance, so require a common character.
        let related = distance < name.chars().count() || wrong.chars().count() == 1;
        let better = best.is_none_or(|(shortest, _)| distance < shortest);
        if distance <= reach && related && better {
            best = Some((distance, name));
        }
    }
    best.map(|(_, name)| name)
}

/// Help for an unknown name: suggests the closest valid name, or lists all of them.
#[must_use]
pub fn suggest<'a>(wrong: &str, valid: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let valid: Vec<&str> = valid.into_iter().collect();
    // An embedded protocol's names have a prefix, as in `raft/append-reply`. A missing or extra
    // prefix is more likely than a typo.
    let mut namesakes = valid.clone();
    namesakes.retain(|name| has_suffix(name, wrong) || has_suffix(wrong, name));
    if (1..=NAMESAKES_MAX).contains(&namesakes.len()) {
        return Some(format!("did you mean `{}`?", namesakes.join("` or `")));
    }
    if let Some(name) = nearest(wrong, valid.iter().copied()) {
        return Some(format!("did you mean `{name}`?"));
    }
    match valid.as_slice() {
        [] => None,
        [one] => Some(format!("expected `{one}`")),
        many => Some(format!("expected one of {}", list_names(many))),
    }
}

/// Whether `name` is `suffix` with a prefix that ends in a slash.
fn has_suffix(name: &str, suffix: &str) -> bool {
    name.strip_suffix(suffix).is_some_and(|prefix| prefix.ends_with('/'))
}

/// Names in backticks, separated by commas; a long list is cut.
#[must_use]
pub fn list_names(names: &[&str]) -> String {
    const SHOWN_MAX: usize = 40;
    let shown = names.iter().take(SHOWN_MAX).map(|name| format!("`{name}`"));
    let mut text = shown.collect::<Vec<_>>().join(", ");
    if names.len() > SHOWN_MAX {
        text.push_str(&format!(" and {} more", names.len() - SHOWN_MAX));
    }
    text
}
