//! `CALL`, and the results that a procedure leaves for the client.

use std::mem::take;
use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState};
use aurora_sql_catalog::{Language, Object, ObjectBody, Routine, RoutineKind};
use aurora_sql_execute::{Returned, RowFile, check_not_in_use, in_routine, routine_depth};
use aurora_sql_plan::{Action, OutputColumn, RoutineCall, Statement};
use aurora_sql_syntax::first_word;
use aurora_sql_syntax::mysql::{Scope, variables_in};

use super::variables::first_row;
use crate::interpreter::Origin;
use crate::session::outcome::bytes_of;
use crate::session::prepared::Prepared;
use crate::session::request::Reading;
use crate::session::{Outcome, Request, Session};

/// The results wait until the call ends, and each takes some memory even if its rows are in a file.
const RESULTS_MAX: usize = 100_000;

/// The rows of a query in a procedure.
pub struct CallResult {
    /// Its columns.
    pub columns: Vec<OutputColumn>,
    /// Its rows.
    pub rows: RowFile,
    /// What the text of a value depends on.
    pub context: Context,
    /// Whether it is instead the row of the output parameters for which a prepared `CALL` has placeholders.
    pub is_outputs: bool,
}

impl Session {
    /// The results that precede the outcome or the error of the last statement.
    #[inline]
    pub fn take_call_results(&mut self) -> Vec<CallResult> {
        take(&mut self.mysql.results)
    }

    pub(in crate::session) fn keep_result(
        &mut self,
        columns: Vec<OutputColumn>,
        rows: RowFile,
        is_outputs: bool,
    ) -> Result<()> {
        // In an inner session, only a procedure that the embedding program has called itself has a client.
        if self.inner.is_some() && routine_depth() > self.mysql.call_depth {
            let message = "a procedure cannot return a result set to a function, a trigger or PostgreSQL's dialect";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(1415));
        } else if self.mysql.results.len() == RESULTS_MAX {
            let message = format!(
                "a procedure can return {RESULTS_MAX} result sets; collect the rows in a table"
            );
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let context = self.context()?;
        self.mysql.results.push(CallResult {
            columns,
            rows,
            context,
            is_outputs,
        });
        Ok(())
    }

    /// A caller in this process gets one result: a procedure's first.
    pub(super) fn with_first_result(&mut self, outcome: Result<Outcome>) -> Result<Outcome> {
        let (Some(mut first), true) =
            (self.take_call_results().into_iter().next(), outcome.is_ok())
        else {
            return outcome;
        };
        let mut values = Vec::new();
        for index in 0..first.rows.len() {
            let row = first.rows.row(index)?;
            aurora_memory::reserve(bytes_of(row))?;
            values.extend_from_slice(row);
        }
        Ok(Outcome::rows(
            "CALL".into(),
            first.columns,
            (values, first.rows.len()),
            first.context,
        ))
    }

    /// The plan computes the arguments. A calling program gets the outputs, and a client the count of the last statement.
    pub(super) fn call_mysql(
        &mut self,
        request: Request<'_>,
        prepared: Arc<Prepared>,
    ) -> Result<Outcome> {
        let named = take(&mut self.mysql.placeholder_names);
        let computed = self.run_plan(
            Request {
                reading: Reading::Whenever,
                ..request
            },
            prepared,
            false,
        )?;
        let arguments = computed.row(0)?.unwrap_or_default().to_vec();
        let procedure = match computed.into_origin() {
            Origin::Plan(statement) => statement.procedure.clone(),
            _ => None,
        };
        let procedure = procedure.ok_or_else(|| Error::unsupported("this form of CALL"))?;
        self.state.mysql.lock().row_count = 0;
        self.mysql.call_depth += 1;
        let returned = in_routine(false, || {
            self.run_stored_program(&procedure.call, arguments, None, request.host)
        });
        self.mysql.call_depth -= 1;
        let outputs = match returned? {
            Returned::Value(Datum::Record(record)) => record.values.clone(),
            _ => Vec::new(),
        };
        let outcome = Outcome::of_call(procedure, outputs, self.context()?);
        self.deliver_outputs(request, &outcome, &named)?;
        let state = &mut *self.state.mysql.lock();
        (
            state.current.generated_id,
            state.current.given_id,
            state.current.tally,
        ) = (None, None, None);
        state.row_count = state.row_count.max(0);
        Ok(match request.embedding {
            Some(_) => outcome,
            None => Outcome::command(format!("CALL {}", state.row_count)),
        })
    }

    /// Assigns the outputs for user variables, and keeps those for placeholders. `EXECUTE ... USING` has `named` the latter.
    fn deliver_outputs(
        &mut self,
        request: Request<'_>,
        outputs: &Outcome,
        named: &[String],
    ) -> Result<()> {
        let variables = variables_in(request.text);
        let first_variable = request.parameters.len() - variables.len();
        let positions = outputs
            .procedure()
            .into_iter()
            .flat_map(|of| of.positions.iter().flatten());
        let (mut assigned, mut columns, mut row) = (Vec::new(), Vec::new(), Vec::new());
        for (at, (&position, value)) in positions.zip(first_row(outputs)?).enumerate() {
            let written = position
                .checked_sub(first_variable)
                .map(|index| &variables[index].0);
            match written
                .filter(|of| of.scope == Scope::User)
                .map(|of| &of.name)
                .or(named.get(position))
            {
                Some(name) => assigned.push((name, value)),
                None if request.embedding.is_some() => {}
                None => {
                    columns.extend(outputs.columns().map(|all| all[at].clone()));
                    row.extend(outputs.row(0)?.map(|all| all[at].clone()));
                }
            }
        }
        if !row.is_empty() {
            let mut rows = RowFile::beside(Some(&self.database.db), row.len());
            rows.push(row)?;
            self.keep_result(columns, rows, true)?;
        }
        self.assign_user_variables(assigned)
    }

    /// Runs a client's SIGNAL, RESIGNAL or GET DIAGNOSTICS.
    pub(super) fn run_as_program(&mut self, request: Request<'_>, text: &str) -> Result<()> {
        if first_word(text).eq_ignore_ascii_case("get") {
            let state = &mut *self.state.mysql.lock();
            state.current.warnings = take(&mut state.previous.warnings);
            state.current.warning_count = state.previous.warning_count;
        }
        let routine = Routine::new(RoutineKind::Procedure, Language::MySql, text.to_owned());
        let object = Object::new(
            0,
            self.settings.path.name("", "statement"),
            ObjectBody::Routine(Arc::new(routine)),
        );
        self.run_stored_program(
            &Arc::new(RoutineCall::plain(Arc::new(object))),
            Vec::new(),
            None,
            request.host,
        )
        .map(drop)
    }
}

/// Refuses a change by a function or a trigger to a table that the calling statement uses.
pub(super) fn check_targets_unused(statement: &Statement) -> Result<()> {
    let Action::Change(change) = &statement.action else {
        return Ok(());
    };
    let Some((target, _)) = change
        .targets()
        .find(|(of, _)| check_not_in_use(of.table.name(), "").is_err())
    else {
        return Ok(());
    };
    let name = target.table.short_name();
    let message = format!(
        "Can't update table '{name}' in stored function/trigger because it is already used by the calling statement"
    );
    Err(Error::new(SqlState::OBJECT_IN_USE, message).mysql(1442))
}
