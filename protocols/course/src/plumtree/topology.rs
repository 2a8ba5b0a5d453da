//! Fixed overlays.

use seedbed_sim::NodeId;

use super::params::Overlay;

/// The sorted neighbours of `me`. Empty for HyParView, where hosts choose their own.
pub(super) fn neighbours(overlay: Overlay, members: &[NodeId], me: NodeId) -> Vec<NodeId> {
    let Ok(index) = members.binary_search(&me) else { return Vec::new() };
    let count = members.len();
    let mut indices = match overlay {
        Overlay::Total => (0..count).filter(|other| *other != index).collect(),
        // A line is a grid with one row.
        Overlay::Line => in_grid(index, count),
        Overlay::Grid => {
            let root = count.isqrt();
            let width = if root * root < count { root + 1 } else { root };
            in_grid(index, width)
        }
        Overlay::Tree(children) => in_tree(index, children.get() as usize),
        Overlay::Hyparview(_) => Vec::new(),
    };
    indices.retain(|other| *other < count);
    indices.sort_unstable();
    indices.into_iter().map(|other| members[other]).collect()
}

/// The neighbours in a grid that is filled row by row. Some may lie beyond the last host.
fn in_grid(index: usize, width: usize) -> Vec<usize> {
    let column = index % width;
    let mut neighbours = vec![index + width];
    if index >= width {
        neighbours.push(index - width);
    }
    if column > 0 {
        neighbours.push(index - 1);
    }
    if column + 1 < width {
        neighbours.push(index + 1);
    }
    neighbours
}

/// The children and the parent in a tree that is filled level by level.
fn in_tree(index: usize, children: usize) -> Vec<usize> {
    let first_child = index * children + 1;
    let mut neighbours: Vec<usize> = (first_child..first_child + children).collect();
    if index > 0 {
        neighbours.push((index - 1) / children);
    }
    neighbours
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    #[test]
    fn fixed_overlays_are_symmetric_and_have_the_right_shape() {
        let members: Vec<NodeId> = (0..10).map(NodeId::host).collect();
        let of = |overlay, index: usize| -> Vec<usize> {
            let found = neighbours(overlay, &members, members[index]);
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
            for index in 0..10 {
                assert!(
                    of(overlay, index).iter().all(|other| of(overlay, *other).contains(&index))
                );
            }
        }
    }
}
