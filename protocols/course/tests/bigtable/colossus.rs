//! Colossus, with stripes of two data fragments and one parity fragment. n2 runs Bigtable, the
//! library and the custodian. n3 to n6 are D servers.

use seedbed_course::bigtable::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Shows the fragments, and the operations on the file's row. It starts once Bigtable is ready.
fn conversation(script: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "colossus", "network": {{ "latency": "1ms" }},
            "params": {{ "data": 2, "parity": 1, "bigtable": {{ "gfs": {{ "replicas": 1 }} }} }},
            "nodes": {{
                "gfs-master": ["n1"], "node": ["n2"], "d-server": ["n3", "n4", "n5", "n6"]
            }},
            "script": {script}
        }}"#
    );
    let kinds = ["store", "store-reply", "fetch", "fetch-reply", "bigtable/row"];
    Conversation::new(protocols(), &scenario).only(&kinds).since("3s")
}

/// A write stores all three fragments, and only then appends its extent to the file's row. A read
/// gets the row, and fetches just the two data fragments.
#[test]
fn a_write_stores_its_fragments_before_the_row_names_them() {
    let script = r#"[
        { "wait": "3s" },
        { "ask": { "among": "n2", "within": "1s",
                   "op": { "write": { "file": "a", "content": "abcdef" } } } },
        { "ask": { "among": "n2", "within": "1s",
                   "op": { "read": { "file": "a", "bytes": 6 } } } }
    ]"#;
    conversation(script).assert_transcript(str![[r#"
 3000 o1#1 asks: write a at 0: "abcdef"
 3000 n2 -> n4: store (fragment 0 of stripe n2#1, 3 bytes)
 3000 n2 -> n3: store (fragment 1 of stripe n2#1, 3 bytes)
 3000 n2 -> n5: store (fragment 2 of stripe n2#1, 3 bytes)
 3001 n5 -> n2: store-reply (fragment 2 of stripe n2#1)
 3001 n3 -> n2: store-reply (fragment 1 of stripe n2#1)
 3001 n4 -> n2: store-reply (fragment 0 of stripe n2#1)
 3002 n2 -> n2: bigtable/row (o1#65538, append a ";0 6 1 1 2 3 2 4")
 3005 o1#1 returns done
 3006 o1#2 asks: read a from 0, 6 bytes
 3006 n2 -> n2: bigtable/row (o1#131073, get a)
 3006 n2 -> n4: fetch (fragment 0 of stripe n2#1)
 3006 n2 -> n3: fetch (fragment 1 of stripe n2#1)
 3007 n4 -> n2: fetch-reply (fragment 0 of stripe n2#1, 3 bytes)
 3007 n3 -> n2: fetch-reply (fragment 1 of stripe n2#1, 3 bytes)
 3008 o1#2 returns "abcdef"
pass
"#]]);
}

/// The holder of a data fragment crashes. A read times out on it, and decodes the file with the
/// parity fragment. Later the custodian rebuilds the lost fragment on the spare D server.
#[test]
fn a_lost_fragment_is_decoded_and_rebuilt() {
    let script = r#"[
        { "wait": "3s" },
        { "ask": { "among": "n2", "within": "1s",
                   "op": { "write": { "file": "a", "content": "abcdef" } } } },
        { "wait": "100ms" },
        { "crash": { "select": "n3" } },
        { "ask": { "among": "n2", "within": "1s",
                   "op": { "read": { "file": "a", "bytes": 6 } } } },
        { "wait": "3s" }
    ]"#;
    conversation(script).since("3100ms").assert_transcript(str![[r#"
 3106 n3 crashes
 3106 fault: crash n3
 3106 o1#2 asks: read a from 0, 6 bytes
 3106 n2 -> n2: bigtable/row (o1#131073, get a)
 3106 n2 -> n4: fetch (fragment 0 of stripe n2#1)
 3106 n2 -> n3: fetch (fragment 1 of stripe n2#1)
 3107 n3 misses the fetch of n2
 3107 n4 -> n2: fetch-reply (fragment 0 of stripe n2#1, 3 bytes)
 3404 n2 -> n3: fetch (fragment 1 of stripe n2#1)
 3404 n2 -> n5: fetch (fragment 2 of stripe n2#1)
 3405 n3 misses the fetch of n2
 3405 n5 -> n2: fetch-reply (fragment 2 of stripe n2#1, 3 bytes)
 3406 o1#2 returns "abcdef"
 5204 n2 -> n2: bigtable/row (n2#196609, get a)
 5204 n2 -> n4: fetch (fragment 0 of stripe n2#1)
 5204 n2 -> n5: fetch (fragment 2 of stripe n2#1)
 5205 n4 -> n2: fetch-reply (fragment 0 of stripe n2#1, 3 bytes)
 5205 n5 -> n2: fetch-reply (fragment 2 of stripe n2#1, 3 bytes)
 5206 n2 -> n6: store (fragment 1 of stripe n2#1, 3 bytes)
 5208 n6 -> n2: store-reply (fragment 1 of stripe n2#1)
 5209 n2 -> n2: bigtable/row (n2#196612, get a)
 5209 n2 -> n2: bigtable/row (n2#196613, set a from ";0 6 1 1 2 3 2 4" to ";0 6 1 1 2 3 5 4")
 5211 n2 has repaired the file a
pass
"#]]);
}
