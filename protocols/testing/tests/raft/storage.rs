//! Tests crash recovery under every crash model. The recovered log is a prefix of an earlier log.
//! It has every synced entry that was not truncated. Term and vote are at least as recent as the
//! last sync.

use std::time::Duration;

use seedbed_common::Protocol;
use seedbed_raft::{Append, Entry, Message, Payload, Raft, RaftParams, Term};
use seedbed_services::log::{Command, LogOp};
use seedbed_sim::control::{Config, Simulation};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};
use seedbed_sim::{CrashModel, NodeId, Rng, SimTime};

const MODELS: [CrashModel; 4] =
    [CrashModel::Strict, CrashModel::Ordered, CrashModel::Torn, CrashModel::Reorder];

/// The states that recovery may return: the last synced state, followed by all later ones.
struct AllowedStates {
    logs: Vec<Vec<Entry>>,
    states: Vec<(Term, Option<NodeId>)>,
}

impl AllowedStates {
    fn only(node: &Raft) -> Self {
        let state = (node.term(), node.voted_for());
        AllowedStates { logs: vec![node.log().entries().to_vec()], states: vec![state] }
    }

    fn add(&mut self, node: &Raft) {
        self.logs.push(node.log().entries().to_vec());
        self.states.push((node.term(), node.voted_for()));
    }

    /// Whether recovery may return this term and vote. A new term may lack its vote, because the
    /// node writes the term first.
    fn allows(&self, (term, voted_for): (Term, Option<NodeId>)) -> bool {
        let new_term = voted_for.is_none()
            && term > self.states[0].0
            && self.states.iter().any(|(known, _)| *known == term);
        new_term || self.states.contains(&(term, voted_for))
    }

    /// The common prefix of all allowed logs. These entries were synced and never truncated.
    fn kept(&self) -> &[Entry] {
        let mut kept = self.logs[0].as_slice();
        for log in &self.logs[1..] {
            let same = kept.iter().zip(log).take_while(|(a, b)| a == b).count();
            kept = &kept[..same];
        }
        kept
    }
}

/// A follower that receives entries from several leaders and crashes repeatedly.
struct CrashTest {
    harness: NodeHarness<Raft>,
    rng: Rng,
    entries: u64,
    /// The number of crashes that lost unsynced writes.
    lossy_crashes: u64,
}

impl CrashTest {
    fn payload(&mut self) -> Payload {
        self.entries += 1;
        match self.rng.below(4) {
            0 => Payload::Noop,
            1 => Payload::Command(Command::Number(self.rng.next())),
            // Some records cross sectors, so that they can be torn.
            _ => {
                let bytes = self.rng.below(1500) as usize;
                Payload::Command(Command::Text(format!("{:x<bytes$}", self.entries).into()))
            }
        }
    }

    /// A leader of the node's term, or of a new one, sends entries that may conflict.
    fn append(&mut self) {
        let log = self.harness.node().log();
        let last = log.last_index();
        let mut term = self.harness.node().term().max(1);
        let back = if self.rng.below(3) == 0 { self.rng.below(last.min(6) + 1) } else { 0 };
        // Conflicting entries can only come from a new term.
        if back > 0 || self.rng.below(8) == 0 {
            term += 1;
        }
        let log = self.harness.node().log();
        let prev_index = last - back;
        let prev_term = log.term_at(prev_index).expect("an entry of the log");
        let count = self.rng.below(5);
        let entries = (0..count).map(|_| Entry { term, payload: self.payload() }).collect();
        let append = Append { term, prev_index, prev_term, commit: 0, round: 0, entries };
        let leader = NodeId::host(1 + (term % 4) as u32);
        self.harness.message(leader, Message::AppendEntries(append));
    }

    fn vote(&mut self) {
        let term = self.harness.node().term() + self.rng.below(2);
        let candidate = NodeId::host(1 + self.rng.below(4) as u32);
        let last_term = u64::MAX;
        self.harness.message(
            candidate,
            Message::RequestVote { term, last_index: 0, last_term, is_transfer: true },
        );
    }

    fn run_until_crash(&mut self, allowed: &mut AllowedStates) {
        for _ in 0..self.rng.below(30) {
            match self.rng.below(10) {
                0..=5 => self.append(),
                6 | 7 => self.vote(),
                _ => {
                    // The append requests a sync, which covers all earlier writes.
                    self.append();
                    self.harness.complete_syncs();
                    *allowed = AllowedStates::only(self.harness.node());
                }
            }
            allowed.add(self.harness.node());
        }
    }

