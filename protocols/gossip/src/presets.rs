//! Settings that imitate real systems. docs/reference/fidelity.md compares the results.

use seedbed_common::Preset;
use seedbed_common::generate::json;

pub(super) fn all() -> Vec<Preset> {
    // `GossipInterval`, `GossipNodes`, `RetransmitMult` and `PushPullInterval` of
    // `DefaultLANConfig` in memberlist 0.2.2.
    let params = json!({
        "cycle": "200ms",
        "fanout": 3,
        "rumors.feedback": false,
        "rumors.lost_by": "copies",
        "rumors.k": 4,
        "anti_entropy.every": "30s",
        "anti_entropy.checksum": false,
    });
    // UDP and IP take 28 bytes. The rest is fitted to events without a payload.
    let network = json!({ "overhead": "64B" });
    let about = "the user events of Serf 0.9, with the profile `lan`";
    vec![Preset { name: "serf", about, params, network }]
}
