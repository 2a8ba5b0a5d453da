//! [`Fault`]: every fault of a scenario, with typed arguments.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use seedbed_format::{
    BRIDGE_HOSTS_MIN, Bandwidth, CrashLoss, CrashMoment, FaultKind, Nanos, RING_HOSTS_MIN,
    RunnerCommand, SignedNanos, Size, Step,
};
use seedbed_interface::decode;
use seedbed_sim::NodeId;
use serde_json::{Value, json};

use super::calls;
use super::sim::{Hosts, Sim, Transition, all_hosts, is_up, name_of, resolve_all};
use super::state::{BODY_HOST, BODY_HOST_NAME};

/// A fault for [`Sim::inject`]. `docs/reference/faults.md` describes the effect of each kind.
///
/// ```
/// # use {seedbed_tokio::{CrashMoment, Fault, Sim}, std::time::Duration};
/// # fn body(sim: Sim) {
/// sim.inject(Fault::loss(0.2).from("alice").lasting(Duration::from_secs(3)));
/// sim.inject(Fault::crash("server").at(CrashMoment::Write));
/// # }
/// ```
///
/// A fault lasts until [`Sim::heal`] or [`InjectedFault::end`]. A fault that takes effect with
/// none of the seeds fails the test, unless it is [optional](Fault::optional).
#[derive(Clone, Debug)]
#[must_use = "pass the fault to `sim.inject`"]
pub struct Fault {
    kind: FaultKind,
    /// The fields, as a scenario file has them.
    fields: Value,
    /// The hosts that a random partition divides.
    among: Option<Vec<NodeId>>,
}

/// A fault that is in force. Dropping this value does not end it.
#[derive(Clone, Copy, Debug)]
pub struct InjectedFault {
    number: usize,
    kind: FaultKind,
}

impl InjectedFault {
    /// Ends the fault, and any further faults that it would cause. A crashed host restarts.
    /// Await the result to wait for its start-up.
    pub fn end(self) -> Transition {
        use FaultKind::{Crash, Random, RollingRestart};
        let mut hosts = all_hosts();
        hosts.retain(|host| matches!(self.kind, Crash | Random | RollingRestart) && !is_up(*host));
        calls::execute(RunnerCommand::End(self.number));
        if !hosts.is_empty() {
            // The caller's next fault must find the hosts up. Only the kernel knows which of them
            // boot, so this waits for all events of the instant.
            std::thread::sleep(Duration::from_nanos(1));
        }
        hosts.retain(|host| is_up(*host));
        Transition::to_ready(&hosts)
    }
}

impl Sim {
    /// Injects a [`Fault`], or starts [`RandomFaults`](crate::RandomFaults).
    #[track_caller]
    pub fn inject(self, fault: impl Into<Fault>) -> InjectedFault {
        let Fault { kind, mut fields, among } = fault.into();
        assert!(
            fields.get("address").is_none() || fields.get("in").is_none(),
            "`with_new_address` cannot be combined with `at`: use `sim.restart_with_new_address`"
        );
        if kind == FaultKind::Random
            && let Some(kept) = calls::with_state(|state| state.kept_faults.clone())
        {
            fields["only"] = json!(kept);
        }
        let fault = match decode(&json!({ kind.key(): fields })) {
            Ok(fault) => fault,
            Err(error) => panic!("invalid fault `{kind}`: {}", error.kind),
        };
        let number = calls::perform(Step::Fault(Box::new(fault)), among);
        InjectedFault { number: number.expect("the runner numbers each fault"), kind }
    }
}

/// Partitions.
impl Fault {
    /// Drops all packets between two sets of hosts.
    #[track_caller]
    pub fn partition(one: impl Hosts, other: impl Hosts) -> Fault {
        Fault::partition_groups([one.names(), other.names()])
    }

    /// Drops all packets between different groups. Hosts in no group are not affected.
    #[track_caller]
    pub fn partition_groups(groups: impl IntoIterator<Item: Hosts>) -> Fault {
        let groups: Vec<_> = groups.into_iter().collect();
        let groups = disjoint(&groups.iter().map(Hosts::names).collect::<Vec<_>>());
        Fault::new(FaultKind::Partition, json!({ "groups": groups }))
    }

