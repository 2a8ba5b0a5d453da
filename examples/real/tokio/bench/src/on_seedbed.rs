use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use seedbed_scenarios::Registry;
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::load::RegistryRunner;
use seedbed_scenarios::load::ScenarioLoader;
use seedbed_scenarios::load::Runner;
use seedbed_tokio::{Host, programs};
use serde_json::json;
use tokio::net::UdpSocket;

use crate::workloads::{PORT, Platform, Workload};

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

programs!(Bench { ping => ping_pong, idle => idle });

async fn ping_pong(host: Host<Bench>) -> seedbed_tokio::Result {
    Ok(Workload::PingPong.run::<UdpSocket>(host.me().index(), crate::count).await?)
}

async fn idle(host: Host<Bench>) -> seedbed_tokio::Result {
    Ok(Workload::Idle.run::<UdpSocket>(host.me().index(), crate::count).await?)
}

/// The run has a process of its own, so its record supplies the count.
pub fn simulate(workload: Workload, time: Duration) -> u64 {
    let role = if workload == Workload::PingPong { "ping" } else { "idle" };
    let latency_max = format!("{}ms", workload.latency_max().as_millis());
    let scenario = json!({
        "format_version": 1,
        "name": "bench",
        "protocol": "Bench",
        "nodes": { role: workload.hosts() },
        "network": { "latency": { "uniform": ["1ms", latency_max] } },
        "end": { "heal_at": "0s", "settle": format!("{}s", time.as_secs()) }
    });
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Bench>()));
    let unit = runner.prepare(&scenario, "Bench").expect("a valid scenario");
    let record = runner.run(&unit, 1, &RunOptions::default()).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    record.messages.delivered
}
