//! A connection to a server that this cluster follows, with or without TLS. Its failures have the state
//! `CONNECTION_FAILURE`, which says that they may pass.

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql::OrSql;
use rustix::net::sockopt;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore, SignatureScheme, Stream,
};

const INTERRUPT_CHECK: Duration = Duration::from_millis(100);
/// After so long without a packet, the system asks whether the other machine is still there.
const KEEPALIVE: Duration = Duration::from_secs(10);

pub(crate) fn broken(fault: impl std::fmt::Display) -> Error {
    Error::new(SqlState::CONNECTION_FAILURE, fault.to_string())
}

fn is_pause(error: &std::io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

/// Which servers a client accepts.
#[derive(Debug)]
pub(crate) enum Trust {
    /// Any. It `proves_key` if the login is to be bound to the server's certificate.
    Anyone { proves_key: bool },
    /// One whose certificate is among these, or signed by one of them.
    Authorities {
        certificates: Vec<CertificateDer<'static>>,
        checks_name: bool,
    },
}

impl Trust {
    pub fn of_pem(authorities: &[u8], checks_name: bool) -> Trust {
        Trust::Authorities {
            certificates: CertificateDer::pem_slice_iter(authorities)
                .flatten()
                .collect(),
            checks_name,
        }
    }
}

/// This side's certificates and its key.
pub(crate) type Credentials = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

#[derive(Debug)]
struct Verifier(Trust, WebPkiSupportedAlgorithms);

impl Verifier {
    /// A signature proves nothing if any certificate will do, and rustls cannot read one of X.509 version 1.
    fn ignores_signatures(&self) -> bool {
        matches!(self.0, Trust::Anyone { proves_key: false })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Trust::Authorities {
            certificates,
            checks_name,
        } = &self.0
        {
            let parsed = ParsedCertificate::try_from(own)?;
            if certificates.iter().all(|of| of[..] != own[..]) {
                let mut roots = RootCertStore::empty();
                roots.add_parsable_certificates(certificates.iter().cloned());
                verify_server_cert_signed_by_trust_anchor(
                    &parsed,
                    &roots,
                    intermediates,
                    now,
                    self.1.all,
                )?;
            }
            if *checks_name {
                verify_server_name(&parsed, name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.ignores_signatures() {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => verify_tls12_signature(message, certificate, signed, &self.1),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.ignores_signatures() {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => verify_tls13_signature(message, certificate, signed, &self.1),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.1.supported_schemes()
    }
}

trait Socket: Read + Write + AsFd + Send {}

impl<T: Read + Write + AsFd + Send> Socket for T {}

pub(crate) struct Transport {
    socket: Box<dyn Socket>,
    tls: Option<ClientConnection>,
    /// How long connecting, a handshake or a write may take.
    patience: Duration,
}

impl Transport {
    pub fn connect((host, port): (&str, u16), patience: Duration) -> Result<Transport> {
        let mut tcp = Err(ErrorKind::NotFound.into());
        for address in (host, port).to_socket_addrs().map_err(broken)? {
            tcp = tcp.or_else(|_| TcpStream::connect_timeout(&address, patience));
        }
        let tcp = tcp.map_err(broken)?;
        tcp.set_nodelay(true).map_err(broken)?;
        sockopt::set_socket_keepalive(&tcp, true)
            .and_then(|()| sockopt::set_tcp_keepidle(&tcp, KEEPALIVE))
            .and_then(|()| sockopt::set_tcp_keepintvl(&tcp, KEEPALIVE))
            .map_err(broken)?;
        Transport::over(Box::new(tcp), patience)
    }

    /// Connects to a Unix socket.
    pub fn connect_local(path: &str, patience: Duration) -> Result<Transport> {
        Transport::over(
            Box::new(UnixStream::connect(path).map_err(broken)?),
            patience,
        )
    }

    fn over(socket: Box<dyn Socket>, patience: Duration) -> Result<Transport> {
        sockopt::set_socket_timeout(&socket, sockopt::Timeout::Recv, Some(INTERRUPT_CHECK))
            .and_then(|()| {
                sockopt::set_socket_timeout(&socket, sockopt::Timeout::Send, Some(patience))
            })
            .map_err(broken)?;
        Ok(Transport {
            socket,
            tls: None,
            patience,
        })
    }

    /// Runs the handshake of TLS with the server that has this name.
    pub fn encrypt(
        &mut self,
        name: &str,
        (trust, credentials): (Trust, Option<Credentials>),
        host: &dyn Host,
    ) -> Result<()> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = Arc::new(Verifier(trust, provider.signature_verification_algorithms));
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(broken)?
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let config = match credentials {
            Some((chain, key)) => config.with_client_auth_cert(chain, key).map_err(broken)?,
            None => config.with_no_client_auth(),
        };
        let name = ServerName::try_from(name.to_owned()).map_err(broken)?;
        let mut tls = ClientConnection::new(Arc::new(config), name).map_err(broken)?;
        tls.set_buffer_limit(None);
        let begun = Instant::now();
        while tls.is_handshaking() {
            host.check_interrupt().or_sql()?;
            match tls.complete_io(&mut self.socket) {
                Err(error) if !is_pause(&error) => return Err(broken(error)),
                _ if begun.elapsed() > self.patience => return Err(silent(self.patience)),
                _ => {}
            }
        }
        self.tls = Some(tls);
        Ok(())
    }

    pub fn is_encrypted(&self) -> bool {
        self.tls.is_some()
    }

    /// The server's certificate.
    pub fn certificate(&self) -> Option<&[u8]> {
        Some(self.tls.as_ref()?.peer_certificates()?.first()?)
    }

    /// Whether more has arrived than was read.
    pub fn has_more(&self) -> bool {
        use rustix::event::{PollFd, PollFlags, Timespec, poll};
        let now = Timespec::default();
        self.tls.as_ref().is_some_and(|tls| !tls.wants_read())
            || poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&now))
                .is_ok_and(|ready| ready > 0)
    }

    /// Reads what arrives within a moment, and returns the number of bytes. That may be 0.
    pub fn read(&mut self, into: &mut [u8], host: &dyn Host) -> Result<usize> {
        host.check_interrupt().or_sql()?;
        let read = match &mut self.tls {
            Some(tls) => Stream::new(tls, &mut self.socket).read(into),
            None => self.socket.read(into),
        };
        match read {
            Ok(0) => Err(broken("the source has closed the connection")),
            Err(error) if is_pause(&error) => Ok(0),
            read => read.map_err(broken),
        }
    }

    /// Reads at least one byte, unless the server is silent for longer than the `limit`.
    pub fn read_some(
        &mut self,
        into: &mut [u8],
        limit: Option<Duration>,
        host: &dyn Host,
    ) -> Result<usize> {
        let begun = Instant::now();
        loop {
            match (self.read(into, host)?, limit) {
                (0, Some(limit)) if begun.elapsed() >= limit => return Err(silent(limit)),
                (0, _) => {}
                (count, _) => return Ok(count),
            }
        }
    }

    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        let Some(tls) = &mut self.tls else {
            return self.socket.write_all(bytes).map_err(broken);
        };
        tls.writer().write_all(bytes).map_err(broken)?;
        while tls.wants_write() {
            tls.write_tls(&mut self.socket).map_err(broken)?;
        }
        Ok(())
    }
}

pub(crate) fn silent(time: Duration) -> Error {
    broken(format_args!(
        "the source has been unresponsive for {time:?}"
    ))
}
