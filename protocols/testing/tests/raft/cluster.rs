//! A simulation that a script drives: see `scripts` for its commands.

use std::time::Duration;

use seedbed_common::Protocol;
use seedbed_raft::{Entry, Members, Payload, Raft, RaftParams, Role};
use seedbed_services::log::{Command, LogOp};
use seedbed_sim::control::{
    Condition, Config, DiskFault, FailureMode, HoldId, KernelFault, MessageAction, MessageRule,
    Simulation, Stop,
};
use seedbed_sim::{CrashModel, Distribution, NodeId};

use serde_json::Value;

use super::transcript::{EventRecorder, Recorder, Requests, Transcript};

/// The timeout of `until` and `elect`.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Cluster {
    sim: Simulation<Raft>,
    transcript: Transcript,
    requests: Requests,
    hosts: Vec<NodeId>,
    /// The active faults that the command `heal` ends.
    faults: Vec<HoldId>,
}

type Links = Vec<(NodeId, NodeId)>;

fn host(name: &str) -> NodeId {
    let number = name.strip_prefix('n').and_then(|number| number.parse::<u32>().ok());
    NodeId::host(number.unwrap_or_else(|| panic!("invalid host `{name}`: use n1, n2, ...")) - 1)
}

fn number(text: &str) -> u32 {
    text.parse().unwrap_or_else(|_| panic!("invalid number `{text}`"))
}

fn time(text: &str) -> Duration {
    let millis = text
        .strip_suffix("ms")
        .unwrap_or_else(|| panic!("invalid time `{text}`: use the form 100ms"));
    Duration::from_millis(u64::from(number(millis)))
}

/// Parses a number such as `7`, or a repeated letter such as `a*900`.
fn value(text: &str) -> Command {
    match text.split_once('*') {
        Some((letter, times)) => Command::Text(letter.repeat(number(times) as usize).into()),
        None => Command::Number(u64::from(number(text))),
    }
}

impl Cluster {
    /// Parses the arguments of `hosts 3 spare 1 seed 2 {"pre_vote": false}`. Latencies are constant
    /// to keep transcripts easy to follow.
    pub(super) fn new(arguments: &str) -> Cluster {
        let (arguments, options) =
            arguments.split_at(arguments.find('{').unwrap_or(arguments.len()));
        let options = if options.is_empty() { "{}" } else { options };
        let mut options: Value = serde_json::from_str(options).expect("options in JSON");
        // Fewer heartbeats keep transcripts short.
        options.as_object_mut().expect("an object").entry("heartbeat").or_insert("100ms".into());
        let params: RaftParams = serde_json::from_value(options).expect("options of Raft");
        let words: Vec<&str> = arguments.split_whitespace().collect();
        let option = |name: &str| {
            let place = words.iter().position(|word| *word == name);
            place.map(|place| number(words[place + 1]))
        };
        let members = number(words[0]);
        let spare = option("spare").unwrap_or(0);
        let seed = u64::from(option("seed").unwrap_or(1));
        let mut config = Config::new(seed, members + spare);
        config.network.everywhere.latency = Distribution::Constant(10_000_000);
        config.boot_spread = Duration::ZERO;
        for (host, config) in (0..).zip(&mut config.hosts) {
            config.disk.sync = Distribution::Constant(1_000_000);
            config.spare = host >= members;
        }
        let transcript = Transcript::default();
        let requests = Requests::default();
        let mut invariants = Raft::properties(&params).invariants;
        invariants.push(Box::new(Recorder {
            transcript: transcript.clone(),
            requests: requests.clone(),
        }));
        let mut sim = Simulation::new(config, params.clone());
        sim.set_invariants(invariants);
        sim.set_milestones(Raft::properties(&RaftParams::default()).milestones);
        sim.set_tracer(Box::new(EventRecorder(transcript.clone())));
        let hosts = (0..members + spare).map(NodeId::host).collect();
        Cluster { sim, transcript, requests, hosts, faults: Vec::new() }
    }

    /// The transcript lines since the last call.
    pub(super) fn take_transcript(&self) -> Vec<String> {
        self.transcript.take()
    }