    /// Drops the packets in one direction.
    #[track_caller]
    pub fn partition_oneway(from: impl Hosts, to: impl Hosts) -> Fault {
        let ends = disjoint(&[from.names(), to.names()]);
        Fault::new(FaultKind::Partition, json!({ "one_way": { "from": ends[0], "to": ends[1] } }))
    }

    /// Cuts each of these hosts off from all others, including hosts that start later.
    #[track_caller]
    pub fn isolate(hosts: impl Hosts) -> Fault {
        Fault::new(FaultKind::Partition, json!({ "isolate": selectors(&hosts) }))
    }

    /// Splits these hosts into two random halves.
    #[track_caller]
    pub fn partition_halves(hosts: impl Hosts) -> Fault {
        Fault::dividing(&hosts, 2, json!({ "halves": true }))
    }

    /// Cuts a random minority of these hosts off from the rest of them.
    #[track_caller]
    pub fn partition_minority(hosts: impl Hosts) -> Fault {
        Fault::dividing(&hosts, 3, json!({ "minority": true }))
    }

    /// Lets each of these hosts reach a different majority of them.
    #[track_caller]
    pub fn partition_ring(hosts: impl Hosts) -> Fault {
        Fault::dividing(&hosts, RING_HOSTS_MIN, json!({ "majorities_ring": true }))
    }

    /// Splits `hosts` into two random halves, which both still reach `bridge`.
    #[track_caller]
    pub fn partition_bridge(bridge: impl Hosts, hosts: impl Hosts) -> Fault {
        let fields = json!({ "bridge": selectors(&bridge) });
        Fault::dividing(&[bridge.names(), hosts.names()], BRIDGE_HOSTS_MIN, fields)
    }

    /// Turns a partition on and off repeatedly.
    #[track_caller]
    pub fn flapping(self, on: Duration, off: Duration) -> Fault {
        let (on, off) = (positive(on), positive(off));
        self.with("flap", json!({ "on": [on, on], "off": [off, off] }))
    }
}

/// Faults of links. Without [`Fault::from`] and [`Fault::to`], they affect all links. TCP hides
/// loss, duplicates and reordering from the program, which sees only delays.
impl Fault {
    /// Loses each packet with this probability.
    #[track_caller]
    pub fn loss(probability: f64) -> Fault {
        Fault::by_chance(FaultKind::Loss, probability)
    }

    /// Delivers each datagram twice with this probability.
    #[track_caller]
    pub fn duplicate(probability: f64) -> Fault {
        Fault::by_chance(FaultKind::Duplicate, probability)
    }

    /// Delays each packet with this probability, so that later ones overtake it.
    #[track_caller]
    pub fn reorder(probability: f64, by: Duration) -> Fault {
        Fault::by_chance(FaultKind::Reorder, probability).with("by", positive(by))
    }

    /// Flips bits of each packet with this probability.
    #[track_caller]
    pub fn corrupt(probability: f64) -> Fault {
        Fault::by_chance(FaultKind::Corrupt, probability)
    }

    /// Sends each packet to a wrong host with this probability.
    #[track_caller]
    pub fn misdirect(probability: f64) -> Fault {
        Fault::by_chance(FaultKind::Misdirect, probability)
    }

    /// Adds this time to the latency.
    #[track_caller]
    pub fn delay(by: Duration) -> Fault {
        Fault::new(FaultKind::Delay, json!({ "by": positive(by) }))
    }

    /// Adds a random time to the latency of each packet.
    #[track_caller]
    pub fn delay_between(range: RangeInclusive<Duration>) -> Fault {
        Fault::new(FaultKind::Delay, json!({ "by": { "uniform": time_range(range) } }))
    }

    /// Limits the rate of each link.
    #[track_caller]
    pub fn bandwidth(bits_per_second: u64) -> Fault {
        let rate = Bandwidth(at_least_one(bits_per_second));
        Fault::new(FaultKind::Bandwidth, json!({ "rate": rate }))
    }

    /// Holds packets back, and delivers them when the fault ends.
    pub fn clog() -> Fault {
        Fault::new(FaultKind::Clog, json!({}))
    }

    /// Clogs these hosts one by one, and unclogs them in another order.
    #[track_caller]
    pub fn swizzle_clog(hosts: impl Hosts, duration: Duration) -> Fault {
        Fault::on(FaultKind::SwizzleClog, &hosts).lasting(duration)
    }

