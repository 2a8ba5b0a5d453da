//! Bugs that `params.bug` plants, one at a time. The code without its `planted!` lines is the
//! correct algorithm.

use seedbed_sim::{NodeId, OpId};

use super::node::OrderRank;

seedbed_common::bugs! {
    NoUniquifier = "no-uniquifier" breaks "promises-kept" {
        about: "An order that reaches two hosts is charged twice.",
        source: "Building on Quicksand, section 5.4, omitting the uniquifier",
    }
    NoApology = "no-apology" breaks "promises-kept" {
        about: "A host checks for oversold seats when it sells, but not when logs arrive.",
        source: "Building on Quicksand, section 5.7, omitting the apology",
    }
    SaleNotSynced = "sale-not-synced" breaks "promises-kept" {
        about: "A host confirms a sale before it is on disk.",
        source: "Building on Quicksand, section 5.7, omitting the memory",
    }
}

/// `no-uniquifier`: each seller's copy of an order gets a rank of its own, and so counts as another
/// order. Different orders keep their relative ranks.
pub(super) fn rank_by_seller(order: OpId, seller: NodeId) -> OrderRank {
    // 22 bits for the client's sequence number, 32 for the client, and 10 for the seller.
    let client = u64::from(order.client.number());
    let sequence = (order.number << 42) | (client << 10) | seller.index() as u64;
    OrderRank { sequence, order }
}
