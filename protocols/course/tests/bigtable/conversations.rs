//! Bigtable. n1 is Chubby, n2 to n5 are GFS, n6 is the master, and n7 and n8 are tablet servers.
//! The clients use the router on n2.

use seedbed_course::bigtable::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// `more` has the scenario's other fields. The transcript starts after 2 s, when the table is
/// ready. It leaves out the notes of GFS, and those about the details of a load or compaction.
fn conversation(params: &str, more: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "bigtable", "network": {{ "latency": "1ms" }},
            "params": {{ {params} "chubby": {{ "lease": "1s" }}, "poll": "250ms" }},
            "nodes": {{
                "chubby": ["n1"], "gfs-master": ["n2"], "chunkserver": ["n3", "n4", "n5"],
                "master": ["n6"], "tablet-server": ["n7", "n8"]
            }},
            {more}
        }}"#
    );
    let hidden = ["chunk", "replays the log", "drops the deletion entry"];
    Conversation::new(protocols(), &scenario).hide_notes(&hidden).since("2s")
}

/// The router's cache is empty. After Chubby, it asks the root tablet and then METADATA. The write
/// takes 12 ms, because its reply waits for the append to the commit log. The read goes straight to
/// the tablet server. The master n6 takes no part.
#[test]
fn a_router_finds_a_tablet_through_three_levels() {
    let script = r#""script": [
        { "wait": "2s" },
        { "ask": { "among": "n2", "op": { "put": ["k1", "a"] }, "within": "1s" } },
        { "ask": { "among": "n2", "op": { "get": "k1" }, "within": "1s" } }
    ]"#;
    let kinds = ["chubby/call", "chubby/result", "locate", "row", "reply"];
    conversation("", script).only(&kinds).assert_transcript(str![[r#"
 2000 o1#1 asks: put k1 "a"
 2002 n2 -> n1: chubby/call (session n2#1, read root, call 0)
 2003 n1 -> n2: chubby/result (session n2#1, 30 bytes, call 0, cacheable)
 2004 n2 -> n7: locate (key root:k1)
 2005 n7 -> n2: reply (key root:k1, [last METADATA tablet on n8])
 2006 n2 -> n8: locate (key METADATA:k1)
 2007 n8 -> n2: reply (key METADATA:k1, [last tablet on n7])
 2008 n2 -> n7: row (o1#1, put k1 "a")
 2020 n7 -> n2: reply (key k1, done)
 2021 o1#1 returns done
 2022 o1#2 asks: get k1
 2022 n2 -> n7: row (o1#2, get k1)
 2023 n7 -> n2: reply (key k1, "a")
 2024 o1#2 returns "a"
pass
"#]]);
}

/// The third write fills the memtable. The compaction commits a new SSTable and a new redo point.
/// The tablet now has too many keys, so one more update replaces its row by two. That is the third
/// change of METADATA, so its own memtable is compacted too.
#[test]
fn a_full_memtable_is_compacted_and_the_tablet_splits() {
    let script = r#""script": [
        { "wait": "2s" },
        { "ask": { "among": "n2", "op": { "put": ["k1", "a"] }, "within": "1s" } },
        { "ask": { "among": "n2", "op": { "put": ["k2", "b"] }, "within": "1s" } },
        { "ask": { "among": "n2", "op": { "put": ["k3", "c"] }, "within": "1s" } },
        { "wait": "100ms" }
    ]"#;
    let params = r#""memtable": 3, "split_keys": 2,"#;
    conversation(params, script).only(&["row", "update"]).assert_transcript(str![[r#"
 2000 o1#1 asks: put k1 "a"
 2008 n2 -> n7: row (o1#1, put k1 "a")
 2021 o1#1 returns done
 2022 o1#2 asks: put k2 "b"
 2022 n2 -> n7: row (o1#2, put k2 "b")
 2034 o1#2 returns done
 2035 o1#3 asks: put k3 "c"
 2035 n2 -> n7: row (o1#3, put k3 "c")
 2047 o1#3 returns done
 2053 n7 -> n8: update (last tablet on n7, 1 sstable, redo point 4, if version 1)
 2066 n7 -> n8: update (tablet up to k2 on n7, last tablet on n7, 1 sstable, redo point 4, if version 2)
 2078 n7 has split the last tablet after k2
 2084 n8 -> n7: update (last METADATA tablet on n8, 2 sstables, redo point 3, if version 1)
pass
"#]]);
}

/// The server of the user's tablet crashes. The master waits for its lock, and sorts its log. The
/// other server replays that log, so the write that was only in a memtable is not lost.
#[test]
fn the_tablets_of_a_crashed_server_are_recovered_from_its_log() {
    let script = r#""script": [
        { "wait": "2s" },
        { "ask": { "among": "n2", "op": { "put": ["k1", "a"] }, "within": "1s" } },
        { "crash": { "select": "serving" } },
        { "wait": "4s" },
        { "ask": { "among": "n2", "op": { "get": "k1" }, "within": "2s" } }
    ]"#;
    conversation("", script).only(&["load", "update", "row"]).assert_transcript(str![[r#"
 2000 o1#1 asks: put k1 "a"
 2008 n2 -> n7: row (o1#1, put k1 "a")
 2021 o1#1 returns done
 2022 n7 crashes
 2022 fault: crash n7
 3800 n1 expires the session n7#1
 4011 n6 has acquired the lock of the tablet server n7#1
 4535 n6 has split the log of the tablet server n7#1 by tablet
 4535 n6 -> n8: load (root tablet, version 1, log of n7#1 after entry 0)
 4535 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4570 n8 serves the root tablet
 4805 n8 -> n8: update (last tablet on n8, 1 sstable, redo point 1, if version 1)
 4808 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4816 n8 serves the last tablet
 6022 o1#2 asks: get k1
 6022 n2 -> n7: row (o1#2, get k1)
 6023 n7 misses the row of n2
 6406 n2 -> n8: row (o1#2, get k1)
 6412 o1#2 returns "a"
pass
"#]]);
}

/// n7 begins to append a write to its log, and pauses. The master takes its lock, and n8 recovers
/// its tablets. n7 then wakes up without being able to reach Chubby, and continues the append.
const PAUSED_WRITER: &str = r#""script": [
    { "wait": "2s" },
    { "ask": { "among": "n2", "op": { "put": ["k1", "a"] }, "within": "1s" } },
    { "loss": { "chance": "100%", "from": "n7", "kinds": ["gfs/metadata-request", "gfs/push"] } },
    { "submit": { "to": "n7", "op": { "put": ["k1", "b"] } } },
    { "wait": "50ms" },
    { "pause": { "select": "n7" } },
    { "wait": "4s" },
    { "partition": { "groups": [["n7"], ["n1"]] } },
    { "heal": { "kinds": ["loss", "pause"] } },
    { "wait": "2s" }
]"#;

/// The master has sealed the log, so the append fails, and n7 never acknowledges the write.
#[test]
fn a_sealed_log_stops_a_paused_server() {
    conversation("", PAUSED_WRITER).only(&["load"]).assert_transcript(str![[r#"
 2000 o1#1 asks: put k1 "a"
 2021 o1#1 returns done
 2022 fault: loss of 100% from n7 to all (only gfs/metadata-request, gfs/push messages)
 2022 o2#2 submits to n7: put k1 "b"
 2082 fault: pause n7
 3800 n1 expires the session n7#1
 4011 n6 has acquired the lock of the tablet server n7#1
 4535 n6 has split the log of the tablet server n7#1 by tablet
 4535 n6 -> n8: load (root tablet, version 1, log of n7#1 after entry 0)
 4535 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4570 n8 serves the root tablet
 4808 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4816 n8 serves the last tablet
 6082 fault: partition {n7}|{n1}
 6082 fault: heal all
 6082 n7 considers the session n7#1 in jeopardy
 6084 n7 finds its log sealed, and stops serving
pass
"#]]);
}

/// Without the seal the append succeeds, although recovery has already read the log.
#[test]
fn the_lock_alone_does_not_stop_a_paused_server() {
    let expect = r#""expect": { "violation": { "property": "log-fenced", "within_seeds": 1 } }"#;
    let more = format!("{expect}, {PAUSED_WRITER}");
    conversation(r#""bug": "log-not-sealed","#, &more).only(&["load"]).assert_transcript(str![[
        r#"
 2000 o1#1 asks: put k1 "a"
 2021 o1#1 returns done
 2022 fault: loss of 100% from n7 to all (only gfs/metadata-request, gfs/push messages)
 2022 o2#2 submits to n7: put k1 "b"
 2082 fault: pause n7
 3800 n1 expires the session n7#1
 4011 n6 has acquired the lock of the tablet server n7#1
 4032 n6 has split the log of the tablet server n7#1 by tablet
 4032 n6 -> n8: load (root tablet, version 1, log of n7#1 after entry 0)
 4032 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4067 n8 serves the root tablet
 4408 n6 -> n8: load (last tablet, version 1, log of n7#1 after entry 1)
 4416 n8 serves the last tablet
 6082 fault: partition {n7}|{n1}
 6082 fault: heal all
 6082 n7 considers the session n7#1 in jeopardy
log-fenced is violated: n7 acknowledges entry 3, but recovery ends at 2
"#
    ]]);
}
