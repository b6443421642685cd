//! A client's connection to a MySQL or MariaDB server. A failure that may pass has the state `CONNECTION_FAILURE`.

use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::Interruptible;
use bytes::{BufMut, BytesMut};
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::scramble_native;
use mysql_common::constants::CapabilityFlags as Can;
use mysql_common::io::ParseBuf;
use mysql_common::packets::HandshakePacket;

use super::version;
use crate::incoming::Incoming;
use crate::mysql::packets::Outgoing;
use crate::upstream::{Transport, Trust, broken};

/// A source sends heartbeats far more often.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// MySQL's limit for a packet, and so for an event.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
const SHA2: &[u8] = b"caching_sha2_password";
const NATIVE: &[u8] = b"mysql_native_password";
const UTF8MB4_GENERAL: u8 = 45;
const QUERY: u8 = 3;
pub(super) const OK: u8 = 0;
const MORE: u8 = 1;
pub(super) const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// The source cannot send its log from the position.
const FATAL: u16 = 1236;
const CAPABILITIES: Can = Can::CLIENT_LONG_PASSWORD
    .union(Can::CLIENT_PROTOCOL_41)
    .union(Can::CLIENT_TRANSACTIONS)
    .union(Can::CLIENT_SECURE_CONNECTION)
    .union(Can::CLIENT_PLUGIN_AUTH);

/// How to reach a source.
pub struct MySqlSource {
    /// Its name or address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// A user with the privilege `REPLICATION SLAVE`.
    pub user: String,
    /// That user's password.
    pub password: String,
    /// The certificates that may have signed the source's, as PEM. Without them, nothing is encrypted.
    pub authorities: Option<Vec<u8>>,
    /// What the source knows this replica by. No two of its replicas may share it.
    pub server_id: u32,
}

fn unexpected() -> Error {
    broken("the source does not speak MySQL's protocol")
}

pub(super) struct Link {
    transport: Transport,
    incoming: Incoming,
    out: Outgoing,
}

impl Link {
    pub fn open(source: &MySqlSource, interrupt: &dyn Fn() -> bool) -> Result<Link> {
        let mut link = Link {
            transport: Transport::connect((&source.host, source.port), SILENCE_MAX)?,
            incoming: Incoming::default(),
            out: Outgoing::default(),
        };
        link.log_in(source, interrupt).map(|()| link)
    }

    /// Whether more has arrived than was read.
    pub fn has_more(&self) -> bool {
        !self.incoming.is_empty() || self.transport.has_more()
    }

