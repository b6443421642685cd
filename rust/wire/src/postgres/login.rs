//! The start of a connection: TLS, the password, and the session's first settings.

use std::collections::BTreeMap;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql::{DEFAULT_DATABASE, Session};
use pgwire::api::auth::sasl::scram::{SCRAM_ITERATIONS, ScramSecret, ScramServerAuth};
use pgwire::messages::startup::{GssEncRequest, PasswordMessageFamily, SslRequest, Startup};
use pgwire::messages::{DecodeContext, Message, PgWireFrontendMessage};
use ring::hmac;

use super::incoming::{decode, word};
use super::outgoing::Authentication;
use super::peer::Peer;
use crate::config::POSTGRES_ALPN;
use crate::incoming::{LOGIN_BYTES_MAX, violation};
use crate::shared::{Event, Level, Place, Shared, random};

/// The newest version that the server speaks, 3.2. It differs from 3.0 only in its longer secret for cancels.
const VERSION: u32 = (3 << 16) | 2;
const OLDEST_VERSION: u32 = 3 << 16;
const SECRET_BYTES: usize = 32;
const OLD_SECRET_BYTES: usize = 4;
/// The longest secret that the protocol allows.
const SECRET_BYTES_MAX: usize = 256;
/// The first byte of a TLS handshake. No message of the start-up is long enough to begin with it.
const TLS_HANDSHAKE: u8 = 0x16;
const CANCEL_REQUEST: u32 = 80_877_102;
const INVALID_PASSWORD: SqlState = SqlState("28P01");
const SCRAM: &str = "SCRAM-SHA-256";
const SCRAM_WITH_BINDING: &str = "SCRAM-SHA-256-PLUS";

/// What a client's start-up message has settled.
struct Opening {
    version: u32,
    parameters: BTreeMap<String, String>,
}

/// Returns the session, and whether it takes the commands of logical replication. `None` stands for a connection that
/// only cancels another's statement.
pub(super) fn log_in(place: &mut Place, peer: &Peer) -> Result<Option<(Session, bool)>> {
    let server = place.server.clone();
    let Some(Opening {
        version,
        mut parameters,
    }) = start(&server, peer)?
    else {
        return Ok(None);
    };
    let claimed = |name: &str| {
        parameters
            .get(name)
            .filter(|of| !of.is_empty())
            .map(String::as_bytes)
    };
    let user = claimed("user").unwrap_or_default();
    peer.claim_login(false, user, claimed("database").unwrap_or(user));
    let is_local = peer.is_local();
    if !is_local && !peer.activity.is_relayed && !peer.socket.borrow().is_encrypted() {
        let message =
            "a connection from another address needs TLS; connect with sslmode=verify-full";
        return Err(Error::new(SqlState::INVALID_AUTHORIZATION, message));
    }
    let user = parameters.remove("user").filter(|user| !user.is_empty());
    let user = user.ok_or_else(|| {
        Error::new(
            SqlState::INVALID_AUTHORIZATION,
            "the connection names no user",
        )
    })?;
    let database = parameters
        .remove("database")
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| user.clone());
    let needs_password = !(is_local && server.config.trust);
    if needs_password {
        check_password(place, peer, &user)?;
    }
    if !aurora_sql::AccountName::of_role(&user).admits(peer.activity.peer.ip()) {
        let message = format!("role \"{user}\" is not permitted to log in from this address");
        return Err(Error::new(SqlState::INVALID_AUTHORIZATION, message));
    }
    peer.out().authentication(Authentication::Done, &[]);
    let replicates = wants_replication(parameters.remove("replication"))?;
    place.log_in()?;
    let mut session = Session::login(place.backend.database.clone(), &database, &user, peer)
        .map_err(|error| match error.state() {
            SqlState::INVALID_CATALOG_NAME => {
                error.with_hint(format!("the first database is \"{DEFAULT_DATABASE}\""))
            }
            _ => error,
        })?;
    if replicates {
        session.slots(peer)?.check_permitted()?;
    }
    if needs_password {
        session.note_authentication("scram-sha-256");
    }
    peer.socket.borrow().publish_transport();
    session.show_as(
        "max_connections",
        &server.config.max_connections.to_string(),
    )?;
    session.show_as("port", &peer.socket.borrow().port().to_string())?;
    session.show_as(
        "ssl",
        if server.config.tls.is_some() {
            "on"
        } else {
            "off"
        },
    )?;
    session.attach(&peer.activity, &settings(parameters)?, peer)?;
    let secret: [u8; SECRET_BYTES] = random()?;
    let secret = match version {
        VERSION => &secret[..],
        _ => &secret[..OLD_SECRET_BYTES],
    };
    place.set_secret(secret);
    peer.out().key(peer.activity.id, secret);
    place.log(
        Level::Debug,
        format_args!("user {user} has connected to database {database}"),
    );
    Ok(Some((session, replicates)))
}

