//! Extends a column when a statement first stores a value in it that only MySQL has, such as the date `2020-05-00`.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::Attempt;
use aurora_session::{Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::column_to_extend;
use aurora_sql_syntax::mysql::ddl::Statement;

use crate::session::schema_change::{SchemaChange, change_schema};
use crate::session::{Outcome, Request, Session};

/// The schema change that an error asks for. Any other error is returned.
fn extension(error: Error) -> Result<SchemaChange> {
    let statement = column_to_extend(&error).map(|(table, column)| Statement::ExtendColumn {
        table: table.to_owned(),
        column: column.to_owned(),
    });
    Ok(SchemaChange::MySql(Box::new(statement.ok_or(error)?)))
}

impl Session {
    /// Runs a statement, and runs it again after each column that it needs has been extended.
    pub(in crate::session) fn extending_columns(
        &mut self,
        request: Request<'_>,
        mut run: impl FnMut(&mut Session) -> Result<Outcome>,
    ) -> Result<Outcome> {
        let mut extended = Vec::new();
        let (checkpoint, modes) = (self.settings.checkpoint(), self.settings.modes);
        loop {
            let error = match run(self) {
                Err(error) => error,
                done => return done,
            };
            match column_to_extend(&error).map(|names| <[&str; 2]>::from(names).map(str::to_owned))
            {
                Some(names) if !extended.contains(&names) => extended.push(names),
                _ => return Err(error),
            }
            // The change must not commit an open transaction, which may hold locks on the table.
            if self.is_in_block() && self.settings.mysql.locked_tables.is_none() {
                let (txn, waiter) = (self.transaction(request.host)?.0, Via(request.host));
                let savepoint = txn.savepoint(waiter, None).or_sql()?;
                let changed = self.extend_column_in(&txn, error, request.host);
                let left = txn.leave_savepoint(waiter, savepoint, changed.is_err());
                left.or_sql().inspect_err(|_| self.rollback())?;
                changed?;
            } else if self.has_work_to_undo(request.host)? {
                // The session gives its table locks up for a schema change, but the transaction's writes rely on them.
                let message = "under LOCK TABLES, a column's first partial date, TIME outside a day or invalid ENUM value \
                    must be in the transaction's first write; commit, and repeat the statement";
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            } else {
                self.commit(request.host)?;
                // That commit or the failed attempt has used up the modes of SET TRANSACTION, but the statement goes on.
                Arc::make_mut(&mut self.settings).modes = modes;
                self.change_mysql_schema(request, &extension(error)?)
                    .inspect_err(|_| self.restore(self.settings.clone()))?;
            }
            self.settings.return_to(checkpoint.as_ref());
        }
    }

    /// Whether the open transaction, if there is one, has writes or savepoints.
    fn has_work_to_undo(&mut self, host: &dyn Host) -> Result<bool> {
        if !self.is_in_block() {
            return Ok(false);
        }
        let (txn, _) = self.transaction(host)?;
        let changes = txn
            .step(Via(host), |_, txn| Attempt::Ok(txn.changes()))
            .or_sql()?;
        Ok(changes > 0 || self.block.iter().any(|block| !block.marks.is_empty()))
    }

    /// Extends the column that an error of `COLUMN_NOT_EXTENDED` names, within a transaction. Any other error is returned.
    pub fn extend_column_in(
        &self,
        txn: &Arc<Transaction>,
        error: Error,
        host: &dyn Host,
    ) -> Result<()> {
        self.change_in(txn, &extension(error)?, host)
    }

    /// Gives a table of the engine the collation with a number, if a source's log had left that out and it is still empty.
    pub fn learn_collation_in(
        &self,
        txn: &Arc<Transaction>,
        table: &str,
        collation: u16,
        host: &dyn Host,
    ) -> Result<()> {
        let table = table.to_owned();
        let statement = Statement::LearnCollation { table, collation };
        self.change_in(txn, &SchemaChange::MySql(Box::new(statement)), host)
    }

    fn change_in(
        &self,
        txn: &Arc<Transaction>,
        change: &SchemaChange,
        host: &dyn Host,
    ) -> Result<()> {
        change_schema(
            Request::new("", &[], host),
            change,
            (txn, false),
            &self.settings,
            &self.context()?,
        )
        .map(drop)
    }
}
