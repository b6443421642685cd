//! Runs steps in order: blocks, conditions and loops.

use aurora_datum::{Array, Datum, Error, Result, SqlState, Type};
use aurora_sql_binder::ValueType;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::{
    Action, Block, Iteration, Label, Opening, Query, SqlId, Step, Target,
};
use aurora_sql_syntax::{Direction, recurse};

use super::assignment::values_of;
use super::backend::Wanted;
use super::call_stack::{Place, Waiting};
use super::cursors::check_only_statement;
use super::frame::{Flow, Frame, tick};

/// The label of a loop, and its steps.
type Body<'b> = (Label, &'b [Step]);

impl Frame<'_> {
    pub fn block(&mut self, block: &Block) -> Result<Flow> {
        let place = self.place;
        for &variable in &block.declared {
            let declaration = &self.instance.program.variables[variable];
            self.place = Place::Declaration(declaration.line);
            match declaration.default {
                Some(default) => self.assign_expression(&variable.into(), default)?,
                None => self.store(
                    variable,
                    Datum::Null,
                    &self.instance.types[variable].ty.base().into(),
                )?,
            }
        }
        self.place = place;
        let flow = if block.handlers.is_empty() {
            self.steps(&block.steps)?
        } else {
            self.require_earlier_writes()?;
            self.guarded(block)?
        };
        Ok(if flow == Flow::Leave(block.label) {
            Flow::Next
        } else {
            flow
        })
    }

    /// After an error, `place` stays at the step that has failed.
    pub fn steps(&mut self, steps: &[Step]) -> Result<Flow> {
        let (place, mut flow) = (self.place, Flow::Next);
        for step in steps {
            self.place = Place::Step(step.line, step.name);
            flow = match &step.action {
                Action::Assign(target, value) => {
                    self.assign_expression(target, *value).map(|()| Flow::Next)
                }
                action => recurse(|| self.act(action)),
            }?;
            if flow != Flow::Next {
                break;
            }
        }
        self.place = place;
        Ok(flow)
    }

    pub fn act(&mut self, action: &Action) -> Result<Flow> {
        if !matches!(
            action,
            Action::Block(_) | Action::Choose { .. } | Action::Jump { .. } | Action::Return(_)
        ) {
            self.require_earlier_writes()?;
        }
        match action {
            Action::Block(block) => return self.block(block),
            Action::MySql(operation) => return self.operate(operation),
            Action::Loop(label, iteration, steps) => {
                return self.run_loop(iteration, (*label, steps));
            }
            Action::Choose {
                operand,
                branches,
                otherwise,
            } => {
                if let Some((variable, value)) = operand {
                    self.assign_expression(&(*variable).into(), *value)?;
                }
                return self.choose(branches, otherwise.as_deref());
            }
            Action::Jump {
                label,
                continues,
                condition,
            } => {
                if condition.map_or(Ok(true), |condition| self.holds(condition))? {
                    return Ok(if *continues {
                        Flow::Continue(*label)
                    } else {
                        Flow::Leave(*label)
                    });
                }
            }
            Action::Return(None) => return Ok(Flow::Return),
            Action::Return(value) => return self.give_expression(*value).map(|()| Flow::Return),
            Action::ReturnNext(value) => self.give_expression(*value)?,
            Action::ReturnQuery(query) => self.give_query(query)?,
            Action::ReturnRows(statement) => self.give_statement(*statement)?,
            Action::Assign(target, value) => self.assign_expression(target, *value)?,
            Action::Raise(raise) => self.raise(raise)?,
            Action::RaiseAgain => self.raise_again()?,
            Action::Assert(condition, message) => self.assert(*condition, *message)?,
            Action::GetDiagnostics(items) => items
                .iter()
                .try_for_each(|(target, item)| self.get_diagnostic(target, *item))?,
            Action::Run(query, into) => self.run_statement(query, into.as_ref())?,
            Action::Perform(statement) => {
                let count = self
                    .query(&Query::Written(*statement), Wanted::Count)?
                    .count;
                self.set_count(count);
            }
            Action::Call(statement, arguments) => self.call(*statement, arguments)?,
            Action::Open(opening) => drop(self.open(opening, false)?),
            Action::Fetch {
                cursor,
                direction,
                count,
                targets,
            } => self.fetch(*cursor, (*direction, *count), targets)?,
            Action::Close(cursor) => {
                let name = self.cursor_name(*cursor)?;
                self.backend.close(&name)?;
            }
            Action::EndTransaction { commits, chains } => {
                self.is_outdated = true;
                self.backend.end_transaction(*commits, *chains)?;
            }
        }
        Ok(Flow::Next)
    }

    fn choose(
        &mut self,
        branches: &[(SqlId, Vec<Step>)],
        otherwise: Option<&[Step]>,
    ) -> Result<Flow> {
        for (condition, steps) in branches {
            if self.holds(*condition)? {
                return self.steps(steps);
            }
        }
        match otherwise {
            Some(steps) => self.steps(steps),
            None => Err(Error::new(SqlState("20000"), "case not found")
                .with_hint("add an ELSE to the CASE statement")),
        }
    }

    /// Runs a body for as long as `advance`, which gets the number of rounds so far, prepares another. Also returns whether
    /// the body has run at all.
    fn repeat(
        &mut self,
        (label, steps): Body<'_>,
        advance: &mut dyn FnMut(&mut Self, usize) -> Result<bool>,
    ) -> Result<(Flow, bool)> {
        let mut rounds = 0;
        while advance(self, rounds)? {
            tick()?;
            rounds += 1;
            match self.steps(steps)? {
                Flow::Next => {}
                Flow::Continue(of) if of == label => {}
                Flow::Leave(of) if of == label => break,
                outer => return Ok((outer, true)),
            }
        }
        Ok((Flow::Next, rounds > 0))
    }

    fn run_loop(&mut self, iteration: &Iteration, body: Body<'_>) -> Result<Flow> {
        let (flow, has_run) = match iteration {
            Iteration::While(condition) => {
                return Ok(self
                    .repeat(body, &mut |frame, _| {
                        condition.map_or(Ok(true), |condition| frame.holds(condition))
                    })?
                    .0);
            }
            Iteration::Count {
                variable,
                first,
                last,
                step,
                is_reverse,
            } => {
                let first = self.integer(*first, "lower bound of FOR loop")?;
                let last = self.integer(*last, "upper bound of FOR loop")?;
                let step = step.map_or(Ok(1), |step| self.integer(step, "BY value of FOR loop"))?;
                if step <= 0 {
                    return fail(
                        SqlState::INVALID_PARAMETER_VALUE,
                        "BY value of FOR loop must be greater than zero",
                    );
                }
                let sign = if *is_reverse { -1 } else { 1 };
                self.repeat(body, &mut |frame, round| {
                    let number = first + sign * step * round as i64;
                    frame.values[*variable] = Datum::Int(number);
                    Ok(sign * number <= sign * last)
                })?
            }
            Iteration::Rows(targets, query) => self.for_rows(targets, query, body)?,
            Iteration::Cursor(target, opening) => self.for_cursor(target, opening, body)?,
            Iteration::Elements(targets, dimensions, array) => {
                self.for_elements(targets, *dimensions, *array, body)?
            }
        };
        self.set_found(has_run);
        Ok(flow)
    }

    fn for_rows(
        &mut self,
        targets: &[Target],
        query: &Query,
        body: Body<'_>,
    ) -> Result<(Flow, bool)> {
        let mut is_open = false;
        let mut answer = self.answer(query, &mut |backend, statement| {
            check_only_statement(&mut is_open)?;
            backend.run(statement, Wanted::InParts)
        })?;
        if answer.columns().is_none() {
            return fail(
                SqlState("42P11"),
                "the statement of a FOR loop does not return rows",
            );
        }
        let (row_type, mut next) = (answer.row_type(), 0);
        let ended = self.repeat(body, &mut |frame, rounds| {
            if let Some(rest) = answer.rest.filter(|_| next == answer.rows.len()) {
                let _waiting = Waiting::at(&frame.instance.title, frame.place, None);
                frame.backend.read_on(&mut answer, rest)?;
                frame.note_settings();
                next = 0;
            }
            let has_row = next < answer.rows.len();
            if has_row {
                frame.assign_row(targets, answer.rows.row(next)?, &row_type)?;
                next += 1;
            } else if rounds == 0 {
                frame.assign_row(targets, &[], &row_type)?;
            }
            Ok(has_row)
        });
        if let Some(rest) = answer.rest {
            self.backend.end_loop(rest);
        }
        ended
    }

    fn for_cursor(
        &mut self,
        target: &Target,
        opening: &Opening,
        body: Body<'_>,
    ) -> Result<(Flow, bool)> {
        let given_name = self.values[opening.cursor].clone();
        let (name, mut row_type) = (self.open(opening, true)?, None);
        let ended = self.repeat(body, &mut |frame, _| {
            let mut answer = frame
                .backend
                .fetch(&name, Direction::Count(1), Wanted::All)?;
            frame.note_settings();
            let row_type = row_type.get_or_insert_with(|| answer.row_type());
            frame.assign_row(std::slice::from_ref(target), answer.first_row()?, row_type)?;
            Ok(answer.count > 0)
        })?;
        self.values[opening.cursor] = given_name;
        self.backend.close(&name).map(|()| ended)
    }

    fn for_elements(
        &mut self,
        targets: &[Target],
        dimensions: usize,
        array: SqlId,
        body: Body<'_>,
    ) -> Result<(Flow, bool)> {
        let (array, ty) = match self.evaluate(array)? {
            (Datum::Array(array), ty) => (array, ty),
            (Datum::Null, _) => {
                return fail(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "FOREACH expression must not be null",
                );
            }
            (_, ty) => {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    format!("FOREACH expression must yield an array, not type {}", ty.ty),
                );
            }
        };
        let all = array.bounds();
        let Some(bounds) = all.len().checked_sub(dimensions).map(|outer| &all[outer..]) else {
            return fail(
                SqlState::ARRAY_SUBSCRIPT_ERROR,
                format!(
                    "slice dimension ({dimensions}) is out of the valid range 0..{}",
                    all.len()
                ),
            );
        };
        if let [
            Target {
                variable,
                field: None,
            },
        ] = targets
        {
            match (
                matches!(self.types[*variable].ty, Type::Array(_)),
                dimensions,
            ) {
                (true, 0) => {
                    return fail(
                        SqlState::DATATYPE_MISMATCH,
                        "FOREACH loop variable must not be of an array type",
                    );
                }
                (false, 1..) => {
                    return fail(
                        SqlState::DATATYPE_MISMATCH,
                        "FOREACH ... SLICE loop variable must be of an array type",
                    );
                }
                _ => {}
            }
        }
        let ty = ValueType::from(if dimensions == 0 {
            ty.ty.scalar()
        } else {
            ty.ty
        });
        if targets.len() > 1 && !ty.is_row() {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                "cannot assign non-composite value to a row variable",
            );
        }
        let mut parts = array
            .items()
            .chunks(bounds.iter().map(|(_, length)| length).product());
        self.repeat(body, &mut |frame, _| {
            let value = match parts.next() {
                None => return Ok(false),
                Some([element]) if dimensions == 0 => element.clone(),
                Some(slice) => Array::with_bounds(bounds, slice.to_vec())?.into(),
            };
            if let [only] = targets {
                return frame.assign(only, value, &ty).map(|()| true);
            }
            let (row, row_type) = frame.with_known_fields(value, &ty)?;
            frame
                .assign_row(targets, values_of(&row), &row_type)
                .map(|()| true)
        })
    }
}
