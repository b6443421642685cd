//! A cluster's certificates. All members share one certificate, which the cluster's own authority has signed.
//!
//! Members therefore prove that they belong to the cluster, and not which host they are. Addresses may change freely.
//!
//! All users of a directory in one process share its settings, so that one reload reaches them all. A reload affects
//! only new connections.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use aurora_fork::PerProcess;
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use crate::certificates::{AUTHORITY, CERTIFICATE, KEY, MEMBER_NAME, describe_certificates};
use crate::error::NetError;

type Fault = Box<dyn std::error::Error>;

/// The settings of each directory that this process uses.
static IN_USE: PerProcess<Mutex<BTreeMap<PathBuf, Weak<Mutex<Settings>>>>> =
    PerProcess::new(Mutex::default);

/// The TLS settings of a member, for both directions.
#[derive(Clone)]
pub struct Tls(Arc<Mutex<Settings>>);

struct Settings {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    /// The same files for gRPC, which builds its own settings.
    authority: Certificate,
    identity: Identity,
    expires_s: Option<u64>,
}

/// It leaves out the key.
impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").finish_non_exhaustive()
    }
}

impl Tls {
    /// Loads the certificates from a directory that [`make_certificates`](crate::make_certificates) has filled.
    ///
    /// If the process uses the directory already, faulty files leave its settings as they are. A replica must be able
    /// to take over while an operator replaces them.
    pub fn load(dir: &Path) -> Result<Tls, NetError> {
        if let Some(known) = Tls::in_use(dir) {
            let _ = known.reload(dir);
            return Ok(known);
        }
        let settings = Settings::read(dir, false).map_err(|fault| {
            let expected = "a directory that `aurora-engine certs` has made";
            NetError::option("tls", expected, format!("{} ({fault})", dir.display()))
        })?;
        let (settings, key) = (Arc::new(Mutex::new(settings)), key_of(dir));
        let mut in_use = IN_USE.lock();
        in_use.retain(|_, it| it.strong_count() > 0);
        let shared = in_use.entry(key).or_insert(Arc::downgrade(&settings));
        Ok(Tls(shared.upgrade().unwrap_or(settings)))
    }

    fn in_use(dir: &Path) -> Option<Tls> {
        let key = key_of(dir);
        IN_USE.lock().get(&key)?.upgrade().map(Tls)
    }

    fn reload(&self, dir: &Path) -> Result<(), Fault> {
        let settings = Settings::read(dir, true)?;
        *self.0.lock() = settings;
        Ok(())
    }

    /// For a connection that this member opens.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.0.lock().client.clone()
    }

    /// For a connection that this member accepts. It requires a client certificate.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.0.lock().server.clone()
    }

    /// For a client of etcd, which shows the certificate of a member whatever its host is called.
    pub(crate) fn grpc_client(&self) -> ClientTlsConfig {
        let settings = self.0.lock();
        ClientTlsConfig::new()
            .domain_name(MEMBER_NAME)
            .ca_certificate(settings.authority.clone())
            .identity(settings.identity.clone())
    }
}

/// Links are not resolved, because an operator may replace the files by pointing a link elsewhere.
fn key_of(dir: &Path) -> PathBuf {
    std::path::absolute(dir).unwrap_or_else(|_| dir.into())
}

/// Reads a directory again, if this process uses it. After an error, which names the fault, nothing has changed.
pub fn reload_certificates(dir: &Path) -> Result<(), String> {
    let reloaded = Tls::in_use(dir).map_or(Ok(()), |tls| tls.reload(dir));
    reloaded.map_err(|fault| fault.to_string())
}

/// When the certificate that this process has loaded from a directory expires, in seconds since 1970.
pub fn certificate_expiry(dir: &Path) -> Option<u64> {
    Tls::in_use(dir).and_then(|tls| tls.0.lock().expires_s)
}

impl Settings {
    /// With `must_be_valid`, fails if a peer that has the same files would refuse this member.
    fn read(dir: &Path, must_be_valid: bool) -> Result<Settings, Fault> {
        let read = |name| std::fs::read(dir.join(name)).map_err(|error| format!("{name}: {error}"));
        let (authority, member, key) = (read(AUTHORITY)?, read(CERTIFICATE)?, read(KEY)?);
        let identity = Identity::from_pem(&member, &key);
        let certificates = |name: &str, pem| {
            let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
            match all {
                Ok(all) if all.is_empty() => Err(format!("{name} has no certificate")),
                all => all.map_err(|error| format!("{name}: {error}")),
            }
        };
        let mut roots = RootCertStore::empty();
        for root in certificates(AUTHORITY, &authority)? {
            roots.add(root)?;
        }
        let chain = certificates(CERTIFICATE, &member)?;
        let key = PrivateKeyDer::from_pem_slice(&key);
        let key = key.map_err(|error| format!("{KEY}: {error}"))?;
        let (roots, provider) = (
            Arc::new(roots),
            Arc::new(rustls::crypto::ring::default_provider()),
        );
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build()?;
        if must_be_valid {
            let verified = verifier.verify_client_cert(&chain[0], &chain[1..], UnixTime::now());
            verified.map_err(|error| {
                format!("{CERTIFICATE} is not valid under an authority in {AUTHORITY} ({error})")
            })?;
        }
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(|error| format!("{KEY} does not fit {CERTIFICATE} ({error})"))?;
        server.send_tls13_tickets = 0;
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)?;
        let expiries = |pem: &[u8]| {
            describe_certificates(pem)
                .into_iter()
                .map(|it| it.expires_s)
        };
        Ok(Settings {
            client: client.into(),
            server: server.into(),
            // During a rotation, the authority that expires first is about to be removed.
            expires_s: expiries(&member).chain(expiries(&authority).max()).min(),
            authority: Certificate::from_pem(&authority),
            identity,
        })
    }
}
