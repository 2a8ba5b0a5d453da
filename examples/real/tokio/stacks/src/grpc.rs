//! The standard health service of gRPC, on tonic.

use std::net::SocketAddr;
use std::time::Duration;

use tonic::transport::{Channel, Server};
use tonic_health::pb::health_client::HealthClient;

use crate::Result;

/// Reports that the server is healthy.
pub async fn serve(address: SocketAddr) -> Result {
    tracing_subscriber::fmt().init();
    let (_reporter, service) = tonic_health::server::health_reporter();
    Ok(Server::builder().add_service(service).serve(address).await?)
}

/// A client that reconnects. With `keepalive`, it pings the server at that interval.
pub fn client(url: &'static str, keepalive: Option<Duration>) -> HealthClient<Channel> {
    let mut endpoint = Channel::from_static(url);
    if let Some(interval) = keepalive {
        endpoint = endpoint.http2_keep_alive_interval(interval).keep_alive_timeout(interval);
    }
    HealthClient::new(endpoint.connect_lazy())
}
