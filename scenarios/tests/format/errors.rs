//! Collects the error messages for invalid scenarios in one golden file.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{ErrorKind, Errors, MemoryFiles, load_from};
use seedbed_sim::VecMap;

use crate::format::catalog::catalog;
use crate::format::{assert_golden, effectless, scripts};

/// A valid scenario. Each case replaces one part of it.
const GOOD: &str = r#"{
  "format_version": 2,
  "name": "raft/good",
  "protocol": "raft",
  "params": { "heartbeat": "50ms" },
  "nodes": 5,
  "network": { "latency": "10ms", "loss": "1%" },
  "workloads": [ { "append": { "clients": 2 } } ],
  "faults": [
    { "partition": { "at": "2s", "groups": [["leader"], ["rest"]], "for": "3s" } },
    { "crash": { "at": "6s", "select": "n1", "for": "1s" } }
  ],
  "script": [ { "wait": "1s" } ],
  "end": { "heal_at": "20s", "settle": "10s" },
  "checks": [ "linearizable" ]
}
"#;

/// Each case has a title, a substring of the valid scenario, and its replacement.
const CASES: &[(&str, &str, &str)] = &[
    ("not JSON: an extra comma", "\"nodes\": 5,", "\"nodes\": 5,,"),
    ("not JSON: a comma missing", "\"nodes\": 5,", "\"nodes\": 5"),
    ("not JSON: a shell comment", "\"nodes\": 5,", "\"nodes\": 5, # hosts"),
    ("an unclosed comment", "\"nodes\": 5,", "\"nodes\": 5, /* hosts"),
    ("a mistake after a comment", "\"nodes\": 5,", "/* größe */ \"nodez\": 5, // hosts"),
    (
        "several mistakes of shape",
        "\"script\": [ { \"wait\": \"1s\" } ],",
        r#""script": [ 1, { "wait": 2 }, { "ask": { "opp": 1, "within": 3 } }, { "agree": {} } ],"#,
    ),
    (
        "mistakes inside a misspelled fault",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\",",
        "\"crsh\": { \"at\": 6, \"selct\": true,",
    ),
    ("duplicate key", "\"nodes\": 5,", "\"nodes\": 5, \"nodes\": 3,"),
    ("duplicate nested key", "\"at\": \"6s\"", "\"at\": \"6s\", \"at\": \"7s\""),
    ("unknown key at the top", "\"nodes\"", "\"nodez\""),
    ("unknown key in the network", "\"latency\"", "\"latancy\""),
    ("unknown key in a fault", "\"groups\"", "\"group\""),
    ("unknown key in end", "\"settle\"", "\"settel\""),
    ("unknown kind of fault", "\"crash\"", "\"crsh\""),
    ("unknown key in params", "\"heartbeat\"", "\"heartbaet\""),
    ("unknown key in a workload", "\"clients\"", "\"client\""),
    ("a key missing", "\"protocol\": \"raft\",", ""),
    ("a key missing in a fault", "\"select\": \"n1\", ", ""),
    ("wrong type", "\"nodes\": 5,", "\"nodes\": true,"),
    ("wrong type in a fault", "\"at\": \"2s\"", "\"at\": [\"2s\"]"),
    ("wrong type of a list", "[ \"linearizable\" ]", "\"linearizable\""),
    ("wrong type in params", "\"50ms\"", "{}"),
    ("missing unit", "\"latency\": \"10ms\"", "\"latency\": 10"),
    ("missing unit in text", "\"at\": \"2s\"", "\"at\": \"2\""),
    ("unknown unit", "\"at\": \"2s\"", "\"at\": \"2ticks\""),
    ("chance above 1", "\"1%\"", "5"),
    (
        "silence after the heal",
        "\"nodes\": 5,",
        "\"nodes\": 5, \"silences\": [ { \"at\": \"20s\", \"for\": \"1s\" } ],",
    ),
    ("chance above 100%", "\"1%\"", "\"150%\""),
    ("a fault with two keys", "{ \"crash\": {", "{ \"at\": \"1s\", \"crash\": {"),
    ("a step without a key", "[ { \"wait\": \"1s\" } ]", "[ {} ]"),
    ("an incomplete fault name", "\"crash\": { \"at\": \"6s\",", "\"disk\": { \"at\": \"6s\","),
    (
        "two forms of partition",
        "\"groups\": [[\"leader\"], [\"rest\"]]",
        "\"bridge\": \"n1\", \"halves\": true",
    ),
    (
        "no form of partition",
        "\"groups\": [[\"leader\"], [\"rest\"]]",
        "\"majorities_ring\": false",
    ),
    (
        "a ring of too few hosts",
        "\"nodes\": 5,\n  \"network\": { \"latency\": \"10ms\", \"loss\": \"1%\" },\n  \
         \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \"faults\": [\n    \
         { \"partition\": { \"at\": \"2s\", \"groups\": [[\"leader\"], [\"rest\"]]",
        "\"nodes\": 3, \"faults\": [\n    \
         { \"partition\": { \"at\": \"2s\", \"majorities_ring\": true",
    ),
    (
        "hosts and clients swapped",
        "\"groups\": [[\"leader\"], [\"rest\"]]",
        "\"clients\": { \"select\": \"n1\", \"from\": [\"leader\", \"c1\"] }",
    ),
    (
        "a partition that flaps in a reversed range",
        "\"for\": \"3s\"",
        "\"flap\": { \"on\": [\"2s\", \"1s\"], \"off\": [\"1s\", \"1s\"] }",
    ),
    (
        "invalid message kinds in a host partition",
        "\"groups\": [[\"leader\"], [\"rest\"]]",
        "\"halves\": true, \"kinds\": [\"vot\", \"client-request\"]",
    ),
    (
        "invalid message kinds in a client partition",
        "\"groups\": [[\"leader\"], [\"rest\"]]",
        "\"clients\": { \"from\": \"all\" }, \"kinds\": [\"request-vote\"]",
    ),
    ("empty kinds", "\"groups\": [[\"leader\"], [\"rest\"]]", "\"isolate\": \"n1\", \"kinds\": []"),
    (
        "core_only without heal_at",
        "\"end\": { \"heal_at\": \"20s\", \"settle\": \"10s\" }",
        "\"end\": { \"when\": \"leader-elected\", \"at_most\": \"60s\", \"core_only\": true }",
    ),
    (
        "core_only for a protocol without a core",
        "\"protocol\": \"raft\",\n  \"params\": { \"heartbeat\": \"50ms\" },\n  \"nodes\": 5,\n  \
         \"network\": { \"latency\": \"10ms\", \"loss\": \"1%\" },\n  \
         \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \"faults\": [\n    \
         { \"partition\": { \"at\": \"2s\", \"groups\": [[\"leader\"], [\"rest\"]], \"for\": \
         \"3s\" } },\n    \
         { \"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" } }\n  ],\n  \
         \"script\": [ { \"wait\": \"1s\" } ],\n  \
         \"end\": { \"heal_at\": \"20s\", \"settle\": \"10s\" },\n  \"checks\": [ \"linearizable\" \
         ]",
        "\"protocol\": \"gossip\", \"nodes\": 5,\n  \
         \"end\": { \"heal_at\": \"20s\", \"settle\": \"10s\", \"core_only\": true }",
    ),
    (
        "inputs for a protocol without files",
        "\"protocol\": \"raft\",\n  \"params\": { \"heartbeat\": \"50ms\" },\n  \"nodes\": 5,\n  \
         \"network\": { \"latency\": \"10ms\", \"loss\": \"1%\" },\n  \
         \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \"faults\": [\n    \
         { \"partition\": { \"at\": \"2s\", \"groups\": [[\"leader\"], [\"rest\"]], \"for\": \
         \"3s\" } },\n    \
         { \"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" } }\n  ],\n  \
         \"script\": [ { \"wait\": \"1s\" } ],\n  \
         \"end\": { \"heal_at\": \"20s\", \"settle\": \"10s\" },\n  \"checks\": [ \"linearizable\" \
         ]",
        "\"protocol\": \"gossip\", \"nodes\": 5,\n  \
         \"inputs\": [{ \"numbers\": { \"below\": 9 } }],\n  \
         \"end\": { \"heal_at\": \"20s\", \"settle\": \"10s\" }",
    ),
    (
        "a swizzle without a duration",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"swizzle_clog\": { \"at\": \"6s\" }",
    ),
    (
        "zero swizzle duration",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"swizzle_clog\": { \"at\": \"6s\", \"for\": \"0\" }",
    ),
    (
        "zero stable time",
        "\"faults\": [",
        "\"faults\": [ { \"random\": { \"from\": \"1s\", \"until\": \"5s\", \
         \"kinds\": [\"crash\"], \"times\": [1, 2], \"for\": [\"1s\", \"2s\"], \
         \"stable\": \"0\" } },",
    ),
    ("an incomplete latency", "\"latency\": \"10ms\"", "\"latency\": { \"pareto\": {} }"),
    (
        "invalid latency distributions",
        "\"latency\": \"10ms\"",
        "\"latency\": { \"mixture\": [ { \"weight\": 1, \"latency\": { \"pareto\": { \"scale\": \
         \"0\", \
         \"shape\": 1 } } }, { \"weight\": 2, \"latency\": { \"normal\": { \"mean\": \"1ms\", \
         \"deviation\": \"1ms\", \"min\": \"2ms\" } } }, { \"weight\": 0, \"latency\": { \
         \"lognormal\": { \
         \"mean\": \"0\", \"deviation\": \"1ms\" } } } ] }",
    ),
    (
        "a table of quantiles with gaps",
        "\"latency\": \"10ms\"",
        "\"latency\": { \"quantiles\": [[0.1, \"1ms\"], [\"50%\", \"3ms\"], [0.4, \"2ms\"]] }",
    ),
    (
        "mixtures too deep",
        "\"latency\": \"10ms\"",
        "\"latency\": { \"mixture\": [ { \"weight\": 1, \"latency\": { \"mixture\": [ { \
         \"weight\": 1, \
         \"latency\": { \"mixture\": [ { \"weight\": 1, \"latency\": \"1ms\" } ] } } ] } } ] }",
    ),
    ("empty mixture", "\"latency\": \"10ms\"", "\"latency\": { \"mixture\": [] }"),
    ("correlation without loss", "\"loss\": \"1%\"", "\"correlation\": \"25%\""),
    ("correlation of 1", "\"loss\": \"1%\"", "\"loss\": \"1%\", \"correlation\": 1"),
    ("reorder_by without reorder", "\"loss\": \"1%\"", "\"reorder_by\": \"100ms\""),
    ("corruption within the contract", "\"loss\": \"1%\"", "\"corrupt\": \"1%\""),
    ("misdirection within the contract", "\"loss\": \"1%\"", "\"misdirect\": \"1%\""),
    (
        "random corruption within the contract",
        "\"faults\": [",
        "\"faults\": [ { \"random\": { \"from\": \"1s\", \"until\": \"5s\", \
         \"kinds\": [\"corrupt\", \"misdirect\"], \"times\": [1, 2], \"for\": [\"1s\", \"2s\"] } \
         }, \
         { \"corrupt\": { \"at\": \"1s\", \"chance\": \"1%\" } },",
    ),
    (
        "undefined zones",
        "\"loss\": \"1%\"",
        "\"zones\": { \"eats\": { \"west\": \"40ms\" } }",
    ),
    (
        "an unknown zone",
        "\"loss\": \"1%\" }",
        "\"zones\": { \"east\": { \"wset\": \"40ms\" }, \"west\": {} } }, \
         \"zones\": { \"east\": [\"n1\"], \"west\": [\"n2\"] }",
    ),
    ("an unknown network", "\"loss\": \"1%\"", "\"wan\": \"ec3\""),
    ("a network without regions", "\"loss\": \"1%\"", "\"wan\": \"ec2\""),
    (
        "an unknown region",
        "\"loss\": \"1%\" }",
        "\"wan\": \"ec2\" }, \"zones\": { \"virgina\": [\"n1\"], \"oregon\": [\"n2\"] }",
    ),
    (
        "unknown kinds in a fault",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"loss\": { \"at\": \"6s\", \"chance\": 1, \"kinds\": [\"request-vote\", \"votes\"], \
         \"correlation\": 1 }",
    ),
    (
        "empty kinds and a reversed range",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"reorder\": { \"at\": \"6s\", \"chance\": 1, \"kinds\": [], \"by\": { \"uniform\": \
         [\"2s\", \"1s\"] } }",
    ),
    (
        "a disk fault beyond the contract",
        "\"crash\": { \"at\": \"6s\",",
        "\"lost_writes\": { \"chance\": 1, \"at\": \"6s\",",
    ),
    (
        "a random disk fault beyond the contract",
        "{ \"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" } }",
        "{ \"random\": { \"from\": \"1s\", \"until\": \"9s\", \"kinds\": [\"crash\", \
         \"torn_writes\"], \
         \"times\": [1, 2], \"for\": [\"1s\", \"2s\"] } }",
    ),
    (
        "a disk fault that never happens",
        "\"crash\": { \"at\": \"6s\",",
        "\"write_errors\": { \"chance\": 0, \"files\": \"\", \"at\": \"6s\",",
    ),
    (
        "bit_rot with an empty byte range",
        "\"crash\": { \"at\": \"6s\",",
        "\"bit_rot\": { \"bytes\": [9, 9], \"at\": \"6s\",",
    ),
    ("disk_full, no size", "\"crash\": { \"at\": \"6s\",", "\"disk_full\": { \"at\": \"6s\","),
    (
        "disk_full with both free and capacity",
        "\"crash\": { \"at\": \"6s\",",
        "\"disk_full\": { \"free\": \"1B\", \"capacity\": \"1kB\", \"at\": \"6s\",",
    ),
    (
        "a size without a unit",
        "\"crash\": { \"at\": \"6s\",",
        "\"disk_full\": { \"free\": 100, \"at\": \"6s\",",
    ),
    (
        "disk_slow with a factor below 1",
        "\"crash\": { \"at\": \"6s\",",
        "\"disk_slow\": { \"factor\": 0.5, \"at\": \"6s\",",
    ),
    (
        "disk_slow with zero delay",
        "\"crash\": { \"at\": \"6s\",",
        "\"disk_slow\": { \"by\": \"0s\", \"at\": \"6s\",",
    ),
    (
        "wrong settings of a disk",
        "\"nodes\": 5,",
        "\"nodes\": 5, \"hosts\": [ { \"select\": \"n1\", \"disk\": { \"throughput\": \"10mbit\", \
         \"capacity\": \"5\" } } ],",
    ),
    (
        "empty disk settings and zero capacity",
        "\"nodes\": 5,",
        "\"nodes\": 5, \"hosts\": [ { \"select\": \"n1\", \"disk\": {} }, { \"select\": \"n2\", \
         \"disk\": { \"capacity\": \"0B\", \"throughput\": \"1MB/s\" } } ],",
    ),
    ("an unknown network setting", "\"loss\": \"1%\"", "\"preset\": \"lan\""),
    ("misspelled transport key", "\"loss\": \"1%\"", "\"transpot\": \"stream\""),
    ("a bandwidth without a unit", "\"loss\": \"1%\"", "\"bandwidth\": 5"),
    ("unknown bandwidth unit", "\"loss\": \"1%\"", "\"bandwidth\": \"1mbps\""),
    ("zero bandwidth", "\"loss\": \"1%\"", "\"bandwidth\": \"0kbit\""),
    ("queue without bandwidth", "\"loss\": \"1%\"", "\"queue\": \"4KiB\""),
    ("a wrong transport", "\"loss\": \"1%\"", "\"transport\": \"steam\""),
    ("dead_link with datagrams", "\"loss\": \"1%\"", "\"dead_link\": \"5s\""),
    (
        "invalid stream settings",
        "\"loss\": \"1%\"",
        "\"transport\": \"stream\", \"dead_link\": \"0\", \"duplicate\": \"1%\"",
    ),
    (
        "faults that do nothing to streams",
        "\"loss\": \"1%\" },\n  \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \
         \"faults\": [",
        "\"transport\": \"stream\" },\n  \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \
         \"faults\": [
    { \"duplicate\": { \"at\": \"1s\", \"chance\": 1 } },
    { \"random\": { \"from\": \"1s\", \"until\": \"5s\", \"times\": [1, 2], \
             \"for\": [\"1s\", \"2s\"],
      \"kinds\": [\"crash\", \"duplicate\"] } },
    { \"message\": { \"from\": \"n1\", \"to\": \"n2\", \"kind\": \"request-vote\", \
             \"do\": \"duplicate\" } },",
    ),
    (
        "a bandwidth fault without a rate",
        "\"faults\": [",
        "\"faults\": [ { \"bandwidth\": { \"at\": \"1s\", \"queue\": \"4KiB\" } },",
    ),
    ("a port without a unit", "\"loss\": \"1%\"", "\"port\": 5, \"uplink\": \"1gbps\""),
    ("uplink without zones", "\"loss\": \"1%\"", "\"uplink\": \"1gbit\""),
    ("missing input files", "\"nodes\"", "\"inputs\": [{ \"files\": \"txets\" }], \"nodes\""),
    (
        "random text above the memory limit",
        "\"nodes\"",
        "\"inputs\": [{ \"random_text\": { \"files\": 9, \"size\": \"1GiB\" } }], \"nodes\"",
    ),
    (
        "duplicate input file names",
        "\"nodes\"",
        "\"inputs\": [{ \"numbers\": { \"below\": 9 } }, { \"numbers\": { \"below\": 5 } }], \
         \"nodes\"",
    ),
    (
        "zero input files",
        "\"nodes\"",
        "\"inputs\": [{ \"blank\": { \"files\": 0, \"size\": \"1kB\" } }], \"nodes\"",
    ),
    (
        "unknown input kind",
        "\"nodes\"",
        "\"inputs\": [{ \"numberz\": { \"below\": 9 } }], \"nodes\"",
    ),
    ("unknown protocol", "\"protocol\": \"raft\"", "\"protocol\": \"rafft\""),
    ("unknown selector", "[\"leader\"]", "[\"laeder\"]"),
    ("unknown host", "\"select\": \"n1\"", "\"select\": \"n7\""),
    ("hosts in the wrong order", "\"select\": \"n1\"", "\"select\": \"n3..n2\""),
    ("host range too large", "\"select\": \"n1\"", "\"select\": \"n2..n40\""),
    ("unknown client", "[\"leader\"]", "[\"leader\", \"c3\"]"),
    ("malformed selector", "[\"leader\"]", "[\"a b\"]"),
    ("rest outside of a group", "\"select\": \"n1\"", "\"select\": \"rest\""),
    ("bound name in faults", "\"select\": \"n1\"", "\"select\": \"$L1\""),
    ("unknown check", "\"linearizable\"", "\"linearisable\""),
    ("unknown bug", "\"heartbeat\": \"50ms\"", "\"bug\": \"vote-thrice\""),
    ("unknown workload", "\"append\"", "\"apend\""),
    ("unknown milestone", "\"at\": \"6s\"", "\"when\": { \"milestone\": \"leader-elcted\" }"),
    ("unknown message kind", "\"at\": \"6s\"", "\"when\": { \"sent\": { \"kind\": \"votes\" } }"),
    ("unknown condition", "\"at\": \"6s\"", "\"when\": { \"milestones\": \"x\" }"),
    ("unknown invariant", "[ \"linearizable\" ]", "[ { \"without\": [\"comit-rule\"] } ]"),
    ("unknown step", "\"wait\"", "\"wiat\""),
    (
        "unknown property",
        "\"nodes\"",
        "\"expect\": { \"violation\": { \"property\": \"x\", \"within_seeds\": 9 } }, \"nodes\"",
    ),
    (
        "an expected violation of a check that does not run",
        "\"checks\": [ \"linearizable\" ]",
        "\"checks\": [],
  \"expect\": { \"violation\": { \"property\": \"linearizable\", \"within_seeds\": 9 } }",
    ),
    (
        "unknown measure",
        "\"nodes\"",
        "\"measures\": [{ \"name\": \"leaderles_time\", \"mean\": { \"at_most\": 1 } }], \"nodes\"",
    ),
    ("at after the heal", "\"at\": \"6s\"", "\"at\": \"21s\""),
    ("overlapping groups", "[[\"leader\"], [\"rest\"]]", "[[\"n1\", \"n2\"], [\"n2\", \"n3\"]]"),
    ("the same name in two groups", "[[\"leader\"], [\"rest\"]]", "[[\"leader\"], [\"leader\"]]"),
    ("one group", "[[\"leader\"], [\"rest\"]]", "[[\"leader\"]]"),
    ("no hosts", "\"nodes\": 5", "\"nodes\": 0"),
    ("too many spare hosts", "\"nodes\": 5", "\"nodes\": 5, \"spare\": 4000000000"),
    (
        "a host with two roles",
        "\"protocol\": \"raft\",\n  \"params\": { \"heartbeat\": \"50ms\" },\n  \"nodes\": 5,",
        "\"protocol\": \"map-reduce\",\n  \
         \"nodes\": { \"coordinator\": [\"n1\"], \"worker\": [\"n1\"] },",
    ),
    (
        "no roles for a protocol that has some",
        "\"protocol\": \"raft\",\n  \"params\": { \"heartbeat\": \"50ms\" },",
        "\"protocol\": \"map-reduce\",",
    ),
    ("too many hosts", "\"nodes\": 5", "\"nodes\": 4000000000"),
    ("unsupported roles", "\"nodes\": 5", "\"nodes\": { \"worker\": 5 }"),
    ("no start time", "\"at\": \"6s\", ", ""),
    ("both at and every", "\"at\": \"6s\"", "\"at\": \"6s\", \"every\": \"1s\""),
    ("after without when", "\"at\": \"6s\"", "\"at\": \"6s\", \"after\": \"1s\""),
    ("until outside every", "\"at\": \"6s\"", "\"every\": \"2s\", \"until\": \"9s\""),
    (
        "until before from",
        "\"at\": \"6s\"",
        "\"every\": { \"period\": \"1s\", \"from\": \"9s\", \"until\": \"5s\" }",
    ),
    (
        "reversed ranges",
        "\"faults\": [",
        "\"faults\": [ { \"random\": { \"from\": \"9s\", \"until\": \"5s\", \
         \"kinds\": [\"crash\"], \"times\": [5, 2], \"for\": [\"2s\", \"1s\"] } },",
    ),
    (
        "a random crash that erases the disk",
        "\"faults\": [",
        "\"faults\": [ { \"random\": { \"from\": \"1s\", \"until\": \"5s\", \
         \"kinds\": [\"pause\"], \"times\": [1, 2], \"for\": [\"1s\", \"2s\"], \
         \"lose\": [\"everything\"] } },",
    ),
    (
        "unknown random kind",
        "\"faults\": [",
        "\"faults\": [ { \"random\": { \"from\": \"1s\", \"until\": \"5s\", \
         \"kinds\": [\"crahs\"], \"times\": [1, 2], \"for\": [\"1s\", \"2s\"] } },",
    ),
    ("a varied field without values", "\"nodes\": 5,", "\"vary\": { \"nodes\": [] },"),
    ("a misspelt varied field", "\"nodes\": 5,", "\"vary\": { \"network.los\": [\"1%\"] },"),
    ("both settle and at_most", "\"settle\": \"10s\"", "\"settle\": \"10s\", \"at_most\": \"60s\""),
    ("no seeds", "\"nodes\"", "\"seeds\": 0, \"nodes\""),
    ("unsupported version", "\"format_version\": 2", "\"format_version\": 3"),
    (
        "duplicate fault name",
        "\"for\": \"3s\" } },",
        "\"for\": \"3s\", \"name\": \"a\" } }, { \"heal\": { \"at\": \"7s\", \"name\": \"a\" } },",
    ),
    (
        "more crashes than tolerated",
        "\"select\": \"n1\", \"for\": \"1s\"",
        "\"select\": [\"n1\", \"n2\", \"n3\"]",
    ),
    (
        "unknown crash point",
        "\"select\": \"n1\",",
        "\"select\": \"n1\", \"in\": \"hnadler\",",
    ),
    (
        "crash with a message kind but no crash point",
        "\"select\": \"n1\",",
        "\"select\": \"n1\", \"kind\": \"request-vote\",",
    ),
    (
        "crash after an unknown message kind",
        "\"select\": \"n1\",",
        "\"select\": \"n1\", \"in\": \"send\", \"kind\": \"votes\",",
    ),
    (
        "a lost disk within the contract",
        "\"select\": \"n1\",",
        "\"select\": \"n1\", \"lose\": \"everything\",",
    ),
    (
        "a blank restart within the contract",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"restart\": { \"at\": \"6s\", \"select\": \"n1\", \"disk\": \"blank\" }",
    ),
    (
        "restart with unknown params",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"restart\": { \"at\": \"6s\", \"select\": \"n1\", \"params\": { \"heart\": \"1ms\" } }",
    ),
    (
        "slow without handler time or speed",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"slow\": { \"at\": \"6s\", \"select\": \"n1\" }",
    ),
    (
        "slow with a zero speed",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"slow\": { \"at\": \"6s\", \"select\": \"n1\", \"speed\": 0 }",
    ),
    (
        "join without spare hosts",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"join\": { \"at\": \"6s\", \"select\": \"n1\" }",
    ),
    (
        "join of existing hosts",
        "\"faults\": [",
        "\"spare\": 1, \"faults\": [ { \"join\": { \"at\": \"1s\", \"select\": \"all\" } },",
    ),
    (
        "more hosts that leave than tolerated",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"leave\": { \"at\": \"6s\", \"select\": [\"n1\", \"n2\", \"n3\"] }",
    ),
    (
        "a rolling restart with wrong params",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"rolling_restart\": { \"at\": \"6s\", \"select\": \"all\", \
         \"params\": { \"bug\": \"vote-thrice\" } }",
    ),
    (
        "zero clock step",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"clock_step\": { \"at\": \"6s\", \"select\": \"n1\", \"by\": \"0\" }",
    ),
    (
        "zero clock drift",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"clock_drift\": { \"at\": \"6s\", \"select\": \"n1\", \"drift\": \"0ppm\" }",
    ),
    (
        "a strobe that never jumps back",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"clock_strobe\": { \"at\": \"6s\", \"select\": \"n1\", \"by\": \"1s\", \"period\": \
         \"2s\", \"for\": \"1s\" }",
    ),
    (
        "unknown clock",
        "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }",
        "\"clock_freeze\": { \"at\": \"6s\", \"select\": \"n1\", \"clock\": \"monotonic\" }",
    ),
    (
        "invalid clock uncertainty",
        "\"nodes\"",
        "\"hosts\": [ { \"select\": \"n1\", \"cpu\": 0.5, \"clock\": { \"uncertainty\": { \
         \"poll\": \"0\", \"drift_bound\": \"-1ppm\" } } } ], \"nodes\"",
    ),
    (
        "zero CPU speed",
        "\"nodes\"",
        "\"hosts\": [ { \"select\": \"n1\", \"cpu\": 0 } ], \"nodes\"",
    ),
    ("buggify of the wrong type", "\"nodes\"", "\"buggify\": \"half\", \"nodes\""),
    ("buggify with a wrong key", "\"nodes\"", "\"buggify\": { \"of\": \"25%\" }, \"nodes\""),
    ("a step with a time", "{ \"wait\": \"1s\" }", "{ \"heal\": { \"at\": \"1s\" } }"),
    ("an unbound name", "{ \"wait\": \"1s\" }", "{ \"crash\": { \"select\": \"$L1\" } }"),
    (
        "an unbound submission",
        "{ \"wait\": \"1s\" }",
        "{ \"not_committed\": { \"ref\": \"x\", \"for\": \"1s\" } }",
    ),
    (
        "agree on too many hosts",
        "{ \"wait\": \"1s\" }",
        "{ \"agree\": { \"op\": 1, \"on\": 6, \"within\": \"1s\" } }",
    ),
    (
        "a wrong comparison",
        "{ \"wait\": \"1s\" }",
        "{ \"if\": { \"alive\": \"3\", \"steps\": [] } }",
    ),
    ("an empty repeat", "{ \"wait\": \"1s\" }", "{ \"repeat\": { \"times\": 0, \"steps\": [] } }"),
    (
        "several structural errors",
        "\"latency\": \"10ms\", \"loss\": \"1%\" },",
        "\"latncy\": \"10ms\", \"loss\": 3 }, \"seed\": 5, \"boot_spread\": 1,",
    ),
    (
        "several semantic errors",
        "[[\"leader\"], [\"rest\"]], \"for\": \"3s\"",
        "[[\"boss\"], [\"n9\"]], \"after\": \"1s\"",
    ),
];

/// Files by path.
type MemoryTexts<'a> = &'a [(&'a str, &'a [u8])];

fn load_memory(files: MemoryTexts<'_>, settings: &[&str]) -> Result<(), Errors> {
    let files: VecMap<PathBuf, Vec<u8>> =
        files.iter().map(|(path, bytes)| (PathBuf::from(path), bytes.to_vec())).collect();
    let settings: Vec<String> = settings.iter().map(|text| (*text).to_owned()).collect();
    let path = Path::new("scenario.json");
    load_from(&MemoryFiles(files), path, &settings, &catalog()).map(|_| ())
}

/// Writes each error of a case, followed by its source line and a caret under the column.
fn describe(title: &str, text: &str, result: Result<(), Errors>, out: &mut String) {
    let errors = result.expect_err(title);
    writeln!(out, "## {title}").expect("writing to a string succeeds");
    for report in errors.reports() {
        writeln!(out, "{report}").expect("writing to a string succeeds");
        let is_shown = report.file.as_deref() == Some("scenario.json");
        if let (true, Some(line), Some(column)) = (is_shown, report.line, report.column) {
            let line_text = text.lines().nth(line - 1).unwrap_or_default();
            writeln!(out, "    {line_text}\n    {}^", " ".repeat(column - 1))
                .expect("writing to a string succeeds");
        }
    }
    out.push('\n');
}

#[test]
fn the_unmodified_scenario_is_valid() {
    if let Err(errors) = load_memory(&[("scenario.json", GOOD.as_bytes())], &[]) {
        panic!("{:#?}", errors.reports());
    }
}

#[test]
fn error_messages_match_the_golden_file() {
    let mut out = String::new();
    for (title, good, bad) in CASES.iter().chain(effectless::CASES).chain(scripts::CASES) {
        assert_eq!(GOOD.matches(good).count(), 1, "{title}: the substring must occur exactly once");
        let text = GOOD.replace(good, bad);
        let result = load_memory(&[("scenario.json", text.as_bytes())], &[]);
        describe(title, &text, result, &mut out);
    }
    let file_cases: &[(&str, MemoryTexts<'_>)] = &[
        ("missing file", &[]),
        ("empty file", &[("scenario.json", b"")]),
        ("not an object", &[("scenario.json", b"[1]")]),
        ("not UTF-8", &[("scenario.json", b"{\"name\": \"\xff\"}")]),
        ("a file that extends itself", &[("scenario.json", b"{\"extends\": \"./scenario.json\"}")]),
        (
            "files that extend each other",
            &[
                ("scenario.json", b"{\"extends\": \"a/b.json\"}"),
                ("a/b.json", b"{\"extends\": \"../scenario.json\"}"),
            ],
        ),
        ("missing base", &[("scenario.json", b"{\"extends\": \"base.json\"}")]),
        ("a base of the wrong type", &[("scenario.json", b"{\"extends\": 3}")]),
        (
            "a mistake in the base",
            &[
                ("scenario.json", b"{\"extends\": \"base.json\", \"name\": \"x\", \"nodes\": 3}"),
                ("base.json", b"{\"format_version\": 2,\n \"protocol\": \"raft\",\n \"ends\": 1}"),
            ],
        ),
    ];
    for (title, files) in file_cases {
        let text = files.first().map_or(&b""[..], |(_, bytes)| bytes);
        describe(title, &String::from_utf8_lossy(text), load_memory(files, &[]), &mut out);
    }
    for setting in [
        "nodes",
        "nodes=0",
        "network.los=1%",
        "network.loss=7",
        "network.latency.mean=1ms",
        "faults[9].crash.at=1s",
        "faults[1].crash.at=30s",
        "nodes[0]=1",
        "faults.1.crash.at=1s",
        "a..b=1",
        "=1",
        "extends=x.json",
    ] {
        let result = load_memory(&[("scenario.json", GOOD.as_bytes())], &[setting]);
        let is_command_line = result.as_ref().err().map(Errors::is_command_line);
        assert_eq!(is_command_line, Some(true), "{setting}");
        describe(&format!("--set {setting}"), GOOD, result, &mut out);
    }
    assert_golden("tests/golden/errors.txt", &out);
}

#[test]
fn reports_serialize_to_json() {
    let text = GOOD.replace("\"latency\"", "\"latancy\"");
    let errors = load_memory(&[("scenario.json", text.as_bytes())], &[]).expect_err("a typo");
    let report = &errors.reports()[0];
    assert_eq!(report.kind, ErrorKind::Shape);
    assert_eq!(
        serde_json::to_value(report).expect("the report serializes"),
        serde_json::json!({
            "kind": "shape", "file": "scenario.json", "path": "network.latancy", "line": 7,
            "column": 16, "message": "unknown key `latancy`", "help": "did you mean `latency`?"
        })
    );
    assert!(!errors.is_command_line());
}

#[test]
fn an_override_that_invalidates_another_field_is_a_command_line_error() {
    let files = MemoryFiles(VecMap::from([(PathBuf::from("a.json"), GOOD.as_bytes().to_vec())]));
    let settings = vec!["end.heal_at=5s".to_owned()];
    let errors = load_from(&files, Path::new("a.json"), &settings, &catalog()).unwrap_err();
    assert!(errors.is_command_line());
    let report = &errors.reports()[0];
    assert!(report.path.starts_with("faults["), "{report}");
    assert_eq!(report.help.as_deref(), Some("this file is valid without `--set end.heal_at=5s`"));
}
