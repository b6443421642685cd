//! Runs MySQL's statements that control a session.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::Control;
use aurora_sql_syntax::mysql::{SessionStatement, of_expressions};
use aurora_sql_system::client::Signal;
use aurora_sql_system::settings::{Modes, Settings};

use crate::session::{Outcome, Request, Session};

impl Session {
    /// As [`Session::control_mysql`], but if it `may_defer`, a `COMMIT` need not wait until it is durable.
    pub(super) fn control_or_submit(
        &mut self,
        request: Request<'_>,
        statement: &SessionStatement,
        may_defer: bool,
    ) -> Result<Outcome> {
        match statement {
            SessionStatement::End {
                commits: true,
                chain: false,
            } if may_defer && self.submit_commit(request.host)? => Ok(Outcome::command("")),
            _ => self.control_mysql(request, statement),
        }
    }

    pub(in crate::session) fn control_mysql(
        &mut self,
        request: Request<'_>,
        statement: &SessionStatement,
    ) -> Result<Outcome> {
        use SessionStatement as S;
        let host = request.host;
        match statement {
            &S::Begin {
                read_only,
                takes_snapshot,
            } => self.begin_mysql(read_only, takes_snapshot, host)?,
            &S::End { commits, chain } => _ = self.end_block(host, commits, chain)?,
            // Without a transaction there is nothing to return to.
            S::Savepoint(_) if self.autocommit && !self.is_in_block() => {}
            S::Savepoint(name) => {
                self.begin()?;
                return self.control(request, Control::Savepoint(name.clone()));
            }
            S::Release(name) | S::RollbackTo(name) if !self.has_savepoint(name) => {
                let message = format!("SAVEPOINT {name} does not exist");
                return Err(Error::new(
                    SqlState::INVALID_SAVEPOINT_SPECIFICATION,
                    message,
                ));
            }
            S::Release(name) => return self.control(request, Control::Release(name.clone())),
            S::RollbackTo(name) => return self.control(request, Control::RollbackTo(name.clone())),
            &S::SetTransaction {
                modes: given,
                is_lasting,
            } => {
                let mut settings = Settings::clone(&self.settings);
                self.change_modes(&mut settings, is_lasting, |modes| {
                    given.level.and_then(|level| modes.set_mysql_level(level));
                    modes.read_only = given.read_only.unwrap_or(modes.read_only);
                    Ok(())
                })?;
                self.settings = Arc::new(settings);
            }
            S::Set { assignments, query } => {
                self.set_variables(request, assignments, query.as_deref())?
            }
            S::SelectInto { query, variables } => {
                return self.select_into(request, query, variables);
            }
            S::Do(query) => drop(self.evaluate(request, &of_expressions(query))?),
            S::Load(load) => return self.load_data(request, load),
            S::Program(text) => self.run_as_program(request, text)?,
            S::Use(name) => self.use_database(name, host)?,
            S::SetRole(choice) => self.activate_roles(choice, host)?,
            S::Kill { id, only_query } => {
                let [Datum::Int(id)] = self.evaluate_row(request, id)?[..] else {
                    return Err(Error::new(
                        SqlState::INVALID_PARAMETER_VALUE,
                        "KILL needs the id of a connection",
                    ));
                };
                self.kill(
                    id,
                    if *only_query {
                        Signal::Cancel
                    } else {
                        Signal::Terminate
                    },
                )?;
            }
            S::LockTables(tables) => self.lock_tables(tables, host)?,
            S::UnlockTables => {
                if self.settings.mysql.locked_tables.is_some() && !self.mysql.locks_all {
                    self.commit(host)?;
                }
                self.release_table_locks();
            }
            // Tables and privileges have no cache that could be out of date.
            S::Flush { locks_all } => {
                self.commit(host)?;
                if *locks_all {
                    self.require_privilege(&["RELOAD"])?;
                    self.lock_all_tables(host)?;
                }
            }
            S::Prepare { name, query } => self.prepare_named(request, name, query)?,
            S::Execute { name, variables } => return self.execute_named(name, variables, host),
            S::Deallocate(name) => self.deallocate_named(name)?,
            S::Show(shown) => return self.show_mysql(shown, host),
        }
        Ok(Outcome::command(""))
    }

    fn begin_mysql(
        &mut self,
        read_only: Option<bool>,
        takes_snapshot: bool,
        host: &dyn Host,
    ) -> Result<()> {
        if self.is_in_block() {
            self.commit(host)?;
        }
        if !self.mysql.locks_all {
            self.release_table_locks();
        }
        self.begin()?;
        if let Some(read_only) = read_only {
            Arc::make_mut(&mut self.settings).modes.read_only = read_only;
        }
        let modes = self.settings.modes;
        if takes_snapshot
            && modes.keeps_snapshot
            && !modes.locks_all_reads
            && self.settings.read_at.is_empty()
        {
            self.transaction(host)?
                .0
                .begin_repeatable_read(Via(host))
                .or_sql()?;
        } else if takes_snapshot {
            self.settings.warn(
                138,
                "WITH CONSISTENT SNAPSHOT was ignored, because it needs REPEATABLE READ",
            );
        }
        Ok(())
    }

    fn has_savepoint(&self, name: &str) -> bool {
        self.block.iter().any(|block| block.find(name).is_ok())
    }

    /// Changes the modes of the next transaction. A change that `is_lasting` applies to the later ones too.
    pub(super) fn change_modes(
        &self,
        settings: &mut Settings,
        is_lasting: bool,
        change: impl Fn(&mut Modes) -> Result<()>,
    ) -> Result<()> {
        match is_lasting {
            true => change(&mut settings.default_modes)?,
            false => self.check_no_transaction()?,
        }
        if self.is_in_block() {
            Ok(())
        } else {
            change(&mut settings.modes)
        }
    }

    pub(super) fn check_no_transaction(&self) -> Result<()> {
        if !self.is_in_block() {
            return Ok(());
        }
        let message =
            "Transaction characteristics can't be changed while a transaction is in progress";
        Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message))
    }
}
