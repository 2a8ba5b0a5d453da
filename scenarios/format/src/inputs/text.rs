//! Generates random text from a synthetic vocabulary.

use seedbed_interface::{Content, InputFile};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{Rng, VecMap};

use super::{RandomText, file_of};

const ONSETS: [&str; 16] =
    ["b", "d", "f", "g", "k", "l", "m", "n", "p", "r", "s", "t", "v", "st", "tr", ""];
const VOWELS: [&str; 6] = ["a", "e", "i", "o", "u", "ea"];

const LINE_WORDS: u64 = 11;

impl RandomText {
    pub(crate) fn files(&self) -> Vec<InputFile> {
        let mut rng = Streams::new(self.seed).open_named(Purpose::Script, 0, "random-text");
        let words = vocabulary(self.words.max(1), &mut rng);
        let count = self.files.max(1);
        let hidden = self.places_of_hidden(count, &mut rng);
        let file = |file| {
            let hidden = hidden.get(&file).map_or(&[][..], Vec::as_slice);
            file_of("text", file, Content::Bytes(self.text(&words, hidden, &mut rng).into()))
        };
        (0..count).map(file).collect()
    }

    /// For each file, the hidden words with their byte offsets, sorted by offset.
    fn places_of_hidden(&self, files: u32, rng: &mut Rng) -> VecMap<u32, Vec<(u64, &str)>> {
        let mut places: VecMap<u32, Vec<(u64, &str)>> = VecMap::new();
        for (word, times) in &self.hidden {
            for _ in 0..*times {
                let file = rng.below(u64::from(files)) as u32;
                places.entry(file).or_default().push((rng.below(self.size.0.max(1)), word));
            }
        }
        for places in places.values_mut() {
            places.sort_unstable();
        }
        places
    }

    fn text(&self, words: &[String], mut hidden: &[(u64, &str)], rng: &mut Rng) -> Vec<u8> {
        let mut text = Vec::with_capacity(self.size.0 as usize + 100);
        let mut begins_sentence = true;
        while (text.len() as u64) < self.size.0 || !hidden.is_empty() {
            for place in 0..LINE_WORDS {
                if place > 0 {
                    text.push(b' ');
                }
                if let [(at, word), rest @ ..] = hidden
                    && *at <= text.len() as u64
                {
                    hidden = rest;
                    text.extend_from_slice(word.as_bytes());
                    continue;
                }
                let start = text.len();
                text.extend_from_slice(words[frequent(words.len() as u64, rng)].as_bytes());
                if begins_sentence {
                    text[start].make_ascii_uppercase();
                }
                begins_sentence = rng.below(9) == 0;
                if begins_sentence {
                    text.push(b'.');
                }
            }
            text.push(b'\n');
        }
        text
    }
}

/// A random index below `count`, roughly following Zipf's law. Picks a random power of two, then an
/// index below it.
fn frequent(count: u64, rng: &mut Rng) -> usize {
    let doublings = u64::from(count.ilog2()) + 1;
    let top = 1 << (rng.below(doublings) + 1);
    rng.below(count.min(top)) as usize
}

fn vocabulary(count: u32, rng: &mut Rng) -> Vec<String> {
    let syllable = |rng: &mut Rng| {
        let onset = ONSETS[rng.below(ONSETS.len() as u64) as usize];
        let vowel = VOWELS[rng.below(VOWELS.len() as u64) as usize];
        [onset, vowel].concat()
    };
    let word = |_| {
        let syllables = 1 + rng.below(4);
        (0..syllables).map(|_| syllable(rng)).collect::<String>()
    };
    (0..count).map(word).collect()
}
