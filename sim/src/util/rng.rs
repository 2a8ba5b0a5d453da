//! Deterministic random numbers.
//!
//! Each purpose has its own ChaCha8 stream, so adding a fault or a client does not change the other
//! streams. This module maps 64-bit words to ranges itself. A library could change that mapping in
//! a new version, which would invalidate every recorded seed.

use std::convert::Infallible;
use std::ops::Range;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng, TryRng};

pub use crate::util::probability::Probability;
use crate::util::time::duration_nanos;

/// The version of the mapping from a seed to streams and random values.
///
/// Failure files record it, because a seed gives a different run under a different layout.
pub const STREAM_LAYOUT: u32 = 1;

/// The bits of a stream number left for the index.
const INDEX_BITS: u32 = 56;

/// The golden ratio as a 64-bit fraction: consecutive multiples are spread evenly.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// The purpose of a stream. The numbers are part of the stream layout: never reuse or change one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u8)]
pub enum Purpose {
    /// Message routing, with exactly one word per send; the index is the sender.
    Network = 1,
    /// A node's own random choices; the index is the host.
    Host = 2,
    /// An embedded protocol's random choices; the index is derived from its directory and host.
    Nested = 3,
    /// Disk latencies, crash models and disk faults; the index is the host.
    Disk = 4,
    /// Clock offsets and drifts; the index is the host.
    Clock = 5,
    /// A client's operations and their timing; the index is the client.
    Workload = 6,
    /// A fault's timing and targets. The fault's `name` identifies the stream. An unnamed fault
    /// uses its position.
    Fault = 7,
    /// A script's random choices.
    Script = 8,
    /// Boot times.
    Boot = 9,
    /// Whether a `buggify` site is enabled (one stream per site) and whether it fires (one stream
    /// per host).
    Buggify = 10,
    /// The choices of a search over schedules; the index is the stage.
    Search = 11,
    /// The fields that a scenario leaves to the seed. The field's path identifies the stream.
    Scenario = 12,
}

/// The source of every random stream of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Streams {
    key: u64,
}

impl Streams {
    /// The streams of the run with this seed.
    pub const fn new(seed: u64) -> Streams {
        Streams { key: seed }
    }

    /// Opens the stream for a purpose and an index. The generator is created on first use.
    ///
    /// Panics if the index has more than 56 bits.
    #[inline]
    pub const fn open(&self, purpose: Purpose, index: u64) -> Rng {
        assert!(index >> INDEX_BITS == 0, "the index of a random stream must fit in 56 bits");
        let stream = ((purpose as u64) << INDEX_BITS) | index;
        Rng { key: self.key, stream, drawn: None }
    }

    /// Opens the stream for a purpose, an owner and a name.
    pub fn open_named(&self, purpose: Purpose, owner: u64, name: &str) -> Rng {
        self.open(purpose, mix(hash_name(name), owner) >> (64 - INDEX_BITS))
    }
}

/// One random stream.
///
/// The generator is allocated on first use, because most streams of a large run are never used.
///
/// ```
/// # use {seedbed_sim::*, std::time::Duration};
/// fn plan_gossip<N: Node>(ctx: &mut Context<'_, N>, keys: &[u64]) {
///     let mut peers: Vec<NodeId> = ctx.peers().collect();
///     let rng = ctx.rng();
///     rng.shuffle(&mut peers);
///     peers.truncate(rng.range(1..4) as usize);
///     let (nonce, shard, key) = (rng.next(), rng.below(16), rng.pick(keys));
///     let sends_all = rng.chance(Probability::from_ratio(1, 10));
///     let pause = rng.duration(Duration::from_millis(150), Duration::from_millis(300));
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Rng {
    key: u64,
    stream: u64,
    drawn: Option<Box<ChaCha8Rng>>,
}

impl TryRng for Rng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.next() >> u32::BITS) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.next())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(size_of::<u64>()) {
            chunk.copy_from_slice(&self.next().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

/// The random words of one input of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Draws {
    /// Each word has one of this many values, evenly spaced from the lowest to the highest. At
    /// least 2.
    pub values: u8,
    /// Chooses the value of each word. The lowest digit, in base `values`, is for the first word.
    pub digits: u64,
}

impl Rng {
    /// A stream without a purpose. `key` holds the remaining digits, and `stream` holds `values`
    /// above the number of words taken. Extra fields would enlarge every stream.
    pub(crate) fn scheduled(Draws { values, digits }: Draws) -> Box<Rng> {
        Box::new(Rng { key: digits, stream: u64::from(values) << u32::BITS, drawn: None })
    }

