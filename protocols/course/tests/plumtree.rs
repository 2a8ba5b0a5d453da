//! Short runs with their transcripts.

use seedbed_course::plumtree::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// A run in which each message takes 10 ms. `fields` has the rest of the scenario.
fn conversation(fields: &str) -> Conversation {
    let scenario =
        format!(r#"{{ "network": {{ "latency": "10ms" }}, "boot_spread": "0", {fields} }}"#);
    Conversation::new(protocols(), &scenario)
}

/// The first value floods a triangle. n2 and n3 send each other a duplicate, and prune that link.
/// The second value takes only the two links of the tree, and is announced on the third.
#[test]
fn duplicates_prune_the_overlay_to_a_tree() {
    conversation(
        r#""protocol": "plumtree", "nodes": 3, "params": { "overlay": "total", "repair": null },
        "script": [
            { "wait": "1ms" },
            { "submit": { "to": "n1", "op": 1 } },
            { "wait": "100ms" },
            { "submit": { "to": "n1", "op": 2 } },
            { "wait": "100ms" }
        ]"#,
    )
    .assert_transcript(str![[r#"
    1 o1#1 submits to n1: publish 1
    1 n1 reports value 1 as delivered
    1 n1 -> n2, n3: values (value 1)
   11 n2 reports value 1 as delivered
   11 n2 -> n3: values (value 1)
   11 n3 reports value 1 as delivered
   11 n3 -> n2: values (value 1)
   21 n3 -> n2: prune
   21 n2 -> n3: prune
  101 o2#2 submits to n1: publish 2
  101 n1 reports value 2 as delivered
  101 n1 -> n2, n3: values (value 2)
  111 n2 reports value 2 as delivered
  111 n2 -> n3: announce (value 2)
  111 n3 reports value 2 as delivered
  111 n3 -> n2: announce (value 2)
pass
"#]]);
}

/// The famous failure of a tree: one broken link cuts off n3. It still gets the announcement from
/// n2, and grafts that link. The third value then travels over it.
#[test]
fn a_graft_repairs_a_broken_tree() {
    conversation(
        r#""protocol": "plumtree", "nodes": 3, "params": { "overlay": "total", "repair": null },
        "script": [
            { "wait": "1ms" },
            { "submit": { "to": "n1", "op": 1 } },
            { "wait": "100ms" },
            { "partition": { "groups": [["n1"], ["n3"]] } },
            { "submit": { "to": "n1", "op": 2 } },
            { "wait": "1s" },
            { "submit": { "to": "n1", "op": 3 } },
            { "wait": "100ms" }
        ]"#,
    )
    .since("100ms")
    .assert_transcript(str![[r#"
  101 fault: partition {n1}|{n3}
  101 o2#2 submits to n1: publish 2
  101 n1 reports value 2 as delivered
  101 n1 -> n2, n3 (cut): values (value 2)
  111 n2 reports value 2 as delivered
  111 n2 -> n3: announce (value 2)
  621 n3 still lacks the announced value 2
  621 n3 -> n2: graft (value 2)
  631 n2 -> n3: values (value 2)
  641 n3 reports value 2 as delivered
  641 n3 -> n1 (cut): values (value 2)
 1101 o3#3 submits to n1: publish 3
 1101 n1 reports value 3 as delivered
 1101 n1 -> n2, n3 (cut): values (value 3)
 1111 n2 reports value 3 as delivered
 1111 n2 -> n3: values (value 3)
 1121 n3 reports value 3 as delivered
 1121 n3 -> n1 (cut): values (value 3)
pass
"#]]);
}

/// HyParView: each newcomer asks an earlier host. That contact accepts it, and sends its name on a
/// random walk. The host at the end of the walk becomes another neighbour.
#[test]
fn a_join_walks_through_the_overlay() {
    conversation(
        r#""protocol": "plumtree", "nodes": 4,
        "params": {
            "overlay": { "hyparview": { "join_every": "100ms", "active_walk": 1 } }, "repair": null
        },
        "script": [{ "wait": "600ms" }]"#,
    )
    .assert_transcript(str![[r#"
  100 n2 -> n1: join
  110 n1 -> n2: neighbour-reply (accepted)
  200 n3 -> n2: join
  210 n2 -> n3: neighbour-reply (accepted)
  210 n2 -> n1: forward-join (newcomer n3, 1 hop left)
  220 n1 -> n3: neighbour (high priority)
  230 n3 -> n1: neighbour-reply (accepted)
  300 n4 -> n1: join
  310 n1 -> n4: neighbour-reply (accepted)
  310 n1 -> n2, n3: forward-join (newcomer n4, 1 hop left)
  320 n2 -> n3: forward-join (newcomer n4, 0 hops left)
  320 n3 -> n2: forward-join (newcomer n4, 0 hops left)
  330 n3 -> n4: neighbour (high priority)
  330 n2 -> n4: neighbour (high priority)
  340 n4 -> n3, n2: neighbour-reply (accepted)
pass
"#]]);
}

/// n2 misses the second value, and there is no lazy link that could announce it. The comparison
/// lists the values of both hosts, and sends only the missing one.
#[test]
fn a_comparison_sends_only_the_missing_value() {
    conversation(
        r#""protocol": "plumtree", "nodes": 2, "params": { "overlay": "total" },
        "script": [
            { "wait": "1ms" },
            { "submit": { "to": "n1", "op": 1 } },
            { "message": { "kind": "values", "from": "n1", "to": "n2", "do": "lose" } },
            { "submit": { "to": "n1", "op": 2 } },
            { "wait": "1s" }
        ]"#,
    )
    .assert_transcript(str![[r#"
    1 o1#1 submits to n1: publish 1
    1 n1 reports value 1 as delivered
    1 n1 -> n2: values (value 1)
    1 fault: loss of values message number 1 from n1 to n2
    1 o2#2 submits to n1: publish 2
    1 n1 reports value 2 as delivered
    1 n1 -> n2 (lost): values (value 2)
   11 n2 reports value 1 as delivered
  647 n1 -> n2: compare (digest 368e)
  657 n2 -> n1: inventory (value 1)
  658 n2 -> n1: compare (digest de4a)
  667 n1 -> n2: repair (value 2)
  668 n1 -> n2: inventory (value 1, value 2)
  677 n2 reports value 2 as delivered
pass
"#]]);
}
