//! The member list and the probe order.

use std::fmt;

use seedbed_common::parts::host_map::HostMap;
use seedbed_services_extra::membership::{MemberStatus, member_digest};
use seedbed_sim::{NodeId, Rng};
use serde::{Deserialize, Serialize};

use crate::membership::digest_of_live;

/// A statement about a member's state.
///
/// Section 4.2: of two claims, the one with the higher incarnation wins. In a tie, the worse state
/// wins: alive < suspect < dead < left. The derived order is exactly this rule. Each member keeps
/// the greatest claim, so reordered and duplicated claims are harmless.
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
    // The other fields summarize `claims`. Each digest is an XOR over a set of members.
    #[serde(skip)]
    live_count: usize,
    #[serde(skip)]
    live_digest: u64,
    #[serde(skip)]
    left_digest: u64,
}

impl MemberTable {
    /// Creates a list in which all `members` are alive.
    pub fn of(members: &[NodeId]) -> MemberTable {
        MemberTable {
            claims: members.iter().map(|member| (*member, Claim::alive(0))).collect(),
            live_count: members.len(),
            live_digest: digest_of_live(members.iter().copied()),
            left_digest: 0,
        }
    }

    /// The digest that peers compare. It covers live members and members that left.
    pub fn digest(&self) -> u64 {
        self.live_digest ^ self.left_digest
    }

    /// The digest of the live members only.
    pub fn live_digest(&self) -> u64 {
        self.live_digest
    }

    pub fn live_count(&self) -> usize {
        self.live_count
    }

    pub fn get(&self, member: NodeId) -> Option<Claim> {
        self.claims.get(member).copied()
    }

    /// The claim about `member`, if that member is live.
    pub fn live_claim(&self, member: NodeId) -> Option<Claim> {
        self.get(member).filter(|claim| claim.status.is_live())
    }

    pub fn is_live(&self, member: NodeId) -> bool {
        self.live_claim(member).is_some()
    }

    pub fn claims(&self) -> impl Iterator<Item = (NodeId, Claim)> + '_ {
        self.claims.iter().map(|(member, claim)| (member, *claim))
    }

    pub fn set(&mut self, member: NodeId, claim: Claim) {
        if let Some(replaced) = self.claims.insert(member, claim) {
            self.remove_from_summaries(member, replaced.status);
        }
        self.toggle_in_digest(member, claim.status);
        if claim.status.is_live() {
            self.live_count += 1;
        }
    }

    /// Forgets a member, and returns the last claim about it.
    pub fn remove(&mut self, member: NodeId) -> Option<Claim> {
        let claim = self.claims.remove(member)?;
        self.remove_from_summaries(member, claim.status);
        Some(claim)
    }

    fn remove_from_summaries(&mut self, member: NodeId, status: MemberStatus) {
        self.toggle_in_digest(member, status);
        if status.is_live() {
            self.live_count -= 1;
        }
    }

    /// The digest of a dead member is 0, so it changes nothing.
    fn toggle_in_digest(&mut self, member: NodeId, status: MemberStatus) {
        if status == MemberStatus::Left {
            self.left_digest ^= member_digest(member, status);
        } else {
            self.live_digest ^= member_digest(member, status);
        }
    }
}

/// The round-robin probe order (section 4.3). It also serves to pick random members.
#[derive(Clone, Debug, Default)]
pub struct ProbeOrder {
    /// The other members. Those that are no longer live stay until the end of the round.
    order: Vec<NodeId>,
    /// The index of the next target.
    next: usize,
}

/// The number of random picks to try before scanning the whole list.
const RANDOM_PICKS_MAX: usize = 8;

impl ProbeOrder {
    /// Creates an order over all live members except `me`.
    pub fn of(table: &MemberTable, me: NodeId) -> ProbeOrder {
        let others =
            table.claims().filter(|(member, claim)| *member != me && claim.status.is_live());
        let order: Vec<NodeId> = others.map(|(member, _)| member).collect();
        // Start at the end of a round, so that the first probe shuffles the list.
        ProbeOrder { next: order.len(), order }
    }