    pub(crate) fn scheduled_words(&self) -> u32 {
        self.stream as u32
    }

    /// The next word: 64 independent random bits.
    #[inline]
    #[expect(clippy::should_implement_trait, reason = "an iterator that never ends invites misuse")]
    pub fn next(&mut self) -> u64 {
        match &mut self.drawn {
            Some(generator) => generator.next_u64(),
            None => self.first(),
        }
    }

    #[cold]
    #[inline(never)]
    fn first(&mut self) -> u64 {
        if self.stream >> INDEX_BITS == 0 {
            let values = self.stream >> u32::BITS;
            let digit = self.key % values;
            (self.key, self.stream) = (self.key / values, self.stream + 1);
            // A loop that draws until a value fits must end, so later words are pseudorandom.
            if self.scheduled_words() > u64::BITS {
                return mix(0, self.scheduled_words().into());
            }
            // `below` would reject the word 0.
            return (u64::MAX / (values - 1) * digit).max(1);
        }
        let mut seed = [0; 32];
        for (lane, bytes) in (0..).zip(seed.as_chunks_mut().0) {
            *bytes = mix(self.key, lane).to_le_bytes();
        }
        let mut generator = Box::new(ChaCha8Rng::from_seed(seed));
        generator.set_stream(self.stream);
        let word = generator.next_u64();
        self.drawn = Some(generator);
        word
    }

    /// An independent stream, for a crate that wants to own its generator. `Rng` implements the
    /// traits of `rand_core` 0.10. For another version of `rand`, seed one of its own generators
    /// with [`Rng::next`].
    ///
    /// ```
    /// # use {seedbed_sim::*, rand_chacha::rand_core};
    /// struct TheirNode<R: rand_core::Rng>(R);
    ///
    /// fn start<N: Node>(ctx: &mut Context<'_, N>) -> TheirNode<Rng> {
    ///     TheirNode(ctx.rng().fork())
    /// }
    /// ```
    #[must_use]
    pub fn fork(&mut self) -> Rng {
        Streams::new(self.next()).open(Purpose::Host, 0)
    }

    /// A uniform number in `0..bound`. Panics if `bound` is 0.
    ///
    /// Uses Lemire's method: multiply and shift, with rare rejections to remove the bias.
    #[inline]
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "`bound` must be greater than 0");
        let mut product = u128::from(self.next()) * u128::from(bound);
        if (product as u64) < bound {
            let surplus = bound.wrapping_neg() % bound;
            while (product as u64) < surplus {
                product = u128::from(self.next()) * u128::from(bound);
            }
        }
        (product >> 64) as u64
    }

    /// A uniform number in `range`. Panics if the range is empty.
    #[inline]
    pub fn range(&mut self, range: Range<u64>) -> u64 {
        assert!(range.start < range.end, "cannot sample the empty range {range:?}");
        range.start + self.below(range.end - range.start)
    }

    /// Returns true with probability `chance`. Always consumes one word.
    #[inline]
    pub fn chance(&mut self, chance: Probability) -> bool {
        chance.hits((self.next() >> 32) as u32)
    }

    /// Picks an item uniformly. For an empty slice, returns `None` and consumes no word.
    #[inline]
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        if items.is_empty() {
            return None;
        }
        items.get(self.below(items.len() as u64) as usize)
    }

    /// Shuffles the items uniformly.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let chosen = self.below(last as u64 + 1) as usize;
            items.swap(last, chosen);
        }
    }

    /// A uniform duration in `low..=high`. Panics if `low > high`.
    #[inline]
    pub fn duration(&mut self, low: Duration, high: Duration) -> Duration {
        let (low, high) = (duration_nanos(low), duration_nanos(high));
        assert!(low <= high, "`low` ({low} ns) must be at most `high` ({high} ns)");
        match (high - low).checked_add(1) {
            Some(count) => Duration::from_nanos(low + self.below(count)),
            None => Duration::from_nanos(self.next()),
        }
    }
}

