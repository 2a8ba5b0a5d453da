//! Constraints that the schema cannot express: valid names, ordered times and exclusive keys.

use serde_json::{Map, Value, json};

use crate::generated::writer::{
    Part, WalkPosition, Writer, alternatives, definition, distinct, required,
};

/// The keys that schedule a fault.
const WHEN: [&str; 3] = ["at", "when", "every"];

/// The keys that all faults share.
const COMMON: [&str; 8] = ["at", "when", "after", "every", "for", "name", "optional", "$comment"];

/// Most of these steps need a message or timer of the run. `tests/run/steps.rs` covers them.
pub const TARGETED_STEPS: [&str; 8] = [
    "drop_message",
    "delay_message",
    "deliver_message",
    "fire_timer",
    "hold_timers",
    "release_timers",
    "reconnect",
    "request",
];

/// The script steps that contain other steps.
const OUTER_STEPS: [&str; 6] = ["repeat", "chance", "if", "measure", "in_one_term", "beside"];

/// Groups of keys. An object needs exactly one key of its group, although the schema makes them all
/// optional.
const ONE_OF: &[(&str, &[&str])] = &[
    ("NotCommitted", &["op", "ref", "index"]),
    ("Committed", &["op", "ref", "index"]),
    ("If", &["alive", "connected", "reachable", "leader", "accepted", "round", "same"]),
    ("Measure", &["mean", "p50", "p99", "max"]),
    ("MeasureSteps", &["at_most", "at_least"]),
    ("Clog", &["select", "from"]),
    ("Unclog", &["select", "from"]),
    ("DiskFull", &["free", "capacity"]),
];

/// Keys of which at least one is required.
const ANY_OF: &[(&str, &[&str])] = &[
    ("Slow", &["speed", "handler_time"]),
    ("DiskSlow", &["factor", "by"]),
    ("DiskSettings", &["latency", "throughput", "capacity"]),
];

/// Keys that modify a partition but do not define its shape.
const PARTITION_MODIFIERS: [&str; 2] = ["kinds", "flap"];

/// `(key, other)`: `key` requires `other`.
const ONLY_WITH: &[(&str, &str)] = &[
    ("reorder_by", "reorder"),
    ("correlation", "loss"),
    ("queue", "bandwidth"),
    ("after", "when"),
];

/// Settings that apply only to the stream transport.
const STREAM_KEYS: [&str; 2] = ["dead_link", "retransmit"];

/// Zones are named after regions so that the measured latencies of `wan` apply to them.
pub const REGIONS: [&str; 3] = ["virginia", "tokyo", "ireland"];