    /// Inserts `member` at a random position, unless it is already listed.
    pub fn insert(&mut self, member: NodeId, rng: &mut Rng) {
        if self.order.contains(&member) {
            return;
        }
        let index = rng.below(self.order.len() as u64 + 1) as usize;
        self.order.insert(index, member);
        if index < self.next {
            self.next += 1;
        }
    }

    /// Advances to the next live member. Section 4.3: the list is shuffled after each round.
    pub fn next_target(&mut self, table: &MemberTable, rng: &mut Rng) -> Option<NodeId> {
        if let Some(member) = self.next_in_round(table) {
            return Some(member);
        }
        self.order.retain(|member| table.is_live(*member));
        rng.shuffle(&mut self.order);
        self.next = 0;
        self.next_in_round(table)
    }

    fn next_in_round(&mut self, table: &MemberTable) -> Option<NodeId> {
        while let Some(&member) = self.order.get(self.next) {
            self.next += 1;
            if table.is_live(member) {
                return Some(member);
            }
        }
        None
    }

    /// Picks a random live member that is not in `excluded`.
    pub fn random(
        &self,
        table: &MemberTable,
        excluded: &[NodeId],
        rng: &mut Rng,
    ) -> Option<NodeId> {
        let is_eligible = |member: &NodeId| table.is_live(*member) && !excluded.contains(member);

        // In a large group, nearly every pick is eligible. This avoids a scan of the whole list.
        for _ in 0..RANDOM_PICKS_MAX {
            let picked = rng.pick(&self.order)?;
            if is_eligible(picked) {
                return Some(*picked);
            }
        }
        let eligible: Vec<NodeId> = self.order.iter().copied().filter(is_eligible).collect();
        rng.pick(&eligible).copied()
    }

    /// Picks up to `count` distinct random live members that are not in `excluded`.
    pub fn sample(
        &self,
        count: u32,
        table: &MemberTable,
        excluded: &[NodeId],
        rng: &mut Rng,
    ) -> Vec<NodeId> {
        let mut used = excluded.to_vec();
        for _ in 0..count {
            let Some(member) = self.random(table, &used, rng) else { break };
            used.push(member);
        }
        used.split_off(excluded.len())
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
        let me = members[3];
        let table = MemberTable::of(&members);
        let mut rng = Streams::new(5).open(Purpose::Host, 3);
        let mut order = ProbeOrder::of(&table, me);
        let mut last_probed = vec![0; members.len()];
        let mut longest_gap = 0;
        for period in 1..20_000 {
            let target = order.next_target(&table, &mut rng).expect("a live member");
            assert_ne!(target, me);
            longest_gap = longest_gap.max(period - last_probed[target.index()]);
            last_probed[target.index()] = period;
        }
        let others = members.len() - 1;
        assert_eq!(longest_gap, 2 * others - 1);
    }

    #[test]
    fn the_table_keeps_its_count_and_digest() {
        let members: Vec<NodeId> = (0..4).map(NodeId::host).collect();
        let mut table = MemberTable::of(&members);
        let all = table.digest();
        table.set(members[1], Claim::alive(0).with_status(MemberStatus::Suspect));
        assert_eq!((table.live_count(), table.digest()), (4, all), "a suspect is live");

        table.set(members[1], Claim::alive(0).with_status(MemberStatus::Dead));
        let rest = [0, 2, 3].map(|index| members[index]);
        assert_eq!((table.live_count(), table.digest()), (3, digest_of_live(rest.into_iter())));

        table.remove(members[1]);
        assert_eq!((table.live_count(), table.get(members[1])), (3, None));

        table.set(members[1], Claim::alive(1));
        assert_eq!((table.live_count(), table.digest()), (4, all));
    }
}
