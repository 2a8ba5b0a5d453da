//! Dynamo with five hosts and N = 3, R = W = 2. The home hosts of the key `x` are n3, n4 and n5.

use seedbed_protocols_testing::str;

use crate::dynamo::conversation;

/// A `put` first reads the key, to get its context. The clock of the second write covers the dot of
/// the first, so "b" replaces "a" and the `get` finds one version.
#[test]
fn a_write_replaces_the_version_that_it_has_read() {
    conversation(
        r#""protocol": "dynamo", "nodes": 5, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "write": ["x", "a"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "put": ["x", "b"] }, "within": "1s" } },
            { "ask": { "among": "n1", "op": { "get": "x" }, "within": "1s" } }
        ]"#,
    )
    .assert_transcript(str![[r#"
   20 o1#1 asks: write x "a"
   20 n1 -> n3, n5, n4: replica-write (key x, "a" with dot n1/1:1, clock [n1/1:1], request 1)
   31 n3 -> n1: write-ack (request 1)
   31 n5 -> n1: write-ack (request 1)
   31 n4 -> n1: write-ack (request 1)
   41 o1#1 returns done
   41 o1#2 asks: put x "b"
   41 n2 -> n3, n5, n4: replica-read (key x, request 1)
   51 n3 -> n2: read-reply ("a" with dot n1/1:1, clock [n1/1:1], request 1)
   51 n5 -> n2: read-reply ("a" with dot n1/1:1, clock [n1/1:1], request 1)
   51 n4 -> n2: read-reply ("a" with dot n1/1:1, clock [n1/1:1], request 1)
   61 n2 -> n3, n5, n4: replica-write (key x, "b" with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   72 n3 -> n2: write-ack (request 2)
   72 n5 -> n2: write-ack (request 2)
   72 n4 -> n2: write-ack (request 2)
   82 o1#2 returns done
   82 o1#3 asks: get x
   82 n1 -> n3, n5, n4: replica-read (key x, request 2)
   92 n3 -> n1: read-reply ("b" with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   92 n5 -> n1: read-reply ("b" with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   92 n4 -> n1: read-reply ("b" with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
  102 o1#3 returns "b"
pass
"#]]);
}

/// Neither writer has seen the other's dot, so the replicas keep both versions. The `append` reads
/// both siblings, and writes their union with a clock that covers them.
#[test]
fn concurrent_writes_become_siblings_until_a_client_merges_them() {
    conversation(
        r#""protocol": "dynamo", "nodes": 5, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "write": ["x", "eggs "] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "write": ["x", "tea "] }, "within": "1s" } },
            { "ask": { "among": "n1", "op": { "append": ["x", "jam "] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "read": "x" }, "within": "1s" } }
        ]"#,
    )
    .hide(&["ring-gossip", "write-ack", "replica-read"])
    .assert_transcript(str![[r#"
   20 o1#1 asks: write x "eggs "
   20 n1 -> n3, n5, n4: replica-write (key x, "eggs " with dot n1/1:1, clock [n1/1:1], request 1)
   41 o1#1 returns done
   41 o1#2 asks: write x "tea "
   41 n2 -> n3, n5, n4: replica-write (key x, "tea " with dot n2/1:1, clock [n2/1:1], request 1)
   62 o1#2 returns done
   62 o1#3 asks: append x "jam "
   72 n3 -> n1: read-reply ("eggs " with dot n1/1:1, "tea " with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   72 n5 -> n1: read-reply ("eggs " with dot n1/1:1, "tea " with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   72 n4 -> n1: read-reply ("eggs " with dot n1/1:1, "tea " with dot n2/1:1, clock [n1/1:1, n2/1:1], request 2)
   82 n1 -> n3, n5, n4: replica-write (key x, "eggs tea jam " with dot n1/1:2, clock [n1/1:2, n2/1:1], request 3)
  103 o1#3 returns done
  103 o1#4 asks: read the siblings of x
  113 n3 -> n2: read-reply ("eggs tea jam " with dot n1/1:2, clock [n1/1:2, n2/1:1], request 2)
  113 n5 -> n2: read-reply ("eggs tea jam " with dot n1/1:2, clock [n1/1:2, n2/1:1], request 2)
  113 n4 -> n2: read-reply ("eggs tea jam " with dot n1/1:2, clock [n1/1:2, n2/1:1], request 2)
  123 o1#4 returns siblings ["eggs tea jam "]
pass
"#]]);
}

/// The famous failure of a sloppy quorum. n1 reaches no home host, so n1 and n2 stand in and the
/// write succeeds. A read of the home hosts then misses it, although R + W > N. After the partition
/// the hints are handed off, and the value appears.
#[test]
fn a_sloppy_quorum_allows_a_stale_read() {
    conversation(
        r#""protocol": "dynamo", "nodes": 5, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "partition": { "groups": [["n1", "n2"], ["n3", "n4", "n5"]] } },
            { "ask": { "among": "n1", "op": { "write": ["x", "new"] }, "within": "1s" } },
            { "ask": { "among": "n3", "op": { "get": "x" }, "within": "1s",
                       "ret": { "value": "" } } },
            { "heal": {} },
            { "wait": "500ms" },
            { "ask": { "among": "n3", "op": { "get": "x" }, "within": "1s",
                       "ret": { "value": "new" } } }
        ]"#,
    )
    .hide(&["ring-gossip", "replica-read", "read-reply"])
    .assert_transcript(str![[r#"
   20 fault: partition {n1 n2}|{n3 n4 n5}
   20 o1#1 asks: write x "new"
   20 n1 -> n3 (cut), n5 (cut), n4 (cut): replica-write (key x, "new" with dot n1/1:1, clock [n1/1:1], request 1)
  100 n1 considers n3 down
  100 n1 asks n1 in place of n3 for x
  100 n1 considers n4 down
  100 n1 asks n2 in place of n4 for x
  100 n1 -> n2: replica-write (key x, hint for n4, "new" with dot n1/1:1, clock [n1/1:1], request 1)
  100 n1 considers n5 down
  100 n1 -> n1: replica-write (key x, hint for n3, "new" with dot n1/1:1, clock [n1/1:1], request 1)
  100 n1 keeps a hint of x for n3
  101 n1 -> n1: write-ack (request 1)
  110 n2 keeps a hint of x for n4
  111 n2 -> n1: write-ack (request 1)
  121 o1#1 returns done
  121 o1#2 asks: get x
  141 o1#2 returns ""
  141 fault: heal all
  187 n2 -> n4: handoff (key x ["new" with dot n1/1:1, clock [n1/1:1]])
  198 n4 -> n2: handoff-ack (key x)
  208 n2 has handed x to n4, and deletes the hint
  282 n1 -> n3: handoff (key x ["new" with dot n1/1:1, clock [n1/1:1]])
  293 n3 -> n1: handoff-ack (key x)
  303 n1 has handed x to n3, and deletes the hint
  641 o1#3 asks: get x
  661 o1#3 returns "new"
  661 n3 repairs x on n5
  661 n3 -> n5: replica-write (key x, "new" with dot n1/1:1, clock [n1/1:1], request 3)
pass
"#]]);
}

/// n5 misses a write, and in a strict quorum no host stands in. The next read sees that n5 is
/// behind, and sends it the row.
#[test]
fn a_read_repairs_a_stale_replica() {
    conversation(
        r#""protocol": "dynamo", "nodes": 5, "checks": [],
        "params": { "strict": true, "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "message": { "kind": "replica-write", "from": "n1", "to": "n5", "do": "lose" } },
            { "ask": { "among": "n1", "op": { "write": ["x", "a"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } },
            { "wait": "30ms" }
        ]"#,
    )
    .assert_transcript(str![[r#"
   20 fault: loss of replica-write message number 1 from n1 to n5
   20 o1#1 asks: write x "a"
   20 n1 -> n3, n5 (lost), n4: replica-write (key x, "a" with dot n1/1:1, clock [n1/1:1], request 1)
   31 n3 -> n1: write-ack (request 1)
   31 n4 -> n1: write-ack (request 1)
   41 o1#1 returns done
   41 o1#2 asks: get x
   41 n2 -> n3, n5, n4: replica-read (key x, request 1)
   51 n3 -> n2: read-reply ("a" with dot n1/1:1, clock [n1/1:1], request 1)
   51 n5 -> n2: read-reply (no value, request 1)
   51 n4 -> n2: read-reply ("a" with dot n1/1:1, clock [n1/1:1], request 1)
   61 o1#2 returns "a"
   61 n2 repairs x on n5
   61 n2 -> n5: replica-write (key x, "a" with dot n1/1:1, clock [n1/1:1], request 2)
   72 n5 -> n2: write-ack (request 2)
pass
"#]]);
}

/// Two hosts store all keys here, and n2 misses the write of `y`. They descend their Merkle trees
/// to the one leaf that differs, and never send `x`. The next comparison ends at the root.
#[test]
fn anti_entropy_sends_only_the_row_that_differs() {
    conversation(
        r#""protocol": "dynamo", "nodes": 2, "params": { "w": 1, "ring": { "repair": "1s" } },
        "script": [
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "write": ["x", "a"] }, "within": "1s" } },
            { "wait": "50ms" },
            { "message": { "kind": "replica-write", "from": "n1", "to": "n2", "do": "lose" } },
            { "ask": { "among": "n1", "op": { "write": ["y", "b"] }, "within": "1s" } },
            { "wait": "1s" }
        ]"#,
    )
    .hide(&["ring-gossip", "write-ack"])
    .assert_transcript(str![[r#"
   20 o1#1 asks: write x "a"
   20 n1 -> n2, n1: replica-write (key x, "a" with dot n1/1:1, clock [n1/1:1], request 1)
   21 o1#1 returns done
   71 fault: loss of replica-write message number 1 from n1 to n2
   71 o1#2 asks: write y "b"
   71 n1 -> n2 (lost), n1: replica-write (key y, "b" with dot n1/1:1, clock [n1/1:1], request 2)
   72 o1#2 returns done
  151 n1 considers n2 down
  645 n2 -> n1: tree (depth 0, 1 hash)
  655 n1 -> n2: tree (depth 1, 2 hashes)
  665 n2 -> n1: tree (depth 2, 0 hashes)
  675 n1 -> n2: tree (depth 3, 1 hash)
  685 n2 -> n1: repair-rows (no rows)
  695 n1 -> n2: repair-rows (key y ["b" with dot n1/1:1, clock [n1/1:1]])
  705 n2 -> n1: repair-ack (up to key y)
  834 n1 -> n2: tree (depth 0, 1 hash)
pass
"#]]);
}
