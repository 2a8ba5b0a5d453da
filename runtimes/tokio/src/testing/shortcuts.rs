//! The usual faults and their repairs, as methods of [`Sim`]. Most have turmoil's names.

use std::time::Duration;

use seedbed_format::{
    CrashLoss, Heal, Leave, RandomKind, Reconnect, Restart, RestartAddress, Step, Unclog,
};

use super::arguments::{selectors, victims};
use super::calls::{self, with_state};
use super::fault::Fault;
use super::sim::{HostChange, Hosts, Sim, all_hosts, is_up, name_of, resolve_all};

/// A property of links whose new value replaces the old one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkSetting {
    FailRate,
    Latency,
}

/// The network.
impl Sim {
    /// Drops all packets between two sets of hosts. TCP sends them again after the repair.
    #[track_caller]
    pub fn partition(self, one: impl Hosts, other: impl Hosts) {
        self.inject(Fault::partition(one, other));
    }

    /// Drops the packets in one direction.
    #[track_caller]
    pub fn partition_oneway(self, from: impl Hosts, to: impl Hosts) {
        self.inject(Fault::partition_oneway(from, to));
    }

    /// Cuts each of these hosts off from all others, including hosts that start later.
    #[track_caller]
    pub fn isolate(self, hosts: impl Hosts) {
        self.inject(Fault::isolate(hosts));
    }

    /// Removes the links between two sets of hosts from all partitions.
    #[track_caller]
    pub fn repair(self, one: impl Hosts, other: impl Hosts) {
        self.repair_oneway(&one, &other);
        self.repair_oneway(&other, &one);
    }

    /// Like [`Sim::repair`], in one direction.
    #[track_caller]
    pub fn repair_oneway(self, from: impl Hosts, to: impl Hosts) {
        let links = Reconnect { from: selectors(&from), to: selectors(&to), one_way: true };
        calls::perform(Step::Reconnect(links), None);
    }

    /// Holds back the packets that two sets of hosts send to each other from now on.
    #[track_caller]
    pub fn hold(self, one: impl Hosts, other: impl Hosts) {
        self.inject_both_ways(Fault::clog(), &one, &other);
    }

    /// Ends a [`Sim::hold`], and delivers its packets.
    #[track_caller]
    pub fn release(self, one: impl Hosts, other: impl Hosts) {
        self.inject_both_ways(Fault::new(Unclog::default()), &one, &other);
    }

    /// Loses each packet with this probability. The value replaces that of the previous call.
    #[track_caller]
    pub fn set_fail_rate(self, probability: f64) {
        self.replace(LinkSetting::FailRate, String::new(), loss_unless_zero(probability));
    }

    /// Like [`Sim::set_fail_rate`], and in addition to it, between two sets of hosts.
    #[track_caller]
    pub fn set_link_fail_rate(self, one: impl Hosts, other: impl Hosts, probability: f64) {
        self.set_links(LinkSetting::FailRate, &one, &other, loss_unless_zero(probability));
    }

    /// Sets the latency that the links between two sets of hosts have on top of the test's own
    /// the test's argument `latency`. The value replaces that of the previous call.
    #[track_caller]
    pub fn set_link_latency(self, one: impl Hosts, other: impl Hosts, latency: Duration) {
        let delay = if latency.is_zero() { None } else { Some(Fault::delay(latency)) };
        self.set_links(LinkSetting::Latency, &one, &other, delay);
    }

    #[track_caller]
    fn inject_both_ways(self, fault: Fault, one: &dyn Hosts, other: &dyn Hosts) {
        self.inject(fault.clone().from(one).to(other));
        self.inject(fault.from(other).to(one));
    }

    /// Each link has a fault of its own, because a later call may name only some of them.
    #[track_caller]
    fn set_links(
        self,
        setting: LinkSetting,
        one: &dyn Hosts,
        other: &dyn Hosts,
        new: Option<Fault>,
    ) {
        for one in resolve_all(one) {
            for other in resolve_all(other) {
                for (from, to) in [(one, other), (other, one)] {
                    let fault = new.clone().map(|fault| fault.from(name_of(from)).to(name_of(to)));
                    self.replace(setting, format!("{from} {to}"), fault);
                }
            }
        }
    }

