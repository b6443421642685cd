//! Runs MySQL's stored programs. Their statements take the path of a client's, so those of a procedure commit one by one.

use std::mem::{replace, take};
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Volatility};
use aurora_engine::{Attempt, Txn};
use aurora_session::{Engine, Host, Via};
use aurora_sql_binder::Namespace;
use aurora_sql_catalog::error::{OrSql, Signaled};
use aurora_sql_catalog::routines::StoredProgram;
use aurora_sql_catalog::{Objects, RoutineKind};
use aurora_sql_execute::{Invocation, Returned, TriggerData, is_within_write};
use aurora_sql_plan::RoutineCall;
use aurora_sql_syntax::{Dialect, with_large_stack};
use aurora_sql_system::client::SessionState;
use aurora_sql_system::settings::{Settings, SystemVariable};

use super::backend::{Caller, Entry, InSession};
use super::detached::WithoutTables;
use super::instances::Kept;
use crate::interpreter::{Answer, Instance, MySqlBackend, Wanted};
use crate::session::connection::Session;
use crate::session::request::Request;
use crate::session::running::is_from_schema_change;

fn variable<'s>(settings: &'s Settings, name: &str) -> Result<&'s str> {
    Ok(match settings.others.get(name) {
        Some(text) => text.as_str(),
        None => SystemVariable::named(name)?.default,
    })
}

