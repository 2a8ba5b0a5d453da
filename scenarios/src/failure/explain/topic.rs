//! Finds identifiers in the content of messages and states.

/// The maximum number of identifiers in a topic. Each has one bit in a [`TopicMask`].
const IDENTIFIERS_MAX: usize = 32;
/// Smaller numbers occur everywhere, so they identify nothing in a path without a noun.
const DISTINCT_NUMBER_MIN: u64 = 20;
/// Words that never say what a number counts, and that are never a key.
const FILLERS: &[&str] = &[
    "after", "against", "all", "and", "are", "as", "at", "before", "below", "both", "but", "by",
    "for", "from", "has", "in", "is", "level", "most", "not", "of", "on", "or", "than", "the",
    "to", "until", "was", "with",
];

/// A set of identifiers of a [`Topic`], with one bit for each.
pub(super) type TopicMask = u32;

/// The identifiers of hosts, files, tasks or operations, such as `chunk 1`.
///
/// A space matches any punctuation, so `chunk 1` is found in the message `Read { chunk: 1 }`.
#[derive(Clone, Debug, Default)]
pub(super) struct Topic(Vec<Vec<String>>);

impl Topic {
    pub(super) fn new(items: &[String]) -> Topic {
        let mut topic = Topic::default();
        topic.extend(items);
        topic
    }

