//! Tells the audit log of logins.

use aurora_datum::{Error, SqlState};
use aurora_session::{Actor, Record};

use crate::peer::Peer;
use crate::shared::Backend;

impl<O> Peer<O> {
    /// Notes whom the client claims to be. A connection that never says so is no login.
    pub fn claim_login(&self, is_mysql: bool, user: &[u8], database: &[u8]) {
        let text =
            |name: &[u8]| (!name.is_empty()).then(|| String::from_utf8_lossy(name).into_owned());
        self.claimed.set(Some(Actor {
            user: text(user),
            database: text(database),
            ..self.activity.actor(is_mysql)
        }));
    }
}

/// The message of an error may quote the client's options, so the log gets only these words.
fn reason(error: &Error) -> &'static str {
    match error.state().0 {
        "28P01" => "authentication failed",
        "28000" => "not authorized",
        "3D000" => "unknown database",
        "42501" => "permission denied",
        "53300" => "too many connections",
        "55000" | "57P01" | "57P03" => "not accepting connections",
        "57014" => "timeout",
        "08P01" => "protocol violation",
        _ => "error",
    }
}

/// Records the end of a login.
pub(crate) fn record_login<O>(backend: &Backend, peer: &Peer<O>, error: Option<&Error>) {
    let db = backend.database.cluster();
    let Some(actor) = peer.claimed.take().filter(|_| db.audit_log().is_some()) else {
        return;
    };
    let record = Record::new("login", &actor).with("tls", peer.socket.borrow().is_encrypted());
    match error {
        None => db.audit(&record, "accepted"),
        // `psql` does this before it asks for a password.
        Some(error) if error.state() == SqlState::CONNECTION_FAILURE => {
            db.audit(&record, "abandoned")
        }
        Some(error) => {
            let record = record.with("reason", reason(error));
            db.audit(&record.with("sqlstate", error.state().0), "refused");
        }
    }
}
