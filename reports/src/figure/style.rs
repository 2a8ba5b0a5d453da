//! Curve styles, which vary in colour, dash pattern and marker. A name has the same style in every
//! plot, unless two curves in a plot would look alike.

use plotters::style::RGBColor;
use seedbed_scenarios::VecMap;

/// A combination of colour, dash pattern and marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Style {
    slot: usize,
}

/// The shape of a point marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A disc.
    Disc,
    /// A square.
    Square,
    /// A triangle, point up.
    Triangle,
    /// A diamond.
    Diamond,
    /// A triangle, point down.
    InvertedTriangle,
    /// An X.
    Cross,
    /// A plus sign.
    Plus,
}

/// Okabe and Ito's colour-blind-safe palette. Grey replaces yellow, which is hard to see on white.
const COLOURS: [RGBColor; 8] = [
    RGBColor(0x00, 0x72, 0xb2),
    RGBColor(0xd5, 0x5e, 0x00),
    RGBColor(0x00, 0x9e, 0x73),
    RGBColor(0xcc, 0x79, 0xa7),
    RGBColor(0x56, 0xb4, 0xe9),
    RGBColor(0xe6, 0x9f, 0x00),
    RGBColor(0x00, 0x00, 0x00),
    RGBColor(0x7f, 0x7f, 0x7f),
];

const DASHES: [&[f64]; 5] =
    [&[], &[7.0, 3.0], &[2.0, 2.5], &[9.0, 2.5, 2.0, 2.5], &[12.0, 3.0, 4.0, 3.0]];

const MARKS: [Mark; 7] = [
    Mark::Disc,
    Mark::Square,
    Mark::Triangle,
    Mark::Diamond,
    Mark::InvertedTriangle,
    Mark::Cross,
    Mark::Plus,
];

/// The number of distinct styles. Every combination occurs, because the lengths of the three lists
/// are pairwise coprime.
const STYLE_COUNT: usize = COLOURS.len() * DASHES.len() * MARKS.len();

impl Style {
    /// The style of the "other" curve. It differs from the first thirty styles.
    pub const REST: Style = Style { slot: 31 };

    /// The style with index `slot`. The first 280 are distinct.
    #[must_use]
    pub fn of_slot(slot: usize) -> Style {
        Style { slot }
    }

    /// The colour.
    #[must_use]
    pub fn colour(self) -> RGBColor {
        COLOURS[self.slot % COLOURS.len()]
    }

    /// The dash pattern.
    #[must_use]
    pub fn dash(self) -> &'static [f64] {
        DASHES[self.slot % DASHES.len()]
    }

    /// The point marker.
    #[must_use]
    pub fn mark(self) -> Mark {
        MARKS[self.slot % MARKS.len()]
    }
}

/// Names with a fixed style. A name's index in its list selects the style, so add new names at the
/// end. All other names get a style from their hash.
const FIXED: [&[&str]; 3] = [
    // Milestones of Raft, then those of the example protocol.
    &[
        "leader-elected",
        "leader-deposed",
        "first-commit",
        "leader-known",
        "split-vote",
        "uncommitted-entry-truncated",
        "commit-after-restart",
        "stale-term-message",
        "disk-damage-noticed",
    ],
    &["heard", "rumor-everywhere"],
    // Protocols.
    &["raft", "flooding"],
];

/// Maps names to styles for all plots of a report.
#[derive(Clone, Debug, Default)]
pub struct StyleMap {
    slots: VecMap<String, usize>,
}