    /// Loses one packet with data: the `nth` from now, counted from 1.
    #[track_caller]
    pub fn lose_message(from: impl Hosts, to: impl Hosts, nth: u64) -> Fault {
        Fault::of_message(nth, json!("lose")).from(from).to(to)
    }

    /// Delivers one datagram twice: the `nth` from now, counted from 1.
    #[track_caller]
    pub fn duplicate_message(from: impl Hosts, to: impl Hosts, nth: u64) -> Fault {
        Fault::of_message(nth, json!("duplicate")).from(from).to(to)
    }

    /// Delays one packet with data: the `nth` from now, counted from 1.
    #[track_caller]
    pub fn delay_message(from: impl Hosts, to: impl Hosts, nth: u64, by: Duration) -> Fault {
        Fault::of_message(nth, json!({ "delay": positive(by) })).from(from).to(to)
    }

    /// Restricts a fault of links to these senders.
    #[track_caller]
    pub fn from(self, hosts: impl Hosts) -> Fault {
        self.with("from", selectors(&hosts))
    }

    /// Restricts a fault of links to these receivers.
    #[track_caller]
    pub fn to(self, hosts: impl Hosts) -> Fault {
        self.with("to", selectors(&hosts))
    }

    /// Makes a [loss](Fault::loss) come in bursts. A higher value gives longer bursts.
    #[track_caller]
    pub fn correlation(self, correlation: f64) -> Fault {
        let is_valid = (0.0..1.0).contains(&correlation);
        assert!(is_valid, "the correlation is {correlation}, but must be at least 0 and below 1");
        self.with("correlation", json!(correlation))
    }

    /// Sets the queue of each link under [`Fault::bandwidth`]. The default is 64 KiB.
    pub fn queue(self, bytes: u64) -> Fault {
        self.with("queue", json!(Size(bytes)))
    }
}

/// Faults of hosts and their clocks.
impl Fault {
    /// Cuts the power. Memory and some unsynced writes are lost, and peers see only silence.
    #[track_caller]
    pub fn crash(hosts: impl Hosts) -> Fault {
        Fault::on(FaultKind::Crash, &hosts)
    }

    /// Chooses the data that a crash loses.
    pub fn losing(self, loss: CrashLoss) -> Fault {
        self.with("lose", json!(loss))
    }

    /// Makes a crash lose exactly these unsynced operations. The latest has the number 0.
    #[track_caller]
    pub fn losing_only(self, operations: &[u32]) -> Fault {
        let ends = operations.iter().min().zip(operations.iter().max());
        let is_valid = ends.is_none_or(|(lowest, highest)| highest - lowest < u16::BITS);
        assert!(is_valid, "the numbers {operations:?} may differ by at most 15");
        self.losing(CrashLoss::Reorder).with("only", json!(operations))
    }

    /// Makes a crash wait up to 5 s for this point in the host's work.
    pub fn at(self, moment: CrashMoment) -> Fault {
        self.with("in", json!(moment))
    }

    /// Suspends the process, as SIGSTOP does.
    #[track_caller]
    pub fn pause(hosts: impl Hosts) -> Fault {
        Fault::on(FaultKind::Pause, &hosts)
    }

    /// Makes the hosts take this long for each packet, timer or other event. Computing takes no
    /// simulated time, so a scenario's `factor` would only scale this value.
    #[track_caller]
    pub fn slow(hosts: impl Hosts, per_step: Duration) -> Fault {
        Fault::on(FaultKind::Slow, &hosts).with("step", positive(per_step))
    }

    /// Stops one host after the other with SIGTERM, in the order in which the test has added them.
    /// Each boots again after `down`, and the next stops `gap` later.
    #[track_caller]
    pub fn rolling_restart(hosts: impl Hosts, down: Duration, gap: Duration) -> Fault {
        let fault = Fault::on(FaultKind::RollingRestart, &hosts);
        fault.with("down", positive(down)).with("gap", json!(nanos(gap)))
    }

    /// Steps the wall clock forwards, permanently.
    #[track_caller]
    pub fn clock_forward(hosts: impl Hosts, by: Duration) -> Fault {
        Fault::on(FaultKind::ClockStep, &hosts).with("by", positive(by))
    }

    /// Steps the wall clock backwards, permanently.
    #[track_caller]
    pub fn clock_back(hosts: impl Hosts, by: Duration) -> Fault {
        Fault::clock_forward(hosts, by).with("by", json!(SignedNanos(-(nanos(by).0 as i64))))
    }