    fn crash(&mut self, model: CrashModel, allowed: &mut AllowedStates) {
        let loss = self.harness.crash(model);
        if loss.operations > 0 {
            self.lossy_crashes += 1;
        }
        self.harness.boot();
        let node = self.harness.node();
        let found = node.log().entries();
        let known = allowed.logs.iter().any(|log| log.starts_with(found));
        assert!(known, "{model:?}: recovered a log that never existed: {found:?}");
        let kept = allowed.kept();
        assert!(found.starts_with(kept), "{model:?}: lost synced entries: {found:?} {kept:?}");
        let state = (node.term(), node.voted_for());
        assert!(allowed.allows(state), "{model:?}: recovered {state:?}");
        // Recovery's truncation is not synced yet, so the next crash may undo it.
        allowed.add(node);
    }
}

#[test]
fn recovery_yields_what_was_synced_under_every_crash_model() {
    for model in MODELS {
        let mut lossy_crashes = 0;
        for seed in 0..60 {
            let me = NodeId::host(0);
            let rng = Streams::new(seed).open(Purpose::Script, 0);
            let harness = NodeHarness::new(me, 5, RaftParams::default(), seed);
            let mut test = CrashTest { harness, rng, entries: 0, lossy_crashes: 0 };
            test.harness.boot();
            let mut allowed = AllowedStates::only(test.harness.node());
            for _ in 0..12 {
                test.run_until_crash(&mut allowed);
                test.crash(model, &mut allowed);
            }
            lossy_crashes += test.lossy_crashes;
        }
        assert!(lossy_crashes > 100, "{model:?} lost something in only {lossy_crashes} crashes");
    }
}

/// A host that has never written anything boots into an empty log of term 0.
#[test]
fn an_empty_disk_is_an_empty_log() {
    let mut harness = NodeHarness::<Raft>::new(NodeId::host(0), 3, RaftParams::default(), 0);
    harness.boot();
    assert_eq!((harness.node().term(), harness.node().voted_for()), (0, None));
    assert!(harness.node().log().entries().is_empty());
}

/// A node with six durable entries and a durable vote.
fn filled() -> (NodeHarness<Raft>, Vec<Entry>) {
    let mut harness = NodeHarness::<Raft>::new(NodeId::host(0), 3, RaftParams::default(), 0);
    harness.boot();
    let entries: Vec<Entry> =
        (0..6).map(|number| Entry::command(1, Command::Number(number << (9 * number)))).collect();
    for (index, entry) in entries.iter().enumerate() {
        let prev_index = index as u64;
        let entries = vec![entry.clone()];
        let prev_term = if index == 0 { 0 } else { 1 };
        let append = Append { term: 1, prev_index, prev_term, commit: 0, round: 0, entries };
        harness.message(NodeId::host(1), Message::AppendEntries(append));
    }
    let vote = Message::RequestVote { term: 2, last_index: 6, last_term: 1, is_transfer: true };
    harness.message(NodeId::host(2), vote);
    harness.complete_syncs();
    (harness, entries)
}

/// Boots with one bit of a file flipped. Returns whether the host detects it and stays down.
fn boots_damaged(harness: &mut NodeHarness<Raft>, file: &str, good: &[u8], byte: usize) -> bool {
    harness.crash(CrashModel::Strict);
    let mut bad = good.to_vec();
    bad[byte] ^= 1 << (byte % 8);
    harness.disk_mut().write_at(file, 0, &bad).expect("room");
    let effects = harness.boot();
    let noticed = effects.contains(&Effect::Reached("disk-damage-noticed"));
    assert_eq!(noticed, effects.contains(&Effect::Crash));
    if noticed {
        let sent = |effect: &EffectOf<Raft>| {
            matches!(effect, Effect::Send { .. } | Effect::Broadcast(_) | Effect::Reply { .. })
        };
        assert!(!effects.iter().any(sent), "the host must send nothing");
        assert_eq!(harness.disk().view().len(file), Some(good.len() as u64), "no truncation");
    }
    noticed
}

/// A flipped bit in any record is corruption. Truncating there would lose acknowledged entries.
#[test]
fn a_flipped_bit_of_the_log_is_damage() {
    let (mut harness, entries) = filled();
    let good = harness.disk().view().read("log-1").expect("a log").to_vec();
    assert!(good.len() > 100);
    for byte in 0..good.len() {
        assert!(boots_damaged(&mut harness, "log-1", &good, byte), "byte {byte}");
    }
    // Once the file is intact again, the host recovers all entries.
    harness.crash(CrashModel::Strict);
    harness.disk_mut().write_at("log-1", 0, &good).expect("room");
    harness.boot();
    assert_eq!(harness.node().log().entries(), entries);
}

