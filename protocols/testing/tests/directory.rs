//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.

use seedbed_mapreduce::directory::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// n1 serves the directory. It replies to a change only after `durable` has told it that the disk
/// has the change. A read needs no such step.
#[test]
fn the_directory_replies_once_a_change_is_durable() {
    let scenario = r#"{
        "protocol": "directory", "nodes": 2, "network": { "latency": "10ms" },
        "script": [
            { "ask": { "among": "n2", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "1s" } },
            { "ask": { "among": "n2", "op": { "read": { "file": "log", "bytes": 9 } },
                       "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 o1#1 asks: append to log: "a"
   10 n2 -> n1: file-request (append to log: "a", request o1#1)
   20 n1 -> n1: durable (request o1#1)
   21 n1 -> n2: file-reply (at 0, request o1#1)
   31 o1#1 returns at 0
   32 o1#2 asks: read log from 0, 9 bytes
   32 n2 -> n1: file-request (read log from 0, 9 bytes, request o1#2)
   42 n1 -> n2: file-reply ("a", request o1#2)
   52 o1#2 returns "a"
pass
"#]]);
}

/// The reply is lost in a partition, so n2 resends its append. The duplicate request cache answers
/// with the same offset, and the file has the record only once.
#[test]
fn the_directory_executes_a_resent_request_once() {
    let scenario = r#"{
        "protocol": "directory", "nodes": 2, "network": { "latency": "10ms" },
        "faults": [{ "partition": { "at": "10500us", "for": "100ms", "isolate": "n1" } }],
        "script": [
            { "ask": { "among": "n2", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "1s" } },
            { "ask": { "among": "n2", "op": { "read": { "file": "log", "bytes": 9 } },
                       "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 o1#1 asks: append to log: "a"
   10 n2 -> n1: file-request (append to log: "a", request o1#1)
   10 fault: isolate n1 for 100ms
   20 n1 -> n1: durable (request o1#1)
   21 n1 -> n2 (cut): file-reply (at 0, request o1#1)
  110 fault: isolate n1 ends
  210 n2 -> n1: file-request (append to log: "a", request o1#1)
  220 n1 -> n2: file-reply (at 0, request o1#1)
  230 o1#1 returns at 0
  230 o1#2 asks: read log from 0, 9 bytes
  230 n2 -> n1: file-request (read log from 0, 9 bytes, request o1#2)
  240 n1 -> n2: file-reply ("a", request o1#2)
  250 o1#2 returns "a"
pass
"#]]);
}
