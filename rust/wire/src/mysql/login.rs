//! The start of a connection: the handshake, TLS, and the session's first settings.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, decode_text};
use aurora_sql::{MYSQL_VERSION, Session};
use bytes::BytesMut;
use mysql_common::collations::{Collation, CollationId};
use mysql_common::constants::{CapabilityFlags as Can, StatusFlags};
use mysql_common::io::ParseBuf;
use mysql_common::packets::{AuthPlugin, HandshakePacket, HandshakeResponse};
use mysql_common::proto::MySerialize;

use super::answers::UTF8MB4;
use super::packets::Peer;
use super::password::{self, Challenge, Claim, SHA2};
use super::status::View;
use crate::incoming::{LOGIN_BYTES_MAX, violation};
use crate::shared::{Level, Place, Shared};

const PROTOCOL_VERSION: u8 = 10;
/// A request for TLS, with the header of its packet.
const TLS_REQUEST_BYTES: usize = 36;
const CAPABILITIES: Can = Can::CLIENT_LONG_PASSWORD
    .union(Can::CLIENT_FOUND_ROWS)
    .union(Can::CLIENT_LONG_FLAG)
    .union(Can::CLIENT_CONNECT_WITH_DB)
    .union(Can::CLIENT_COMPRESS)
    .union(Can::CLIENT_ZSTD_COMPRESSION_ALGORITHM)
    .union(Can::CLIENT_LOCAL_FILES)
    .union(Can::CLIENT_PROTOCOL_41)
    .union(Can::CLIENT_INTERACTIVE)
    .union(Can::CLIENT_TRANSACTIONS)
    .union(Can::CLIENT_SECURE_CONNECTION)
    .union(Can::CLIENT_MULTI_STATEMENTS)
    .union(Can::CLIENT_MULTI_RESULTS)
    .union(Can::CLIENT_PS_MULTI_RESULTS)
    .union(Can::CLIENT_PLUGIN_AUTH)
    .union(Can::CLIENT_CONNECT_ATTRS)
    .union(Can::CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA)
    // No state is tracked, but without this flag some drivers misread the text of an OK packet.
    .union(Can::CLIENT_SESSION_TRACK)
    .union(Can::CLIENT_DEPRECATE_EOF);

/// What a client has asked for. A reset of its session starts from this again.
pub(super) struct Login {
    pub capabilities: Can,
    user: String,
    collation: u16,
    challenge: Challenge,
}

fn bad_handshake() -> Error {
    violation("Bad handshake; the server speaks version 4.1 of MySQL's protocol").mysql(1043)
}

pub(super) fn log_in(place: &mut Place, peer: &Peer) -> Result<Option<(Login, Session)>> {
    let mut challenge = password::challenge()?;
    greet(&place.server, peer, &challenge)?;
    let message = response(&place.server, peer)?;
    let response: HandshakeResponse<'_> =
        ParseBuf(&message).parse(()).map_err(|_| bad_handshake())?;
    if !response.capabilities().contains(Can::CLIENT_PROTOCOL_41) {
        return Err(bad_handshake());
    }
    peer.claim_login(
        true,
        response.user(),
        response.db_name().unwrap_or_default(),
    );
    if !peer.is_local() && !peer.socket.borrow().is_encrypted() {
        let message =
            "a connection from another address needs TLS; connect with --ssl-mode=VERIFY_IDENTITY";
        return Err(Error::new(SqlState::INVALID_AUTHORIZATION, message).mysql(3159));
    }
    let claim = Claim {
        user: decode_text(response.user())?,
        method: response.auth_plugin().map(AuthPlugin::as_bytes),
        answer: response.scramble_buf(),
    };
    let user = password::check(place, peer, &claim, &mut challenge)?;
    place.log_in()?;
    let login = Login {
        capabilities: response.capabilities() & CAPABILITIES,
        user,
        collation: response.collation().into(),
        challenge,
    };
    let session = login.open(
        place,
        peer,
        decode_text(response.db_name().unwrap_or_default())?,
    )?;
    place.log(
        Level::Debug,
        format_args!("user {} has connected with MySQL's protocol", login.user),
    );
    Ok(Some((login, session)))
}

