//! Settings that imitate real systems. docs/reference/fidelity.md compares the results.

use seedbed_common::Preset;
use seedbed_common::generate::json;

pub(super) fn all() -> Vec<Preset> {
    let params = json!({
        // `DefaultLANConfig` in memberlist 0.2.2.
        "period": "1s",
        "ping_timeout": "500ms",
        "helpers": 3,
        "suspicion": { "log10": 4 },
        "gossip.every": "200ms",
        "gossip.fanout": 3,
        "compare": "30s",
        "lifeguard.probe": true,
        "lifeguard.suspicion": 6,
        "lifeguard.buddy": true,
        // `SuspicionMult - 2`, in `suspectNode`.
        "lifeguard.confirmations": 2,
        // `ReconnectInterval` and `TombstoneTimeout` in Serf 0.9.4.
        "reconnect": "30s",
        "forget_after": "24h",
        // Converted: 4 log10 n is about 2 ln n, and about 20 updates fill 1,400 bytes.
        "retransmit": 2,
        "piggyback": 20,
    });
    // UDP and IP take 28 bytes. The rest is fitted to the traffic of idle clusters.
    let network = json!({ "overhead": "132B" });
    let about = "the membership of Serf 0.9, with the profile `lan`";
    vec![Preset { name: "serf", about, params, network }]
}
