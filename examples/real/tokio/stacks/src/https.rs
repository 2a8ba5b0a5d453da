//! A counter of visits: axum and reqwest, over rustls.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use axum::routing::post;
use axum_server::tls_rustls::RustlsConfig;
use reqwest::{Certificate, Client};

use crate::{Identity, Result};

static VISITS: AtomicU64 = AtomicU64::new(0);

/// Answers `POST /visits` with the number of earlier visits.
pub async fn serve(address: SocketAddr, identity: Identity) -> Result {
    let tls = RustlsConfig::from_der(vec![identity.certificate.to_vec()], identity.key).await?;
    let count = async || VISITS.fetch_add(1, Ordering::Relaxed).to_string();
    let app = Router::new().route("/visits", post(count));
    Ok(axum_server::bind_rustls(address, tls).serve(app.into_make_service()).await?)
}

/// A client with a timeout of 5 s.
pub fn client(trusted: &[u8]) -> reqwest::Result<Client> {
    // Only the first client of a process installs the provider.
    #[allow(deprecated, reason = "ring lacks post-quantum algorithms, but builds quickly")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = Client::builder().tls_certs_only([Certificate::from_der(trusted)?]);
    builder.no_proxy().timeout(Duration::from_secs(5)).build()
}

/// Makes one visit.
pub async fn visit(client: &Client, host: &str) -> reqwest::Result<String> {
    client.post(format!("https://{host}/visits")).send().await?.error_for_status()?.text().await
}