fn greet(server: &Shared, peer: &Peer, challenge: &Challenge) -> Result<()> {
    let mut capabilities = CAPABILITIES;
    capabilities.set(Can::CLIENT_SSL, server.config.tls.is_some());
    let first: [u8; 8] = std::array::from_fn(|at| challenge[at]);
    let greeting = HandshakePacket::new(
        PROTOCOL_VERSION,
        MYSQL_VERSION.as_bytes(),
        peer.activity.id.cast_unsigned(),
        first,
        Some([&challenge[first.len()..], &[0]].concat()),
        capabilities,
        UTF8MB4,
        StatusFlags::SERVER_STATUS_AUTOCOMMIT,
        Some(SHA2),
    );
    peer.out().packet(|out| greeting.serialize(out));
    peer.flush()
}

/// The client's answer to the greeting, after it has started TLS if it wants to.
fn response(server: &Shared, peer: &Peer) -> Result<BytesMut> {
    // The client does not wait before it starts TLS, so nothing beyond such a request is read. No other answer is shorter.
    let mut left = TLS_REQUEST_BYTES;
    let mut read = |into: &mut [u8]| {
        let most = if left == 0 {
            into.len()
        } else {
            left.min(into.len())
        };
        let count = peer.socket.borrow_mut().read(&mut into[..most])?;
        left = left.saturating_sub(count);
        Ok(count)
    };
    let first =
        peer.incoming
            .borrow_mut()
            .message(&mut read, &mut peer.out().sequence, LOGIN_BYTES_MAX)?;
    let asked = ParseBuf(&first)
        .checked_eat_u32_le()
        .ok_or_else(bad_handshake)?;
    if !Can::from_bits_retain(asked).contains(Can::CLIENT_SSL) {
        return Ok(first);
    }
    // Further bytes could have been added on the way, and would pass for encrypted.
    let tls = server
        .config
        .current_tls()
        .filter(|_| peer.incoming.borrow().is_empty());
    peer.socket
        .borrow_mut()
        .start_tls(tls.ok_or_else(bad_handshake)?)?;
    peer.message(LOGIN_BYTES_MAX)
}

impl Login {
    /// A new session. An empty name selects no database.
    pub fn open(&self, place: &Place, peer: &Peer, database: &str) -> Result<Session> {
        let (server, backend) = (&place.server, &place.backend);
        let mut session =
            Session::login_mysql(backend.database.clone(), database, &self.user, peer)?;
        let collation = Collation::resolve(CollationId::from(self.collation));
        let charset = if collation.id == CollationId::UNKNOWN_COLLATION_ID {
            "utf8mb4"
        } else {
            collation.charset
        };
        let variables = [
            ("character_set_client", charset.to_owned()),
            match aurora_sql::Collation::with_id(self.collation) {
                Some(known) => ("collation_connection", known.into()),
                None => ("character_set_connection", charset.to_owned()),
            },
            ("character_set_results", charset.to_owned()),
            (
                "max_allowed_packet",
                server.config.max_message_bytes.to_string(),
            ),
            ("max_connections", server.config.max_connections.to_string()),
            ("port", peer.socket.borrow().port().to_string()),
        ];
        session.set_binary_log(backend.binlog.clone());
        session.describe_server(Arc::new(View::of(place)), &variables)?;
        if self.capabilities.contains(Can::CLIENT_FOUND_ROWS) {
            session.count_found_rows();
        }
        peer.socket.borrow().publish_transport();
        session.attach(&peer.activity, &[], peer)?;
        Ok(session)
    }

    /// Carries out `COM_CHANGE_USER`.
    pub fn change_user(
        &mut self,
        place: &Place,
        peer: &Peer,
        mut request: ParseBuf<'_>,
    ) -> Result<Session> {
        let user = decode_text(request.eat_null_str())?;
        let answer = request.checked_eat_u8_str().ok_or_else(bad_handshake)?;
        let database = decode_text(request.eat_null_str())?;
        peer.claim_login(true, user.as_bytes(), database.as_bytes());
        self.collation = request.checked_eat_u16_le().unwrap_or(self.collation);
        let method = self
            .capabilities
            .contains(Can::CLIENT_PLUGIN_AUTH)
            .then(|| request.eat_null_str());
        self.user = password::check(
            place,
            peer,
            &Claim {
                user,
                method,
                answer,
            },
            &mut self.challenge,
        )?;
        self.open(place, peer, database)
    }
}
