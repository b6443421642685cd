//! Cursors. A variable holds only the name of a cursor, which belongs to the session.

use aurora_datum::custom::REFCURSOR;
use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_sql_syntax::Direction;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::{Opening, SqlId, Target, VariableId};

use super::backend::{CursorUse, Wanted};
use super::frame::Frame;

/// Refuses the second statement of a computed text.
pub(super) fn check_only_statement(is_open: &mut bool) -> Result<()> {
    match std::mem::replace(is_open, true) {
        true => fail(
            SqlState("42P11"),
            "cannot open several statements as one cursor",
        ),
        false => Ok(()),
    }
}

impl Frame<'_> {
    fn given_name(&self, cursor: VariableId) -> Result<Option<String>> {
        if self.types[cursor].ty != REFCURSOR.ty() {
            let name = &self.instance.program.variables[cursor].name;
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("variable \"{name}\" must be of type cursor or refcursor"),
            );
        }
        Ok(self.values[cursor].to_text(self.context()))
    }

    pub fn cursor_name(&self, cursor: VariableId) -> Result<String> {
        let name = &self.instance.program.variables[cursor].name;
        self.given_name(cursor)?.map_or_else(
            || {
                fail(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    format!("cursor variable \"{name}\" is null"),
                )
            },
            Ok,
        )
    }

    /// Returns the cursor's name.
    pub fn open(&mut self, opening: &Opening, is_pinned: bool) -> Result<String> {
        let given = self.given_name(opening.cursor)?;
        if given.is_none() {
            self.instance.program.variables[opening.cursor].check_assignable()?;
        }
        for (parameter, value) in &opening.arguments {
            self.assign_expression(&(*parameter).into(), *value)?;
        }
        let (usage, mut is_open) = (
            CursorUse {
                scrolls: opening
                    .scrolls
                    .or(self.instance.program.moves_backwards.then_some(true)),
                is_pinned,
            },
            false,
        );
        let name = self.with_statements(&opening.query, &mut |backend, query| {
            check_only_statement(&mut is_open)?;
            backend.open(given.clone(), query, usage)
        })?;
        self.store(
            opening.cursor,
            Datum::text(name.as_str()),
            &Type::Text.into(),
        )?;
        Ok(name)
    }

    pub fn fetch(
        &mut self,
        cursor: VariableId,
        (direction, count): (Direction, Option<SqlId>),
        targets: &[Target],
    ) -> Result<()> {
        let name = self.cursor_name(cursor)?;
        let count = count.map_or(Ok(1), |count| {
            self.integer(count, "relative or absolute cursor position")
        })?;
        let direction = match direction {
            Direction::Count(rows) if count != 0 => Direction::Count(rows * count),
            Direction::Count(rows) | Direction::Relative(rows) => Direction::Relative(rows * count),
            Direction::Absolute(row) => Direction::Absolute(row * count),
        };
        let mut answer = self.backend.fetch(
            &name,
            direction,
            if targets.is_empty() {
                Wanted::Count
            } else {
                Wanted::All
            },
        )?;
        self.note_settings();
        self.set_count(answer.count);
        let row_type = answer.row_type();
        self.assign_row(targets, answer.first_row()?, &row_type)
    }
}