impl<'s> Writer<'s> {
    /// Removes conflicting keys from `wanted` and adds required ones.
    pub fn choose(
        &mut self,
        wanted: &mut Vec<&'s str>,
        properties: &'s Map<String, Value>,
        place: WalkPosition<'s>,
    ) {
        if WHEN.iter().all(|key| properties.contains_key(*key)) {
            self.choose_time(wanted, properties, place);
        }
        let own: Vec<&'s str> = properties
            .keys()
            .map(String::as_str)
            .filter(|key| place.owner == "Partition" && !COMMON.contains(key))
            .filter(|key| !PARTITION_MODIFIERS.contains(key))
            .filter(|key| *key != "majorities_ring" || self.hosts.len() > 3)
            .filter(|key| *key != "clients" || self.clients > 0)
            .collect();
        if place.owner == "Partition" {
            wanted.retain(|key| COMMON.contains(key) || PARTITION_MODIFIERS.contains(key));
        }
        self.keep_one(wanted, &own, place);
        wanted.retain(|key| (place.owner, *key) != ("Measure", "part"));
        if self.submissions.is_empty() {
            wanted.retain(|key| *key != "ref");
        }
        if !self.is_repeated {
            wanted.retain(|key| *key != "round");
        }
        // A `repeat` may omit `times` only inside `beside`.
        if place.owner == "Repeat" && !self.is_beside && !wanted.contains(&"times") {
            wanted.push("times");
        }
        for (owner, keys) in ONE_OF {
            if place.owner == *owner {
                let keys: Vec<&'s str> = properties
                    .keys()
                    .map(String::as_str)
                    .filter(|key| keys.contains(key))
                    .filter(|key| *key != "ref" || !self.submissions.is_empty())
                    .filter(|key| *key != "round" || self.is_repeated)
                    .collect();
                self.keep_one(wanted, &keys, place);
            }
        }
        for (owner, keys) in ANY_OF {
            if place.owner == *owner && !wanted.iter().any(|key| keys.contains(key)) {
                let keys: Vec<&'s str> = properties
                    .keys()
                    .map(String::as_str)
                    .filter(|key| keys.contains(key))
                    .collect();
                wanted.push(*self.draw.one(&keys));
            }
        }
        // A fault of links takes `select`, or else `from` and `to`.
        let has_ends = wanted.contains(&"from") || wanted.contains(&"to");
        if properties.contains_key("to") && wanted.contains(&"select") && has_ends {
            if self.draw.once_in(2) {
                wanted.retain(|key| *key != "select");
            } else {
                wanted.retain(|key| !["from", "to"].contains(key));
            }
        }
        for (key, other) in ONLY_WITH {
            if wanted.contains(key) && !wanted.contains(other) && properties.contains_key(*other) {
                wanted.push(other);
            }
        }
        if place.owner == "NetworkSettings" && !self.heals {
            wanted.retain(|key| *key != "priorities");
        }
        if place.owner == "NetworkSettings" && self.zones.is_empty() {
            wanted.retain(|key| !["zones", "wan", "uplink"].contains(key));
        }
        self.choose_transport(wanted, place);
        // `kind` requires `"in": "send"`.
        if place.owner == "Crash" {
            wanted.retain(|key| !["point", "only"].contains(key));
            self.crash_of_kind = wanted.contains(&"kind");
            if self.crash_of_kind && !wanted.contains(&"in") {
                wanted.push("in");
            }
        }
        if place.owner == "RandomFaults" {
            self.needs_crashes = wanted.contains(&"in") || wanted.contains(&"lose");
        }
        // Expect only one property of a reply, because several could contradict each other.
        if place.owner == "ExpectReply" {
            self.keep_one(wanted, &["accepted", "index", "ret"], place);
        }
    }

    /// Streams do not allow `duplicate`, and datagrams do not allow stream settings.
    fn choose_transport(&mut self, wanted: &mut Vec<&'s str>, place: WalkPosition<'s>) {
        if self.is_stream && ["NetworkSettings", "LinkSettings"].contains(&place.owner) {
            wanted.retain(|key| *key != "duplicate");
        }
        if place.owner == "NetworkSettings" {
            if !self.is_stream {
                wanted.retain(|key| !STREAM_KEYS.contains(key));
            } else if !wanted.contains(&"transport") {
                wanted.push("transport");
            }
        }
    }

