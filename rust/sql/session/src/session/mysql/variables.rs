//! `SET`, `SELECT ... INTO`, and the values of `@name` and `@@name`.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_session::Host;
use aurora_sql_catalog::mysql::Collation;
use aurora_sql_syntax::mysql::{
    Given, Scope, Variable, for_variables, of_expressions, placeholder_count, variables_in,
};
use aurora_sql_system::settings::{Settings, SystemVariable, unsigned};

use crate::session::{Outcome, Parameter, Request, Session};

/// The caller of a function or a trigger gets back its own values of these.
const ENDING_WITH_PROGRAM: [&str; 9] = [
    "foreign_key_checks",
    "unique_checks",
    "sql_big_selects",
    "sql_notes",
    "sql_warnings",
    "sql_mode",
    "character_set_client",
    "character_set_connection",
    "collation_connection",
];

impl Parameter {
    /// A `BIGINT UNSIGNED` of MySQL.
    pub fn unsigned(number: u64) -> Parameter {
        unsigned(number).into()
    }
}

impl Session {
    /// The parameters with the values of the statement's variables after them. `None` if it has no variables.
    #[inline]
    pub(super) fn with_variables(
        &mut self,
        request: Request<'_>,
    ) -> Result<Option<Vec<Parameter>>> {
        let variables = variables_in(request.text);
        if variables.is_empty() {
            return Ok(None);
        }
        self.note_collations(variables.iter().map(|(variable, _)| variable));
        let values = variables
            .iter()
            .map(|(variable, _)| self.value_of(variable, request.host));
        let all = request.parameters.iter().cloned().map(Ok).chain(values);
        all.collect::<Result<_>>().map(Some)
    }

