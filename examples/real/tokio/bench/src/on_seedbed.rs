use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use seedbed_common::{Protocol, ProtocolInfo};
use seedbed_scenarios::Registry;
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_tokio::{Host, Program, hosted};
use serde_json::json;
use tokio::net::UdpSocket;

use crate::workloads::{PORT, Platform, Workload};

/// A scenario must last as long as its liveness bound. Time without events costs nothing.
const SETTLE_MIN: Duration = Duration::from_secs(60);

impl Platform for UdpSocket {
    async fn bind() -> io::Result<Self> {
        UdpSocket::bind(SocketAddr::from(([0, 0, 0, 0], PORT))).await
    }

    fn address_of(host: usize) -> SocketAddr {
        ([10, 0, 0, host as u8 + 1], PORT).into()
    }

    async fn send(&self, bytes: &[u8], to: SocketAddr) -> io::Result<()> {
        self.send_to(bytes, to).await.map(drop)
    }

    async fn receive(&self, buffer: &mut [u8]) -> io::Result<SocketAddr> {
        Ok(self.recv_from(buffer).await?.1)
    }

    async fn sleep(time: Duration) {
        tokio::time::sleep(time).await;
    }
}

#[derive(Default, serde::Serialize)]
struct Bench {}

hosted!(Bench);

impl Program for Bench {
    async fn main(host: Host<Bench>) -> seedbed_tokio::Result {
        let workload = match host.role() {
            "ping" => Workload::PingPong,
            "idle" => Workload::Idle,
            _ => Workload::Boot,
        };
        Ok(workload.run::<UdpSocket>(host.me().index(), crate::count).await?)
    }
}

impl Protocol for Bench {
    const INFO: ProtocolInfo = ProtocolInfo {
        roles: &[("ping", "plays ping-pong"), ("idle", "mostly sleeps"), ("boot", "only boots")],
        ..ProtocolInfo::new("Bench", "the role of a host names its workload")
    };
}

/// The run has a process of its own, so its record supplies the count.
pub fn simulate(workload: Workload, time: Duration, seeds: u64) -> u64 {
    let role = match workload {
        Workload::PingPong => "ping",
        Workload::Idle => "idle",
        Workload::Boot => "boot",
    };
    let latency_max = format!("{}ms", workload.latency_max().as_millis());
    let scenario = json!({
        "format_version": 2,
        "name": "bench",
        "protocol": "Bench",
        "nodes": { role: workload.hosts() },
        "network": { "latency": { "uniform": ["1ms", latency_max] } },
        "end": { "heal_at": "0s", "settle": format!("{}s", time.max(SETTLE_MIN).as_secs()) }
    });
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Bench>()));
    let unit = runner.prepare(&scenario, "Bench").expect("a valid scenario");
    let simulate_seed = |seed| {
        let record = runner.run(&unit, seed, &RunOptions::default()).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        record.messages.delivered
    };
    (1..=seeds).map(simulate_seed).sum()
}
