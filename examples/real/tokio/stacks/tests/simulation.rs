//! Each stack under faults, beside an ordinary tokio test.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use seedbed::tokio::{Result, Sim, sometimes};
use stacks::{Identity, grpc, https, quic};
use tokio::time::timeout;
use tonic_health::pb::HealthCheckRequest;

const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 443);

#[seedbed::test(seeds = 20)]
async fn https_times_out_in_a_partition_and_forgets_in_a_crash(sim: Sim) -> Result {
    let identity = Identity::generate("web")?;
    let trusted = identity.certificate.clone();
    sim.host("web", move || https::serve(ADDRESS, identity.clone())).await;

    let alice = async move {
        let client = https::client(&trusted)?;
        assert_eq!(https::visit(&client, "web").await?, "0");
        assert_eq!(https::visit(&client, "web").await?, "1");

        sim.partition("alice", "web");
        assert!(https::visit(&client, "web").await.unwrap_err().is_timeout());

        // The server keeps its count in a static.
        sim.bounce("web").await;
        sim.repair("alice", "web");
        assert_eq!(https::visit(&https::client(&trusted)?, "web").await?, "0");
        Ok(())
    };
    sim.try_client("alice", alice).await
}

#[seedbed::test(seeds = 20)]
async fn a_grpc_stream_needs_keepalive_to_notice_a_power_failure(sim: Sim) -> Result {
    sim.host("api", || grpc::serve(ADDRESS)).await;

    let alice = async move {
        for keepalive in [None, Some(Duration::from_secs(5))] {
            let mut client = grpc::client("http://api:443", keepalive);
            let mut updates = client.watch(HealthCheckRequest::default()).await?.into_inner();
            assert!(updates.message().await?.is_some());

            sim.crash("api");
            let next = timeout(Duration::from_secs(60), updates.message()).await;
            sim.restart("api").await;
            if keepalive.is_some() {
                assert!(next?.is_err(), "the stream must break");
                client.check(HealthCheckRequest::default()).await?;
            } else {
                assert!(next.is_err(), "the stream must hang");
            }
        }
        Ok(())
    };
    sim.try_client("alice", alice).await
}

/// A constant latency keeps the packets in order, so only the fault causes retransmissions.
#[seedbed::test(seeds = 20, latency = "5ms")]
async fn quic_repairs_loss_and_times_out_in_a_partition(sim: Sim) -> Result {
    let identity = Identity::generate("echo")?;
    let trusted = identity.certificate.clone();
    sim.host("echo", move || quic::serve(ADDRESS, identity.clone())).await;

    let alice = async move {
        let connection = quic::connect("echo", trusted).await?;
        let message = Vec::from_iter((0..10_000_u32).flat_map(u32::to_le_bytes));
        sim.set_fail_rate(0.1);
        assert!(quic::echo(&connection, &message).await? == message);
        sometimes!(connection.stats().path.lost_packets > 0, "quinn retransmits");

        sim.partition("alice", "echo");
        assert!(quic::echo(&connection, b"lost").await.is_err());
        assert_eq!(connection.closed().await, quinn::ConnectionError::TimedOut);
        Ok(())
    };
    sim.try_client("alice", alice).await
}

/// This test uses the real network, in the same executable.
#[tokio::test]
async fn https_works_without_the_simulation() -> Result {
    let identity = Identity::generate("127.0.0.1")?;
    let client = https::client(&identity.certificate)?;
    let address = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let server = tokio::spawn(https::serve(address, identity));
    while tokio::net::TcpStream::connect(address).await.is_err() && !server.is_finished() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(https::visit(&client, &address.to_string()).await?, "0");
    Ok(())
}
