//! Stable sorts that are cheap to compile.
//!
//! The standard sort is instantiated for each type and closure, at 2,200 lines of LLVM IR each.
//! These functions sort indices with shared code, and then permute the items.

use std::cmp::Ordering;

/// Sorts by a pair of integers. As fast as the standard sort.
pub(crate) fn sort_by_words<T>(items: &mut [T], words_of: impl Fn(&T) -> (u64, u64)) {
    if items.len() < 2 {
        return;
    }
    let mut words: Vec<(u64, u64, u32)> = Vec::with_capacity(items.len());
    for (item, place) in items.iter().zip(0..) {
        let (first, second) = words_of(item);
        words.push((first, second, place));
    }
    if !words.is_sorted() {
        sort_words(&mut words);
        let mut order: Vec<u32> = words.iter().map(|&(_, _, place)| place).collect();
        move_to(items, &mut order);
    }
}

/// Sorts integer triples directly.
pub(crate) fn sort_words(words: &mut [(u64, u64, u32)]) {
    words.sort_unstable();
}

/// Sorts by any key. Comparisons are slower than in the standard library's sort.
pub(crate) fn sort_by_key<T, K: Ord>(items: &mut [T], key_of: impl Fn(&T) -> K) {
    if items.is_sorted_by_key(&key_of) {
        return;
    }
    let compare =
        |one: u32, other: u32| key_of(&items[one as usize]).cmp(&key_of(&items[other as usize]));
    let mut order = order_by(items.len(), &compare);
    move_to(items, &mut order);
}

fn order_by(count: usize, compare: &dyn Fn(u32, u32) -> Ordering) -> Vec<u32> {
    let count = u32::try_from(count).expect("fewer than 2^32 items");
    let mut order: Vec<u32> = (0..count).collect();
    order.sort_unstable_by(|&one, &other| compare(one, other).then(one.cmp(&other)));
    order
}

/// Moves `items[order[i]]` to index `i`.
fn move_to<T>(items: &mut [T], order: &mut [u32]) {
    for start in 0..items.len() {
        // Follow one cycle of the permutation. `order[i] == i` marks an index as done.
        let mut place = start;
        loop {
            let from = std::mem::replace(&mut order[place], index(place)) as usize;
            if from == start {
                break;
            }
            items.swap(place, from);
            place = from;
        }
    }
}

fn index(place: usize) -> u32 {
    u32::try_from(place).expect("fewer than 2^32 items")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sort_stably() {
        let words = [3_u64, 1, 2, 1, 3, 0, 2, 2];
        let items: Vec<(u64, usize)> = words.into_iter().zip(0..).collect();
        let mut expected = items.clone();
        expected.sort();
        let (mut by_words, mut by_key) = (items.clone(), items);
        sort_by_words(&mut by_words, |item| (item.0 / 2, item.0 % 2));
        sort_by_key(&mut by_key, |item| item.0);
        assert_eq!((&by_words, &by_key), (&expected, &expected));
    }
}
