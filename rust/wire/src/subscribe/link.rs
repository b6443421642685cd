//! A client's connection to a PostgreSQL server. A failure that may pass has the state `CONNECTION_FAILURE`.
//!
//! `postgres-protocol` has the messages. It lacks only the one that begins a replication stream.

use std::time::{Duration, Instant};

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_session::Host;
use aurora_sql::subscriptions::ConnectionInfo;
use aurora_sql::{SourceLink, SourceRows};
use bytes::{Buf, BytesMut};
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{
    COPY_DATA_TAG, ErrorFields, ErrorResponseBody, Header, Message, NoticeResponseBody,
};
use postgres_protocol::message::frontend;

use crate::incoming::Incoming;
use crate::peer::AT_SOURCE;
use crate::upstream::{Transport, broken, silent};

const CONNECT_TIME: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 128 << 10;
/// PostgreSQL cannot build a larger message. A server that has not let anybody in yet has little to say.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
const LOGIN_MESSAGE_BYTES_MAX: usize = 32 << 10;
const HEADER_BYTES: usize = 5;
const COPY_BOTH_TAG: u8 = b'W';

pub(super) fn unexpected() -> Error {
    broken("the source does not speak PostgreSQL's protocol")
}

/// What a server has sent.
pub(super) enum Received {
    /// A row of a `COPY`, or a message of a replication stream.
    Data(BytesMut),
    StreamBegins,
    Other(Message),
}

/// A connection to a PostgreSQL server.
pub struct PostgresLink {
    info: ConnectionInfo,
    pub(super) transport: Transport,
    incoming: Incoming,
    message_bytes_max: usize,
    /// The major version of the server.
    pub(super) version: u32,
    /// What cancels a command.
    pub(super) key: (i32, i32),
    /// Whether a command may still be running.
    is_busy: bool,
}

/// Lets `CREATE SUBSCRIPTION` and its relatives reach their source.
pub fn install_source_connector() {
    aurora_sql::install_connector(|info, host| {
        let link = PostgresLink::open(info, true, host).map_err(at_source)?;
        Ok(Box::new(link))
    });
}

fn at_source(error: Error) -> Error {
    match error.state() {
        SqlState::CONNECTION_FAILURE => error.with(Field::Context, AT_SOURCE),
        _ => error,
    }
}

fn patience(info: &ConnectionInfo) -> Duration {
    info.timeout.unwrap_or(CONNECT_TIME)
}

fn connect(info: &ConnectionInfo) -> Result<Transport> {
    let (host, port) = (info.address.as_ref().unwrap_or(&info.host), info.port);
    let patience = patience(info);
    let connected = match host.starts_with('/') {
        true => Transport::connect_local(&format!("{host}/.s.PGSQL.{port}"), patience),
        false => Transport::connect((host, port), patience),
    };
    connected.map_err(|error| {
        broken(format_args!(
            "connection to {host}, port {port} failed: {error}"
        ))
    })
}

fn field_of(mut fields: ErrorFields<'_>, tag: u8) -> Option<String> {
    let found = fields.find(|of| Ok(of.type_() == tag)).ok()??;
    Some(String::from_utf8_lossy(found.value_bytes()).into_owned())
}

/// From version 18 on, a source only warns of a publication that it lacks, and leaves its changes out.
fn check_notice(body: &NoticeResponseBody) -> Result<()> {
    let [routine, message] =
        [b'R', b'M'].map(|tag| field_of(body.fields(), tag).unwrap_or_default());
    // PostgreSQL may translate the message, and this engine names no routine.
    if routine != "LoadPublications" && !message.starts_with("skipped loading publication") {
        return Ok(());
    }
    let message =
        format!("the source lacks a publication, and would leave its changes out: {message}");
    let remedy = "take it out of the subscription, and copy its tables again if they have changed";
    Err(Error::new(SqlState::UNDEFINED_OBJECT, message).with_hint(remedy))
}

/// The source's SQLSTATE is kept only where a caller acts on it. Any other would pass for this cluster's.
fn reported(body: &ErrorResponseBody) -> Error {
    let field = |tag: u8| field_of(body.fields(), tag);
    let (code, texts) = (field(b'C').unwrap_or_default(), [b'M', b'D'].map(field));
    let state = match (code.get(..2), code.as_str()) {
        // The last two say that the slot is in use, and that a lock was not free.
        (Some("08" | "40" | "53" | "57"), _) | (_, "55006" | "55P03") => {
            SqlState::CONNECTION_FAILURE
        }
        (_, "42704") => SqlState::UNDEFINED_OBJECT,
        (_, "42710") => SqlState::DUPLICATE_OBJECT,
        _ => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
    };
    let text = Vec::from_iter(texts.into_iter().flatten()).join(": ");
    Error::new(state, format!("the source reports: {text}"))
}

impl PostgresLink {
    /// Connects and logs in. A connection that `replicates` also takes the commands of the replication protocol.
    pub fn open(info: &ConnectionInfo, replicates: bool, host: &dyn Host) -> Result<PostgresLink> {
        let mut link = PostgresLink {
            transport: connect(info)?,
            info: info.clone(),
            incoming: Incoming::default(),
            message_bytes_max: LOGIN_MESSAGE_BYTES_MAX,
            version: 0,
            key: (0, 0),
            is_busy: false,
        };
        match link.log_in(info, replicates, patience(info), host) {
            Ok(()) => {
                link.message_bytes_max = MESSAGE_BYTES_MAX;
                Ok(link)
            }
            Err(error) if error.state() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => {
                Err(error.with_state(SqlState::CONNECTION_FAILURE))
            }
            Err(error) => Err(error),
        }
    }

