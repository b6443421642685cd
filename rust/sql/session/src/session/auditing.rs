//! Tells the audit log of refused statements, and of changes of roles, grants and schemas.

use aurora_datum::{Error, Result};
use aurora_session::{Record, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::ObjectStatement;
use aurora_sql_syntax::mysql::ddl::Statement as MySqlStatement;
use aurora_sql_syntax::tables::TableStatement;
use aurora_sql_system::settings::{Settings, refusal_reason};
use sqlparser::ast;

use super::connection::Session;
use super::explain;
use super::outcome::Outcome;
use super::request::Request;
use super::schema_change::SchemaChange;

impl SchemaChange {
    /// Its command tag, unless it changes only rows, locks or statistics.
    fn audited_tag(&self) -> Option<String> {
        match self {
            SchemaChange::Fault(_) => Some("ALTER SYSTEM".to_owned()),
            SchemaChange::Tree(tree) => tree.with(|tree| match tree {
                ast::Statement::CreateIndex(_) => Some("CREATE INDEX".to_owned()),
                ast::Statement::CreateView(_) => Some("CREATE VIEW".to_owned()),
                ast::Statement::Truncate(_) => Some("TRUNCATE TABLE".to_owned()),
                _ => None,
            }),
            SchemaChange::Table(tree) => tree.with(|tree| {
                let is_only_explained =
                    matches!(explain::options_of(tree), Ok(Some(of)) if !of.analyze);
                (!is_only_explained && !matches!(tree, TableStatement::Refresh(_)))
                    .then(|| tree.tag().to_owned())
            }),
            SchemaChange::Object(statement) => {
                (!matches!(**statement, ObjectStatement::Maintenance(_))).then(|| statement.tag())
            }
            SchemaChange::MySql(statement) => match **statement {
                MySqlStatement::Maintain(..)
                | MySqlStatement::ExtendColumn { .. }
                | MySqlStatement::LearnCollation { .. } => None,
                _ => Some(statement.tag().to_owned()),
            },
        }
    }
}

fn event_of(tag: &str) -> &'static str {
    let has = |words: &[&str]| tag.split(' ').any(|word| words.contains(&word));
    match () {
        () if has(&["GRANT", "REVOKE", "PRIVILEGES", "POLICY", "OWNED"]) => "grant",
        () if has(&["ROLE", "USER"]) => "role",
        () if has(&["SYSTEM"]) => "fault",
        () => "schema",
    }
}

/// Records a schema change that has failed, or has its transaction record one that has not.
pub(super) fn audit_change(
    request: Request<'_>,
    change: &SchemaChange,
    txn: &Transaction,
    settings: &Settings,
    outcome: Result<Outcome>,
) -> Result<Outcome> {
    let (db, waiter) = (txn.database(), Via(request.host));
    // A refusal has a record of its own.
    let is_refused = matches!(&outcome, Err(error) if refusal_reason(error).is_some());
    let Some(tag) = change.audited_tag().filter(|_| !is_refused) else {
        return outcome;
    };
    let record = || {
        let record = Record::new(event_of(&tag), &settings.actor()).with("action", &tag);
        settings.with_statement(record, request.text)
    };
    match &outcome {
        Ok(_) if db.is_audited(waiter) => txn.audit_change(waiter, record()).or_sql()?,
        Err(error) if db.audit_log().is_some() => {
            db.audit(&settings.with_error(record(), error), "failed")
        }
        _ => {}
    }
    outcome
}

impl Session {
    /// Records an error that a server reports or a routine handles, if it is a refusal. Without the name of another `command`,
    /// it is about the client's last statement.
    pub fn audit_refusal(&self, error: &Error, command: Option<&str>) {
        if refusal_reason(error).is_some() {
            let last = || Some(self.settings.activity()?.audited_query());
            let text = command.map(str::to_owned).or_else(last).unwrap_or_default();
            self.settings.audit_refusal(&self.database.db, error, &text);
        }
    }
}