    /// Tells the binder which of these variables have a collation of their own. Plans are cached by their path.
    fn note_collations<'v>(&mut self, variables: impl Iterator<Item = &'v Variable>) {
        let (state, usual) = (
            self.state.mysql.lock(),
            self.settings.path.collation.current(),
        );
        let own = Vec::from_iter(
            variables
                .filter(|of| of.scope == Scope::User)
                .filter_map(|of| {
                    let collation = match state.user_variables.get(&of.name) {
                        Some((_, Type::Text, collation)) => *collation,
                        None | Some((_, Type::Unknown, _)) => Collation::BINARY,
                        Some(_) => usual,
                    };
                    (collation != usual).then(|| (of.name.clone(), collation))
                }),
        );
        drop(state);
        if own != self.settings.path.variable_collations {
            Arc::make_mut(&mut Arc::make_mut(&mut self.settings).path).variable_collations = own;
        }
    }

    fn value_of(&self, Variable { scope, name }: &Variable, host: &dyn Host) -> Result<Parameter> {
        if *scope == Scope::User {
            return Ok(self.user_value(name));
        }
        let variable = SystemVariable::named(name)?;
        let other = match scope {
            Scope::Session if variable.is_global() => Some("GLOBAL"),
            Scope::Global if variable.is_of_session => Some("SESSION"),
            _ => None,
        };
        if let Some(other) = other {
            let message = format!("Variable '{name}' is a {other} variable");
            return Err(Error::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, message));
        }
        let collation = || self.database.collation_of(host, &self.settings.path);
        let (is_global, instance) = (*scope == Scope::Global, (&self.database.db, host));
        let text = (self.settings).mysql_value(variable, is_global, instance, &collation)?;
        let (value, ty) = variable.typed(text);
        Ok(Parameter { value, ty })
    }

    pub(super) fn user_value(&self, name: &str) -> Parameter {
        let found = self.state.mysql.lock().user_variables.get(name).cloned();
        found.map_or(Parameter::null(Type::Unknown), |(value, ty, _)| Parameter {
            value,
            ty,
        })
    }

    /// The text of a user variable, unless it is null. The name is in lower case.
    pub fn user_variable(&self, name: &str) -> Option<String> {
        self.user_value(name)
            .value
            .to_mysql_text(0, &self.context().ok()?)
    }

    /// Runs the query of a statement that controls the session, with that statement's parameters.
    pub(super) fn evaluate(&mut self, request: Request<'_>, text: &str) -> Result<Outcome> {
        if request.embedding.is_some() {
            return self.fetch_mysql(Request { text, ..request });
        }
        let count = placeholder_count(text).min(request.parameters.len());
        self.fetch_mysql(Request::new(
            text,
            &request.parameters[..count],
            request.host,
        ))
    }

    /// The same for a query with one row. Its values have the types that a user variable can have.
    pub(super) fn evaluate_row(&mut self, request: Request<'_>, text: &str) -> Result<Vec<Datum>> {
        let row = first_row(&self.evaluate(request, text)?)?;
        Ok(row.into_iter().map(|(value, _)| value).collect())
    }

    /// Runs `SET`. It computes all values first, and assigns none unless all are valid.
    pub(super) fn set_variables(
        &mut self,
        request: Request<'_>,
        assignments: &[(Variable, Given)],
        query: Option<&str>,
    ) -> Result<()> {
        let computed = query
            .map(|query| first_row(&self.evaluate(request, &of_expressions(query))?))
            .transpose()?;
        let mut computed = computed.unwrap_or_default().into_iter();
        let (mut settings, mut of_user) = (Settings::clone(&self.settings), Vec::new());
        let (mut autocommit, mut insert_id, mut lasting) = (self.autocommit, None, Vec::new());
        for (Variable { scope, name }, given) in assignments {
            let value = match given {
                Given::Default => None,
                Given::Value(value) => {
                    Some((value.clone(), self.settings.path.collation.current()))
                }
                Given::Computed => computed.next(),
            };
            if *scope == Scope::User {
                of_user.push((name, value.unwrap_or_default()));
                continue;
            }
            // A dump of all databases sets this one, which has no effect.
            if *scope == Scope::Global && name == "innodb_stats_auto_recalc" {
                continue;
            } else if *scope == Scope::Global {
                return Err(Error::unsupported(format!("SET GLOBAL {name}")));
            }
            let variable = SystemVariable::named(name)?;
            let text = variable.checked(value.as_ref().map(|(value, _)| value))?;
            match variable.name {
                "autocommit" => autocommit = text == "ON",
                "identity" | "last_insert_id" => insert_id = text.parse().ok(),
                "transaction_isolation" | "transaction_read_only" => {
                    let is_lasting = *scope == Scope::Session;
                    self.change_modes(&mut settings, is_lasting, |modes| {
                        modes.set_mysql(name, &text)
                    })?;
                }
                "aurora_read_at" => {
                    self.check_no_transaction()?;
                    self.past = None;
                    settings.set_mysql(name, text)?;
                }
                // Its default follows the memory budget.
                "aurora_query_memory" if value.is_none() => settings.set(name, None)?,
                _ => {
                    if self.inner.is_some() && !ENDING_WITH_PROGRAM.contains(&variable.name) {
                        lasting.push((variable.name, text.clone()));
                    }
                    settings.set_mysql(name, text)?;
                }
            }
        }
        self.check_query_memory(&settings)?;
        self.assign_user_variables(of_user)?;
        self.settings = Arc::new(settings);
        if !lasting.is_empty() {
            self.state.mysql.lock().set_by_programs.extend(lasting);
        }
        if let Some(id) = insert_id {
            self.state.mysql.lock().last_insert_id = id;
        }
        if autocommit != self.autocommit {
            self.state.mysql.lock().commits_by_hand = !autocommit;
        }
        if !std::mem::replace(&mut self.autocommit, autocommit) && autocommit {
            self.commit(request.host)?;
        }
        Ok(())
    }

    /// Takes over the system variables that the functions and triggers of the client's statement have set.
    #[inline]
    pub(in crate::session) fn adopt_variables(&mut self) {
        let assigned = &mut self.state.mysql.lock().set_by_programs;
        if assigned.is_empty() {
            return;
        }
        let assigned = match self.inner {
            Some(_) => assigned.clone(),
            None => std::mem::take(assigned),
        };
        let settings = Arc::make_mut(&mut self.settings);
        for (name, text) in assigned {
            // The SET itself has reported an invalid value.
            let _ = settings.set_mysql(name, text);
        }
    }

    pub(super) fn select_into(
        &mut self,
        request: Request<'_>,
        query: &str,
        names: &[String],
    ) -> Result<Outcome> {
        let outcome = self.evaluate(request, &for_variables(query))?;
        let refusal = |number, message| {
            Err(Error::new(SqlState::CARDINALITY_VIOLATION, message).mysql(number))
        };
        match outcome.fetched() {
            _ if outcome.columns().map(<[_]>::len) != Some(names.len()) => {
                return refusal(
                    1222,
                    "The used SELECT statements have a different number of columns",
                );
            }
            0 => self
                .settings
                .warn(1329, "No data - zero rows fetched, selected, or processed"),
            1 => self.assign_user_variables(names.iter().zip(first_row(&outcome)?).collect())?,
            _ => return refusal(1172, "Result consisted of more than one row"),
        }
        Ok(Outcome::command(format!("SELECT {}", outcome.fetched())))
    }

    pub(super) fn assign_user_variables(
        &self,
        values: Vec<(&String, (Datum, Collation))>,
    ) -> Result<()> {
        let values = values
            .into_iter()
            .map(|(name, value)| (name.as_str(), value));
        self.state.mysql.lock().assign(values.collect())
    }
}

/// Its values as user variables hold them.
pub(super) fn first_row(outcome: &Outcome) -> Result<Vec<(Datum, Collation)>> {
    let (row, columns) = (
        outcome.row(0)?.unwrap_or_default(),
        outcome.columns().unwrap_or_default(),
    );
    let values = row.iter().zip(columns).map(|(value, column)| match value {
        Datum::Int(_) | Datum::Numeric(_) | Datum::Float8(_) | Datum::Bytes(_) | Datum::Text(_) => {
            value.clone()
        }
        Datum::Bool(value) => Datum::Int((*value).into()),
        Datum::Float4(value) => Datum::Float8((*value).into()),
        _ => (value.to_mysql_text(column.mysql_field().decimals, outcome.context()))
            .map_or(Datum::Null, Datum::text),
    });
    let collations = columns.iter().map(|of| of.mysql_variable_collation());
    Ok(values.zip(collations).collect())
}