    /// Makes clocks and timers faster by these parts per million, or slower if negative.
    #[track_caller]
    pub fn clock_drift(hosts: impl Hosts, ppm: i64) -> Fault {
        assert!(ppm != 0, "the drift must not be 0");
        Fault::on(FaultKind::ClockDrift, &hosts).with("drift", json!(format!("{ppm}ppm")))
    }

    /// Makes the wall clock jump forwards and back again, once in each `period`.
    #[track_caller]
    pub fn clock_strobe(hosts: impl Hosts, by: Duration, period: Duration) -> Fault {
        let fault = Fault::on(FaultKind::ClockStrobe, &hosts);
        fault.with("by", positive(by)).with("period", positive(period))
    }

    /// Stops both clocks, so that no timer fires.
    #[track_caller]
    pub fn clock_freeze(hosts: impl Hosts) -> Fault {
        Fault::on(FaultKind::ClockFreeze, &hosts)
    }

    /// Stops only the wall clock.
    #[track_caller]
    pub fn wall_clock_freeze(hosts: impl Hosts) -> Fault {
        Fault::clock_freeze(hosts).with("clock", json!("wall"))
    }
}

/// Faults of disks. A probability applies to each operation.
impl Fault {
    /// Loses writes that a sync has acknowledged. The loss shows after a crash.
    #[track_caller]
    pub fn lost_writes(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::LostWrites, &hosts, probability)
    }

    /// Stores only some sectors of a write, although the sync succeeds.
    #[track_caller]
    pub fn torn_writes(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::TornWrites, &hosts, probability)
    }

    /// Stores a write at a wrong place, although the sync succeeds.
    #[track_caller]
    pub fn misdirected_writes(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::MisdirectedWrites, &hosts, probability)
    }

    /// Fails reads with `EIO`.
    #[track_caller]
    pub fn read_errors(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::ReadErrors, &hosts, probability)
    }

    /// Fails writes and changes of names with `EIO`.
    #[track_caller]
    pub fn write_errors(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::WriteErrors, &hosts, probability)
    }

    /// Fails syncs with `EIO`. The data is marked clean, but is not stored.
    #[track_caller]
    pub fn failed_sync(hosts: impl Hosts, probability: f64) -> Fault {
        Fault::of_disks(FaultKind::FailedSync, &hosts, probability)
    }

    /// Flips this number of stored bits. [`Sim::heal`] does not repair them.
    #[track_caller]
    pub fn bit_rot(hosts: impl Hosts, bits: u16) -> Fault {
        Fault::on(FaultKind::BitRot, &hosts).with("places", json!(at_least_one(bits.into())))
    }

    /// Restricts [bit rot](Fault::bit_rot) to these offsets in a file.
    #[track_caller]
    pub fn bytes(self, offsets: Range<u64>) -> Fault {
        assert!(!offsets.is_empty(), "the range {offsets:?} is empty");
        self.with("bytes", json!([offsets.start, offsets.end]))
    }

    /// Leaves only this much free space.
    #[track_caller]
    pub fn disk_full(hosts: impl Hosts, free_bytes: u64) -> Fault {
        Fault::on(FaultKind::DiskFull, &hosts).with("free", json!(Size(free_bytes)))
    }

    /// Adds this time to each sync, and to each read from the device.
    #[track_caller]
    pub fn disk_slow(hosts: impl Hosts, by: Duration) -> Fault {
        Fault::on(FaultKind::DiskSlow, &hosts).with("by", positive(by))
    }

    /// Multiplies the latency of the disk.
    #[track_caller]
    pub fn disk_slow_by_factor(hosts: impl Hosts, factor: f64) -> Fault {
        let is_valid = (1.01..=1e6).contains(&factor);
        assert!(is_valid, "the factor is {factor}, but must be from 1.01 to 1000000");
        Fault::on(FaultKind::DiskSlow, &hosts).with("factor", json!(factor))
    }

    /// The disk stops responding.
    #[track_caller]
    pub fn disk_stuck(hosts: impl Hosts) -> Fault {
        Fault::on(FaultKind::DiskStuck, &hosts)
    }

    /// Restricts a fault of a disk to the files whose absolute path has this prefix.
    pub fn files(self, prefix: &str) -> Fault {
        self.with("files", json!(prefix.trim_start_matches('/')))
    }

    /// Restricts a fault of a disk to this number of operations.
    #[track_caller]
    pub fn times(self, count: u32) -> Fault {
        self.with("times", json!(at_least_one(count.into())))
    }

    /// Keeps a sector with a [read error](Fault::read_errors) unreadable until it is rewritten.
    pub fn sticky(self) -> Fault {
        self.with("sticky", json!(true))
    }
}