    /// Leaves exactly one of `keys` in `wanted`, and prefers an uncovered one.
    fn keep_one(&mut self, wanted: &mut Vec<&'s str>, keys: &[&'s str], place: WalkPosition<'s>) {
        if keys.is_empty() {
            return;
        }
        wanted.retain(|key| !keys.contains(key));
        let is_missing = |key: &&&str| self.is_uncovered(place.owner, key);
        let missing: Vec<&'s str> = keys.iter().filter(is_missing).copied().collect();
        let uncovered = !missing.is_empty() && !self.draw.once_in(4);
        let chosen: &'s str = self.draw.one::<&'s str>(if uncovered { &missing } else { keys });
        wanted.push(chosen);
    }

    /// Whether the key, or a key directly inside its value, is still uncovered.
    fn is_uncovered(&self, owner: &str, key: &str) -> bool {
        let inner = &self.schema["$defs"][owner]["properties"][key];
        let inner = alternatives(inner).into_iter().chain([inner]);
        let inside = inner.filter_map(|schema| Some(definition(self.schema, schema)?.0));
        let inside: Vec<String> = inside.map(|name| format!("{name}.")).collect();
        self.missing.contains(&format!("{owner}.{key}"))
            || self.missing.iter().any(|form| inside.iter().any(|name| form.starts_with(name)))
    }

    /// Chooses at most one scheduling key for a fault. Steps of scripts and sequences get none.
    fn choose_time(
        &mut self,
        wanted: &mut Vec<&'s str>,
        properties: &'s Map<String, Value>,
        place: WalkPosition<'s>,
    ) {
        wanted.retain(|key| !WHEN.contains(key) && *key != "after");
        let is_missing = |key: &str| self.missing.contains(&format!("{}.{key}", place.owner));
        let lacks_after = is_missing("after");
        let uncovered: Vec<&'s str> = WHEN.into_iter().filter(|way| is_missing(way)).collect();
        let waits_itself = place.owner == "MessageFault" && self.draw.once_in(3);
        if place.part != Part::Faults || waits_itself {
            return;
        }
        let way = match uncovered.as_slice() {
            _ if lacks_after && self.draw.once_in(2) => "when",
            [] => *self.draw.one(&["at", "at", "when", "every"]),
            uncovered => *self.draw.one(uncovered),
        };
        wanted.push(way);
        if way == "when" && (lacks_after || self.draw.once_in(2)) {
            wanted.push("after");
        }
        // Without `for`, a fault lasts until the heal. Most faults should be shorter.
        if properties.contains_key("for") && !wanted.contains(&"for") && !self.draw.once_in(4) {
            wanted.push("for");
        }
    }

    /// Generates a value if the definition has constraints beyond its schema.
    pub fn known_definition(&mut self, name: &str, place: WalkPosition<'s>) -> Option<Value> {
        Some(match name {
            "Nanos" => json!(self.time(place)),
            "Targets" if (place.owner, place.key) == ("ClientCut", "select") => {
                json!(self.draw.one(&["clients", "c1"]))
            }
            // An existing member cannot join.
            "Targets" if place.owner == "Join" => {
                json!(format!("n{}", self.number_max() + self.draw.between(1, self.spare.max(1))))
            }
            "Transport" => json!(if self.is_stream { "stream" } else { "datagram" }),
            "CrashMoment" if self.crash_of_kind => json!("send"),
            "Drift" if place.key == "drift_bound" => json!("200ppm"),
            "Size" if place.key == "memory" => json!("1GiB"),
            "SignedNanos" => json!(format!("-{}ms", self.draw.between(1, 20))),
            "Probability" if self.draw.once_in(2) => {
                json!(format!("{}%", self.draw.between(1, 30)))
            }
            "Probability" => json!(self.draw.between(1, 30) as f64 / 100.0),
            "Comparison" => json!(format!("{}{}", self.draw.one(&["<", ">="]), 3)),
            "Amount" | "Quantity" if place.key == "at_least" => json!(1),
            "Amount" => json!("10MB"),
            "Selector" => json!(self.selector(place)),
            "Targets" if place.owner.is_empty() && place.key == "zones" => {
                // A host can belong to only one zone.
                json!(format!("n{}", self.zones.len()))
            }
            "Fault" => self.fault(place),
            "Step" => self.step(place),
            "SequenceStep" if self.draw.once_in(3) => json!({ "wait": self.time(place) }),
            "SequenceStep" => self.fault(WalkPosition { part: Part::Sequence, ..place }),
            "Named" => self.workload(),
            "Check" => self.check(place),
            "End" => self.end(),
            "Shape" => json!(self.draw.between(12, 30) as f64 / 10.0),
            // Most faults exceed the contract of some protocol.
            "Contract" if !self.draw.once_in(4) => json!("beyond"),
            "Nodes" if self.draw.once_in(2) && self.hosts.len() != 4 => json!(self.hosts.len()),
            "Nodes" => json!(self.hosts),
            _ => return None,
        })
    }

    /// Generates a value if the key has constraints beyond its schema.
    pub fn known_key(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Option<Value> {
        let names = self.names;
        Some(match (place.owner, place.key) {
            // Prefer a likely milestone, because a run waits 15 virtual minutes for a missing one.
            ("MilestoneCheck", "name") if !self.draw.once_in(4) => json!("leader-elected"),
            ("Condition", "milestone") | ("MilestoneCheck", "name") => {
                json!(self.draw.one(&names.milestones))
            }
            ("MilestoneCheck" | "Since", "after") if !self.heals => json!("start"),
            ("Condition", "operations") => json!(self.draw.between(1, 30)),
            (_, "kind") => json!(self.draw.one(&names.kinds)),
            ("Measure", "name") => json!(self.draw.one(&names.measures)),
            ("MeasureOrName", _) if schema["type"] == "string" => {
                json!(self.draw.one(&names.measures))
            }
            ("ExpectedViolation", "property") => json!(self.draw.one(&names.properties)),
            ("ExpectedViolation", "message_contains") => json!("n1"),
            (_, "unreachable") if schema["type"] == "string" => {
                json!(self.draw.one(&names.milestones))
            }
            (_, "without") if schema["type"] == "string" => json!(self.draw.one(&names.invariants)),
            (_, "name") => {
                self.named += 1;
                json!(format!("fault {}", self.named))
            }
            ("Submit" | "Agree", "bind") => {
                let name = self.new_name("S");
                self.submissions.push(name.clone());
                self.bound.push(name.clone());
                json!(name)
            }
            ("ExpectLeader", "bind") => {
                let name = self.new_name("L");
                self.bound.push(name.clone());
                json!(name)
            }
            ("Committed" | "NotCommitted" | "Answered", "ref") => {
                json!(self.draw.one(&self.submissions))
            }
            (_, "op") => match self.draw.between(0, 4) {
                0 => json!("read"),
                1 => json!(self.draw.one(&["a text", "$random", "$random:20B"])),
                _ => json!(self.draw.between(1, 9)),
            },
            (_, "ret") => json!({ "index": 1 }),
            ("Agree" | "Committed", "on") => json!(self.draw.between(1, self.hosts.len() as u64)),
            ("MeasureSteps", "kinds") if schema["type"] == "string" => {
                let between_hosts = |kind: &&String| !kind.starts_with("client-");
                let kinds: Vec<&String> = names.kinds.iter().filter(between_hosts).collect();
                json!(self.draw.one(&kinds))
            }
            (owner, "kinds") if owner != "RandomKind" && schema["type"] == "string" => {
                json!(self.draw.one(&names.kinds))
            }
            ("Partition", _) if schema["type"] == "boolean" => json!(true),
            ("Latency", "quantiles") if schema["type"] == "array" => {
                json!([[0, self.time(place)], [1, "30ms"]])
            }
            ("Latency", "mixture") if schema["type"] == "array" => json!([
                { "weight": 3, "latency": self.time(place) },
                { "weight": 1, "latency": { "uniform": ["1ms", "9ms"] } },
            ]),
            (_, "params") => self.params(),
            ("ExpectDisk", "files") => json!(["log", "state"]),
            (_, "files") => json!(self.draw.one(&["log", "state"])),
            // `random` entries are rare. Give each several kinds, so that the scenarios cover all
            // kinds.
            ("RandomFaults", "kinds") if self.needs_crashes => json!(["crash"]),
            ("RandomFaults", "kinds") if schema["type"] == "array" => {
                let count = self.draw.between(2, 5);
                let kinds = (0..count).map(|_| self.value(&schema["items"], place)).collect();
                json!(distinct(kinds))
            }
            ("BitRot", "bytes") => json!([0, self.draw.between(1, 64)]),
            ("Slow", "speed") => json!(format!("{}%", self.draw.between(1, 99))),
            ("DiskSlow", "factor") => json!(self.draw.between(2, 50)),
            ("Partition", "groups") => self.groups(place),
            (_, "steps" | "else") if schema["type"] == "array" => {
                let count = self.draw.between(1, 2);
                let deeper = WalkPosition { depth: place.depth + 1, ..place };
                (0..count).map(|_| self.value(&schema["items"], deeper)).collect()
            }
            // A stuck run must have room for its whole second stage.
            ("Limits", "events") => json!(self.draw.between(1_500_000, 2_000_000)),
            ("Limits", "events_per_instant") => json!(self.draw.between(10_000, 20_000)),
            _ => return None,
        })
    }

    fn number_max(&self) -> u64 {
        let numbers = self.hosts.iter().map(|name| name[1..].parse().expect("a host's number"));
        numbers.max().expect("a scenario has hosts")
    }

    fn new_name(&mut self, letter: &str) -> String {
        self.named += 1;
        format!("{letter}{}", self.named)
    }

    /// Generates a key for an object whose keys are names.
    pub fn key_of_map(&mut self, place: WalkPosition<'s>) -> String {
        match place.key {
            "sometimes" => self.draw.one(&self.names.milestones).clone(),
            "zones" if place.owner == "NetworkSettings" => self.draw.one(&self.zones).clone(),
            "zones" => {
                let name = REGIONS[self.zones.len()].to_owned();
                self.zones.push(name.clone());
                name
            }
            "bind" => self.new_name("B"),
            other => panic!("add a key generator for `{other}` to `key_of_map`"),
        }
    }

    /// Generates a time in a range that suits the current key.
    pub fn time(&mut self, place: WalkPosition<'_>) -> String {
        let end = self.faults_end_ms;
        let (low, high) = match place.key {
            "at" => (300, end - 200),
            "from" if place.owner == "RandomFaults" => (200, 900),
            "from" => (200, 800),
            "until" => (1_200, end),
            "period" if place.owner == "ClockStrobe" => (5, 50),
            "period" => (300, 1_000),
            "every" => (500, 1_500),
            "after" => (0, 500),
            "for" if place.part == Part::Script => (50, 500),
            "for" => (100, 1_000),
            "within" => (1_000, 3_000),
            "wait" => (10, 400),
            "steps" => (50, 400),
            "min" => (0, 2),
            "mean" => (5, 20),
            "max" => (50, 100),
            _ => (1, 20),
        };
        let milliseconds = self.draw.between(low, high);
        match self.draw.between(0, 4) {
            0 => format!("{}us", milliseconds * 1_000),
            1 if milliseconds.is_multiple_of(100) => {
                format!("{}.{}s", milliseconds / 1_000, milliseconds % 1_000 / 100)
            }
            _ => format!("{milliseconds}ms"),
        }
    }

    /// Generates a selector that is valid at `place`.
    fn selector(&mut self, place: WalkPosition<'_>) -> String {
        let mut words: Vec<String> = vec!["all".to_owned()];
        words.extend(self.hosts.iter().cloned());
        if let [first, second, _, ..] = self.hosts.as_slice() {
            words.push(format!("{first}..{second}"));
        }
        words.extend(self.zones.iter().cloned());
        let is_link = ["LinkSettings", "Direction"].contains(&place.owner);
        if self.clients > 0 && (is_link || place.part == Part::Faults && self.draw.once_in(6)) {
            words.extend(["clients", "c1"].map(str::to_owned));
        }
        if place.part != Part::Fixed {
            words.extend(
                ["random", "random:2", "random:40%", "majority", "minority"].map(str::to_owned),
            );
            let own = self.names.selectors.iter();
            words.extend(own.flat_map(|name| [name.clone(), format!("{name}+1")]));
        }
        if place.part == Part::Script {
            let bound = self.bound.iter();
            words.extend(bound.flat_map(|name| [format!("${name}"), format!("${name}+1")]));
        }
        self.draw.one(&words).clone()
    }

    /// Generates disjoint groups for a partition.
    fn groups(&mut self, place: WalkPosition<'_>) -> Value {
        match self.draw.between(0, 3) {
            0 => json!([["n1"], ["n2", "n3"]]),
            1 => json!(["minority", "rest"]),
            2 if self.clients > 0 => json!([["n2", "c1"], ["rest"]]),
            _ => {
                let one = self.selector(place);
                if one == "all" { json!([["n1"], "rest"]) } else { json!([[one], ["rest"]]) }
            }
        }
    }

    /// Generates a fault of a random kind.
    pub fn fault(&mut self, place: WalkPosition<'s>) -> Value {
        let kinds: Vec<&'s Value> = alternatives(&self.schema["$defs"]["Fault"])
            .into_iter()
            .filter(|kind| match (place.part, required(kind)[0]) {
                (Part::Faults, _) => true,
                (_, "random") | (Part::Sequence, "sequence") => false,
                (_, _) => true,
            })
            .filter(|kind| match required(kind)[0] {
                "join" => self.spare > 0,
                "duplicate" => !self.is_stream,
                _ => true,
            })
            .collect();
        let kind = self.pick(kinds, "Fault");
        let place = WalkPosition { owner: "Fault", ..place };
        self.fault_of(kind, place)
    }

    /// Generates a fault from its schema alternative `kind`.
    pub fn fault_of(&mut self, kind: &'s Value, place: WalkPosition<'s>) -> Value {
        let key = required(kind)[0];
        json!({ key: self.value(&kind["properties"][key], WalkPosition { key, ..place }) })
    }

    fn step(&mut self, place: WalkPosition<'s>) -> Value {
        let place = WalkPosition { part: Part::Script, ..place };
        let steps: Vec<&'s Value> = alternatives(&self.schema["$defs"]["Step"])
            .into_iter()
            // Skip service-defined steps, because the schema does not list their keys.
            .filter(|step| step.get("propertyNames").is_none())
            .filter(|step| {
                let key = required(step).first().copied().unwrap_or_default();
                match key {
                    _ if TARGETED_STEPS.contains(&key) => false,
                    "beside" if self.is_beside => false,
                    "answered" => !self.submissions.is_empty(),
                    "finish" => self.has_beside_step && !self.is_beside,
                    _ => !OUTER_STEPS.contains(&key) || place.depth < 2,
                }
            })
            .collect();
        let step = self.pick(steps, "Step");
        match required(step).first() {
            Some(key) => {
                let inner = &step["properties"][*key];
                let inner = self.inner_of_step(inner, WalkPosition { key, owner: "Step", ..place });
                json!({ *key: inner })
            }
            None => self.fault(place),
        }
    }

    /// Generates the body of a step, and tracks the enclosing `beside` and `repeat` steps.
    fn inner_of_step(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        let around = (self.is_beside, self.is_repeated);
        let bound = (self.bound.clone(), self.submissions.clone());
        self.is_beside |= place.key == "beside";
        self.is_repeated = place.key == "repeat" || self.is_repeated && place.key != "beside";
        let mut written = self.value(schema, place);
        (self.is_beside, self.is_repeated) = around;
        if place.key == "beside" {
            self.has_beside_step = true;
            (self.bound, self.submissions) = bound;
        }
        // Throttle unbounded loops.
        if place.key == "repeat" && written.get("times").is_none() {
            let steps = written["steps"].as_array_mut().expect("steps");
            steps.push(json!({ "wait": "150ms" }));
        }
        written
    }

    fn workload(&mut self) -> Value {
        let names = self.names;
        let known: Vec<&String> = names.workloads.keys().collect();
        let name = *self.draw.one(&known);
        let options = &names.workloads[name];
        let mut written = Map::new();
        for (key, values) in options {
            if self.draw.once_in(2) {
                written.insert(key.clone(), self.draw.one(values).clone());
            }
        }
        // Without a rate, a client sends its operations back to back.
        if let Some(rates) = options.get("rate") {
            written.insert("rate".to_owned(), self.draw.one(rates).clone());
        }
        // Each read copies the log. At a high rate, 1 KiB would reach the limit on memory.
        if let Some(payload) = written.get_mut("payload") {
            *payload = json!("128B");
        }
        self.clients += written.get("clients").and_then(Value::as_u64).unwrap_or(0);
        json!({ name: written })
    }

    fn check(&mut self, place: WalkPosition<'s>) -> Value {
        let kinds = alternatives(&self.schema["$defs"]["Check"]);
        let names = self.names;
        let kind = self.pick(kinds, "Check");
        match required(kind).first() {
            Some(key) => {
                let place = WalkPosition { owner: "Check", key, ..place };
                json!({ *key: self.value(&kind["properties"][*key], place) })
            }
            None if kind["type"] == "string" => json!(self.draw.one(&names.checkers)),
            None => {
                let band = &self.schema["$defs"]["Band"];
                let band = self.pick(alternatives(band), "Band");
                let band = self.value(band, WalkPosition { owner: "Band", ..place });
                json!({ self.draw.one(&names.bounds): band })
            }
        }
    }

    /// Picks some of the protocol params that library scenarios use.
    fn params(&mut self) -> Value {
        let names = self.names;
        let mut written = Map::new();
        for (key, values) in &names.params {
            if self.draw.once_in(3) {
                written.insert(key.clone(), self.draw.one(values).clone());
            }
        }
        Value::Object(written)
    }

    fn end(&mut self) -> Value {
        if self.heals {
            let mut end = json!({ "heal_at": format!("{}ms", self.faults_end_ms), "settle": "3s" });
            if self.draw.once_in(6) {
                end["core_only"] = json!(true);
            }
            end
        } else {
            let at_most = format!("{}ms", self.faults_end_ms);
            json!({ "when": self.draw.one(&self.names.milestones), "at_most": at_most })
        }
    }
}