    #[track_caller]
    fn replace(self, setting: LinkSetting, link: String, new: Option<Fault>) {
        let key = (setting, link);
        if let Some(old) = with_state(|state| state.link_settings.remove(&key)) {
            old.end();
        }
        if let Some(fault) = new {
            let injected = self.inject(fault);
            with_state(|state| state.link_settings.insert(key, injected));
        }
    }
}

#[track_caller]
fn loss_unless_zero(probability: f64) -> Option<Fault> {
    if probability == 0.0 { None } else { Some(Fault::loss(probability)) }
}

/// Hosts.
impl Sim {
    /// Cuts the power. Memory and some unsynced writes are lost, and peers see only silence.
    #[track_caller]
    pub fn crash(self, hosts: impl Hosts) {
        self.inject(Fault::crash(hosts));
    }

    /// Kills the process. Unsynced writes stay in the page cache, and peers see connections end.
    #[track_caller]
    pub fn kill(self, hosts: impl Hosts) {
        self.inject(Fault::crash(hosts).losing(CrashLoss::Nothing));
    }

    /// Sends SIGTERM, and SIGKILL after 10 s. Only [`Sim::restart`] starts the hosts again.
    /// As under systemd, a paused process resumes, so that it can handle the signal.
    #[track_caller]
    pub fn stop(self, hosts: impl Hosts) -> HostChange {
        let ids = resolve_all(&hosts);
        let transition = HostChange::to_down(&ids);
        for host in ids {
            with_state(|state| state.host(host).is_stopped = true);
        }
        self.resume(&hosts);
        self.inject(Fault::new(Leave { select: victims(&hosts), ..Default::default() }));
        transition
    }

    /// Boots hosts again. It first [kills](Sim::kill) those that are up.
    #[track_caller]
    pub fn restart(self, hosts: impl Hosts) -> HostChange {
        self.reboot(&hosts, CrashLoss::Nothing, RestartAddress::Kept)
    }

    /// Like [`Sim::restart`], and gives each host a new address. The old one no longer answers.
    #[track_caller]
    pub fn restart_with_new_address(self, hosts: impl Hosts) -> HostChange {
        self.reboot(&hosts, CrashLoss::Nothing, RestartAddress::New)
    }

    /// [Crashes](Sim::crash) hosts, and boots them again.
    #[track_caller]
    pub fn bounce(self, hosts: impl Hosts) -> HostChange {
        self.reboot(&hosts, CrashLoss::default(), RestartAddress::Kept)
    }

    #[track_caller]
    fn reboot(self, hosts: &dyn Hosts, loss: CrashLoss, address: RestartAddress) -> HostChange {
        let ids = resolve_all(hosts);
        assert!(
            !ids.contains(&calls::me()),
            "a host cannot restart itself: inject `Fault::crash(host).lasting(duration)`"
        );
        calls::boot_with(&ids, {
            let crash = Fault::crash(hosts).losing(loss).optional();
            let restart =
                Fault::new(Restart { select: victims(hosts), address, ..Default::default() });
            move || {
                self.inject(crash);
                self.inject(restart);
            }
        });
        for host in &ids {
            with_state(|state| state.host(*host).is_stopped = false);
        }
        HostChange::to_ready(&ids)
    }

    /// Suspends the process, as SIGSTOP does.
    #[track_caller]
    pub fn pause(self, hosts: impl Hosts) {
        self.inject(Fault::pause(hosts));
    }

    /// Ends a [`Sim::pause`].
    #[track_caller]
    pub fn resume(self, hosts: impl Hosts) {
        self.inject(Fault::new(Heal {
            select: Some(victims(&hosts)),
            kinds: Some(vec![RandomKind::Pause]),
            ..Default::default()
        }));
    }

    /// Ends all faults, cancels the random faults that are still due, and restarts crashed hosts.
    pub fn heal(self) -> HostChange {
        let mut hosts = all_hosts();
        hosts.retain(|host| !with_state(|state| state.host(*host).is_stopped));
        let transition = HostChange::to_ready(&hosts);
        hosts.retain(|host| !is_up(*host));
        calls::boot_with(&hosts, || {
            self.inject(Fault::new(Heal::default()));
        });
        transition
    }
}