    pub(super) fn command(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["status"] => self.status(),
            ["run", span] => self.run(time(span)),
            ["until", name, "leads"] => self.until_leads(host(name)),
            ["until", name, "applies", index] => {
                let index = u64::from(number(index));
                self.until(line, |node| node.commit() >= index, host(name));
            }
            ["until", milestone] => self.until_milestone(milestone),
            ["elect", name] => self.elect(host(name)),
            ["append", at, ref values @ ..] => {
                for text in values {
                    self.submit(at, format!("append {text}"), LogOp::Append(value(text)));
                }
            }
            ["read", at] => self.submit(at, "read".to_owned(), LogOp::Read),
            ["members", at, ref names @ ..] => {
                let mut parts = names.split(|word| *word == "learners");
                let mut next = || parts.next().unwrap_or_default().iter().map(|name| host(name));
                let voters = next().collect();
                let learners = next().collect();
                self.submit(
                    at,
                    format!("members {}", words[2..].join(" ")),
                    LogOp::Members { voters, learners },
                );
            }
            ["lead", at, to] => self.submit(at, format!("lead {to}"), LogOp::Lead(host(to))),
            _ => self.fault(line, &words),
        }
    }

    fn fault(&mut self, line: &str, words: &[&str]) {
        match *words {
            ["cut", from, "->", to] => {
                self.hold(KernelFault::Cut(vec![(host(from), host(to))].into()))
            }
            ["cut", ref names @ ..] => {
                let group: Vec<NodeId> = names.iter().map(|name| host(name)).collect();
                let links = self.links(|from, to| group.contains(&from) != group.contains(&to));
                self.hold(KernelFault::Cut(links.into()));
            }
            ["lose", kind, from, "->", to] => {
                self.affect_next_message(kind, from, to, MessageAction::Lose)
            }
            ["double", kind, from, "->", to] => {
                self.affect_next_message(kind, from, to, MessageAction::Duplicate);
            }
            ["delay", kind, from, "->", to, span] => {
                let nanos = time(span).as_nanos() as u64;
                self.affect_next_message(kind, from, to, MessageAction::Delay(nanos));
            }
            ["slow", name, span] => {
                let mode = FailureMode::Slow { percent: 100, by: time(span) };
                self.hold(KernelFault::Disk(host(name), DiskFault::new(mode, 0)));
            }
            ["heal"] => {
                assert!(!self.faults.is_empty(), "`heal` needs an active fault");
                for hold in self.faults.drain(..) {
                    self.sim.release(hold);
                }
            }
            ["crash", name] => {
                self.inject(KernelFault::Crash(host(name), Some(CrashModel::Strict)))
            }
            ["crash", name, "torn"] => {
                self.inject(KernelFault::Crash(host(name), Some(CrashModel::Torn)));
            }
            ["restart" | "resume", name] => {
                assert!(self.sim.restart(host(name)), "{name} is neither down nor paused");
            }
            ["pause", name] => self.inject(KernelFault::Pause(host(name))),
            ["join", name] => self.inject(KernelFault::Join(host(name))),
            _ => panic!("no such command: {line}"),
        }
    }
}

/// Time.
impl Cluster {
    fn run(&mut self, span: Duration) {
        let until = self.sim.now().saturating_add(span);
        assert_eq!(self.sim.run(until), Stop::Until, "{:?}", self.sim.violations());
    }

    fn until(&mut self, what: &str, holds: impl Fn(&Raft) -> bool, host: NodeId) {
        let end = self.sim.now().saturating_add(TIMEOUT);
        while !self.sim.view().node(host).is_some_and(&holds) {
            assert!(self.sim.now() < end, "timed out: {what}");
            self.run(Duration::from_millis(1));
        }
    }

    fn until_leads(&mut self, host: NodeId) {
        self.until(&format!("{host} leads"), Raft::is_leader, host);
    }

    fn until_milestone(&mut self, milestone: &str) {
        let index = self.sim.milestones().index_of(milestone).expect("a milestone");
        let watch = self.sim.watch(Condition::Milestone(index));
        let end = self.sim.now().saturating_add(TIMEOUT);
        let stop = self.sim.run(end);
        assert_eq!(stop, Stop::Condition(watch), "{milestone}: {:?}", self.sim.violations());
    }