    /// The major version of the server.
    pub fn version(&self) -> u32 {
        self.version
    }

    pub(super) fn send(
        &mut self,
        write: impl FnOnce(&mut BytesMut) -> std::io::Result<()>,
    ) -> Result<()> {
        let mut out = BytesMut::new();
        write(&mut out).map_err(broken)?;
        self.transport.send(&out)
    }

    /// Whether more has arrived than was read.
    pub(super) fn has_more(&self) -> bool {
        !self.incoming.is_empty() || self.transport.has_more()
    }

    /// The size of what was read and not handled yet.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.incoming.bytes.len()
    }

    /// The next message among those that have arrived whole, unless it is an error.
    #[inline]
    pub(super) fn buffered(&mut self) -> Result<Option<Received>> {
        let bytes = &mut self.incoming.bytes;
        while let Some(header) = Header::parse(bytes).map_err(|_| unexpected())? {
            let length = 1 + header.len() as usize;
            if length - HEADER_BYTES > self.message_bytes_max {
                return Err(unexpected());
            }
            if bytes.len() < length {
                break;
            }
            let mut message = bytes.split_to(length);
            if length > 8 * READ_BYTES {
                // The rest would keep the large buffer alive.
                *bytes = BytesMut::from(&bytes[..]);
            }
            return Ok(Some(match header.tag() {
                COPY_DATA_TAG => {
                    message.advance(HEADER_BYTES);
                    Received::Data(message)
                }
                COPY_BOTH_TAG => Received::StreamBegins,
                _ => match Message::parse(&mut message) {
                    Ok(Some(Message::ErrorResponse(body))) => return Err(reported(&body)),
                    Ok(Some(Message::NoticeResponse(body))) => {
                        check_notice(&body)?;
                        continue;
                    }
                    Ok(Some(other)) => Received::Other(other),
                    _ => return Err(unexpected()),
                },
            }));
        }
        Ok(None)
    }

    /// Reads what arrives within a moment. Returns whether there was anything.
    pub(super) fn read(&mut self, host: &dyn Host) -> Result<bool> {
        let (transport, known) = (&mut self.transport, self.incoming.bytes.len());
        (self.incoming).read(&mut |into| transport.read(into, host), READ_BYTES)?;
        Ok(self.incoming.bytes.len() > known)
    }

    /// Waits for the next message. Without a `limit`, only the loss of the connection ends a silence.
    pub(super) fn receive(&mut self, limit: Option<Duration>, host: &dyn Host) -> Result<Received> {
        let mut heard = None;
        loop {
            if let Some(message) = self.buffered()? {
                return Ok(message);
            }
            let since = *heard.get_or_insert_with(Instant::now);
            if self.read(host)? {
                heard = None;
            } else if let Some(limit) = limit.filter(|limit| since.elapsed() > *limit) {
                return Err(silent(limit));
            }
        }
    }

    /// Sends a command, after the rest of the answer to one that has failed.
    pub(super) fn start(&mut self, text: &str, host: &dyn Host) -> Result<()> {
        self.finish(host)?;
        self.is_busy = true;
        self.send(|out| frontend::query(text, out))
    }

    /// Reads up to the end of a command, and returns its rows.
    pub(super) fn finish(&mut self, host: &dyn Host) -> Result<SourceRows> {
        let mut rows = Vec::new();
        while self.is_busy {
            match self.receive(None, host)? {
                Received::Other(Message::ReadyForQuery(_)) => self.is_busy = false,
                Received::Other(Message::DataRow(row)) => {
                    let text = |at: std::ops::Range<usize>| {
                        String::from_utf8_lossy(&row.buffer()[at]).into_owned()
                    };
                    let values = row.ranges().map(|range| Ok(range.map(text)));
                    rows.push(values.collect().map_err(|_| unexpected())?);
                }
                _ => {}
            }
        }
        Ok(rows)
    }

    /// Sends the command that begins a replication stream. The source notices by itself when such a connection ends.
    pub(super) fn start_stream(&mut self, command: &str, host: &dyn Host) -> Result<()> {
        self.start(command, host)?;
        let limit = Some(patience(&self.info));
        while !matches!(self.receive(limit, host)?, Received::StreamBegins) {}
        self.is_busy = false;
        Ok(())
    }
}

impl SourceLink for PostgresLink {
    fn query(&mut self, text: &str, host: &dyn Host) -> Result<SourceRows> {
        self.start(text, host).map_err(at_source)?;
        self.finish(host).map_err(at_source)
    }
}

impl Drop for PostgresLink {
    /// A command that waits, as the creation of a slot does, would otherwise go on without its client.
    fn drop(&mut self) {
        let ((process, secret), mut request) = (self.key, BytesMut::new());
        frontend::cancel_request(process, secret, &mut request);
        self.info.timeout = Some(Duration::from_secs(1));
        // Nothing more can be done about a source that is out of reach.
        if self.is_busy {
            let _ = connect(&self.info).and_then(|mut other| other.send(&request));
        }
        let _ = self.send(|out| {
            frontend::terminate(out);
            Ok(())
        });
    }
}
