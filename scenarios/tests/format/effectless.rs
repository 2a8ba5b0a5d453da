//! Cases for [`crate::format::errors`]: faults that have no effect or exceed the contract.

/// The fault that most of the cases replace.
const CRASH: &str = "\"crash\": { \"at\": \"6s\", \"select\": \"n1\", \"for\": \"1s\" }";

/// Each case has a title, a substring of the valid scenario, and its replacement.
pub const CASES: &[(&str, &str, &str)] = &[
    ("zero loss chance", CRASH, "\"loss\": { \"at\": \"6s\", \"chance\": \"0%\" }"),
    ("zero duplicate chance", CRASH, "\"duplicate\": { \"at\": \"6s\", \"chance\": \"0%\" }"),
    ("zero reorder chance", CRASH, "\"reorder\": { \"at\": \"6s\", \"chance\": \"0%\" }"),
    (
        "corrupt and misdirect with zero chance or on client links",
        "\"loss\": \"1%\" },\n  \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \
         \"faults\": [",
        "\"checksum\": true, \"addressee\": true },\n  \
         \"workloads\": [ { \"append\": { \"clients\": 2 } } ],\n  \"faults\": [
    { \"corrupt\": { \"at\": \"1s\", \"chance\": 0 } },
    { \"misdirect\": { \"at\": \"1s\", \"chance\": 0 } },
    { \"corrupt\": { \"at\": \"1s\", \"chance\": 1, \"kinds\": [\"client-reply\"] } },
    { \"misdirect\": { \"at\": \"1s\", \"chance\": 1, \"to\": \"clients\" } },",
    ),
    ("zero delay", CRASH, "\"delay\": { \"at\": \"6s\", \"by\": \"0s\" }"),
    (
        "zero random delay",
        CRASH,
        "\"delay\": { \"at\": \"6s\", \"by\": { \"uniform\": [\"0s\", \"0s\"] } }",
    ),
    ("zero reorder delay", CRASH, "\"reorder\": { \"at\": \"6s\", \"chance\": 1, \"by\": \"0s\" }"),
    (
        "zero delay of one message",
        CRASH,
        "\"message\": { \"at\": \"6s\", \"from\": \"n1\", \"to\": \"n2\", \
         \"kind\": \"request-vote\", \
         \"do\": { \"delay\": \"0s\" } }",
    ),
    (
        "duplicate with client message kinds",
        CRASH,
        "\"duplicate\": { \"at\": \"6s\", \"chance\": 1, \"kinds\": [\"client-request\", \
         \"client-reply\"] }",
    ),
    (
        "duplicate on client links",
        CRASH,
        "\"duplicate\": { \"at\": \"6s\", \"chance\": 1, \"from\": \"clients\", \"to\": \
         [\"c1\", \"c2\"] }",
    ),
    (
        "too many hosts leave, followed by a heal",
        CRASH,
        "\"leave\": { \"at\": \"6s\", \"select\": [\"n1\", \"n2\", \"n3\"] } }, \
         { \"heal\": { \"at\": \"8s\" }",
    ),
    (
        "hosts that leave one by one in a sequence",
        CRASH,
        "\"sequence\": { \"at\": \"6s\", \"steps\": [ { \"leave\": { \"select\": \"n1\" } }, \
         { \"leave\": { \"select\": [\"n2\", \"n3\"] } }, { \"heal\": {} } ] }",
    ),
    (
        "too few hosts rejoin",
        CRASH,
        "\"leave\": { \"at\": \"6s\", \"select\": [\"n1\", \"n2\", \"n3\", \"n4\"] } }, \
         { \"join\": { \"at\": \"8s\", \"select\": \"n1\" }",
    ),
    (
        "misspelled disk fault",
        CRASH,
        "\"lost_write\": { \"at\": \"6s\", \"select\": \"n1\", \"chance\": 1 }",
    ),
];
