//! The hand-written sections of the fault reference.

/// A section about the timing of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Section {
    /// The heading.
    pub title: &'static str,
    /// The body.
    pub text: &'static str,
    /// The schema definitions that the section documents.
    pub definitions: &'static [&'static str],
    /// Example scenario fields, as JSON without the outer braces.
    pub example: &'static str,
}

/// The sections, in page order.
pub const PLACEMENTS: &[Section] = &[
    Section {
        title: "at",
        text: "The fault starts at this time after the start of the run. The time must be before \
               `heal_at`. If the selector matches no host (`leader` during an election), the \
               fault waits for up to 5 s.",
        definitions: &[],
        example: r#""faults": [ { "crash": { "at": "2s", "select": "n1", "for": "500ms" } } ]"#,
    },
    Section {
        title: "when and after",
        text: "The fault starts when a condition first holds, plus the optional delay `after`. \
               If the condition never holds, the run is unknown.",
        definitions: &["Condition", "SentCondition"],
        example: r#""faults": [ { "partition": { "when": { "milestone": "leader-elected" },
            "after": "1s", "groups": [["leader"], ["rest"]], "for": "2s" } }, { "pause": { "when": {
            "sent": { "kind": "append-entries", "count": 20 } }, "select": "follower",
            "for": "300ms" } } ]"#,
    },
    Section {
        title: "for",
        text: "The duration of the fault. Without it, the fault holds its target until a repair \
               (`heal`, `restart`, `unclog`) or until `heal_at`. A link, host, clock or disk \
               recovers when its last hold is released.",
        definitions: &[],
        example: r#""faults": [ { "clog": { "at": "1s", "from": "n1", "to": "n2" } }, { "unclog": {
            "at": "2s", "from": "n1", "to": "n2" } } ]"#,
    },
    Section {
        title: "every",
        text: "The fault repeats. Give a period, or an object that also limits the start, the \
               end and the count. All repetitions count as one fault, which has taken effect if \
               any repetition has.",
        definitions: &["EveryObject"],
        example: r#""faults": [ { "pause": { "every": { "period": "800ms", "from": "1s",
            "times": 3 }, "select": "random", "for": "200ms" } } ]"#,
    },
    Section {
        title: "in order",
        text: "A `sequence` starts like any other fault, then runs its steps in order. The \
               faults in it have no start time of their own. See [sequence](#sequence).",
        definitions: &[],
        example: r#""faults": [ { "sequence": { "when": { "milestone": "leader-elected" },
            "steps": [ { "pause": { "select": "leader" } }, { "wait": "700ms" }, { "heal": {
            "select": "all" } } ] } } ]"#,
    },
    Section {
        title: "at random",
        text: "For each seed, `random` chooses the number, kinds, times, durations and targets \
               of its faults. It only picks targets on which the fault takes effect. It stays \
               within the protocol's tolerance, unless the contract is `beyond`. See \
               [random](#random).",
        definitions: &[],
        example: r#""faults": [ { "random": { "from": "1s", "until": "4s", "kinds": ["crash",
            "clog", "loss"], "times": [2, 4], "for": ["100ms", "1s"] } } ]"#,
    },
    Section {
        title: "in a script",
        text: "Any fault except `random` can be a step of a script. It starts when the script \
               reaches it. Its selectors can use names that the script has bound.",
        definitions: &[],
        example: r#""script": [ { "expect_leader": { "within": "3s", "bind": "L1" } }, {
            "partition": { "isolate": "$L1", "for": "1s" } }, { "wait": "2s" } ]"#,
    },
    Section {
        title: "evidence",
        text: "A fault that never takes effect makes the run unknown, unless it is `optional`. \
               Link faults (`loss`, `delay`, `partition`, `clog`, ..) take effect as soon as \
               they hold a link, even an idle one. Disk faults (`disk_full`, `disk_slow`, \
               `write_errors`, ..), `crash` with `in`, and `slow` take effect when they first \
               affect an operation. A fault that takes effect but meets no message or work gets \
               [a warning](semantics.md#idle-faults).",
        definitions: &[],
        example: r#""faults": [ { "loss": { "at": "2s", "chance": "30%", "for": "1s" } }, {
            "crash": { "at": "3s", "select": "n1", "in": "write", "for": "500ms", "optional":
            "n1 may have nothing to write" } } ]"#,
    },
    Section {
        title: "contract",
        text: "Each protocol declares the faults that it tolerates. By default, a scenario must \
               stay within that contract: `validate` examines the explicit faults, and `random` \
               limits how many are active at once. An explicit `bit_rot` is reduced to the \
               damage that the protocol tolerates at that moment. \
               A base setting counts as the fault with the same effect, such as the `drift` of \
               a clock in `hosts`. If `hosts` or a fault changes `params`, the scenario must \
               respect the contract of each variant. With `beyond`, seedbed checks \
               only the properties that the protocol still guarantees, and those that `checks` \
               or `expect` names.",
        definitions: &["Contract"],
        example: r#""contract": "beyond", "faults": [ { "crash": { "at": "2s", "select": "all",
            "for": "500ms" } } ], "checks": ["log-consistent"]"#,
    },
    Section {
        title: "crashes",
        text: "`lose` sets which unsynced writes survive a `crash`. With `nothing`, only the \
               process dies. Creating, renaming or removing a file is durable only after its \
               directory is synced. A host that crashes itself after a disk error restarts one \
               second later. [Files and crashes](files.md) has all rules.",
        definitions: &[],
        example: r#""faults": [ { "crash": { "at": "2s", "select": "n1", "lose": "reorder",
            "for": "500ms" } } ]"#,
    },
    Section {
        title: "end",
        text: "At `heal_at`, all holds are released: crashed hosts restart, paused hosts resume, \
               and all other faults stop. Disk damage and the base settings of the network \
               remain. The run then continues for at least `settle`, and until every client has \
               completed its final operations. Alternatively, `when` ends the run at a milestone.",
        definitions: &["End"],
        example: r#""end": { "heal_at": "5s", "settle": "4s" }"#,
    },
];
