//! The start of a connection to a PostgreSQL server: TLS, the password, and the settings that decide how values are written.

use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql::subscriptions::{ConnectionInfo, SslMode};
use fallible_iterator::FallibleIterator;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{
    ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256,
};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use ring::digest::{SHA256, SHA384, SHA512, digest};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::der::Decode;

use super::link::{PostgresLink, Received, unexpected};
use crate::upstream::{Credentials, Trust, broken};

/// The oldest version whose catalog and commands are known.
const VERSION_MIN: u32 = 15;

/// These make every value's text exact, and keep the source's defaults from cutting a copy short or hiding rows from it.
const SETTINGS: [(&str, &str); 13] = [
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO, MDY"),
    ("IntervalStyle", "postgres"),
    ("TimeZone", "UTC"),
    ("extra_float_digits", "3"),
    ("bytea_output", "hex"),
    ("lc_monetary", "C"),
    ("standard_conforming_strings", "on"),
    ("search_path", ""),
    ("client_min_messages", "warning"),
    ("row_security", "off"),
    ("statement_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
];

fn read_file(path: &str) -> Result<Vec<u8>> {
    std::fs::read(path).map_err(|error| broken(format_args!("cannot read \"{path}\": {error}")))
}

fn trust(info: &ConnectionInfo) -> Result<Trust> {
    let checks_name = info.ssl_mode == SslMode::VerifyFull;
    Ok(match info.authorities.as_deref() {
        _ if info.ssl_mode < SslMode::VerifyCa => Trust::Anyone {
            proves_key: info.needs_channel_binding,
        },
        // Public authorities sign for anybody, so only the name tells the server.
        None | Some("system") => Trust::Authorities {
            certificates: rustls_native_certs::load_native_certs().certs,
            checks_name: true,
        },
        Some(path) => Trust::of_pem(&read_file(path)?, checks_name),
    })
}

fn credentials((certificate, key): &(String, String)) -> Result<Credentials> {
    let chain = CertificateDer::pem_slice_iter(&read_file(certificate)?)
        .flatten()
        .collect();
    let own = PrivateKeyDer::from_pem_slice(&read_file(key)?);
    Ok((
        chain,
        own.map_err(|_| broken(format_args!("\"{key}\" has no private key as PEM")))?,
    ))
}

/// The hash of a certificate by which SCRAM binds a login to it (RFC 5929, section 4.1).
fn end_point(certificate: &[u8]) -> Result<Vec<u8>> {
    let parsed = x509_cert::Certificate::from_der(certificate).map_err(broken)?;
    let algorithm = match parsed.signature_algorithm().oid.to_string().as_str() {
        "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" => &SHA384,
        "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" => &SHA512,
        _ => &SHA256,
    };
    Ok(digest(algorithm, certificate).as_ref().to_vec())
}

impl PostgresLink {
    pub(super) fn log_in(
        &mut self,
        info: &ConnectionInfo,
        replicates: bool,
        patience: Duration,
        host: &dyn Host,
    ) -> Result<()> {
        let is_local = info.address.is_none() && info.host.starts_with('/');
        if info.ssl_mode != SslMode::Disable && !is_local {
            self.encrypt(info, patience, host)?;
        }
        let mut parameters = vec![("user", &*info.user), ("database", &*info.database)];
        parameters.extend(
            info.application_name
                .as_deref()
                .map(|of| ("application_name", of)),
        );
        parameters.extend(info.options.as_deref().map(|of| ("options", of)));
        parameters.extend(replicates.then_some(("replication", "database")));
        parameters.extend(SETTINGS);
        self.send(|out| frontend::startup_message(parameters, out))?;
        self.authenticate(info, patience, host)?;
        loop {
            match self.next_in_login(patience, host)? {
                Message::ReadyForQuery(_) => break,
                Message::BackendKeyData(key) => self.key = (key.process_id(), key.secret_key()),
                Message::ParameterStatus(of)
                    if of.name().is_ok_and(|of| of == "server_version") =>
                {
                    let digits = of
                        .value()
                        .unwrap_or_default()
                        .split(|c: char| !c.is_ascii_digit())
                        .next();
                    self.version = digits.and_then(|of| of.parse().ok()).unwrap_or(0);
                }
                _ => {}
            }
        }
        match self.version >= VERSION_MIN {
            true => Ok(()),
            false => Err(Error::unsupported(format_args!(
                "a source that is older than PostgreSQL {VERSION_MIN}"
            ))),
        }
    }

    fn next_in_login(&mut self, patience: Duration, host: &dyn Host) -> Result<Message> {
        match self.receive(Some(patience), host)? {
            Received::Other(message) => Ok(message),
            _ => Err(unexpected()),
        }
    }

    fn encrypt(
        &mut self,
        info: &ConnectionInfo,
        patience: Duration,
        host: &dyn Host,
    ) -> Result<()> {
        self.send(|out| {
            frontend::ssl_request(out);
            Ok(())
        })?;
        // Further bytes stay in the socket, so none that came before the handshake can pass for encrypted.
        let mut answer = [0];
        self.transport
            .read_some(&mut answer, Some(patience), host)?;
        match answer {
            [b'S'] => {
                let own = info.certificate.as_ref().map(credentials).transpose()?;
                self.transport
                    .encrypt(&info.host, (trust(info)?, own), host)
            }
            [b'N'] if info.ssl_mode == SslMode::Prefer => Ok(()),
            [b'N'] => Err(broken(
                "the source does not offer TLS, which sslmode requires",
            )),
            _ => Err(unexpected()),
        }
    }

    fn authenticate(
        &mut self,
        info: &ConnectionInfo,
        patience: Duration,
        host: &dyn Host,
    ) -> Result<()> {
        let password = || {
            let given = info.password.as_deref().map(str::as_bytes);
            given.ok_or_else(|| broken("the source asks for a password, and none was given"))
        };
        let unbound = || broken("the source does not offer the channel binding that is required");
        match self.next_in_login(patience, host)? {
            Message::AuthenticationSasl(offer) => {
                let certificate = self.transport.certificate();
                let (mechanism, binding) = match certificate.filter(|_| info.needs_channel_binding)
                {
                    Some(of) => (
                        SCRAM_SHA_256_PLUS,
                        ChannelBinding::tls_server_end_point(end_point(of)?),
                    ),
                    None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
                };
                let is_offered = offer.mechanisms().any(|of| Ok(of == mechanism));
                if !is_offered.map_err(broken)?
                    || info.needs_channel_binding && certificate.is_none()
                {
                    return Err(unbound());
                }
                self.scram(
                    mechanism,
                    ScramSha256::new(password()?, binding),
                    patience,
                    host,
                )?;
            }
            _ if info.needs_channel_binding => return Err(unbound()),
            Message::AuthenticationOk if info.needs_password => {
                return Err(
                    Error::new(SqlState("2F003"), "password is required").with_detail(
                        "Non-superuser cannot connect if the server does not request a password.",
                    ),
                );
            }
            Message::AuthenticationOk => return Ok(()),
            Message::AuthenticationCleartextPassword => {
                let password = password()?;
                self.send(|out| frontend::password_message(password, out))?;
            }
            Message::AuthenticationMd5Password(of) => {
                let hash = md5_hash(info.user.as_bytes(), password()?, of.salt());
                self.send(|out| frontend::password_message(hash.as_bytes(), out))?;
            }
            _ => {
                return Err(broken(
                    "the source's login method is not supported; use scram-sha-256",
                ));
            }
        }
        match self.next_in_login(patience, host)? {
            Message::AuthenticationOk => Ok(()),
            _ => Err(unexpected()),
        }
    }

    fn scram(
        &mut self,
        mechanism: &str,
        mut scram: ScramSha256,
        patience: Duration,
        host: &dyn Host,
    ) -> Result<()> {
        self.send(|out| frontend::sasl_initial_response(mechanism, scram.message(), out))?;
        let Message::AuthenticationSaslContinue(challenge) = self.next_in_login(patience, host)?
        else {
            return Err(unexpected());
        };
        scram.update(challenge.data()).map_err(broken)?;
        self.send(|out| frontend::sasl_response(scram.message(), out))?;
        let Message::AuthenticationSaslFinal(proof) = self.next_in_login(patience, host)? else {
            return Err(unexpected());
        };
        scram.finish(proof.data()).map_err(broken)
    }
}
