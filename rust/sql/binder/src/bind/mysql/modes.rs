//! What the SQL modes and the zero date change in an expression.

use aurora_datum::mysql_dates::{ZERO_DATE, ZERO_DATETIME};
use aurora_datum::{Datum, SqlMode, Type, mysql_function};
use aurora_sql_plan::{Comparison, Expr};

use crate::bind::Binder;
use crate::bind::scope::Clause;

impl Binder<'_> {
    /// Whether the session has any of these modes. Plans are cached for each mode.
    pub(in crate::bind) fn has_mode(&self, modes: SqlMode) -> bool {
        self.names
            .map(|names| names.path.sql_mode)
            .unwrap_or_default()
            .has(modes)
    }

    /// The value of a column. A `CHAR` keeps its trailing spaces only with `PAD_CHAR_TO_FULL_LENGTH`.
    pub(super) fn with_padding(&self, value: Expr) -> Expr {
        if value.ty == Type::Char
            && self.has_mode(SqlMode::PAD_CHAR_TO_FULL_LENGTH)
            && let Some(function) = mysql_function("_padded")
        {
            let shape = value.shape;
            return Expr::call(function, vec![value], Type::Text).with_shape(shape);
        }
        value
    }

    /// `IS NULL`. In a `WHERE` clause, it finds the zero date in a `DATE` or `DATETIME` column that is `NOT NULL`.
    pub(super) fn null_or_zero_date(&self, value: Expr) -> Expr {
        let zero = match value.ty {
            Type::Date => Datum::Date(ZERO_DATE),
            Type::Timestamp => Datum::Timestamp(ZERO_DATETIME),
            _ => return value.tested_for_null(),
        };
        let column = value.as_slot().and_then(|slot| self.stored_column(slot));
        if self.level.clause != Clause::Plain("WHERE") || column.is_none_or(|(.., of)| of.nullable)
        {
            return value.tested_for_null();
        }
        let is_zero = Expr::compare(
            Comparison::Eq,
            value.clone(),
            Expr::constant(zero, value.ty),
        );
        Expr::any(vec![value.tested_for_null(), is_zero])
    }
}
