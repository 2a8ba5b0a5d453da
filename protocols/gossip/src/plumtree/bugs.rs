//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    NeverGrafts = "never-grafts" breaks "nothing-lost" {
        about: "A host never requests an announced value that fails to arrive. One broken link \
             then cuts off a whole subtree.",
        source: "Plumtree, section 3.5 (tree repair), left out",
    }
    CopiesAreNews = "copies-are-news" breaks "delivered-once" {
        about: "A duplicate value is delivered as if it were new.",
        source: "Plumtree, algorithm 1: the set of received messages, left out",
    }
}
