//! Tests that merging is a join for every data type (Shapiro et al. 2011, definition 2.3).

use seedbed_checkers::{CounterOp, SetOp};
use seedbed_common::services::kv::KvOp;
use seedbed_crdt::{Crdt, GCounter, GSet, LwwMap, OrSet, PnCounter, Replica};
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

/// Runs random updates and merges on three replicas. Returns all intermediate states and deltas.
fn random_history<C: Crdt>(seed: u64, draw: fn(&mut Rng) -> OpOf<C>) -> (Vec<C>, Vec<C>) {
    let mut rng = Streams::new(seed).open(Purpose::Script, 0);
    let mut states = vec![C::default(); REPLICAS];
    let (mut seen, mut changes) = (vec![C::default()], Vec::<C>::new());
    for _ in 0..25 {
        let at = rng.below(REPLICAS as u64) as usize;
        match rng.below(4) {
            0 => {
                let other = states[rng.below(REPLICAS as u64) as usize].clone();
                states[at].merge(&other);
            }
            1 => {
                if let Some(change) = rng.pick(&changes) {
                    states[at].merge(change);
                }
            }
            _ => {
                let me = Replica { host: NodeId::host(at as u32), incarnation: 1 };
                if let Some((_, Some(change))) = states[at].prepare(me, &draw(&mut rng)) {
                    states[at].merge(&change);
                    changes.push(change);
                }
            }
        }
        seen.push(states[at].clone());
    }
    (seen, changes)
}

fn is_a_lattice<C: Crdt>(draw: fn(&mut Rng) -> OpOf<C>) {
    let mut differing = 0;
    for seed in 0..SEEDS {
        let (seen, changes) = random_history::<C>(seed, draw);
        let mut rng = Streams::new(seed).open(Purpose::Script, 1);
        for _ in 0..20 {
            let [a, b, c] = [(); 3].map(|()| rng.pick(&seen).expect("states").clone());
            assert_eq!(joined(&a, &b), joined(&b, &a), "commutative, seed {seed}");
            let (left, right) = (joined(&joined(&a, &b), &c), joined(&a, &joined(&b, &c)));
            assert_eq!(left, right, "associative, seed {seed}");
            assert_eq!(joined(&a, &a), a, "idempotent, seed {seed}");
            differing += u32::from(a != b);
        }
        // The same deltas give the same state, regardless of order and duplicates.
        let mut shuffled = changes.clone();
        shuffled.extend(changes.iter().take(5).cloned());
        rng.shuffle(&mut shuffled);
        let all = |changes: &[C]| changes.iter().fold(C::default(), |all, one| joined(&all, one));
        assert_eq!(all(&changes), all(&shuffled), "seed {seed}");
    }
    assert!(differing > 1000, "too few distinct states were tested");
}

#[test]
fn merging_is_a_join() {
    let add = |rng: &mut Rng| CounterOp::Add(rng.below(9) as i64 - 4);
    is_a_lattice::<GCounter>(add);
    is_a_lattice::<PnCounter>(add);
    let element = |rng: &mut Rng| match rng.below(3) {
        0 => SetOp::Remove(rng.below(5)),
        _ => SetOp::Add(rng.below(5)),
    };
    is_a_lattice::<GSet>(element);
    is_a_lattice::<OrSet>(element);
    is_a_lattice::<LwwMap>(|rng| {
        let (key, value) = (rng.below(3).to_string().into(), rng.below(100).to_string().into());
        match rng.below(3) {
            0 => KvOp::Delete(key),
            1 => KvOp::Append(key, value),
            _ => KvOp::Put(key, value),
        }
    });
}

/// An add wins over a concurrent removal (Bieniusa et al. 2012, section 2).
#[test]
fn a_removal_takes_out_what_it_has_seen() {
    let [one, other] = [0, 1].map(|host| Replica { host: NodeId::host(host), incarnation: 1 });
    let change = |state: &OrSet, me, op| state.prepare(me, &op).expect("valid").1.expect("some");
    let mut left = OrSet::default();
    left.merge(&change(&left.clone(), one, SetOp::Add(7)));
    let mut right = left.clone();
    left.merge(&change(&left.clone(), one, SetOp::Remove(7)));
    assert_eq!(left.item(), Some(0));
    let again = change(&right.clone(), other, SetOp::Add(7));
    right.merge(&again);
    assert_eq!(joined(&left, &right).item(), Some(1), "the second add was not seen");
    let mut gone = joined(&left, &right);
    gone.merge(&change(&gone.clone(), one, SetOp::Remove(7)));
    assert_eq!(joined(&gone, &right).item(), Some(0), "the removal saw the second add");
    assert_eq!(joined(&gone, &again).item(), Some(0), "a late delta has no effect");
}

/// A write supersedes the writes that it has seen, regardless of replica ids.
#[test]
fn the_later_write_wins_by_logical_time() {
    let [low, high] = [0, 9].map(|host| Replica { host: NodeId::host(host), incarnation: 1 });
    let put = |state: &LwwMap, me, value: &str| {
        let op = KvOp::Put("k".into(), value.into());
        joined(state, &state.prepare(me, &op).expect("valid").1.expect("some"))
    };
    let first = put(&LwwMap::default(), high, "first");
    let second = put(&first, low, "second");
    assert_eq!(joined(&second, &first), second);
    let (here, there) = (put(&first, low, "here"), put(&first, high, "there"));
    assert_eq!(joined(&here, &there), there, "the replica id orders concurrent writes");
}

/// Checks at compile time that `OpOf` matches the kernel's `Op`.
const _: fn(Op<seedbed_crdt::Replicated<GSet>>) -> OpOf<GSet> = |op| op;
