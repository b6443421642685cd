//! The steps that run a SQL statement: with `INTO` or without, and `CALL`.

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_sql_binder::Meaning;
use aurora_sql_syntax::error::syntax_error;
use aurora_sql_syntax::program::{IntoClause, Query, SqlId, Target};

use super::assignment::field_of;
use super::backend::{Embedded, Origin, Wanted};
use super::frame::Frame;

const TOO_MANY: &str = "too_many_rows";

impl Frame<'_> {
    pub fn run_statement(&mut self, query: &Query, into: Option<&IntoClause>) -> Result<()> {
        let wanted = into.map_or(Wanted::Count, |into| {
            Wanted::First(
                1 + usize::from(
                    into.is_strict || self.backend.settings().has_extra_check(TOO_MANY),
                ),
            )
        });
        let is_written = matches!(query, Query::Written(_));
        let lists_parameters = into.is_some()
            && (self.instance.program.prints_strict_parameters
                || self.switch("plpgsql.print_strict_params")? == Some(true));
        let (context, mut listed) = (lists_parameters.then(|| self.context().clone()), None);
        let mut answer = self.answer(query, &mut |backend, statement| {
            listed = context
                .as_ref()
                .and_then(|context| parameter_list(&statement, context));
            // EXECUTE runs its statement to the end, and counts all rows.
            backend.run(
                statement,
                if is_written || into.is_none() {
                    wanted
                } else {
                    Wanted::All
                },
            )
        })?;
        self.row_count = answer.count;
        if is_written && matches!(answer.origin, Origin::Plan(_)) {
            self.set_found(answer.count > 0);
        }
        let into = match (into, answer.columns()) {
            (Some(into), Some(_)) => into,
            (Some(_), None) => {
                return syntax_error("INTO used with a command that cannot return data");
            }
            (None, Some(_)) if is_written => {
                let error = Error::new(
                    SqlState::SYNTAX_ERROR,
                    "query has no destination for result data",
                );
                return Err(error.with_hint("add INTO, or write PERFORM in place of SELECT"));
            }
            (None, _) => return Ok(()),
        };
        let error = match answer.count {
            0 if into.is_strict => Error::new(SqlState("P0002"), "query returned no rows"),
            2.. if into.is_strict || is_written && answer.is_change() => {
                Error::new(SqlState("P0003"), "query returned more than one row")
            }
            count => {
                if count > 1 && is_written {
                    self.backend.settings().extra_check(
                        TOO_MANY,
                        SqlState("P0003"),
                        "query returned more than one row",
                    )?;
                }
                let row_type = answer.row_type();
                return self.assign_row(&into.targets, answer.first_row()?, &row_type);
            }
        };
        Err(listed.into_iter().fold(error, Error::with_detail))
    }

    /// Runs a `CALL` or a `DO`, and assigns the procedure's outputs to the variables that were its arguments.
    pub fn call(&mut self, id: SqlId, arguments: &[Option<Target>]) -> Result<()> {
        let mut answer = self.query(&Query::Written(id), Wanted::All)?;
        let (row_type, row) = (answer.row_type(), answer.first_row()?.to_vec());
        let Origin::Call(procedure) = &answer.origin else {
            return Ok(());
        };
        let parameters = procedure
            .call
            .routine()
            .parameters
            .iter()
            .zip(&procedure.positions);
        for (output, (parameter, position)) in
            parameters.filter(|(of, _)| of.mode.is_output()).enumerate()
        {
            let Some(target) = position.and_then(|position| arguments.get(position)?.as_ref())
            else {
                let name = &parameter.name;
                return syntax_error(format!(
                    "procedure parameter \"{name}\" is an output parameter but corresponding argument is not writable"
                ));
            };
            self.instance.program.variables[target.variable].check_assignable()?;
            let (value, ty) = field_of(&row, &row_type, output);
            self.assign(target, value, &ty)?;
        }
        Ok(())
    }
}

/// The names and values of a statement's parameters, if it has any.
fn parameter_list(statement: &Embedded<'_>, context: &Context) -> Option<String> {
    let listed = Vec::from_iter(statement.names.names.iter().filter_map(|(path, meaning)| {
        let Meaning::Value(index) = meaning else {
            return None;
        };
        let value = statement.values[*index]
            .to_text(context)
            .map(|text| format!("'{}'", text.replace('\'', "''")));
        Some(format!(
            "{} = {}",
            path.join("."),
            value.as_deref().unwrap_or("NULL")
        ))
    }));
    (!listed.is_empty()).then(|| format!("parameters: {}", listed.join(", ")))
}
