//! Bugs that `params.bug` plants, one at a time. The code without its `planted!` lines is the
//! correct algorithm.

seedbed_common::bugs! {
    WritesNotBuffered = "writes-not-buffered" breaks "read-committed" {
        about: "A coordinator sends each write at once, before the transaction commits.",
        source: "Bailis et al., VLDB 2014, section 5.1.1, omitting the buffer",
    }
    RevealedEarly = "revealed-early" breaks "monotonic-atomic-view" {
        about: "A replica reveals a write before all replicas have its siblings.",
        source: "Bailis et al., VLDB 2014, section 5.1.2, omitting the pending set",
    }
    NoLowerBound = "no-lower-bound" breaks "monotonic-atomic-view" {
        about: "A read does not ask for the siblings of the writes that it has seen.",
        source: "Bailis et al., VLDB 2014, appendix B, omitting `required`",
    }
    StampFromBegin = "stamp-from-begin" breaks "stamps-ordered" {
        about: "A transaction commits with the stamp from its start, so older writes can hide it.",
        source: "last writer wins, with a timestamp that precedes the reads",
    }
    CutOnlyForValues = "cut-only-for-values" breaks "item-cut" {
        about: "A transaction remembers the values that it has read, but not missing keys.",
        source: "a cache that does not store negative results",
    }
}