    /// Adds the identifiers that are new, as long as there is room.
    pub(super) fn extend(&mut self, items: &[String]) {
        for item in items {
            let item: Vec<String> = item.split_whitespace().map(str::to_owned).collect();
            if !item.is_empty() && self.0.len() < IDENTIFIERS_MAX && !self.0.contains(&item) {
                self.0.push(item);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_in(&self, text: &str) -> bool {
        self.0.iter().any(|item| occurs(item, text))
    }

    /// The identifiers that occur in a text.
    pub(super) fn find(&self, text: &str) -> TopicMask {
        let found = self.0.iter().enumerate().filter(|(_, item)| occurs(item, text));
        found.fold(0, |mask, (index, _)| mask | 1 << index)
    }

    /// Whether an identifier occurs in the path of a field. `shard 6` also occurs in
    /// `shards.6.keys`, and `slot 184` in `votes.184`.
    pub(super) fn is_in_path(&self, path: &str) -> bool {
        self.0.iter().any(|item| match &item[..] {
            [noun, number] if path.contains(number.as_str()) => {
                let mut pairs = path.split('.').zip(path.split('.').skip(1));
                // In `log.35.term`, the number is an index and not `term 35`.
                let is_key = is_distinct(number) && !path.ends_with(noun.as_str());
                let fits = |name: &str| name.starts_with(noun.as_str()) || is_key;
                pairs.any(|(name, key)| key == number && fits(name)) || occurs(item, path)
            }
            _ => occurs(item, path),
        })
    }
}

fn occurs(item: &[String], text: &str) -> bool {
    text.contains(item[0].as_str())
        && text.match_indices(item[0].as_str()).any(|(at, _)| {
            !text[..at].ends_with(char::is_alphanumeric) && starts_with(&text[at..], item)
        })
}

fn starts_with(text: &str, item: &[String]) -> bool {
    let rest = item.iter().try_fold(text, |text, word| {
        let rest =
            text.strip_prefix(word).filter(|after| !after.starts_with(char::is_alphanumeric))?;
        Some(rest.trim_start_matches(|letter: char| !letter.is_alphanumeric()))
    });
    rest.is_some()
}

fn is_distinct(number: &str) -> bool {
    number.parse::<u64>().is_ok_and(|number| number >= DISTINCT_NUMBER_MIN)
}

/// Splits a text into words. Unlike [`words`], keeps `c1#7` and `out/part-1` in one piece.
fn tokens(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"_-#./:".contains(letter))
        .map(|token| token.trim_matches(['-', '.', '/', ':']))
        .filter(|token| !token.is_empty())
}

/// Whether a word is the name of a host or client.
fn is_lane_name(token: &str) -> bool {
    token.strip_prefix(['n', 'c']).is_some_and(|rest| rest.parse::<u32>().is_ok())
}

/// The words of a sentence that look like identifiers: `k2`, `c1#7`, `shard 6` or the key `x`.
/// Hosts, clients and durations are left out.
pub(super) fn identifiers(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut previous = "";
    for token in tokens(text) {
        let is_noun = previous.len() > 2
            && previous.chars().all(|letter| letter.is_ascii_lowercase())
            && !FILLERS.contains(&previous);
        let is_number = token.chars().all(|letter| letter.is_ascii_digit());
        let is_duration = token.starts_with(char::is_numeric) && token.ends_with('s');
        let is_letter = token.len() == 1 && token != "a" && token.starts_with(char::is_lowercase);
        let identifier = if is_number && is_noun && token.len() < 5 {
            Some(format!("{previous} {token}"))
        } else if is_number {
            (token.len() > 2).then(|| token.to_owned())
        } else if token.contains(char::is_numeric) {
            (!is_duration && !is_lane_name(token)).then(|| token.to_owned())
        } else {
            is_letter.then(|| token.to_owned())
        };
        found.extend(identifier.filter(|identifier| !found.contains(identifier)));
        previous = token;
    }
    found
}

/// The identifiers in a client's request. Its second word is usually the key, such as `cart`.
pub(super) fn request_identifiers(request: &str) -> Vec<String> {
    let mut found = identifiers(request);
    // The only argument of a request identifies an item, even if it is a small number.
    if let [_, argument] = tokens(request).collect::<Vec<&str>>()[..]
        && argument.parse::<u64>().is_ok()
    {
        return vec![argument.to_owned()];
    }
    let mut rest = tokens(request).skip(1);
    let key = rest.next().filter(|key| !FILLERS.contains(key) && !key.contains(char::is_numeric));
    let is_noun = rest.next().is_some_and(|next| next.len() < 5 && next.parse::<u32>().is_ok());
    if let Some(key) = key.filter(|_| !is_noun && !request.contains('[')) {
        found.push(key.to_owned());
    }
    found
}

/// The words of a text, without numbers and hosts.
pub(super) fn plain_words(text: &str) -> impl Iterator<Item = &str> {
    words(text).filter(|word| !word.contains(char::is_numeric))
}

/// Whether two texts differ only in their numbers and hosts.
pub(super) fn is_alike(one: &str, other: &str) -> bool {
    plain_words(one).eq(plain_words(other))
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// The first letters of each longer word, so that `commits` matches `committed`.
pub(super) fn stems(text: &str) -> impl Iterator<Item = &str> {
    plain_words(text).filter(|word| !FILLERS.contains(word)).filter_map(|word| word.get(..4))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_matches_whole_words_and_ignores_punctuation() {
        let topic = Topic::new(&["chunk 1", "out/part-1", "c1#3"].map(String::from));
        assert!(topic.is_in("Read { chunk: 1 }"));
        assert!(topic.is_in(r#"Rename("tmp", "out/part-1")"#) && topic.is_in("c1#3 Get"));
        for text in ["Read { chunk: 12 }", "c1#4 Put(3)", "c1", "c1-3", "abc1#3"] {
            assert!(!topic.is_in(text), "{text}");
        }
    }

    #[test]
    fn a_path_names_an_item_by_its_collection() {
        let topic = Topic::new(&["shard 6", "slot 184"].map(String::from));
        assert!(topic.is_in_path("machine.shards.6.keys") && topic.is_in_path("votes.184.ballot"));
        assert!(!topic.is_in_path("progress.6.next"));
    }

    #[test]
    fn identifiers_exclude_hosts_durations_and_small_numbers() {
        let text = "topic-0: n2 lost x and shard 6 of c1#7 after 787ms, at 2 and at 217.443 ms";
        assert_eq!(identifiers(text), ["topic-0", "x", "shard 6", "c1#7", "217.443"]);
    }
}
