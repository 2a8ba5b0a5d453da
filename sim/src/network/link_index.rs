//! Finds the faults and settings of a link. A lookup visits only the entries of the link's two
//! ends.

use std::collections::BTreeMap;

use super::links::{LinkId, Links, Product};
use crate::util::id::NodeId;
use crate::util::vec_map::VecSet;

/// Numbered sets of links, indexed by node.
#[derive(Clone, Debug, Default)]
pub(super) struct LinkIndex {
    /// One row per node. The first vector is for hosts, and the second is for clients.
    rows: [Vec<Row>; 2],
    /// The number of pairs and products in all sets.
    entries: usize,
    has_products: bool,
}

#[derive(Clone, Debug, Default)]
struct Row {
    /// The explicit links from this node, as (receiver, set number).
    pairs: VecSet<(NodeId, u32)>,
    /// The products whose [`Product::smaller_side`] contains this node, with their set numbers.
    products: Vec<(Product, u32)>,
}

impl LinkIndex {
    pub(super) fn is_empty(&self) -> bool {
        self.entries == 0
    }

    /// Replaces the links `old` with `new` in the set with this number.
    pub(super) fn replace(&mut self, number: u32, old: &Links, new: &Links) {
        self.entries += new.pairs.len() + new.products.len();
        self.entries -= old.pairs.len() + old.products.len();
        self.has_products |= !new.products.is_empty();
        for &(from, to) in &old.pairs {
            self.row_mut(from).pairs.remove(&(to, number));
        }
        for node in old.products.iter().flat_map(|product| product.smaller_side().iter()) {
            self.row_mut(*node).products.retain(|(_, known)| *known != number);
        }
        for &(from, to) in &new.pairs {
            self.row_mut(from).pairs.insert((to, number));
        }
        for product in &new.products {
            for node in product.smaller_side().iter() {
                self.row_mut(*node).products.push((product.clone(), number));
            }
        }
    }

    #[inline(always)]
    pub(super) fn contains(&self, link: LinkId) -> bool {
        let mut is_found = false;
        self.for_each(link, |_| is_found = true);
        is_found
    }

    /// Calls `visit` once with the number of each set that contains `link`.
    #[inline(always)]
    pub(super) fn for_each(&self, link: LinkId, mut visit: impl FnMut(u32)) {
        if self.is_empty() {
            return;
        }
        if let Some(Row { pairs, .. }) = self.row(link.0) {
            let rest = &pairs[pairs.partition_point(|(to, _)| *to < link.1)..];
            for (_, number) in rest.iter().take_while(|(to, _)| *to == link.1) {
                visit(*number);
            }
        }
        if self.has_products {
            self.for_each_product(link, &mut visit);
        }
    }

    #[cold]
    fn for_each_product(&self, link: LinkId, visit: &mut dyn FnMut(u32)) {
        for (node, is_sender) in [(link.0, true), (link.1, false)] {
            for (product, number) in self.row(node).iter().flat_map(|row| &row.products) {
                if product.is_keyed_by_sender() == is_sender && product.contains(link) {
                    visit(*number);
                }
            }
        }
    }

    fn row(&self, node: NodeId) -> Option<&Row> {
        self.rows[usize::from(node.is_client())].get(node.index())
    }

    fn row_mut(&mut self, node: NodeId) -> &mut Row {
        let rows = &mut self.rows[usize::from(node.is_client())];
        if rows.len() <= node.index() {
            rows.resize_with(node.index() + 1, Row::default);
        }
        &mut rows[node.index()]
    }
}

/// The active link faults of one type, indexed by link.
#[derive(Clone, Debug, Default)]
pub(super) struct HeldLinks<T> {
    index: LinkIndex,
    /// Invariant: has an entry for each hold in `index`.
    effects: BTreeMap<u32, T>,
}

impl<T> HeldLinks<T> {
    /// Changes the links of a hold. Only a new hold uses `effect`. An existing hold keeps its
    /// effect, because the effect may have state.
    pub(super) fn replace(&mut self, hold: u32, old: &Links, new: &Links, effect: T) {
        self.index.replace(hold, old, new);
        if new.is_empty() {
            self.effects.remove(&hold);
        } else {
            self.effects.entry(hold).or_insert(effect);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Calls `visit` with each hold on `link`, and its effect.
    #[inline(always)]
    pub(super) fn for_each(&self, link: LinkId, mut visit: impl FnMut(u32, &T)) {
        self.index.for_each(link, |hold| visit(hold, &self.effects[&hold]));
    }

    #[inline(always)]
    pub(super) fn for_each_mut(&mut self, link: LinkId, mut visit: impl FnMut(u32, &mut T)) {
        self.index
            .for_each(link, |hold| visit(hold, self.effects.get_mut(&hold).expect("an effect")));
    }
}
