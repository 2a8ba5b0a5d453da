//! Links with priorities: they decide which of two messages comes first, not chance alone.
//!
//! After Burckhardt et al., *A randomized scheduler with probabilistic guarantees of finding bugs*,
//! ASPLOS 2010. Their threads are our directed links; one that is behind another there is slower
//! here; and where they take one thread back at a few moments, all links are dealt anew.

use seedbed_sim::rng::Purpose;
use seedbed_sim::{Distribution, Fault, Links, Shaping, SimTime};

use super::holds::Hold;
use super::network::describe_delay;
use super::{Action, Director};
use crate::run::world::World;

/// How the kind is named in records and traces.
const KIND: &str = "priorities";
/// So many priorities there are: each is twice as slow as the one before it, and the first is not
/// slowed at all.
const CLASSES: usize = 8;
/// How slow the last one is at least. At most it is 2^7 times that, which is longer than any
/// protocol here waits for an answer.
const LAST_MIN_NS: u64 = 10_000_000;

impl Director {
    /// Deals priorities now, and so many times again before the heal.
    pub(super) fn deal_from_now_on(&mut self, times: u32, world: &mut World) {
        let until = self.heal_at.map_or(0, SimTime::nanos).max(1);
        let mut rng = self.streams.open_named(Purpose::Fault, u64::MAX, KIND);
        self.schedule(world, SimTime::ZERO, Action::Deal(0));
        for number in 1..=times {
            self.schedule(world, SimTime::from_nanos(rng.below(until)), Action::Deal(number));
        }
    }

    /// Gives each link between hosts a drawn priority, whatever it had before. What the deal of a
    /// number draws depends on no other fault.
    pub(super) fn deal_priorities(&mut self, number: u32, world: &mut World) {
        if let Some(before) = self.dealt.take() {
            self.release(before, world);
        }
        let mut rng = self.streams.open_named(Purpose::Fault, u64::from(number), KIND);
        let members = &self.places.members;
        let mut links: Vec<_> = Links::between(members, members).iter().collect();
        rng.shuffle(&mut links);
        let last_ns = LAST_MIN_NS << rng.below(8);
        let mut classes: [Vec<_>; CLASSES] = Default::default();
        let count = links.len();
        for (place, link) in links.into_iter().enumerate() {
            classes[place * CLASSES / count].push(link);
        }
        let mut holds = Vec::new();
        for (class, links) in classes.into_iter().enumerate().skip(1) {
            if !links.is_empty() {
                let delay = Distribution::Constant(last_ns >> (CLASSES - 1 - class));
                let shaping = Shaping { delay, salt: rng.next(), ..Shaping::default() };
                let hold = Hold::of_links(Fault::Shape(links.into(), shaping));
                holds.extend(world.inject(hold.fault.clone()).map(|id| (id, hold)));
            }
        }
        let last = describe_delay(&Distribution::Constant(last_ns));
        let text = format!("priorities of links, the last {last} slower");
        if !holds.is_empty() {
            self.activate(KIND, text, holds, None, world);
            self.dealt = Some(self.activated);
            *self.effects.entry(KIND).or_default() += 1;
        }
    }
}
