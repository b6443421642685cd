//! `RETURN`, `RETURN NEXT`, `RETURN QUERY`, and the last statement of a SQL function.

use aurora_datum::{Datum, Declared, Error, Result, SqlState, Type};
use aurora_sql_binder::ValueType;
use aurora_sql_catalog::RoutineKind;
use aurora_sql_execute::{Returned, SetRows};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::{Query, SqlId};

use super::assignment::{field_of, record_of, values_of};
use super::backend::{Answer, Wanted};
use super::call_stack::{Place, Waiting};
use super::frame::{Frame, tick};

impl Frame<'_> {
    fn is_procedure(&self) -> bool {
        self.instance.call.routine().kind == RoutineKind::Procedure
    }

    /// The result, once the body has ended.
    pub fn finish(&mut self) -> Result<Returned> {
        if let Some(mut rows) = self.rows.take() {
            let known = (0..rows.len()).map(move |index| Ok(rows.row(index)?.to_vec()));
            return Ok(Returned::Set(SetRows {
                known: Box::new(known),
                unread: None,
                query_types: std::mem::take(&mut self.query_types),
            }));
        }
        Ok(Returned::Value(match self.result.take() {
            Some(value) => value,
            None if self.instance.title.is_sql => Datum::Null,
            None if !self.instance.outputs.is_empty() => self.outputs()?,
            None if self.is_procedure()
                || self.instance.call.routine().result == Declared::Void =>
            {
                Datum::Null
            }
            None => {
                let kind = if self.trigger.is_some() {
                    "trigger procedure"
                } else {
                    "function"
                };
                return Err(Error::new(
                    SqlState("2F005"),
                    format!("control reached end of {kind} without RETURN"),
                )
                .mysql(1321));
            }
        }))
    }

    /// The result that the output parameters make up.
    fn outputs(&mut self) -> Result<Datum> {
        let instance = self.instance;
        match instance.outputs[..] {
            [only] if !self.is_procedure() => self.convert(
                self.values[only].clone(),
                &self.types[only].clone(),
                &instance.result,
            ),
            _ => Ok(record_of(
                &instance.result,
                instance
                    .outputs
                    .iter()
                    .map(|output| self.values[*output].clone())
                    .collect(),
            )),
        }
    }

    /// Sets the result, or adds a row to a set.
    fn give(&mut self, value: Datum, ty: &ValueType) -> Result<()> {
        let value = self.convert(value, ty, &self.instance.result)?;
        match &mut self.rows {
            Some(rows) => rows.push([value])?,
            None => self.result = Some(value),
        }
        Ok(())
    }

    /// Without an expression, it gives the output parameters.
    pub fn give_expression(&mut self, expression: Option<SqlId>) -> Result<()> {
        let expected = &self.instance.result;
        let Some(expression) = expression else {
            let outputs = self.outputs()?;
            return self.give(outputs, expected);
        };
        let (value, ty) = self.evaluate(expression)?;
        if value.is_null() && self.rows.is_some() && expected.fields().is_some() {
            return self.give(record_of(expected, Vec::new()), expected);
        }
        if expected.is_row() && !value.is_null() && *ty != *expected {
            if !ty.is_row() {
                let message =
                    "cannot return non-composite value from function returning composite type";
                return fail(SqlState::DATATYPE_MISMATCH, message);
            }
            let fault = match self.trigger {
                Some(_) => {
                    "returned row structure does not match the structure of the triggering table"
                }
                None => "returned record type does not match expected record type",
            };
            check_structure((&ty, values_of(&value).len()), expected, fault)?;
        }
        self.give(value, &ty)
    }

    pub fn give_query(&mut self, query: &Query) -> Result<()> {
        let (mut answer, expected) = (self.query(query, Wanted::All)?, &self.instance.result);
        let Some(columns) = answer.columns() else {
            return fail(
                SqlState::SYNTAX_ERROR,
                "the statement of RETURN QUERY does not return rows",
            );
        };
        let fault = "structure of query does not match function result type";
        check_structure((&answer.row_type(), columns.len()), expected, fault)?;
        self.query_types = Vec::from_iter(
            columns
                .iter()
                .map(|of| of.shape.declared(of.ty, of.modifier)),
        );
        self.set_count(answer.count);
        self.give_rows(&mut answer, expected.is_row())
    }

    /// Runs the last statement of a SQL function.
    pub fn give_statement(&mut self, id: SqlId) -> Result<()> {
        let expected = &self.instance.result;
        if !expected.is_row()
            && let Some(simple) = self.simple(id)?
        {
            let value = self.compute(simple, &simple.expr)?;
            return self.give(value, &simple.ty);
        }
        // A query whose rows are discarded runs to its end, for the effects of its functions.
        let is_void = self.instance.call.routine().result == Declared::Void;
        let wanted = if is_void && !self.is_procedure() {
            Wanted::Count
        } else if is_void {
            Wanted::All
        } else if self.rows.is_some() {
            Wanted::AsRead
        } else {
            Wanted::First(1)
        };
        let answer = self.query(&Query::Written(id), wanted)?;
        match wanted {
            Wanted::Count => Ok(()),
            _ => self.give_answer(answer),
        }
    }

    /// Goes on with the last statement of a SQL function. Returns false unless the call has been resumed for that.
    pub fn give_unread(&mut self) -> Result<bool> {
        let instance = self.instance;
        let is_set = instance.title.is_sql && self.rows.is_some();
        let Some(last) = instance.program.body.steps.last().filter(|_| is_set) else {
            return Ok(false);
        };
        self.place = Place::Step(last.line, last.name);
        let _waiting = Waiting::at(&instance.title, self.place, None);
        let Some(answer) = self.backend.read_unread()? else {
            self.place = Place::Outside;
            return Ok(false);
        };
        self.give_answer(answer).map(|()| true)
    }

    /// Gives the rows of the last statement of a SQL function.
    fn give_answer(&mut self, mut answer: Answer) -> Result<()> {
        let expected = &self.instance.result;
        let columns = answer.columns().unwrap_or_default();
        let is_whole_row = matches!(columns, [only] if only.ty == Type::Record || only.ty == expected.ty.base() || expected.ty == Type::Record && only.ty.fields().is_some());
        let has_fields = self.is_procedure() || expected.is_row() && !is_whole_row;
        let width = if has_fields {
            expected.fields().map_or(columns.len(), <[_]>::len)
        } else {
            1
        };
        if columns.len() != width {
            let message = format!(
                "return type mismatch in function declared to return {}",
                expected.ty
            );
            let detail = format!(
                "The last statement has {} columns, and needs {width}.",
                columns.len()
            );
            return Err(Error::new(SqlState("42P13"), message).with_detail(detail));
        }
        self.give_rows(&mut answer, has_fields)
    }

    /// Gives each row as a record, or else its only value.
    fn give_rows(&mut self, answer: &mut Answer, as_records: bool) -> Result<()> {
        let row_type = answer.row_type();
        for index in 0..answer.rows.len() {
            tick()?;
            let row = answer.rows.row(index)?;
            if as_records {
                self.give(record_of(&row_type, row.to_vec()), &row_type)?;
            } else {
                let (value, ty) = field_of(row, &row_type, 0);
                // The conversion would drop the surplus fields of a record, and fill missing ones with nulls.
                if let (Datum::Record(record), Some(fields)) =
                    (&value, self.instance.result.fields())
                    && record.values.len() != fields.len()
                {
                    let message = format!(
                        "the returned row has {} columns, but the function's result has {}",
                        record.values.len(),
                        fields.len()
                    );
                    return fail(SqlState::DATATYPE_MISMATCH, message);
                }
                self.give(value, &ty)?;
            }
        }
        Ok(())
    }
}

/// Fails unless a row of so many values has the columns of the result. Any kind of text may stand for another.
fn check_structure(
    (given, width): (&ValueType, usize),
    expected: &ValueType,
    fault: &str,
) -> Result<()> {
    let expected = match expected.fields() {
        Some(fields) => fields.iter().map(|field| field.ty.base()).collect(),
        None if expected.is_row() => return Ok(()),
        None => vec![expected.ty.base()],
    };
    let is_alike = |given: Type, expected: Type| {
        given == expected
            || given.is_string() && expected.is_string()
            || [given.scalar(), expected.scalar()].contains(&Type::Record)
    };
    let given = given
        .fields()
        .unwrap_or_default()
        .iter()
        .map(|field| field.ty.base());
    let detail = match given
        .zip(&expected)
        .zip(1..)
        .find(|((given, expected), _)| !is_alike(*given, **expected))
    {
        Some(((given, expected), number)) => format!(
            "Returned type {given} does not match expected type {expected} in column {number}."
        ),
        None if width == expected.len() => return Ok(()),
        None => format!(
            "Number of returned columns ({width}) does not match expected column count ({}).",
            expected.len()
        ),
    };
    Err(Error::new(SqlState::DATATYPE_MISMATCH, fault).with_detail(detail))
}