/// Settings of all faults.
impl Fault {
    /// Ends the fault after this time. A crashed host then restarts.
    #[track_caller]
    pub fn lasting(self, duration: Duration) -> Fault {
        self.with("for", positive(duration))
    }

    /// Lets the test pass even if the fault never takes effect.
    pub fn optional(self) -> Fault {
        self.with("optional", json!("the test does not depend on it"))
    }

    pub(super) fn new(kind: FaultKind, fields: Value) -> Fault {
        Fault { kind, fields, among: None }
    }

    pub(super) fn with(mut self, field: &str, value: Value) -> Fault {
        self.fields[field] = value;
        self
    }

    #[track_caller]
    pub(super) fn on(kind: FaultKind, hosts: &dyn Hosts) -> Fault {
        Fault::new(kind, json!({ "select": victims(hosts) }))
    }

    #[track_caller]
    fn by_chance(kind: FaultKind, probability: f64) -> Fault {
        let is_valid = 0.0 < probability && probability <= 1.0;
        assert!(is_valid, "the probability is {probability}, but must be above 0 and at most 1");
        Fault::new(kind, json!({ "chance": probability }))
    }

    #[track_caller]
    fn of_disks(kind: FaultKind, hosts: &dyn Hosts, probability: f64) -> Fault {
        Fault::by_chance(kind, probability).with("select", victims(hosts))
    }

    #[track_caller]
    fn of_message(nth: u64, action: Value) -> Fault {
        let fields = json!({ "kind": "data", "nth": at_least_one(nth), "do": action });
        Fault::new(FaultKind::Message, fields)
    }

    #[track_caller]
    fn dividing(hosts: &dyn Hosts, hosts_min: u64, fields: Value) -> Fault {
        let hosts = resolve_all(hosts);
        let count = hosts.len() as u64;
        assert!(count >= hosts_min, "this partition needs at least {hosts_min} hosts, not {count}");
        Fault { kind: FaultKind::Partition, fields, among: Some(hosts) }
    }
}

#[track_caller]
pub(super) fn selectors(hosts: &dyn Hosts) -> Value {
    resolve_all(hosts).iter().map(NodeId::to_string).collect()
}

/// The selectors of a fault that the body of the test could not survive.
#[track_caller]
pub(super) fn victims(hosts: &dyn Hosts) -> Value {
    assert!(
        !resolve_all(hosts).contains(&BODY_HOST),
        "the host `{BODY_HOST_NAME}` allows only faults of links: move the code into a client"
    );
    selectors(hosts)
}

/// The selectors of each side of a partition.
#[track_caller]
fn disjoint(groups: &[Vec<&str>]) -> Vec<Value> {
    assert!(groups.len() >= 2, "a partition needs at least two groups");
    let (mut seen, mut sides) = (Vec::new(), Vec::new());
    for group in groups {
        for host in resolve_all(group) {
            assert!(!seen.contains(&host), "`{}` is on two sides of the partition", name_of(host));
            seen.push(host);
        }
        sides.push(selectors(group));
    }
    sides
}

#[track_caller]
fn at_least_one(number: u64) -> u64 {
    assert!(number > 0, "the number must be at least 1");
    number
}

#[track_caller]
fn nanos(duration: Duration) -> Nanos {
    const TEN_YEARS: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
    assert!(duration <= TEN_YEARS, "the duration is {duration:?}, but must be at most ten years");
    Nanos(duration.as_nanos() as u64)
}

#[track_caller]
pub(super) fn positive(duration: Duration) -> Value {
    assert!(!duration.is_zero(), "the duration must be greater than 0");
    json!(nanos(duration))
}

#[track_caller]
pub(super) fn time_range(range: RangeInclusive<Duration>) -> Value {
    assert!(!range.is_empty(), "the range {range:?} is empty: write the shorter time first");
    json!([nanos(*range.start()), positive(*range.end())])
}
