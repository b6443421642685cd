//! The options of a server, and its TLS identity.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use pgwire::api::auth::sasl::scram::ScramServerAuth;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

/// The options of a server.
pub struct Config {
    /// Whether a client on this machine's loopback address needs no password.
    pub trust: bool,
    /// The certificate for new connections. Without it, only loopback clients are served.
    pub tls: Option<RwLock<Arc<Tls>>>,
    /// The most clients that are logged in.
    pub max_connections: usize,
    /// The largest message of a client.
    pub max_message_bytes: usize,
    /// The time from a connection's start to the end of its login.
    pub login_timeout: Duration,
    /// Statements that take this long are logged.
    pub slow_query: Option<Duration>,
}

impl Config {
    pub(crate) fn current_tls(&self) -> Option<Arc<Tls>> {
        self.tls.as_ref().map(|tls| tls.read().clone())
    }
}

/// The name of PostgreSQL's protocol in a TLS handshake.
pub(crate) const POSTGRES_ALPN: &[u8] = b"postgresql";

/// A certificate with its key.
pub struct Tls {
    pub(crate) config: Arc<ServerConfig>,
    /// The same for PostgreSQL's clients, which must not ask for another protocol than [`POSTGRES_ALPN`].
    pub(crate) postgres_config: Arc<ServerConfig>,
    /// It binds a login to the certificate.
    pub(crate) scram: ScramServerAuth,
}

impl Tls {
    /// Reads a certificate chain and its key. The error says what is wrong with them.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Tls, String> {
        let certificates = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>();
        let (certificates, mut scram) = (certificates.unwrap_or_default(), ScramServerAuth::new());
        if certificates.is_empty() || scram.configure_certificate(chain).is_err() {
            return Err("the certificate is not in PEM format".into());
        }
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| "the key is not an unencrypted private key in PEM format")?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let key = (provider.key_provider.load_private_key(key))
            .map_err(|error| format!("the key cannot be used ({error})"))?;
        // The check of rustls refuses X.509 version 1, which the recipe in PostgreSQL's manual makes and clients accept.
        let has_key = |public: &[u8]| {
            certificates[0]
                .windows(public.len())
                .any(|part| part == public)
        };
        if key.public_key().is_some_and(|public| !has_key(&public)) {
            return Err(
                "the certificate cannot be used with this key, which belongs to another".into(),
            );
        }
        let identity = SingleCertAndKey::from(CertifiedKey::new(certificates, key));
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(identity));
        let mut postgres_config = config.clone();
        postgres_config.alpn_protocols = vec![POSTGRES_ALPN.to_vec()];
        Ok(Tls {
            config: Arc::new(config),
            postgres_config: Arc::new(postgres_config),
            scram,
        })
    }
}
