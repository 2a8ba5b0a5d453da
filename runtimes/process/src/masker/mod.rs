//! Keeps secrets out of everything that a run records.
//!
//! Programs and checks see the real bytes. Only the text for people is masked, and that must happen
//! before anything shortens, splits or escapes it, because a part of a secret matches nothing.
//!
//! ```text
//! forms.rs     which values are masked, and the byte strings that reveal each
//! escapes.rs   the text behind percent signs, backslashes and the chunks of HTTP
//! streams.rs   secrets that are split over several writes
//! ```

mod escapes;
mod forms;
mod streams;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use aho_corasick::AhoCorasick;
use seedbed_format::imports::reference_to;

use self::escapes::for_each_reading;
pub use self::forms::Secret;
use self::forms::{Anchor, Form, PIECE_BYTES, forms_of};
pub use self::streams::StreamMasker;

/// Where a text breaks off, this many bytes of a secret's beginning are masked. Fewer would match
/// by chance, and the mask itself would then tell how the secret begins.
const BEGINNING_BYTES_MIN: usize = 3;
/// Linux cuts the name of a process or a thread to this length.
const PROCESS_NAME_BYTES_MAX: usize = 15;

thread_local! {
    static OF_RUN: RefCell<Masker> = const { RefCell::new(Masker(None)) };
}

/// Replaces secrets, in their plain form and in the usual encodings. The default has no secrets.
#[derive(Clone, Default)]
pub struct Masker(Option<Arc<Patterns>>);

struct Patterns {
    /// The text that stands for each secret.
    references: Vec<String>,
    /// Sorted by their anchors and bytes. The index of a form is its id in `matcher`.
    forms: Vec<Form>,
    matcher: AhoCorasick,
}

/// The place of a secret in a text.
struct Occurrence {
    place: Range<usize>,
    /// An index of [`Patterns::references`].
    secret: usize,
}

/// All that a search has found in a text.
#[derive(Default)]
struct Findings {
    /// They may overlap.
    occurrences: Vec<Occurrence>,
    /// The earliest position of a secret that further bytes could complete.
    open_from: Option<usize>,
}

/// Whether more bytes may belong to a text.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    Whole,
    BrokenOff,
}

impl Masker {
    /// Leaves out the secrets whose values are harmless, such as `1` or `true`.
    pub fn new(secrets: &[Secret]) -> Masker {
        let mut forms = Vec::new();
        for (index, secret) in secrets.iter().enumerate() {
            forms.extend(forms_of(secret, index));
        }
        if forms.is_empty() {
            return Masker::default();
        }
        forms.sort();
        forms.dedup_by(|later, earlier| {
            later.anchor == earlier.anchor && later.bytes == earlier.bytes
        });
        let matcher = AhoCorasick::new(forms.iter().map(|form| &form.bytes))
            .expect("the memory ends before the matcher's ids do");
        let references = secrets.iter().map(|secret| reference_to(&secret.key)).collect();
        Masker(Some(Arc::new(Patterns { references, forms, matcher })))
    }

    /// The masker of the run on this thread.
    pub fn of_run() -> Masker {
        OF_RUN.with_borrow(Masker::clone)
    }

    /// Makes this the [masker of the run](Masker::of_run) that `run` executes on this thread.
    pub fn during<T>(&self, run: impl FnOnce() -> T) -> T {
        struct Restore(Masker);
        impl Drop for Restore {
            fn drop(&mut self) {
                OF_RUN.set(std::mem::take(&mut self.0));
            }
        }
        let _restore = Restore(OF_RUN.replace(self.clone()));
        run()
    }

    /// Whether it has anything to mask.
    pub fn has_secrets(&self) -> bool {
        self.0.is_some()
    }

