//! Finds identifiers in the content of messages and states.

/// The identifiers of hosts, files, tasks or operations, such as `chunk 1`.
///
/// Matching ignores punctuation, so `chunk 1` is found in the message `Read { chunk: 1 }`.
#[derive(Clone, Debug, Default)]
pub(super) struct Topic(Vec<Vec<String>>);

impl Topic {
    pub(super) fn new(items: &[String]) -> Topic {
        Topic(items.iter().map(|item| words(item).map(str::to_owned).collect()).collect())
    }

    pub(super) fn is_in(&self, text: &str) -> bool {
        self.find_in(text).is_some()
    }

    /// The byte offset of the first mention in `text`.
    pub(super) fn find_in(&self, text: &str) -> Option<usize> {
        let find = |item: &Vec<String>| {
            let is_here = |at: &usize| {
                let begins_word = !text[..*at].ends_with(char::is_alphanumeric);
                begins_word && words(&text[*at..]).take(item.len()).eq(item)
            };
            text.match_indices(item.first()?).map(|(at, _)| at).find(is_here)
        };
        self.0.iter().filter_map(find).min()
    }
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_matches_whole_words_and_ignores_punctuation() {
        let topic = Topic::new(&["chunk 1", "out/part-1", "c1#3"].map(String::from));
        assert_eq!(topic.find_in("Read { chunk: 1 }"), Some(7));
        assert!(topic.is_in(r#"Rename("tmp", "out/part-1")"#) && topic.is_in("c1#3 Get"));
        for text in ["Read { chunk: 12 }", "c1#4 Put(3)", "c1", "abc1#3"] {
            assert!(!topic.is_in(text), "{text}");
        }
    }
}
