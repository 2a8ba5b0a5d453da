use seedbed_course::memcache::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// The database's periodic deletes, and their acknowledgements.
const BATCHES: &[&str] = &["invalidate", "applied"];

/// The write deletes the key. The first read misses, queries the database and sets the key. The
/// second read is a hit.
#[test]
fn a_reader_fills_the_cache_after_a_miss() {
    let scenario = r#"{
        "protocol": "memcache", "network": { "latency": "1ms" },
        "nodes": { "database": ["n1"], "web": ["n2"], "memcached": ["n3"] },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n2", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(BATCHES).assert_transcript(str![[r#"
   10 o1#1 asks: put x "1"
   10 n2 -> n1: execute (o1#1, put x "1")
   11 n1 -> n2: execute-reply (done, version 1)
   12 n2 -> n3: delete (key x, version 1)
   13 n3 -> n2: done
   14 o1#1 returns done
   15 o1#2 asks: get x
   15 n2 -> n3: get (key x)
   16 n3 -> n2: miss (key x, lease 1.1)
   17 n2 -> n1: query (key x)
   18 n1 -> n2: query-reply (value "1", version 1)
   19 o1#2 returns "1"
   19 n2 -> n3: set (key x, value "1", version 1, lease 1.1)
   19 o1#3 asks: get x
   19 n2 -> n3: get (key x)
   20 n3 -> n2: hit (key x, value "1", version 1)
   21 o1#3 returns "1"
pass
"#]]);
}

/// n2 reads the old value from the database, but the reply is slow. Meanwhile n3 writes a new
/// value, and both deletes of the key reach the cache server n4. Only then does n2 set the key.
fn slow_reader(leases: bool) -> Conversation {
    let scenario = r#"{
        "protocol": "memcache", "network": { "latency": "1ms" },
        "params": { "leases": LEASES, "lease_interval": "10ms" },
        "nodes": { "database": ["n1"], "web": ["n2", "n3"], "memcached": ["n4"] },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n3", "op": { "put": ["x", "old"] }, "within": "1s" } },
            { "wait": "100ms" },
            { "delay": { "by": "100ms", "to": "n2", "kinds": ["query-reply"] } },
            { "submit": { "to": "n2", "op": { "get": "x" } } },
            { "wait": "10ms" },
            { "ask": { "among": "n3", "op": { "put": ["x", "new"] }, "within": "1s" } },
            { "wait": "1s" },
            { "ask": { "among": "n3", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    let scenario = scenario.replace("LEASES", &leases.to_string());
    Conversation::new(protocols(), &scenario).hide(&["done", "applied"]).since("100ms")
}

/// The *stale set* of section 3.2.1: a second after the write, a reader still gets the old value.
#[test]
fn without_leases_a_slow_reader_sets_a_stale_value() {
    slow_reader(false).assert_transcript(str![[r#"
  115 fault: delay by 100ms from all to n2 (only query-reply messages)
  115 o2#2 submits to n2: get x
  115 n2 -> n4: get (key x)
  116 n4 -> n2: miss (key x, no lease)
  117 n2 -> n1: query (key x)
  118 n1 -> n2: query-reply (value "old", version 1)
  135 o1#3 asks: put x "new"
  135 n3 -> n1: execute (o1#3, put x "new")
  136 n1 -> n3: execute-reply (done, version 2)
  137 n3 -> n4: delete (key x, version 2)
  139 o1#3 returns done
  150 n1 -> n4: invalidate (up to version 2, keys [x])
  219 n2 -> n4: set (key x, value "old", version 1, no lease)
 1140 o1#4 asks: get x
 1140 n3 -> n4: get (key x)
 1141 n4 -> n3: hit (key x, value "old", version 1)
 1142 o1#4 returns "old"
pass
"#]]);
}

/// The delete has voided the slow reader's lease. Its set is refused, so the next reader misses.
#[test]
fn a_delete_voids_the_lease_of_a_slow_reader() {
    slow_reader(true).assert_transcript(str![[r#"
  115 fault: delay by 100ms from all to n2 (only query-reply messages)
  115 o2#2 submits to n2: get x
  115 n2 -> n4: get (key x)
  116 n4 -> n2: miss (key x, lease 1.1)
  117 n2 -> n1: query (key x)
  118 n1 -> n2: query-reply (value "old", version 1)
  135 o1#3 asks: put x "new"
  135 n3 -> n1: execute (o1#3, put x "new")
  136 n1 -> n3: execute-reply (done, version 2)
  137 n3 -> n4: delete (key x, version 2)
  139 o1#3 returns done
  150 n1 -> n4: invalidate (up to version 2, keys [x])
  219 n2 -> n4: set (key x, value "old", version 1, lease 1.1)
  220 n4 refuses to set key x, because the lease is not valid
 1140 o1#4 asks: get x
 1140 n3 -> n4: get (key x)
 1141 n4 -> n3: miss (key x, lease 1.2)
 1142 n3 -> n1: query (key x)
 1143 n1 -> n3: query-reply (value "new", version 2)
 1144 o1#4 returns "new"
 1144 n3 -> n4: set (key x, value "new", version 2, lease 1.2)
pass
"#]]);
}

/// Two readers miss while the database is slow. Only n2 gets a lease and queries the database.
/// n3 waits, and then finds the value in the cache.
#[test]
fn only_one_of_two_readers_queries_the_database() {
    let scenario = r#"{
        "protocol": "memcache", "network": { "latency": "1ms" },
        "nodes": { "database": ["n1"], "web": ["n2", "n3"], "memcached": ["n4"] },
        "script": [
            { "wait": "10ms" },
            { "delay": { "by": "10ms", "kinds": ["query-reply"] } },
            { "submit": { "to": "n2", "op": { "get": "x" } } },
            { "ask": { "among": "n3", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 fault: delay by 10ms everywhere (only query-reply messages)
   10 o1#1 submits to n2: get x
   10 n2 -> n4: get (key x)
   11 n4 -> n2: miss (key x, lease 1.1)
   12 n2 -> n1: query (key x)
   13 n1 -> n2: query-reply (value "", version 0)
   20 o2#2 asks: get x
   20 n3 -> n4: get (key x)
   21 n4 -> n3: wait (no stale value)
   24 n2 -> n4: set (key x, value "", version 0, lease 1.1)
   42 n3 -> n4: get (key x)
   43 n4 -> n3: hit (key x, value "", version 0)
   44 o2#2 returns ""
pass
"#]]);
}

/// The replica n4 does not have the write yet. The marker sends the miss to the master n1, so the
/// client reads its own write.
#[test]
fn a_remote_marker_sends_a_miss_to_the_master() {
    let scenario = r#"{
        "protocol": "memcache", "network": { "latency": "1ms" },
        "nodes": { "database": ["n1", "n4"], "web": ["n2"], "memcached": ["n3"] },
        "zones": { "master": ["n1"], "replica": ["n2", "n3", "n4"] },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n2", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } },
            { "wait": "100ms" }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["done", "applied"]).assert_transcript(str![[
        r#"
   10 o1#1 asks: put x "1"
   10 n2 -> n3: set-marker (key x, write o1#1)
   12 n2 -> n1: execute (o1#1, put x "1")
   13 n1 -> n2: execute-reply (done, version 1)
   14 n2 -> n3: delete (key x, version 1)
   16 o1#1 returns done
   17 o1#2 asks: get x
   17 n2 -> n3: get (key x)
   18 n3 -> n2: miss (key x, lease 1.1, remote marker)
   19 n2 -> n1: query (key x)
   20 n1 -> n2: query-reply (value "1", version 1)
   21 o1#2 returns "1"
   21 n2 -> n3: set (key x, value "1", version 1, lease 1.1)
   50 n1 -> n4: replicate (after version 0, writes [put x "1"])
   57 n4 -> n3: invalidate (up to version 1, keys [x])
pass
"#
    ]]);
}