    /// The next message, unless it is an error.
    pub fn receive(&mut self, interrupt: &dyn Fn() -> bool) -> Result<BytesMut> {
        let (transport, host) = (&mut self.transport, Interruptible(interrupt));
        let mut read = |into: &mut [u8]| transport.read_some(into, Some(SILENCE_MAX), &host);
        let message = self
            .incoming
            .message(&mut read, &mut self.out.sequence, MESSAGE_BYTES_MAX);
        let message = message.map_err(|error| match error.state() {
            SqlState::PROTOCOL_VIOLATION => unexpected(),
            _ => error,
        })?;
        let [ERROR, low, high, rest @ ..] = &message[..] else {
            return Ok(message);
        };
        let text = if let [b'#', _, _, _, _, _, text @ ..] = rest {
            text
        } else {
            rest
        };
        let number = u16::from_le_bytes([*low, *high]);
        let text = format!(
            "the source reports error {number}: {}",
            String::from_utf8_lossy(text)
        );
        Err(match number {
            FATAL => Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text),
            _ => broken(text),
        })
    }

    fn send(&mut self, message: &[u8]) -> Result<()> {
        self.out.packet(|out| out.put_slice(message));
        let bytes: Vec<u8> = std::mem::take(self.out.as_mut());
        self.transport.send(&bytes)
    }

    /// Sends a command. Its answer must be received before the next.
    pub fn command(&mut self, message: &[u8]) -> Result<()> {
        self.out.sequence = 0;
        self.send(message)
    }

    /// Runs a statement, and returns the first value of its last row.
    pub fn query(&mut self, text: &str, interrupt: &dyn Fn() -> bool) -> Result<Option<Vec<u8>>> {
        let mut value = None;
        if self.start_query(text, interrupt)? {
            while let Some(next) = self.next_value(interrupt)? {
                value = Some(next);
            }
        }
        Ok(value)
    }

    /// Sends a statement, and skips the description of its columns. Returns whether it has any.
    pub fn start_query(&mut self, text: &str, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        self.command(&[&[QUERY], text.as_bytes()].concat())?;
        let has_columns = self.receive(interrupt)?.first() != Some(&OK);
        while has_columns && self.next_value(interrupt)?.is_some() {}
        Ok(has_columns)
    }

    /// The first value of the next row. A null is empty.
    pub fn next_value(&mut self, interrupt: &dyn Fn() -> bool) -> Result<Option<Vec<u8>>> {
        let message = self.receive(interrupt)?;
        let value = || {
            ParseBuf(&message)
                .checked_eat_lenenc_str()
                .unwrap_or_default()
                .to_vec()
        };
        Ok((message.first() != Some(&END)).then(value))
    }

    fn log_in(&mut self, source: &MySqlSource, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let greeting = self.receive(interrupt)?;
        let greeting: HandshakePacket<'_> =
            ParseBuf(&greeting).parse(()).map_err(|_| unexpected())?;
        version::check(greeting.server_version_ref())?;
        let (mut capabilities, mut response) = (CAPABILITIES, Vec::new());
        capabilities.set(Can::CLIENT_SSL, source.authorities.is_some());
        response.put_u32_le(capabilities.bits());
        response.put_u32_le(MESSAGE_BYTES_MAX as u32);
        response.push(UTF8MB4_GENERAL);
        response.put_bytes(0, 23);
        if let Some(authorities) = &source.authorities {
            // Bytes that came before the handshake would pass for encrypted.
            if !greeting.capabilities().contains(Can::CLIENT_SSL) || !self.incoming.is_empty() {
                return Err(broken("the source does not offer TLS"));
            }
            self.send(&response)?;
            let trust = Trust::of_pem(authorities, true);
            (self.transport).encrypt(&source.host, (trust, None), &Interruptible(interrupt))?;
        }
        let method = if greeting.auth_plugin_name_ref() == Some(SHA2) {
            SHA2
        } else {
            NATIVE
        };
        let mut challenge = greeting.nonce();
        let answer = scramble(method, &challenge, source)?;
        response.extend(
            [
                source.user.as_bytes(),
                &[0, answer.len() as u8],
                &answer,
                method,
                &[0],
            ]
            .concat(),
        );
        self.send(&response)?;
        loop {
            let answer = match &self.receive(interrupt)?[..] {
                [OK, ..] => return Ok(()),
                [END, request @ ..] => {
                    let mut request = ParseBuf(request);
                    let method = request.eat_null_str();
                    challenge = request.0.to_vec();
                    scramble(method, &challenge, source)?
                }
                // The hash was enough.
                [MORE, 3] => continue,
                [MORE, 4] if self.transport.is_encrypted() => {
                    [source.password.as_bytes(), &[0]].concat()
                }
                // The source needs the password itself, so this asks for its public key.
                [MORE, 4] => vec![2],
                [MORE, key @ ..] => {
                    let masked =
                        (source.password.bytes().chain([0])).zip(challenge.iter().take(20).cycle());
                    let masked: Vec<u8> = masked.map(|(byte, mask)| byte ^ mask).collect();
                    mysql_common::crypto::encrypt(&masked, key).map_err(broken)?
                }
                _ => return Err(unexpected()),
            };
            self.send(&answer)?;
        }
    }
}

fn scramble(method: &[u8], challenge: &[u8], source: &MySqlSource) -> Result<Vec<u8>> {
    let (challenge, password) = (challenge.first_chunk::<20>(), source.password.as_bytes());
    let answer = match (method, challenge) {
        (SHA2, Some(challenge)) => scramble_sha256(challenge, password).map(Vec::from),
        (NATIVE, Some(challenge)) => scramble_native(challenge, password).map(Vec::from),
        _ => {
            return Err(broken(format_args!(
                "the login method {} is not supported; give the user caching_sha2_password or mysql_native_password",
                String::from_utf8_lossy(method)
            )));
        }
    };
    Ok(answer.unwrap_or_default())
}