/// Derives an independent random word from `word` for each `lane`, using the splitmix64 finaliser.
///
/// Each decision about a message uses a different `lane` with the same word. Enabling one setting
/// therefore never changes the random values of another.
#[inline]
pub const fn mix(word: u64, lane: u64) -> u64 {
    let mut mixed = word.wrapping_add(lane.wrapping_add(1).wrapping_mul(GOLDEN));
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Turns a random word into a number below `bound`, by multiplication.
pub(crate) fn scale(word: u64, bound: u64) -> u64 {
    ((u128::from(word) * u128::from(bound)) >> 64) as u64
}

/// A stable hash of a name, for naming streams: 64-bit FNV-1a, then mixed.
pub const fn hash_name(name: &str) -> u64 {
    let bytes = name.as_bytes();
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    let mut position = 0;
    while position < bytes.len() {
        hash = (hash ^ bytes[position] as u64).wrapping_mul(0x0000_0100_0000_01b3);
        position += 1;
    }
    mix(hash, 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Changing these values requires a new `STREAM_LAYOUT`.
    #[test]
    fn the_stream_layout_is_pinned() {
        assert_eq!(STREAM_LAYOUT, 1);
        let streams = Streams::new(42);
        let first = |mut rng: Rng| [rng.next(), rng.next()];
        assert_eq!(
            first(streams.open(Purpose::Network, 0)),
            [0xf973_30b6_79ac_4f60, 0xbab3_c11c_61a8_6a22]
        );
        assert_eq!(
            first(streams.open(Purpose::Host, 3)),
            [0xd2ad_7686_c092_8735, 0x1ff7_b7d4_7ebb_a41b]
        );
        assert_eq!(
            first(streams.open(Purpose::Boot, (1 << 56) - 1)),
            [0xbd09_8fd7_0c53_c5ad, 0xc7c8_eb4b_aca3_6af8]
        );
        assert_eq!(
            first(streams.open_named(Purpose::Fault, 0, "cut")),
            [0xbea7_7c03_96ab_4d2a, 0x3a60_f68a_f306_bb1d]
        );
        assert_eq!(mix(42, 0), 0xbdd7_3226_2feb_6e95);
        assert_eq!(mix(42, 7), 0xccf6_35ee_9e9e_2fa4);
        assert_eq!(hash_name("raft/"), 0x60f7_6c79_7ff5_b097);
        let mut rng = streams.open(Purpose::Script, 1);
        let drawn = [rng.below(10), rng.range(100..1100), rng.below(3 << 62)];
        assert_eq!(drawn, [0, 932, 9_192_000_376_150_490_978]);
        let mut order = [0, 1, 2, 3, 4, 5, 6, 7];
        rng.shuffle(&mut order);
        assert_eq!(order, [3, 2, 6, 0, 5, 1, 7, 4]);
        let drawn = rng.duration(Duration::from_millis(1), Duration::from_millis(10));
        assert_eq!(drawn, Duration::from_nanos(6_898_104));
    }

    #[test]
    fn purposes_keep_their_numbers() {
        let numbers = [
            (Purpose::Network, 1),
            (Purpose::Host, 2),
            (Purpose::Nested, 3),
            (Purpose::Disk, 4),
            (Purpose::Clock, 5),
            (Purpose::Workload, 6),
            (Purpose::Fault, 7),
            (Purpose::Script, 8),
            (Purpose::Boot, 9),
        ];
        for (purpose, number) in numbers {
            assert_eq!(purpose as u8, number, "{purpose:?}");
        }
    }

    #[test]
    fn streams_differ_by_seed_purpose_index_owner_and_name() {
        let mut firsts = Vec::new();
        for seed in [0, 1, 1 << 40] {
            let streams = Streams::new(seed);
            for purpose in [Purpose::Network, Purpose::Host, Purpose::Disk] {
                firsts.extend((0..50).map(|index| streams.open(purpose, index).next()));
            }
            for owner in 0..50 {
                firsts.push(streams.open_named(Purpose::Nested, owner, "raft/").next());
                firsts.push(streams.open_named(Purpose::Nested, owner, "log/").next());
            }
        }
        let count = firsts.len();
        firsts.sort_unstable();
        firsts.dedup();
        assert_eq!(firsts.len(), count);
    }

    #[test]
    fn opening_again_gives_the_same_stream() {
        let streams = Streams::new(7);
        let mut one = streams.open(Purpose::Host, 5);
        let mut other = streams.open(Purpose::Host, 5);
        let copied = one.clone();
        for _ in 0..100 {
            assert_eq!(one.next(), other.next());
        }
        let mut copied = copied;
        assert_eq!(copied.next(), streams.open(Purpose::Host, 5).next());
        assert!(size_of::<Rng>() <= 24);
    }

    #[test]
    fn below_is_fair_also_where_words_do_not_divide_evenly() {
        let mut rng = Streams::new(1).open(Purpose::Host, 0);
        let mut counts = [0_u32; 7];
        for _ in 0..70_000 {
            counts[rng.below(7) as usize] += 1;
        }
        assert!(counts.iter().all(|count| (9_600..10_400).contains(count)), "{counts:?}");
        // With a bound of 3 * 2^62, multiply-shift without rejection would return a multiple of
        // three half of the time.
        let mut multiples = 0;
        for _ in 0..30_000 {
            multiples += u32::from(rng.below(3 << 62).is_multiple_of(3));
        }
        assert!((9_700..10_300).contains(&multiples), "{multiples}");
        assert_eq!(rng.below(1), 0);
        for _ in 0..1_000 {
            assert!((5..8).contains(&rng.range(5..8)));
        }
        rng.range(0..u64::MAX);
        rng.duration(Duration::ZERO, Duration::MAX);
    }

    #[test]
    fn a_chance_is_a_share_of_the_cases() {
        assert!(!Probability::NEVER.hits(0));
        assert!(Probability::ALWAYS.hits(u32::MAX));
        assert_eq!(Probability::from_ratio(1, 2).cases(), 1 << 31);
        assert_eq!(Probability::from_ratio(1, 3).cases(), 1_431_655_765);
        assert_eq!(Probability::from_ratio(2, 3).cases(), 2_863_311_531);
        assert_eq!(Probability::from_ratio(0, 5), Probability::NEVER);
        assert_eq!(Probability::from_ratio(5, 5), Probability::ALWAYS);
        assert_eq!(Probability::from_ratio(1, u64::MAX).cases(), 1);
        assert_eq!(Probability::from_ratio(u64::MAX - 1, u64::MAX).cases(), (1 << 32) - 1);
        let tenth = Probability::from_ratio(1, 10);
        assert!(tenth.hits(tenth.cases() as u32 - 1) && !tenth.hits(tenth.cases() as u32));
        let mut rng = Streams::new(3).open(Purpose::Host, 0);
        let hits = (0..100_000).filter(|_| rng.chance(tenth)).count();
        assert!((9_600..10_400).contains(&hits), "{hits}");
    }

    #[test]
    fn chances_are_combined() {
        let [half, fifth] = [Probability::from_ratio(1, 2), Probability::from_ratio(1, 5)];
        assert_eq!(half.and(fifth).cases(), fifth.cases() / 2);
        assert_eq!(half.or(half), Probability::from_ratio(3, 4));
        assert_eq!(
            fifth.or(fifth.complement()).cases() >> 22,
            Probability::from_ratio(21, 25).cases() >> 22
        );
        for chance in [Probability::NEVER, half, fifth, Probability::ALWAYS] {
            assert_eq!(chance.and(Probability::ALWAYS), chance);
            assert_eq!(chance.and(Probability::NEVER), Probability::NEVER);
            assert_eq!(chance.or(Probability::NEVER), chance);
            assert_eq!(chance.or(Probability::ALWAYS), Probability::ALWAYS);
            assert_eq!(chance.complement().complement(), chance);
        }
    }

    #[test]
    fn a_chance_takes_one_word_whatever_it_is() {
        let streams = Streams::new(4);
        let after = |chance| {
            let mut rng = streams.open(Purpose::Host, 0);
            rng.chance(chance);
            rng.next()
        };
        assert_eq!(after(Probability::NEVER), after(Probability::ALWAYS));
        assert_eq!(after(Probability::NEVER), after(Probability::from_ratio(1, 3)));
    }

    #[test]
    fn pick_and_shuffle_reach_everything() {
        let mut rng = Streams::new(5).open(Purpose::Host, 0);
        assert_eq!(rng.pick::<u8>(&[]), None);
        let mut picked = [0; 3];
        let mut orders = std::collections::BTreeMap::new();
        for _ in 0..6_000 {
            picked[*rng.pick(&[0, 1, 2]).unwrap()] += 1;
            let mut order = [0, 1, 2];
            rng.shuffle(&mut order);
            *orders.entry(order).or_insert(0) += 1;
        }
        assert!(picked.iter().all(|count| (1_850..2_150).contains(count)), "{picked:?}");
        assert_eq!(orders.len(), 6);
        assert!(orders.values().all(|count| (850..1_150).contains(count)), "{orders:?}");
    }

    #[test]
    #[should_panic(expected = "empty range")]
    #[expect(clippy::reversed_empty_ranges)]
    fn an_empty_range_is_refused() {
        Streams::new(0).open(Purpose::Host, 0).range(5..5 - 1);
    }
}
