//! The error about an unknown key leads to the setting that does what the user meant.

use std::path::Path;

use seedbed_scenarios::format::load_text;

/// The help of the only error in a scenario of `protocol` with these further `fields`.
fn help(protocol: &str, fields: &str) -> String {
    let text = format!(r#"{{ "protocol": "{protocol}", {fields} }}"#);
    let errors =
        load_text(Path::new("a.json"), &text, &[], &crate::RUNNER.catalog).expect_err(&text);
    let [error] = errors.list() else { panic!("{errors}") };
    error.report().help.unwrap_or_default()
}

#[test]
fn the_first_suggestion_is_the_setting_that_was_meant() {
    for (protocol, fields, meant) in [
        // The name exists elsewhere.
        (
            "kv",
            r#""format_version": 2, "params": { "raft": { "reads": "index" } }"#,
            "params.reads",
        ),
        ("kv", r#""params": { "heartbeat": "1s" }"#, "params.raft.heartbeat"),
        ("kv", r#""vary": { "params.heartbeat": ["1s"] }"#, "params.raft.heartbeat"),
        ("raft", r#""params": { "latency": "1s" }"#, "network.latency"),
        ("raft", r#""workloads": [{ "log": { "window": 1 } }]"#, "params.window"),
        ("gossip", r#""fanout": 2"#, "params.fanout"),
        ("gossip", r#""params": { "payload": "1KiB" }"#, "workloads[0].broadcast.payload"),
        ("mapreduce", r#""params": { "reducers": 2 }"#, "workloads[0].job.reduces"),
        // It is a part of a name, or has further words.
        ("raft", r#""params": { "timeout": "1s" }"#, "params.election_timeout"),
        ("raft", r#""params": { "disk_latency": "1s" }"#, "hosts[0].disk.latency"),
        ("raft", r#""network": { "packet_loss": "1%" }"#, "network.loss"),
        // Only a description has the word.
        ("spanner", r#""params": { "epsilon": "7ms" }"#, "hosts[0].clock.uncertainty.error"),
        ("paxos", r#""params": { "proposers": 2 }"#, "workloads[0].proposals.clients"),
        ("kv", r#""params": { "lease": true }"#, "params.reads"),
        ("raft", r#""params": { "replicas": 3 }"#, "nodes"),
        // Such a short file might not be a scenario at all.
        ("kv", r#""replicas": 3"#, "nodes"),
        // It is a typo.
        ("raft", r#""params": { "heartbeet": "1s" }"#, "heartbeat"),
    ] {
        let help = help(protocol, fields);
        assert!(help.starts_with(&format!("did you mean `{meant}`")), "{fields}: {help}");
    }
}

#[test]
fn without_a_clue_the_help_lists_the_valid_keys() {
    assert!(help("raft", r#""params": { "xyzzy": 1 }"#).starts_with("expected one of"));
    let of_store = help("kv", r#""params": { "raft": { "xyzzy": 1 } }"#);
    assert!(of_store.contains("`heartbeat`") && !of_store.contains("`reads`"), "{of_store}");
}
