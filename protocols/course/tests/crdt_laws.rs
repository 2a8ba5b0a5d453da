//! Tests that merging is a join for every data type (Shapiro et al. 2011, definition 2.3).

use seedbed_checkers::{CounterOp, SetOp};
use seedbed_course::crdt::{Crdt, GCounter, GSet, LwwMap, OrSet, PnCounter, Replica};
use seedbed_services::kv::KvOp;
use seedbed_sim::rng::{Purpose, Rng, Streams};
use seedbed_sim::{NodeId, Op, Service};

type OpOf<C> = <<C as Crdt>::Service as Service>::Op;

const REPLICAS: usize = 3;
const SEEDS: u64 = 300;

fn joined<C: Crdt>(one: &C, other: &C) -> C {
    let mut all = one.clone();
    all.merge(other);
    all
}

/// The delta of an operation that changes the state.
fn delta_of<C: Crdt>(state: &C, me: Replica, op: OpOf<C>) -> C {
    let outcome = state.prepare(me, &op).expect("a supported operation");
    outcome.delta.expect("an update")
}

fn replica(index: usize) -> Replica {
    Replica { host: NodeId::host(index as u32), incarnation: 1 }
}

/// All states that the replicas went through, and all deltas that they made.
struct RandomHistory<C> {
    states: Vec<C>,
    deltas: Vec<C>,
}

/// Runs random updates and merges on three replicas.
fn random_history<C: Crdt>(seed: u64, random_op: fn(&mut Rng) -> OpOf<C>) -> RandomHistory<C> {
    let mut rng = Streams::new(seed).open(Purpose::Script, 0);
    let mut replicas = vec![C::default(); REPLICAS];
    let mut history = RandomHistory { states: vec![C::default()], deltas: Vec::new() };
    for _ in 0..25 {
        let index = rng.below(REPLICAS as u64) as usize;
        match rng.below(4) {
            // The full state of some replica arrives.
            0 => {
                let other = replicas[rng.below(REPLICAS as u64) as usize].clone();
                replicas[index].merge(&other);
            }
            // Any earlier delta arrives.
            1 => {
                if let Some(delta) = rng.pick(&history.deltas) {
                    replicas[index].merge(delta);
                }
            }
            // A client's operation arrives.
            _ => {
                let outcome = replicas[index].prepare(replica(index), &random_op(&mut rng));
                if let Some(delta) = outcome.and_then(|outcome| outcome.delta) {
                    replicas[index].merge(&delta);
                    history.deltas.push(delta);
                }
            }
        }
        history.states.push(replicas[index].clone());
    }
    history
}

fn assert_is_lattice<C: Crdt>(random_op: fn(&mut Rng) -> OpOf<C>) {
    let mut distinct_pairs = 0;
    for seed in 0..SEEDS {
        let RandomHistory { states, deltas } = random_history::<C>(seed, random_op);
        let mut rng = Streams::new(seed).open(Purpose::Script, 1);
        for _ in 0..20 {
            let [a, b, c] = [(); 3].map(|()| rng.pick(&states).expect("states").clone());
            assert_eq!(joined(&a, &b), joined(&b, &a), "commutative, seed {seed}");
            let left_first = joined(&joined(&a, &b), &c);
            let right_first = joined(&a, &joined(&b, &c));
            assert_eq!(left_first, right_first, "associative, seed {seed}");
            assert_eq!(joined(&a, &a), a, "idempotent, seed {seed}");
            if a != b {
                distinct_pairs += 1;
            }
        }

        // The same deltas give the same state, regardless of order and duplicates.
        let mut shuffled = deltas.clone();
        shuffled.extend(deltas.iter().take(5).cloned());
        rng.shuffle(&mut shuffled);
        let join_all =
            |deltas: &[C]| deltas.iter().fold(C::default(), |all, one| joined(&all, one));
        assert_eq!(join_all(&deltas), join_all(&shuffled), "seed {seed}");
    }
    assert!(distinct_pairs > 1000, "too few distinct states were tested");
}

#[test]
fn merging_is_a_join() {
    let add = |rng: &mut Rng| CounterOp::Add(rng.below(9) as i64 - 4);
    assert_is_lattice::<GCounter>(add);
    assert_is_lattice::<PnCounter>(add);
    let element = |rng: &mut Rng| match rng.below(3) {
        0 => SetOp::Remove(rng.below(5)),
        _ => SetOp::Add(rng.below(5)),
    };
    assert_is_lattice::<GSet>(element);
    assert_is_lattice::<OrSet>(element);
    assert_is_lattice::<LwwMap>(|rng| {
        let key = rng.below(3).to_string().into();
        let value = rng.below(100).to_string().into();
        match rng.below(3) {
            0 => KvOp::Delete(key),
            1 => KvOp::Append(key, value),
            _ => KvOp::Put(key, value),
        }
    });
}

/// An add wins over a concurrent removal (Bieniusa et al. 2012, section 2).
#[test]
fn a_removal_cancels_only_the_adds_that_it_has_seen() {
    let first_add = delta_of(&OrSet::default(), replica(0), SetOp::Add(7));
    let common = joined(&OrSet::default(), &first_add);

    // One replica removes the value while the other adds it again.
    let left = joined(&common, &delta_of(&common, replica(0), SetOp::Remove(7)));
    assert_eq!(left.item(), Some(0));
    let second_add = delta_of(&common, replica(1), SetOp::Add(7));
    let right = joined(&common, &second_add);
    let merged = joined(&left, &right);
    assert_eq!(merged.item(), Some(1), "the removal had not seen the second add");

    let removed = joined(&merged, &delta_of(&merged, replica(0), SetOp::Remove(7)));
    assert_eq!(joined(&removed, &right).item(), Some(0), "this removal saw the second add");
    assert_eq!(joined(&removed, &second_add).item(), Some(0), "a late delta has no effect");
}

/// A write supersedes the writes that it has seen, regardless of replica ids.
#[test]
fn the_later_write_wins_by_logical_time() {
    let [low, high] = [0, 9].map(replica);
    let put = |state: &LwwMap, me, value: &str| {
        joined(state, &delta_of(state, me, KvOp::Put("k".into(), value.into())))
    };
    let first = put(&LwwMap::default(), high, "first");
    let second = put(&first, low, "second");
    assert_eq!(joined(&second, &first), second);

    let here = put(&first, low, "here");
    let there = put(&first, high, "there");
    assert_eq!(joined(&here, &there), there, "the replica id orders concurrent writes");
}

/// Checks at compile time that `OpOf` matches the kernel's `Op`.
const _: fn(Op<seedbed_course::crdt::Replicated<GSet>>) -> OpOf<GSet> = |op| op;