    /// Replaces each secret with its reference, such as `${env.PASSWORD}`. The result shows neither
    /// the length nor the encoding of a value, and masking it again changes nothing.
    pub fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.replace(text, Extent::Whole, &[])
    }

    /// Like [`Masker::mask`], but keeps these names, even if a secret is a part of one.
    pub fn mask_around<'a>(&self, text: &'a str, names: &[String]) -> Cow<'a, str> {
        self.replace(text, Extent::Whole, names)
    }

    /// Like [`Masker::mask`], for a name that Linux may have cut.
    pub(crate) fn mask_process_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        let may_be_cut = name.len() >= PROCESS_NAME_BYTES_MAX;
        self.replace(name, if may_be_cut { Extent::BrokenOff } else { Extent::Whole }, &[])
    }

    fn replace<'a>(&self, text: &'a str, extent: Extent, names: &[String]) -> Cow<'a, str> {
        let Some(patterns) = &self.0 else { return Cow::Borrowed(text) };
        let mut occurrences = patterns.search(text.as_bytes(), extent).occurrences;
        if !occurrences.is_empty() {
            let kept = places_of(names.iter().chain(&patterns.references), text);
            occurrences.retain(|Occurrence { place, .. }| {
                !kept.iter().any(|name| name.start <= place.start && place.end <= name.end)
            });
        }
        if occurrences.is_empty() {
            return Cow::Borrowed(text);
        }
        occurrences.sort_by_key(|found| (found.place.start, Reverse(found.place.end)));
        let (mut masked, mut done) = (String::new(), 0);
        for Occurrence { place, secret } in occurrences {
            // Overlapping secrets, and the pieces of a long one, share one reference.
            let start = text.floor_char_boundary(place.start);
            if start >= done {
                masked.extend([&text[done..start], &patterns.references[secret]]);
            }
            done = done.max(text.ceil_char_boundary(place.end));
        }
        Cow::Owned(masked + &text[done..])
    }
}

fn places_of<'a>(words: impl Iterator<Item = &'a String>, text: &str) -> Vec<Range<usize>> {
    let found = words.flat_map(|word| text.match_indices(word.as_str()));
    found.map(|(start, word)| start..start + word.len()).collect()
}

impl Findings {
    fn keep_open(&mut self, from: usize) {
        self.open_from = Some(self.open_from.map_or(from, |earlier| earlier.min(from)));
    }
}

impl Patterns {
    fn search(&self, text: &[u8], extent: Extent) -> Findings {
        let mut findings = Findings::default();
        for_each_reading(text, extent, &mut |reading| {
            let mut latest_word = 0..0;
            for found in self.matcher.find_overlapping_iter(&*reading.bytes) {
                let form = &self.forms[found.pattern().as_usize()];
                if !form.counts_at(&reading.bytes, found.range()) {
                    continue;
                }
                // The next letters may still belong to its word.
                if form.is_base64 && found.end() == reading.bytes.len() {
                    findings.keep_open(reading.source_of(found.range()).start);
                }
                // A long word of base64 has many pieces, and the first has covered it.
                if latest_word.start <= found.start() && found.end() <= latest_word.end {
                    continue;
                }
                latest_word = form.widen(&reading.bytes, found.range());
                let place = reading.source_of(latest_word.clone());
                findings.occurrences.push(Occurrence { place, secret: form.secret });
            }
            if extent == Extent::Whole {
                return;
            }
            let (start, form) = self.open_end_of(&reading.bytes);
            findings.keep_open(reading.source_of(start..reading.bytes.len()).start);
            if let Some(form) = form.filter(|_| reading.bytes.len() - start >= BEGINNING_BYTES_MIN)
            {
                let word = form.widen(&reading.bytes, start..reading.bytes.len());
                let place = reading.source_of(word).start..text.len();
                findings.occurrences.push(Occurrence { place, secret: form.secret });
            }
        });
        findings
    }

    /// The start of the longest end of `bytes` with which a form begins, and that form.
    fn open_end_of(&self, bytes: &[u8]) -> (usize, Option<&Form>) {
        let count = self.forms.partition_point(|form| form.anchor == Anchor::Anywhere);
        let forms = &self.forms[..count];
        for start in bytes.len().saturating_sub(PIECE_BYTES)..bytes.len() {
            let end = &bytes[start..];
            let next = forms.get(forms.partition_point(|form| *form.bytes <= *end));
            if next.is_some_and(|form| form.bytes.starts_with(end)) {
                return (start, next);
            }
        }
        (bytes.len(), None)
    }
}

impl fmt::Debug for Masker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Masker")
    }
}