fn wants_replication(parameter: Option<String>) -> Result<bool> {
    match parameter.as_deref() {
        None | Some("false" | "off" | "no" | "0") => Ok(false),
        Some("database") => Ok(true),
        Some(_) => Err(Error::unsupported("physical replication")
            .with_hint("for logical replication, name a database and set replication=database")),
    }
}

/// Begins TLS if the client has begun its handshake without asking. Returns whether it has.
fn start_direct_tls(server: &Shared, peer: &Peer) -> Result<bool> {
    if peer.peek()? != TLS_HANDSHAKE {
        return Ok(false);
    }
    let Some(tls) = server.config.current_tls() else {
        return Err(violation(
            "the client has begun TLS, but the server has no certificate",
        ));
    };
    let hello = peer.incoming.borrow_mut().bytes.split();
    peer.socket.borrow_mut().start_postgres_tls(tls, &hello)?;
    peer.peek()?;
    // Without it, a client that means another protocol could be led here.
    match peer.socket.borrow().application_protocol() {
        Some(POSTGRES_ALPN) => Ok(true),
        _ => Err(violation(
            "direct TLS needs the ALPN protocol \"postgresql\"",
        )),
    }
}

/// Settles the encryption and the protocol's version.
fn start(server: &Shared, peer: &Peer) -> Result<Option<Opening>> {
    let is_direct = start_direct_tls(server, peer)?;
    let (mut may_ask_tls, mut may_ask_gss) = (true, true);
    loop {
        let (mut socket, mut incoming) = (peer.socket.borrow_mut(), peer.incoming.borrow_mut());
        let mut frame = incoming.first_frame(&mut socket)?;
        match [4, 8].map(|offset| word(&frame, offset)) {
            _ if SslRequest::is_ssl_request_packet(&frame) && std::mem::take(&mut may_ask_tls) => {
                // Someone on the way could have added them, and they would pass for encrypted.
                if !incoming.is_empty() {
                    return Err(violation("unencrypted data follows the request for TLS"));
                }
                match server.config.current_tls().filter(|_| !is_direct) {
                    Some(tls) => {
                        socket.write(b"S")?;
                        socket.start_postgres_tls(tls, &[])?;
                    }
                    None => socket.write(b"N")?,
                }
            }
            _ if GssEncRequest::is_gss_enc_request_packet(&frame)
                && std::mem::take(&mut may_ask_gss) =>
            {
                socket.write(b"N")?
            }
            [Some(CANCEL_REQUEST), Some(id)] => {
                let (id, secret) = (id.cast_signed(), frame[12..].to_vec());
                if secret.len() <= SECRET_BYTES_MAX && !server.cancel(id, &secret) {
                    server.tell(Event::Cancel { id, secret });
                }
                return Ok(None);
            }
            [Some(version), ..] if version >> 16 == VERSION >> 16 => {
                let is_text = str::from_utf8(&frame[8..]).is_ok();
                // The decoder knows only some of the versions.
                frame[4..8].copy_from_slice(&OLDEST_VERSION.to_be_bytes());
                let startup = Startup::decode(&mut frame, &DecodeContext::default())
                    .ok()
                    .flatten()
                    .filter(|_| is_text);
                let mut parameters = startup
                    .ok_or_else(|| violation("invalid start-up message"))?
                    .parameters;
                let is_extension = |name: &String| name.starts_with("_pq_.");
                let extensions: Vec<&String> = parameters
                    .keys()
                    .filter(|name| is_extension(name))
                    .collect();
                if version > VERSION || !extensions.is_empty() {
                    peer.out().negotiate(version.min(VERSION), &extensions);
                }
                parameters.retain(|name, _| !is_extension(name));
                return Ok(Some(Opening {
                    version: version.min(VERSION),
                    parameters,
                }));
            }
            _ => {
                return Err(violation(
                    "unknown protocol; the server speaks version 3 of PostgreSQL's",
                ));
            }
        }
    }
}

