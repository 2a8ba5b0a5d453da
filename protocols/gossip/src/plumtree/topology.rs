//! Fixed overlays.

use seedbed_sim::NodeId;

use super::params::Overlay;

/// The sorted neighbours of `me`. Empty for HyParView, where hosts choose their own.
pub(super) fn neighbours(overlay: Overlay, members: &[NodeId], me: NodeId) -> Vec<NodeId> {
    let Ok(place) = members.binary_search(&me) else { return Vec::new() };
    let count = members.len();
    let mut places: Vec<usize> = match overlay {
        Overlay::Total => (0..count).filter(|other| *other != place).collect(),
        Overlay::Line => [place.checked_sub(1), Some(place + 1)].into_iter().flatten().collect(),
        Overlay::Grid => {
            let width = count.isqrt() + usize::from(count.isqrt().pow(2) < count);
            let (left, right) = (place % width > 0, place % width + 1 < width);
            let beside = [left.then(|| place - 1), right.then_some(place + 1)];
            let above = [place.checked_sub(width), Some(place + width)];
            beside.into_iter().chain(above).flatten().collect()
        }
        Overlay::Tree(branches) => {
            let branches = branches.get() as usize;
            let above = (place > 0).then(|| (place - 1) / branches);
            let first = place * branches + 1;
            above.into_iter().chain(first..first + branches).collect()
        }
        Overlay::Hyparview(_) => Vec::new(),
    };
    places.retain(|other| *other < count);
    places.sort_unstable();
    places.into_iter().map(|other| members[other]).collect()
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    #[test]
    fn fixed_overlays_are_symmetric_and_have_the_right_shape() {
        let members: Vec<NodeId> = (0..10).map(NodeId::host).collect();
        let of = |overlay, place: usize| -> Vec<usize> {
            let found = neighbours(overlay, &members, members[place]);
            found.into_iter().map(NodeId::index).collect()
        };
        let tree = Overlay::Tree(NonZeroU32::new(3).expect("not 0"));
        assert_eq!(of(Overlay::Line, 0), [1]);
        assert_eq!(of(Overlay::Line, 9), [8]);
        assert_eq!(of(Overlay::Grid, 5), [1, 4, 6, 9], "rows of four");
        assert_eq!(of(Overlay::Grid, 3), [2, 7]);
        assert_eq!(of(tree, 1), [0, 4, 5, 6]);
        assert_eq!(of(tree, 9), [2]);
        assert_eq!(of(Overlay::Total, 4).len(), 9);
        for overlay in [Overlay::Line, Overlay::Grid, tree, Overlay::Total] {
            for place in 0..10 {
                assert!(
                    of(overlay, place).iter().all(|other| of(overlay, *other).contains(&place))
                );
            }
        }
    }
}
