use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use turmoil::net::UdpSocket;

use crate::workloads::{PORT, Platform, Workload};

impl Platform for UdpSocket {
    async fn bind() -> io::Result<Self> {
        UdpSocket::bind(SocketAddr::from(([0, 0, 0, 0], PORT))).await
    }

    fn address_of(host: usize) -> SocketAddr {
        ([192, 168, 0, host as u8 + 1], PORT).into()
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

pub fn simulate(workload: Workload, time: Duration, seeds: u64) -> u64 {
    (1..=seeds).map(|seed| simulate_seed(workload, time, seed)).sum()
}

fn simulate_seed(workload: Workload, time: Duration, seed: u64) -> u64 {
    let mut simulation = turmoil::Builder::new()
        .rng_seed(seed)
        .simulation_duration(2 * time)
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(workload.latency_max())
        .build();
    for me in 0..workload.hosts() {
        let main = move || async move { Ok(workload.run::<UdpSocket>(me, crate::count).await?) };
        simulation.host(format!("n{me}"), main);
    }
    while simulation.elapsed() < time {
        simulation.step().expect("no host fails");
    }
    crate::take_count()
}
