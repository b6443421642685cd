//! What the audit log says about a session and its statements. It never gets a value or the text of an error.

use aurora_datum::{Error, SqlState};
use aurora_session::{Actor, Database, Record};
use aurora_sql_catalog::error::mysql_code;
use aurora_sql_syntax::mysql::in_default_syntax;
use aurora_sql_syntax::{Layout, normalized};

use super::Settings;

const STATEMENT_BYTES_MAX: usize = 64 << 10;

/// Why a statement was refused, if that is what its error means.
pub fn refusal_reason(error: &Error) -> Option<&'static str> {
    match error.state() {
        SqlState::INSUFFICIENT_PRIVILEGE => Some("permission denied"),
        SqlState::INVALID_AUTHORIZATION => Some("not authorized"),
        SqlState::READ_ONLY_SQL_TRANSACTION => Some("read-only"),
        _ => None,
    }
}

impl Settings {
    /// Who runs the statement, and from where.
    pub fn actor(&self) -> Actor {
        let identity = &self.identity;
        let mut actor = match self.activity() {
            Some(activity) => activity.actor(identity.may_change_database),
            None => Actor::of_this_thread(),
        };
        if identity.is_remote() {
            actor.user = Some(identity.login.name.to_string());
        }
        if self.mysql.logged.is_some() || self.applying != super::Applying::Nothing {
            "replication".clone_into(&mut actor.interface);
        }
        let role = identity.current();
        actor.role = (role.oid != identity.login.oid).then(|| role.name.to_string());
        actor.database = Some(self.path.database.clone()).filter(|name| !name.is_empty());
        actor
    }

    /// Adds a statement to a record, without its values and comments. One of MySQL must be in the default syntax.
    pub fn with_statement(&self, record: Record, text: &str) -> Record {
        let text = normalized(
            text,
            self.path.dialect,
            Layout::Compact,
            STATEMENT_BYTES_MAX,
        );
        record.with("statement", Some(text).filter(|text| !text.is_empty()))
    }

    /// Adds the codes of an error to a record.
    pub fn with_error(&self, record: Record, error: &Error) -> Record {
        record
            .with("sqlstate", error.state().0)
            .with("mysql_error", self.is_mysql().then(|| mysql_code(error).0))
    }

    /// Records an error if it is a refusal. `text` is the statement as it was sent.
    #[cold]
    pub fn audit_refusal(&self, db: &Database, error: &Error, text: &str) {
        if let Some(reason) = refusal_reason(error).filter(|_| db.audit_log().is_some()) {
            let text = match self.is_mysql() {
                true => in_default_syntax(text, self.path.sql_mode),
                false => text.into(),
            };
            let record = Record::new("statement", &self.actor()).with("reason", reason);
            let record = self.with_error(self.with_statement(record, &text), error);
            db.audit(&record, "refused");
        }
    }
}