    fn elect(&mut self, chosen: NodeId) {
        let links = self.links(|from, _| from != chosen);
        let kinds = vec![self.kind("pre-vote"), self.kind("request-vote")];
        let hold =
            self.sim.inject(KernelFault::CutKinds(links.into(), kinds)).expect("there are others");
        self.until_leads(chosen);
        self.sim.release(hold);
    }
}

/// Requests and faults.
impl Cluster {
    fn submit(&mut self, at: &str, words: String, op: LogOp) {
        self.requests.borrow_mut().push(words);
        let number = self.sim.submit(host(at), op).unwrap_or_else(|| panic!("{at} is down"));
        assert_eq!(
            number as usize + 1,
            self.requests.borrow().len(),
            "all requests must use `submit`"
        );
    }

    fn links(&self, chosen: impl Fn(NodeId, NodeId) -> bool) -> Links {
        let from = |from: NodeId| self.hosts.iter().map(move |to| (from, *to));
        let all = self.hosts.iter().flat_map(|host| from(*host));
        all.filter(|(from, to)| from != to && chosen(*from, *to)).collect()
    }

    /// The index of a message kind. `append` is short for `append-entries`.
    fn kind(&self, name: &str) -> u16 {
        let kinds = self.sim.kinds();
        let exact = kinds.iter().position(|kind| kind == name);
        let place = exact.or_else(|| kinds.iter().position(|kind| kind.starts_with(name)));
        place.unwrap_or_else(|| panic!("unknown message kind `{name}`")) as u16
    }

    fn affect_next_message(&mut self, kind: &str, from: &str, to: &str, action: MessageAction) {
        let from = vec![host(from)];
        let to = vec![host(to)];
        let rule = MessageRule { from, to, kind: Some(self.kind(kind)), nth: 1, action };
        self.inject(KernelFault::Message(rule));
    }

    /// Injects a fault that `heal` does not end.
    fn inject(&mut self, fault: KernelFault) {
        self.sim.inject(fault).expect("a fault that has an effect");
    }

    /// Injects a fault that lasts until `heal`.
    fn hold(&mut self, fault: KernelFault) {
        self.faults.push(self.sim.inject(fault).expect("a fault that has an effect"));
    }
}

/// Status output.
impl Cluster {
    fn status(&mut self) {
        let view = self.sim.view();
        for host in self.hosts.iter().filter(|host| self.sim.takes_part(**host)) {
            let line = match view.node(*host) {
                None => format!("{host} is down"),
                Some(node) => describe(*host, node, self.sim.members()),
            };
            self.transcript.borrow_mut().push(line);
        }
    }
}

/// Formats a node as `n1@2 leader commit=3 [..1 7@1 no-op@2]`, where `..1` is the compacted prefix.
/// Members are shown only if they differ from the initial ones.
fn describe(host: NodeId, node: &Raft, first: &[NodeId]) -> String {
    let role = match node.role() {
        Role::Follower(_) => "follower",
        Role::Candidate(_) => "candidate",
        Role::Leader(_) => "leader",
    };
    let log = node.log();
    let snapshot = node.snapshot().index;
    let entries: Vec<String> = log.entries().iter().map(describe_entry).collect();
    let mut text = entries.join(" ");
    if log.base() > 0 {
        text = format!("..{} {text}", log.base());
    }
    let mut line = format!("{host}@{} {role} commit={} [{text}]", node.term(), node.commit());
    if snapshot > 0 {
        line.push_str(&format!(" snapshot={snapshot}"));
    }
    let members = node.members();
    if *members != Members::new(first.to_vec(), Vec::new()) {
        line.push_str(&format!(" members={members}"));
    }
    line
}

/// Formats an entry as `7@1`: its content and its term.
fn describe_entry(entry: &Entry) -> String {
    match &entry.payload {
        Payload::Members(_) => format!("members@{}", entry.term),
        payload => format!("{payload}@{}", entry.term),
    }
}
