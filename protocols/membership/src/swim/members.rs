//! The member list and the probe order.

use std::fmt;

use seedbed_sim::{NodeId, Rng};
use serde::{Deserialize, Serialize};

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::services::membership::{MemberStatus, member_digest};

/// A member's reported state. Of two claims, the one with the higher incarnation wins. In a tie,
/// the worse state wins (section 4.2). Reordered and duplicated claims are therefore harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claim {
    /// The member's incarnation. Only the member itself raises it, to refute a claim or to rejoin.
    pub incarnation: u32,
    /// The member's state in that incarnation.
    pub status: MemberStatus,
}

impl Claim {
    /// The claim that a member is alive in `incarnation`.
    pub fn alive(incarnation: u32) -> Claim {
        Claim { incarnation, status: MemberStatus::Alive }
    }

    /// The same incarnation with a different state.
    pub fn with_status(self, status: MemberStatus) -> Claim {
        Claim { status, ..self }
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in incarnation {}", self.status, self.incarnation)
    }
}

/// All known members. A member is *live* if it is alive or suspect.
#[derive(Clone, Debug, Default, Serialize)]
pub struct MemberTable {
    claims: HostMap<Claim>,
    /// The number of live members.
    present: usize,
    /// A digest of the set of live members.
    digest_of_present: u64,
    /// A digest of the set of members that left.
    digest_of_left: u64,
}

impl MemberTable {
    /// Creates a list in which all `members` are alive.
    pub fn of(members: &[NodeId]) -> MemberTable {
        let digest_of_present = MemberTable::digest_of(members.iter().copied());
        let claims = members.iter().map(|member| (*member, Claim::alive(0))).collect();
        MemberTable { claims, present: members.len(), digest_of_present, digest_of_left: 0 }
    }

    /// The digest of a list with exactly these live members.
    pub fn digest_of(members: impl Iterator<Item = NodeId>) -> u64 {
        members.fold(0, |digest, member| digest ^ member_digest(member, MemberStatus::Alive))
    }

    /// The digest that peers compare. It covers live members and members that left.
    pub fn digest(&self) -> u64 {
        self.digest_of_present ^ self.digest_of_left
    }

    /// The digest of the live members only. See [`MemberTable::digest_of`].
    pub fn digest_of_present(&self) -> u64 {
        self.digest_of_present
    }

    pub fn get(&self, member: NodeId) -> Option<Claim> {
        self.claims.get(member).copied()
    }

    /// Whether `member` is live.
    pub fn has(&self, member: NodeId) -> bool {
        self.get(member).is_some_and(|claim| claim.status.is_live())
    }

    /// The number of live members.
    pub fn present(&self) -> usize {
        self.present
    }

    pub fn claims(&self) -> impl Iterator<Item = (NodeId, Claim)> + '_ {
        self.claims.iter().map(|(member, claim)| (member, *claim))
    }

    /// Stores a claim. `None` removes the member.
    pub fn set(&mut self, member: NodeId, claim: Option<Claim>) {
        let before = match claim {
            Some(claim) => self.claims.insert(member, claim),
            None => self.claims.remove(member),
        };
        for claim in before.iter().chain(&claim) {
            let share = member_digest(member, claim.status);
            if claim.status == MemberStatus::Left {
                self.digest_of_left ^= share;
            } else {
                self.digest_of_present ^= share;
            }
        }
        let is_live = |claim: &Claim| claim.status.is_live();
        self.present += usize::from(claim.as_ref().is_some_and(is_live));
        self.present -= usize::from(before.as_ref().is_some_and(is_live));
    }
}

/// The round-robin probe order, reshuffled after each round (section 4.3).
#[derive(Clone, Debug, Default, Serialize)]
pub struct ProbeOrder {
    order: Vec<NodeId>,
    next: usize,
}

/// The number of random picks to try before scanning the whole list.
const DRAWS: usize = 8;

impl ProbeOrder {
    /// Creates an order over all live members except `me`.
    pub fn of(table: &MemberTable, me: NodeId) -> ProbeOrder {
        let others =
            table.claims().filter(|(member, claim)| *member != me && claim.status.is_live());
        let order: Vec<NodeId> = others.map(|(member, _)| member).collect();
        // The first list is shuffled when it is first needed.
        ProbeOrder { next: order.len(), order }
    }

    /// Inserts `member` at a random position, unless it is already listed.
    pub fn admit(&mut self, member: NodeId, rng: &mut Rng) {
        if self.order.contains(&member) {
            return;
        }
        let place = rng.below(self.order.len() as u64 + 1) as usize;
        self.order.insert(place, member);
        self.next += usize::from(place < self.next);
    }

