//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.

mod cassandra;
mod conversations;

use seedbed_protocols_testing::Conversation;

/// A run in which each message between hosts takes 10 ms, and each sync 1 ms. `fields` has the rest
/// of the scenario. The transcript leaves out the gossip.
fn conversation(fields: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "network": {{ "latency": "10ms" }},
            "hosts": [{{ "select": "all", "disk": {{ "latency": "1ms" }} }}],
            {fields}
        }}"#
    );
    Conversation::new(seedbed_course::dynamo::protocols(), &scenario).hide(&["ring-gossip"])
}