impl Session {
    /// What is bound without the catalog stays valid, and needs no transaction.
    pub(super) fn without_catalog<T>(
        &self,
        bind: &dyn Fn(&Namespace<'_>) -> Result<T>,
    ) -> Result<T> {
        with_large_stack(|| {
            bind(&Namespace::new(
                &WithoutTables(&Objects::initial()),
                &self.settings.path,
            )?)
        })
    }

    pub(super) fn stored_instance(
        &self,
        call: &Arc<RoutineCall>,
        trigger: Option<&TriggerData<'_>>,
    ) -> Result<Arc<Kept>> {
        let (instance, _) =
            self.without_catalog(&|names| Instance::new(call, trigger, names, &self.settings))?;
        Ok(Arc::new(Kept {
            instance,
            path: self.settings.path.clone(),
            validity: None,
            plans: Default::default(),
        }))
    }

    /// Runs a function or a trigger in this inner session. The calling statement keeps its own counts and warnings.
    pub(super) fn run_stored_function(
        &mut self,
        invocation: Invocation<'_>,
        arguments: Vec<Datum>,
    ) -> Result<Returned> {
        let Invocation { call, trigger, .. } = invocation;
        if !self.settings.is_mysql() {
            Arc::make_mut(&mut Arc::make_mut(&mut self.settings).path).dialect = Dialect::MySql;
        }
        self.adopt_variables();
        // A function that only reads stays at its caller's state. Within a change, the queries of any other program move to
        // the transaction's snapshot, if it has one. In the remaining cases their scans do so.
        let is_volatile = call.routine().volatility == Volatility::Volatile;
        let is_in_change = trigger.is_some() || is_within_write();
        let txn = invocation.txn.filter(|txn| {
            is_in_change
                && is_volatile
                && self.settings.modes.keeps_snapshot
                && txn.keeps_snapshot()
        });
        if self.settings.modes.keeps_snapshot && txn.is_none() && (is_in_change || !is_volatile) {
            Arc::make_mut(&mut self.settings).modes.keeps_snapshot = false;
        }
        let mut state = self.state.mysql.lock();
        let outer = take(&mut state.current);
        let kept = (
            take(&mut state.previous),
            state.last_insert_id,
            state.row_count,
            state.found_rows,
        );
        drop(state);
        let returned = self.run_stored_program(call, arguments, trigger, invocation.host);
        // The caller goes on to write.
        let left = txn.map_or(Ok(()), |txn| {
            let begin = |engine: &Engine, txn: &mut Txn| {
                engine.begin_statement(txn);
                Attempt::Ok(())
            };
            txn.later_step(Via(invocation.host), begin).or_sql()
        });
        let returned = returned.and_then(|returned| left.map(|()| returned));
        let state = &mut *self.state.mysql.lock();
        (
            state.previous,
            state.last_insert_id,
            state.row_count,
            state.found_rows,
        ) = kept;
        let own = replace(&mut state.current, outer).warnings;
        own.into_iter()
            .filter(|_| trigger.is_none())
            .for_each(|warning| state.current.push(warning));
        returned
    }

    /// Runs a program in its own database, with the settings of its creation, and as its definer if it asks for that.
    pub(in crate::session) fn run_stored_program(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
        trigger: Option<&TriggerData<'_>>,
        host: &dyn Host,
    ) -> Result<Returned> {
        let caller = Caller {
            host,
            client: None,
            trigger,
            may_commit: false,
        };
        let Some(stored) = &call.routine().mysql else {
            return self.interpret(call, Entry::Call(arguments), caller);
        };
        self.check_recursion(call, stored)?;
        let outer = self.settings.clone();
        if call.routine().is_security_definer {
            self.become_definer(&call.object, trigger, host)?;
        }
        self.state.mysql.lock().programs.push(call.object.oid);
        let returned = self
            .switch_to(
                &call.object.name.database,
                &stored.sql_mode,
                &stored.connection_collation,
            )
            .and_then(|()| self.interpret(call, Entry::Call(arguments), caller));
        self.state.mysql.lock().programs.pop();
        // Any other SET of a procedure outlasts it.
        if !Arc::ptr_eq(&self.settings, &outer) && call.routine().kind == RoutineKind::Procedure {
            Arc::make_mut(&mut self.settings).set_identity(outer.identity.clone());
            self.switch_to(
                &outer.path.database,
                variable(&outer, "sql_mode")?,
                variable(&outer, "collation_connection")?,
            )?;
        }
        returned
    }

    fn switch_to(&mut self, database: &str, sql_mode: &str, collation: &str) -> Result<()> {
        if self.settings.path.database != database {
            database.clone_into(
                &mut Arc::make_mut(&mut Arc::make_mut(&mut self.settings).path).database,
            );
        }
        for (name, value) in [("sql_mode", sql_mode), ("collation_connection", collation)] {
            if variable(&self.settings, name)? != value {
                Arc::make_mut(&mut self.settings).set_mysql(name, value.to_owned())?;
            }
        }
        Ok(())
    }

    fn check_recursion(&self, call: &RoutineCall, stored: &StoredProgram) -> Result<()> {
        let depth = self
            .state
            .mysql
            .lock()
            .programs
            .iter()
            .filter(|oid| **oid == call.object.oid)
            .count();
        let (number, message) = match call.routine().kind {
            _ if depth == 0 => return Ok(()),
            RoutineKind::Procedure => match variable(&self.settings, "max_sp_recursion_depth")?
                .parse::<usize>()
                .unwrap_or(0)
            {
                limit if depth <= limit => return Ok(()),
                limit => (
                    1456,
                    format!(
                        "Recursive limit {limit} was exceeded for routine {}; raise max_sp_recursion_depth",
                        stored.name
                    ),
                ),
            },
            _ => (
                1424,
                "Recursive stored functions and triggers are not allowed.".to_owned(),
            ),
        };
        Err(Error::new(SqlState::STATEMENT_TOO_COMPLEX, message).mysql(number))
    }
}

impl InSession<'_> {
    pub(super) fn run_mysql(&mut self, request: Request<'_>, wanted: Wanted) -> Result<Answer> {
        let outcome = self.session.run_mysql_command(request)?;
        if outcome.procedure().is_some()
            || request
                .names()
                .is_some_and(|names| names.is_mysql_expression)
        {
            return self.answer(outcome, wanted);
        }
        self.session.finish(&outcome);
        let answer = self.answer(outcome, wanted)?;
        if answer.columns().is_some() {
            let found = &mut self.session.state.mysql.lock().found_rows;
            *found = answer.count.max(*found);
        }
        Ok(answer)
    }
}

impl MySqlBackend for InSession<'_> {
    fn state(&self) -> &Arc<SessionState> {
        &self.session.state
    }

    fn send(&mut self, result: Answer) -> Result<()> {
        self.session.keep_result(
            result.columns().unwrap_or_default().to_vec(),
            result.rows,
            false,
        )
    }

    fn catch(&mut self, error: Error) -> Result<()> {
        let class = error
            .state()
            .0
            .get(..2)
            .filter(|_| Signaled::of(&error).is_none());
        // A function cannot roll its caller's transaction back, or plan its caller's statement again.
        let ends_caller =
            class == Some("40") || is_from_schema_change(&error) || !self.session.is_in_block();
        if matches!(class, Some("57" | "08")) || self.session.inner.is_some() && ends_caller {
            return Err(error);
        }
        self.session.audit_refusal(&error, None);
        self.session.fail_mysql(error, self.caller.host);
        Ok(())
    }
}