/// A crash can tear a record anywhere, so a torn record is not corruption.
#[test]
fn a_torn_record_is_the_end_of_the_log() {
    let (mut harness, entries) = filled();
    let good = harness.disk().view().read("log-1").expect("a log").to_vec();
    let mut found = std::collections::BTreeSet::new();
    for len in 0..good.len() {
        harness.crash(CrashModel::Strict);
        harness.disk_mut().write_at("log-1", 0, &good).expect("room");
        harness.disk_mut().truncate("log-1", len as u64).expect("a log");
        let effects = harness.boot();
        assert!(!effects.contains(&Effect::Crash), "{len} of {}", good.len());
        let kept = harness.node().log().entries();
        assert!(entries.starts_with(kept));
        found.insert(kept.len());
    }
    assert_eq!(found.into_iter().collect::<Vec<_>>(), [0, 1, 2, 3, 4, 5]);
}

/// The sequence number in one slot of the file `state`.
fn sequence_in(state: &[u8], slot: usize) -> u64 {
    u64::from_le_bytes(state[slot * 32..][..8].try_into().unwrap())
}

fn newest_slot(state: &[u8]) -> usize {
    (0..state.len() / 32).max_by_key(|slot| sequence_in(state, *slot)).expect("a slot")
}

/// A half-written slot was never acknowledged, so recovery uses the previous slot.
#[test]
fn a_half_written_slot_is_ignored() {
    let (mut harness, _) = filled();
    let state = (harness.node().term(), harness.node().voted_for());
    let good = harness.disk().view().read("state").expect("a state").to_vec();
    let slot = newest_slot(&good) + 1;
    let next = sequence_in(&good, slot - 1) + 1;
    for len in 1..32 {
        harness.crash(CrashModel::Strict);
        let mut bad = good.clone();
        // The next sequence number, a later term, a different vote and a different checksum.
        let words = [next, 9, 1, u64::MAX];
        let new: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        bad.resize(512, 0);
        bad[slot * 32..][..len].copy_from_slice(&new[..len]);
        harness.disk_mut().write_at("state", 0, &bad).expect("room");
        let effects = harness.boot();
        assert!(!effects.contains(&Effect::Crash), "{len} bytes");
        assert_eq!((harness.node().term(), harness.node().voted_for()), state);
    }
}

/// A flipped bit in the newest slot is corruption, because using the older slot could undo a vote.
/// A flipped bit in the older slot is harmless.
#[test]
fn a_flipped_bit_of_term_or_vote_is_damage() {
    let (mut harness, _) = filled();
    let good = harness.disk().view().read("state").expect("a state").to_vec();
    let newest = newest_slot(&good);
    for (slot, byte) in (0..=newest).flat_map(|slot| (0..32).map(move |byte| (slot, byte))) {
        let noticed = boots_damaged(&mut harness, "state", &good, slot * 32 + byte);
        assert_eq!(noticed, slot == newest, "slot {slot} byte {byte}");
        if !noticed {
            assert_eq!(
                (harness.node().term(), harness.node().voted_for()),
                (2, Some(NodeId::host(2)))
            );
        }
    }
}

/// Recovery detects a flipped bit in every byte of `checked_ranges`.
#[test]
fn every_checked_byte_is_noticed() {
    let mut config = Config::new(5, 3);
    config.boot_spread = Duration::from_millis(1);
    let mut sim = Simulation::<Raft>::new(config, RaftParams::default());
    sim.run(SimTime::from_nanos(3_000_000_000));
    for number in 0..6 {
        for host in sim.members().to_vec() {
            sim.submit(host, LogOp::Append(Command::Number(number)));
        }
        sim.run(sim.now() + Duration::from_millis(300));
    }
    for host in sim.members().to_vec() {
        let view = sim.view();
        let checked = Raft::checked_ranges(&view, host).expect("a list");
        let count = |name: &str| checked.iter().filter(|(file, _)| file == name).count();
        assert!(count("state") > 0 && count("log-1") > 5, "{checked:?}");
        let mut harness = NodeHarness::<Raft>::new(host, 3, RaftParams::default(), 0);
        let files = ["log-1", "state"].map(|file| (file, view.durable(host).read(file).unwrap()));
        for (file, bytes) in &files {
            harness.disk_mut().append(file, bytes).expect("room");
        }
        for (file, range) in checked {
            let (_, good) = files.iter().find(|(name, _)| *name == file).expect("a known file");
            for byte in range {
                let mut bad = good.to_vec();
                bad[byte as usize] ^= 0x10;
                harness.disk_mut().write_at(&file, 0, &bad).expect("room");
                let effects = harness.boot();
                assert!(effects.contains(&Effect::Crash), "{file} {byte}");
                harness.disk_mut().write_at(&file, 0, good).expect("room");
                harness.crash(CrashModel::Ordered);
                harness.disk_mut().write_at(&file, 0, good).expect("room");
            }
        }
    }
}
