//! Prepared statements: those of the protocol, and those of `PREPARE`.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_session::Host;
use aurora_sql_syntax::Control;
use aurora_sql_syntax::mysql::{SessionStatement, in_default_syntax, placeholder_count};

use crate::session::planning::Command;
use crate::session::{Outcome, Parameter, PreparedStatement, Request, Session};

/// The name under which the session keeps a statement of `PREPARE`. Those of the protocol are numbers.
fn stored_name(name: &str) -> String {
    format!("PREPARE {name}")
}

fn unknown(name: &str, verb: &str) -> Error {
    let message = format!("Unknown prepared statement handler ({name}) given to {verb}");
    Error::new(SqlState("26000"), message)
}

impl Session {
    /// Prepares a statement under a name that is not in use. The types of its parameters are those of each execution.
    pub fn prepare_mysql(
        &mut self,
        name: &str,
        text: &str,
        host: &dyn Host,
    ) -> Result<Arc<PreparedStatement>> {
        self.clear_diagnostics();
        let text = &*in_default_syntax(text, self.sql_mode());
        let count = placeholder_count(text);
        if count > u16::MAX.into() {
            let message = "Prepared statement contains too many placeholders";
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).mysql(1390));
        }
        let mut statement = PreparedStatement {
            text: text.to_owned(),
            parameters: vec![Type::Unknown; count],
            path: Some(self.settings.path.clone()),
            ..PreparedStatement::default()
        };
        let nulls = vec![Parameter::null(Type::Unknown); count];
        let parameters = self
            .with_variables(Request::new(text, &nulls, host))?
            .unwrap_or(nulls);
        let request = Request::new(text, &parameters, host);
        match self.admit(request)? {
            // The results of a procedure are known only when it runs.
            Command::Data(data) if data.is_call() => {
                drop(self.current_plan(request.to_describe(), data)?)
            }
            Command::Data(data) => {
                statement.columns = self.current_plan(request.to_describe(), data)?.columns()
            }
            Command::Control(Control::MySql(control)) => {
                use SessionStatement::{Deallocate, Execute, Prepare};
                if matches!(*control, Prepare { .. } | Execute { .. } | Deallocate(_)) {
                    return Err(Error::unsupported(
                        "preparing a statement about prepared statements",
                    )
                    .mysql(1295));
                }
                statement.control = Some(control);
            }
            _ => {}
        }
        self.keep_statement(name, statement)?;
        self.statement(name).cloned()
    }

    /// As [`Session::start`], for a prepared statement.
    pub fn start_prepared(
        &mut self,
        statement: &PreparedStatement,
        parameters: &[Parameter],
        host: &dyn Host,
    ) -> Result<Outcome> {
        self.clear_diagnostics();
        self.measured([statement.text.as_str(); 2], |session| {
            let outcome = session.run_prepared(statement, parameters, host);
            session.within_select_limit(&statement.text, outcome)
        })
    }

    fn run_prepared(
        &mut self,
        statement: &PreparedStatement,
        values: &[Parameter],
        host: &dyn Host,
    ) -> Result<Outcome> {
        let request = self.of_client(&statement.text, values, host);
        match (&statement.control, &statement.path) {
            (Some(control), _) => {
                let may_defer = self.committing.take_permission();
                self.refresh_role(host)?;
                self.confirm_advisory_locks(host)?;
                self.control_or_submit(request, control, may_defer)
            }
            // Its names keep the meaning that they had before a USE.
            (None, Some(path)) if !Arc::ptr_eq(path, &self.settings.path) => {
                // A procedure may have prepared it as another user.
                let path = Arc::new(path.for_user(self.settings.identity.current()));
                let current = std::mem::replace(&mut Arc::make_mut(&mut self.settings).path, path);
                let outcome = self.dispatch_mysql(request);
                Arc::make_mut(&mut self.settings).path = current;
                outcome
            }
            (None, _) => self.dispatch_mysql(request),
        }
    }

    /// Runs `PREPARE`. The query gives the statement's text.
    pub(super) fn prepare_named(
        &mut self,
        request: Request<'_>,
        name: &str,
        query: &str,
    ) -> Result<()> {
        let name = stored_name(name);
        self.close_statement(&name);
        let text = match &*self.evaluate_row(request, query)? {
            [value] => value.to_mysql_text(0, &self.context()?),
            _ => None,
        };
        let text = text.ok_or_else(|| {
            Error::new(
                SqlState::SYNTAX_ERROR,
                "PREPARE needs the text of a statement",
            )
        })?;
        self.prepare_mysql(&name, &text, request.host).map(drop)
    }

    pub(super) fn execute_named(
        &mut self,
        name: &str,
        variables: &[String],
        host: &dyn Host,
    ) -> Result<Outcome> {
        let statement = self
            .statement(&stored_name(name))
            .map_err(|_| unknown(name, "EXECUTE"))?
            .clone();
        statement.check_count(variables.len(), SqlState::INVALID_PARAMETER_VALUE)?;
        let values: Vec<_> = variables.iter().map(|name| self.user_value(name)).collect();
        self.mysql.placeholder_names = variables.to_vec();
        let outcome = self.run_prepared(&statement, &values, host);
        self.mysql.placeholder_names.clear();
        let mut outcome = self.within_select_limit(&statement.text, outcome)?;
        outcome.executed = Some(statement);
        Ok(outcome)
    }

    pub(super) fn deallocate_named(&mut self, name: &str) -> Result<()> {
        let was_known = self.close_statement(&stored_name(name));
        was_known
            .then_some(())
            .ok_or_else(|| unknown(name, "DEALLOCATE PREPARE"))
    }
}