    /// Advances to the next live member.
    pub fn take(&mut self, table: &MemberTable, rng: &mut Rng) -> Option<NodeId> {
        for _ in 0..2 {
            while let Some(member) = self.order.get(self.next) {
                self.next += 1;
                if table.has(*member) {
                    return Some(*member);
                }
            }
            self.order.retain(|member| table.has(*member));
            rng.shuffle(&mut self.order);
            self.next = 0;
        }
        None
    }

    /// Picks a random live member. `but` lists the members to exclude.
    pub fn random(&self, table: &MemberTable, but: &[NodeId], rng: &mut Rng) -> Option<NodeId> {
        let will_do = |member: &NodeId| table.has(*member) && !but.contains(member);
        for _ in 0..DRAWS {
            let drawn = rng.pick(&self.order)?;
            if will_do(drawn) {
                return Some(*drawn);
            }
        }
        let rest: Vec<NodeId> = self.order.iter().copied().filter(will_do).collect();
        rng.pick(&rest).copied()
    }

    /// Appends up to `count` distinct random live members to `chosen`.
    pub fn add(&self, count: u32, table: &MemberTable, chosen: &mut Vec<NodeId>, rng: &mut Rng) {
        for _ in 0..count {
            match self.random(table, chosen, rng) {
                Some(member) => chosen.push(member),
                None => return,
            }
        }
    }

    /// Picks up to `count` distinct random live members.
    pub fn sample(
        &self,
        count: u32,
        table: &MemberTable,
        but: NodeId,
        rng: &mut Rng,
    ) -> Vec<NodeId> {
        let mut chosen = vec![but];
        self.add(count, table, &mut chosen, rng);
        chosen.split_off(1)
    }
}

#[cfg(test)]
mod tests {
    use seedbed_sim::rng::{Purpose, Streams};

    use super::*;

    /// Section 4.2: within one incarnation, `Confirm` overrides `Suspect`, which overrides `Alive`.
    /// `Alive` overrides only claims about earlier incarnations.
    #[test]
    fn claims_are_ordered_by_incarnation_then_status() {
        let claim = |status, incarnation| Claim { incarnation, status };
        assert!(claim(MemberStatus::Suspect, 1) > claim(MemberStatus::Alive, 1));
        assert!(claim(MemberStatus::Alive, 2) > claim(MemberStatus::Suspect, 1));
        assert!(claim(MemberStatus::Dead, 1) > claim(MemberStatus::Suspect, 1));
        assert!(claim(MemberStatus::Suspect, 0) < claim(MemberStatus::Alive, 1));
        assert!(claim(MemberStatus::Left, 1) > claim(MemberStatus::Dead, 1));
    }

    /// Section 4.3: two probes of the same member are at most 2n - 1 periods apart.
    #[test]
    fn every_member_is_probed_within_two_rounds() {
        let members: Vec<NodeId> = (0..8).map(NodeId::host).collect();
        let (me, table) = (members[3], MemberTable::of(&members));
        let mut rng = Streams::new(5).open(Purpose::Host, 3);
        let mut turn = ProbeOrder::of(&table, me);
        let others = members.len() - 1;
        let mut last = vec![0; members.len()];
        let mut longest = 0;
        for period in 1..20_000 {
            let member = turn.take(&table, &mut rng).expect("a live member");
            assert_ne!(member, me);
            let waited = period - std::mem::replace(&mut last[member.index()], period);
            longest = longest.max(waited);
        }
        assert_eq!(longest, 2 * others - 1);
    }

    #[test]
    fn the_table_keeps_its_count_and_digest() {
        let members: Vec<NodeId> = (0..4).map(NodeId::host).collect();
        let mut table = MemberTable::of(&members);
        let all = table.digest();
        let dead = Claim { incarnation: 0, status: MemberStatus::Dead };
        table.set(members[1], Some(dead.with_status(MemberStatus::Suspect)));
        assert_eq!((table.present(), table.digest()), (4, all), "a suspect is live");
        table.set(members[1], Some(dead));
        let rest = [0, 2, 3].map(|index| members[index]);
        assert_eq!(table.digest(), MemberTable::digest_of(rest.into_iter()));
        assert_eq!(table.present(), 3);
        table.set(members[1], None);
        assert_eq!((table.present(), table.get(members[1])), (3, None));
        table.set(members[1], Some(Claim::alive(1)));
        assert_eq!((table.present(), table.digest()), (4, all));
    }
}