impl StyleMap {
    /// Assigns styles to the names of one category, such as milestones. A name's style does not
    /// depend on the other names, unless two of them collide.
    #[must_use]
    pub fn new<'a>(names: impl Iterator<Item = &'a str>) -> StyleMap {
        let mut names: Vec<&str> = names.collect();
        // Fixed styles go first so that they win collisions.
        names.sort_unstable_by_key(|name| (fixed_slot(name).is_none(), *name));
        names.dedup();
        let mut slots = VecMap::new();
        let mut taken: Vec<(&str, usize)> = Vec::new();
        for name in names {
            let own = own_part(name);
            let first = own_slot(name);
            let is_free =
                |slot: &usize| taken.iter().all(|(other, taken)| taken != slot || *other == own);
            let slot = (first..first + STYLE_COUNT).map(|slot| slot % STYLE_COUNT).find(is_free);
            let slot = slot.unwrap_or(first);
            taken.push((own, slot));
            slots.insert(name.to_owned(), slot);
        }
        StyleMap { slots }
    }

    /// The styles for the curves of one plot. The first 8 curves differ in colour. The first 40
    /// differ in colour or dash pattern. A curve keeps its usual style unless it would look like
    /// another curve.
    #[must_use]
    pub fn distinct(&self, names: &[&str]) -> StyleMap {
        let mut slots: VecMap<String, usize> = VecMap::new();
        let fixed = names.iter().filter(|name| fixed_slot(name).is_some());
        for name in fixed.chain(names.iter().filter(|name| fixed_slot(name).is_none())) {
            let looks = COLOURS.len() * if slots.len() < COLOURS.len() { 1 } else { DASHES.len() };
            let is_free = |slot: &usize| slots.values().all(|taken| taken % looks != slot % looks);
            let own = self.style(name).slot;
            let same_dash = |slot: &usize| {
                slots.values().filter(|taken| *taken % DASHES.len() == slot % DASHES.len()).count()
            };
            let other = (0..STYLE_COUNT).filter(is_free).min_by_key(same_dash);
            let slot = Some(own).filter(is_free).or(other).unwrap_or(own);
            slots.insert((*name).to_owned(), slot);
        }
        StyleMap { slots }
    }

    /// The style of a name.
    #[must_use]
    pub fn style(&self, name: &str) -> Style {
        let slot = self.slots.get(name).copied();
        Style::of_slot(slot.unwrap_or_else(|| own_slot(name)))
    }
}

/// Strips the prefix of a hosted protocol, so that `raft/vote` has the style of `vote`.
fn own_part(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}

fn fixed_slot(name: &str) -> Option<usize> {
    FIXED.iter().find_map(|names| names.iter().position(|known| *known == own_part(name)))
}

/// The preferred slot of a name: its fixed slot, or its FNV-1a hash.
fn own_slot(name: &str) -> usize {
    let hash = own_part(name).bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    fixed_slot(name).unwrap_or((hash % STYLE_COUNT as u64) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_style_does_not_depend_on_other_names() {
        let one = StyleMap::new(["vote", "append-entries"].into_iter());
        let other = StyleMap::new(["raft/vote", "zzz", "append-reply"].into_iter());
        assert_eq!(one.style("vote"), other.style("raft/vote"));
        // Adding a name must not change existing styles, even if the new name sorts first.
        let mut names = vec!["bid".to_owned(), "raft/bid".to_owned(), "offer".to_owned()];
        let before = StyleMap::new(names.iter().map(String::as_str));
        names.extend(["ask", "lot", "raft/vote", "zebra"].map(str::to_owned));
        let after = StyleMap::new(names.iter().map(String::as_str));
        for name in ["bid", "offer"] {
            assert_eq!(before.style(name), after.style(name));
            assert_eq!(after.style(name), StyleMap::default().style(name));
        }
        assert_eq!(after.style("bid"), after.style("raft/bid"));
    }

    #[test]
    fn names_of_one_protocol_differ_by_colour_as_long_as_there_are_colours() {
        for names in FIXED {
            let book = StyleMap::new(names.iter().copied());
            let few = names.iter().take(COLOURS.len());
            let mut colours: Vec<String> =
                few.map(|name| format!("{:?}", book.style(name).colour())).collect();
            colours.sort();
            colours.dedup();
            assert_eq!(colours.len(), names.len().min(COLOURS.len()), "{names:?}");
        }
    }

    #[test]
    fn no_two_things_look_the_same() {
        let names: Vec<String> = (0..40).map(|index| format!("kind-{index}")).collect();
        let book = StyleMap::new(names.iter().map(String::as_str));
        let mut looks: Vec<String> = names
            .iter()
            .map(|name| {
                let style = book.style(name);
                format!("{:?} {:?} {:?}", style.colour(), style.dash(), style.mark())
            })
            .collect();
        looks.sort();
        looks.dedup();
        assert_eq!(looks.len(), names.len());
    }
}
