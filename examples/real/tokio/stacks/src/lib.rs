//! Ordinary servers and clients. Only the folder `tests` uses seedbed.

pub mod grpc;
pub mod https;
pub mod quic;

use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

/// The result of every function here.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// A self-signed certificate and its key.
#[derive(Clone)]
pub struct Identity {
    /// Clients trust only this certificate.
    pub certificate: CertificateDer<'static>,
    key: Vec<u8>,
}

impl Identity {
    /// Generates a key and a certificate for this host name.
    pub fn generate(host: &str) -> Result<Identity> {
        let signed = rcgen::generate_simple_self_signed([host.to_owned()])?;
        Ok(Identity { certificate: signed.cert.into(), key: signed.signing_key.serialize_der() })
    }

    fn key(&self) -> PrivatePkcs8KeyDer<'static> {
        self.key.clone().into()
    }
}