/// The stored form of a user's password. A user without one gets a secret that nothing matches, so that the exchange
/// does not tell which users exist.
fn secret_of(place: &Place, peer: &Peer, user: &str) -> Result<ScramSecret> {
    let server = &place.server;
    Ok(match place.backend.database.verifier(user, peer)? {
        Some(stored) => ScramSecret::Verifier {
            salt: stored.salt,
            iterations: stored.iterations as usize,
            stored_key: stored.stored_key,
            server_key: stored.server_key,
        },
        None => {
            let salt = hmac::sign(
                &hmac::Key::new(hmac::HMAC_SHA256, &server.secret),
                user.as_bytes(),
            );
            ScramSecret::verifier_from_salted_password(
                salt.as_ref()[..16].to_vec(),
                server.secret.to_vec(),
                SCRAM_ITERATIONS,
            )
        }
    })
}

fn check_password(place: &Place, peer: &Peer, user: &str) -> Result<()> {
    let ask = |step: Authentication, data: &[u8]| -> Result<PasswordMessageFamily> {
        peer.out().authentication(step, data);
        peer.flush()?;
        match decode(peer.frame_within(LOGIN_BYTES_MAX)?)? {
            PgWireFrontendMessage::PasswordMessageFamily(answer) => Ok(answer),
            _ => Err(violation(
                "the client has sent another message in place of its password",
            )),
        }
    };
    // The library's messages may quote what the client has sent.
    let malformed = |_| violation("invalid SCRAM message");
    let (scram, mechanisms) = match &peer.socket.borrow().identity {
        Some(tls) => (tls.scram.clone(), &[SCRAM_WITH_BINDING, SCRAM][..]),
        None => (ScramServerAuth::new(), &[SCRAM][..]),
    };
    let offer = mechanisms.join("\0") + "\0\0";
    let first = ask(Authentication::Sasl, offer.as_bytes())?
        .into_sasl_initial_response()
        .map_err(malformed)?;
    let data = first.data.unwrap_or_default();
    if !mechanisms.contains(&&*first.auth_method)
        || data.starts_with(b"p") != (first.auth_method == SCRAM_WITH_BINDING)
    {
        return Err(violation(
            "the client has chosen a login method that was not offered",
        ));
    }
    let (challenge, exchange) = scram
        .on_client_first_message_with_secret(&data, secret_of(place, peer, user)?)
        .map_err(malformed)?;
    let proof = ask(Authentication::SaslContinue, challenge.as_bytes())?
        .into_sasl_response()
        .map_err(malformed)?;
    let failed = |_| {
        Error::new(
            INVALID_PASSWORD,
            format!("password authentication failed for user \"{user}\""),
        )
    };
    let signature = exchange
        .on_client_final_message(&proof.data)
        .map_err(failed)?;
    peer.out()
        .authentication(Authentication::SaslFinal, signature.as_bytes());
    Ok(())
}

/// The settings among the parameters, after those in `options`.
fn settings(mut parameters: BTreeMap<String, String>) -> Result<Vec<(String, String)>> {
    let (mut words, mut settings) = (
        split_options(&parameters.remove("options").unwrap_or_default()).into_iter(),
        Vec::new(),
    );
    while let Some(word) = words.next() {
        let assignment = match word.strip_prefix("-c").or(word.strip_prefix("--")) {
            None if word == "-e" => "datestyle=dmy".to_owned(),
            Some("") => words.next().unwrap_or_default(),
            rest => rest.unwrap_or_default().to_owned(),
        };
        let invalid = || {
            Error::new(
                SqlState::SYNTAX_ERROR,
                format!("invalid connection option \"{word}\"; write -c name=value"),
            )
        };
        let (name, value) = assignment.split_once('=').ok_or_else(invalid)?;
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    settings.extend(parameters);
    Ok(settings)
}

/// Splits at the spaces that no backslash escapes.
fn split_options(text: &str) -> Vec<String> {
    let (mut words, mut word, mut chars) = (Vec::new(), String::new(), text.chars().chain([' ']));
    while let Some(next) = chars.next() {
        match next {
            '\\' => word.extend(chars.next()),
            _ if next.is_whitespace() => {
                words.extend((!word.is_empty()).then(|| std::mem::take(&mut word)))
            }
            _ => word.push(next),
        }
    }
    words
}
