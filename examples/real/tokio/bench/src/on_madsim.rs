use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use madsim::net::Endpoint;
use madsim::runtime::Runtime;

use crate::workloads::{PORT, Platform, Workload};

impl Platform for Endpoint {
    async fn bind() -> io::Result<Self> {
        Endpoint::bind(SocketAddr::from(([0, 0, 0, 0], PORT))).await
    }

    fn address_of(host: usize) -> SocketAddr {
        ([10, 0, 0, host as u8 + 1], PORT).into()
    }

    async fn send(&self, bytes: &[u8], to: SocketAddr) -> io::Result<()> {
        self.send_to(to, 0, bytes).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> io::Result<SocketAddr> {
        Ok(self.recv_from(0, buffer).await?.1)
    }

    async fn sleep(time: Duration) {
        madsim::time::sleep(time).await;
    }
}

pub fn simulate(workload: Workload, time: Duration, seeds: u64) -> u64 {
    (1..=seeds).map(|seed| simulate_seed(workload, time, seed)).sum()
}

fn simulate_seed(workload: Workload, time: Duration, seed: u64) -> u64 {
    let mut config = madsim::Config::default();
    config.net.send_latency =
        Duration::from_millis(1)..workload.latency_max() + Duration::from_nanos(1);
    let runtime = Runtime::with_seed_and_config(seed, config);
    for me in 0..workload.hosts() {
        let node = runtime.create_node().ip(Endpoint::address_of(me).ip()).build();
        node.spawn(workload.run::<Endpoint>(me, crate::count));
    }
    runtime.block_on(Endpoint::sleep(time));
    crate::take_count()
}
