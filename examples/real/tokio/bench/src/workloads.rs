//! The code that every simulator runs. Each supplies a [`Platform`].

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

pub const PORT: u16 = 700;
const HEARTBEAT: Duration = Duration::from_millis(50);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(200);

/// A UDP socket on [`PORT`], and the timers of its simulator.
pub trait Platform: Sized {
    async fn bind() -> io::Result<Self>;
    fn address_of(host: usize) -> SocketAddr;
    async fn send(&self, bytes: &[u8], to: SocketAddr) -> io::Result<()>;
    async fn receive(&self, buffer: &mut [u8]) -> io::Result<SocketAddr>;
    async fn sleep(time: Duration);
}

#[derive(Clone, Copy, PartialEq)]
pub enum Workload {
    /// Two hosts pass one datagram back and forth, with a latency of 1 ms.
    PingPong,
    /// One host sends heartbeats to four others, with a latency of 1 to 10 ms.
    Idle,
    /// Five hosts start, bind their sockets, and then wait for ever.
    Boot,
}

impl Workload {
    pub fn hosts(self) -> usize {
        if self == Workload::PingPong { 2 } else { 5 }
    }

    pub fn latency_max(self) -> Duration {
        Duration::from_millis(if self == Workload::PingPong { 1 } else { 10 })
    }

    /// Runs one host for ever. It calls `count` for each datagram that it receives.
    pub async fn run<P: Platform>(self, me: usize, count: fn()) -> io::Result<()> {
        let socket = P::bind().await?;
        if self != Workload::Boot {
            P::sleep(HEARTBEAT).await;
        }
        match self {
            Workload::Boot => std::future::pending().await,
            Workload::PingPong => ping_pong(&socket, me, count).await,
            Workload::Idle => tokio::select! {
                biased;
                result = follow(&socket, me, count) => result,
                result = lead(&socket), if me == 0 => result,
            },
        }
    }
}

async fn ping_pong<P: Platform>(socket: &P, me: usize, count: fn()) -> io::Result<()> {
    let mut buffer = [0; 8];
    if me == 0 {
        socket.send(&buffer, P::address_of(1)).await?;
    }
    loop {
        let from = socket.receive(&mut buffer).await?;
        count();
        socket.send(&buffer, from).await?;
    }
}

async fn lead<P: Platform>(socket: &P) -> io::Result<()> {
    loop {
        for peer in 1..Workload::Idle.hosts() {
            socket.send(&[0; 8], P::address_of(peer)).await?;
        }
        P::sleep(HEARTBEAT).await;
    }
}

/// Each datagram restarts a timeout, as in Raft.
async fn follow<P: Platform>(socket: &P, me: usize, count: fn()) -> io::Result<()> {
    let mut buffer = [0; 8];
    loop {
        let from = tokio::select! {
            biased;
            from = socket.receive(&mut buffer) => from?,
            () = P::sleep(ELECTION_TIMEOUT) => continue,
        };
        count();
        if me != 0 {
            socket.send(&buffer, from).await?;
        }
    }
}
