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
    OneWayLinks = "one-way-links" breaks "nothing-lost" {
        about: "In a fixed overlay, only one end knows each link. In the other direction, values \
             travel only through comparisons.",
        source: "a common mistake: an undirected edge that is stored once",
    }
    NeverAnnounces = "never-announces" breaks "nothing-lost" {
        about: "A host sends nothing over its lazy links, so its neighbours cannot notice a \
             broken tree.",
        source: "Plumtree, algorithm 1: lazy push, left out",
    }
    StaysLazy = "stays-lazy" breaks "spread_time_p50_ns" {
        about: "A graft fetches the missing value, but its link stays lazy. The tree remains \
             broken.",
        source: "Plumtree, algorithm 2: the change of the link, left out",
    }
    IgnoresKeepAlives = "ignores-keep-alives" breaks "measure" {
        about: "A message does not renew the timeout of its sender, so hosts keep dropping \
             healthy neighbours.",
        source: "a common mistake: a timeout that is never renewed",
    }
    EndlessWalk = "endless-walk" breaks "measure" {
        about: "Each hop resets the time to live of a shuffle, so the message circulates until \
             it is lost.",
        source: "HyParView, section 4.4: the decrement of the time to live, left out",
    }
}
