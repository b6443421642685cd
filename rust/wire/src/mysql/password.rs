//! Checks a client's answer to the challenge.
//!
//! In both methods the client sends the password's hash, masked by a hash of the challenge and of what is stored.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql::Verifier;
use mysql_common::packets::AuthSwitchRequest;
use mysql_common::proto::MySerialize;
use ring::digest::{self, SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256};

use super::packets::Peer;
use crate::incoming::LOGIN_BYTES_MAX;
use crate::shared::{Level, Place, random};

pub(super) const SHA2: &[u8] = b"caching_sha2_password";
const NATIVE: &[u8] = b"mysql_native_password";
/// What `caching_sha2_password` answers to a hash.
const IS_ACCEPTED: [u8; 2] = [1, 3];
const SEND_PASSWORD: [u8; 2] = [1, 4];

pub(super) type Challenge = [u8; 20];

/// Clients take it for a string, so it has only printable characters.
pub(super) fn challenge() -> Result<Challenge> {
    Ok(random()?.map(|byte| b'%' + byte % 90))
}

/// What a client has sent to log in.
pub(super) struct Claim<'a> {
    pub user: &'a str,
    /// `None` for a client that knows only `mysql_native_password`.
    pub method: Option<&'a [u8]>,
    pub answer: &'a [u8],
}

/// Whether the answer was made from the password that gives `stored` when it is hashed twice.
fn unmasks(
    algorithm: &'static digest::Algorithm,
    masked: [&[u8]; 2],
    answer: &[u8],
    stored: &[u8],
) -> bool {
    let mask = digest::digest(algorithm, &masked.concat());
    let hash: Vec<u8> = answer
        .iter()
        .zip(mask.as_ref())
        .map(|(a, b)| a ^ b)
        .collect();
    answer.len() == stored.len() && digest::digest(algorithm, &hash).as_ref() == stored
}

/// Does the rest of the exchange, and returns the role of the account. A user that does not exist gets the
/// exchange of an account with `caching_sha2_password`.
pub(super) fn check(
    place: &Place,
    peer: &Peer,
    claim: &Claim<'_>,
    challenge: &mut Challenge,
) -> Result<String> {
    let server = &place.server;
    let is_trusted = peer.is_local() && server.config.trust;
    let database = &place.backend.database;
    let account = database.account_for(claim.user, peer.activity.peer.ip(), peer)?;
    let find_stored = || {
        let role = account.as_ref();
        role.map_or(Ok(None), |role| database.verifier(role, peer))
    };
    let (mut is_sha2, mut answer) = (claim.method == Some(SHA2), claim.answer.to_vec());
    // A client that prefers another method than the one that was announced waits for a new challenge.
    if !is_sha2 && claim.method.is_some() {
        let native = find_stored()?.and_then(|of| of.mysql?.native);
        // Where no password is checked, a client may know nothing but the older method.
        is_sha2 = native.is_none() && !is_trusted;
        *challenge = self::challenge()?;
        let method = if is_sha2 { SHA2 } else { NATIVE };
        let request = AuthSwitchRequest::new(method, [&challenge[..], &[0]].concat());
        peer.out().packet(|out| request.serialize(out));
        peer.flush()?;
        answer = peer.message(LOGIN_BYTES_MAX)?.to_vec();
    }
    let has_password = !matches!(*answer, [] | [0]);
    // The client may have taken its time, so the password is read after its answer.
    let stored = find_stored()?;
    let is_right = stored
        .as_ref()
        .and_then(|of| of.mysql.as_ref())
        .is_some_and(|of| match is_sha2 {
            true => unmasks(&SHA256, [&of.sha2, &challenge[..]], &answer, &of.sha2),
            false => of
                .native
                .is_some_and(|native| unmasks(&SHA1, [&challenge[..], &native], &answer, &native)),
        });
    if let Some(role) = account.clone().filter(|_| is_right || is_trusted) {
        if is_sha2 && has_password {
            peer.out().packet(|out| out.extend(IS_ACCEPTED));
        }
        return Ok(role);
    }
    if is_sha2
        && has_password
        && peer.socket.borrow().is_encrypted()
        && accepts_password(place, peer, stored.clone())?
        && let Some(role) = account
    {
        return Ok(role);
    }
    if stored.is_some_and(|of| of.mysql.is_none()) {
        let message = format!(
            "user {} has no hash for MySQL's logins; set the password again, or use TLS",
            claim.user
        );
        place.log(Level::Warning, message);
    }
    let (host, used) = (
        peer.activity.host(),
        if has_password { "YES" } else { "NO" },
    );
    let message = format!(
        "Access denied for user '{}'@'{host}' (using password: {used})",
        claim.user
    );
    Err(Error::new(SqlState::INVALID_AUTHORIZATION, message))
}

/// Asks for the password itself, which can be checked against PostgreSQL's verifier.
fn accepts_password(place: &Place, peer: &Peer, stored: Option<Verifier>) -> Result<bool> {
    peer.out().packet(|out| out.extend(SEND_PASSWORD));
    peer.flush()?;
    let sent = peer.message(LOGIN_BYTES_MAX)?;
    let password = str::from_utf8(sent.strip_suffix(&[0]).unwrap_or(&sent));
    // Nothing matches this one, and it takes as long to find that out.
    let stored = stored.unwrap_or_else(|| Verifier {
        iterations: 4096,
        salt: place.server.secret.to_vec(),
        stored_key: Vec::new(),
        server_key: Vec::new(),
        mysql: None,
    });
    Ok(password.is_ok_and(|password| stored.accepts(password)))
}
